// Package lists has the operations on lists of broker ids and names that several packages share.
package lists

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
)

// Without returns a new slice with the ids that are not in gone, in their original order.
func Without(ids, gone []int32) []int32 {
	kept := make([]int32, 0, len(ids))
	for _, id := range ids {
		if !slices.Contains(gone, id) {
			kept = append(kept, id)
		}
	}
	return kept
}

// Filter returns a new slice with the ids that ok accepts.
func Filter(ids []int32, ok func(int32) bool) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return !ok(id) })
}

// Subset reports whether big has every id of small.
func Subset(small, big []int32) bool {
	for _, id := range small {
		if !slices.Contains(big, id) {
			return false
		}
	}
	return true
}

// Distinct returns a new slice without duplicates, keeping the first. Lists of broker ids need it too:
// Kafka tolerates a broker that is listed twice in a topic's znode, and copies the duplicate into the ISR.
func Distinct[T comparable](items []T) []T {
	seen, kept := map[T]bool{}, make([]T, 0, len(items))
	for _, item := range items {
		if !seen[item] {
			seen[item], kept = true, append(kept, item)
		}
	}
	return kept
}

// Set returns the items as a set, for a loop that would otherwise search the list in each iteration.
func Set[T comparable](items []T) map[T]bool {
	set := make(map[T]bool, len(items))
	for _, item := range items {
		set[item] = true
	}
	return set
}

// SortedKeys must be used to iterate over any map whose order could change the core's effects.
func SortedKeys[K cmp.Ordered, V any](m map[K]V) []K {
	keys := make([]K, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// Join formats broker ids for a message.
func Join(ids []int32) string {
	return cmp.Or(phrase.Join(ids, ","), "none")
}

// Shown is the most partitions or topics that one message names.
const Shown = 10

// Abbreviate joins the first names and counts the rest.
func Abbreviate(names []string) string { return AbbreviateFirst(names, len(names)) }

// AbbreviateFirst is like Abbreviate, but names holds only the first entries of a list of
// total entries.
func AbbreviateFirst(names []string, total int) string {
	shown := strings.Join(names[:min(len(names), Shown)], ", ")
	if more := total - Shown; more > 0 {
		shown += fmt.Sprintf(", and %d more", more)
	}
	return shown
}
