package core

import (
	"maps"
	"net/url"
	"strconv"
	"strings"
)

const RowsPerPage = 100

// PageOf is the part of a list that one page shows.
type PageOf[T any] struct {
	Rows            []T
	Pages           int
	Number          int // of this page, from 1
	From, To, Total int64
	Previous, Next  string // URLs of the adjacent pages; "" if there is none
}

// Paged returns the rows of the requested page, or of the last page if that number is too high.
func Paged[T any](list []T, req Request) PageOf[T] {
	p := PageOf[T]{Pages: (len(list) + RowsPerPage - 1) / RowsPerPage, Total: int64(len(list))}
	n, err := strconv.Atoi(req.Get("page"))
	if err != nil || n < 1 {
		n = 1
	}
	n = max(1, min(n, p.Pages))
	p.Number = n
	from := (n - 1) * RowsPerPage
	to := min(from+RowsPerPage, len(list))
	p.Rows, p.From, p.To = list[from:to], int64(from+1), int64(to)
	if n > 1 {
		p.Previous = req.Address("page", strconv.Itoa(n-1))
	}
	if n < p.Pages {
		p.Next = req.Address("page", strconv.Itoa(n+1))
	}
	return p
}

// PreviousNumber is the number of the page before this one.
func (p PageOf[T]) PreviousNumber() int { return p.Number - 1 }

// NextNumber is the number of the page after this one.
func (p PageOf[T]) NextNumber() int { return p.Number + 1 }

// With returns the request's parameters with one changed; "" removes it.
func (req Request) With(name, value string) url.Values {
	changed := url.Values{}
	maps.Copy(changed, req.Values)
	changed.Set(name, value)
	if value == "" {
		changed.Del(name)
	}
	return changed
}

// Address returns this page's URL with one parameter changed. Templates need whole URLs, because
// they would escape a query string a second time.
func (req Request) Address(name, value string) string {
	return req.Path + "?" + req.With(name, value).Encode()
}

// Chip is a list filter that can be toggled.
type Chip[T any] struct {
	Name, Title, Address string
	On                   bool
	Is                   func(row T) bool
}

// SelectChips returns the chips as links, and the filter of the selected one.
func SelectChips[T any](chips []Chip[T], req Request) (shown []Chip[T], keep func(row T) bool) {
	keep = func(T) bool { return true }
	for _, one := range chips {
		other := one.Name
		one.On = req.Get("chip") == one.Name
		if one.On {
			keep, other = one.Is, ""
		}
		one.Address = req.Address("chip", other)
		shown = append(shown, one)
	}
	return shown, keep
}

// Matching returns a test for names that contain all words of a search, ignoring case.
func Matching(search string) func(name string) bool {
	words := strings.Fields(strings.ToLower(search))
	return func(name string) bool {
		name = strings.ToLower(name)
		for _, w := range words {
			if !strings.Contains(name, w) {
				return false
			}
		}
		return true
	}
}
