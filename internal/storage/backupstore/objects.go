package backupstore

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// Objects is a set of data objects, with rising numbers. It is never changed in place.
type Objects []ObjectRange

// ObjectRange is the data objects of one writer from From up to To, which it excludes.
type ObjectRange struct {
	Writer string `json:"writer"`
	From   int64  `json:"from"`
	To     int64  `json:"to"`
}

// Object names a data object. Its key has the writer, so that an upload of a writer that was killed
// cannot arrive late and replace the next one's.
type Object struct {
	Number int64
	Writer string
}

// Key returns the object's key.
func (o Object) Key() string { return DataFolder + numbered(o.Number, o.Writer) }

func numbered(number int64, writer string) string { return fmt.Sprintf("%012d-%s", number, writer) }

// ParseName parses the name of a data object, or of a state.
func ParseName(name string) (o Object, ok bool) {
	digits, writer, _ := strings.Cut(name, "-")
	number, _ := strconv.ParseInt(digits, 10, 64)
	return Object{number, writer}, numbered(number, writer) == name
}

// DataObject parses the key of a data object.
func DataObject(key string) (Object, bool) {
	name, found := strings.CutPrefix(key, DataFolder)
	o, ok := ParseName(name)
	return o, found && ok
}

// From yields the objects from a number on.
func (s Objects) From(number int64) iter.Seq[Object] { return s.Between(number, NoEnd) }

// Between yields the objects from a number up to another, which it excludes.
func (s Objects) Between(from, to int64) iter.Seq[Object] {
	return func(yield func(Object) bool) {
		for _, r := range s {
			for n := max(r.From, from); n < min(r.To, to); n++ {
				if !yield(Object{n, r.Writer}) {
					return
				}
			}
		}
	}
}

// Count returns the number of objects.
func (s Objects) Count() (n int64) {
	for _, r := range s {
		n += r.To - r.From
	}
	return n
}

// Has reports whether an object is in the set.
func (s Objects) Has(o Object) bool {
	i, _ := slices.BinarySearchFunc(s, o.Number+1, func(r ObjectRange, n int64) int { return cmp.Compare(r.To, n) })
	return i < len(s) && s[i].From <= o.Number && s[i].Writer == o.Writer
}

// With returns the set with an object whose number is above all others.
func (s Objects) With(o Object) Objects { return slices.Clone(s).add(o) }

func (s Objects) add(o Object) Objects {
	if n := len(s); n > 0 && s[n-1].Writer == o.Writer && s[n-1].To == o.Number {
		s[n-1].To++
		return s
	}
	return append(s, ObjectRange{o.Writer, o.Number, o.Number + 1})
}

// Without returns the set without some objects.
func (s Objects) Without(gone map[Object]bool) (rest Objects) {
	for o := range s.From(0) {
		if !gone[o] {
			rest = rest.add(o)
		}
	}
	return rest
}
