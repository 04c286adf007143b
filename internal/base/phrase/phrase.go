// Package phrase formats the lists, counts and durations in messages and logs.
package phrase

import (
	"fmt"
	"strings"
)

// Join is strings.Join for items of any type, such as broker ids.
func Join[T any](items []T, separator string) string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = fmt.Sprint(item)
	}
	return strings.Join(texts, separator)
}

// Brokers returns "broker 1" or "brokers 1, 2".
func Brokers(ids []int32) string { return "broker" + Plural(len(ids)) + " " + Join(ids, ", ") }

// FirstFew joins the first names and counts the rest: "a, b and 3 more".
func FirstFew(names []string, shown int) string {
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// Shorten returns the first items and, if there are others, a last item "and 3 more".
func Shorten(items []string, shown int) []string {
	if len(items) <= shown {
		return items
	}
	return append(items[:shown:shown], fmt.Sprintf("and %d more", len(items)-shown))
}

type integer interface {
	~int | ~int16 | ~int32 | ~int64 | ~uint32 | ~uint64
}

// Plural returns the ending of a regular noun that counts n things.
func Plural[N integer](n N) string {
	if n == 1 {
		return ""
	}
	return "s"
}

// Count returns "1 topic" or "2 topics".
func Count[N integer](n N, noun string) string { return CountAs(n, noun, noun+"s") }

// CountAs is Count for an irregular noun, or a noun with its verb: "1 topic is" or "2 topics are".
func CountAs[N integer](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
