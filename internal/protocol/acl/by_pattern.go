package acl

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// PatternsFor yields each pattern that applies to a resource: its name, the wildcard and its prefixes.
// Looking these up takes the same time however many ACLs there are.
func PatternsFor(resource kmsg.ACLResourceType, name string) iter.Seq[Pattern] {
	return func(yield func(Pattern) bool) {
		if !yield(Pattern{resource, name, kmsg.ACLResourcePatternTypeLiteral}) {
			return
		}
		if name != Wildcard && !yield(Pattern{resource, Wildcard, kmsg.ACLResourcePatternTypeLiteral}) {
			return
		}
		for end := range len(name) {
			if !yield(Pattern{resource, name[:end+1], kmsg.ACLResourcePatternTypePrefixed}) {
				return
			}
		}
	}
}

// ByPattern has the entries of a list of ACLs. Unlike a Table, it accepts invalid ones.
type ByPattern map[Pattern][]Entry

// GroupByPattern keeps the order of each pattern's entries.
func GroupByPattern(all []Binding) ByPattern {
	grouped := ByPattern{}
	for _, b := range all {
		grouped[b.Pattern] = append(grouped[b.Pattern], b.Entry)
	}
	return grouped
}

// OfTopic returns the entries that apply to a topic, in a new slice.
func (g ByPattern) OfTopic(topic string) (entries []Entry) {
	for p := range PatternsFor(kmsg.ACLResourceTypeTopic, topic) {
		entries = append(entries, g[p]...)
	}
	return entries
}
