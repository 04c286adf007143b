package acl

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLookupsFindWhatFiltersMatch(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	const literal, prefixed = kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed
	names := []string{"a", "ab", "abc", "b", "*", "*a", ""}
	for range 2000 {
		var all []Binding
		for i := range 8 {
			p := Pattern{pick(r, kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup), pick(r, names...), pick(r, literal, prefixed)}
			all = append(all, Binding{p, Entry{Principal: fmt.Sprint("User:", i)}})
		}
		table, err := (*Table)(nil).With(GroupByPattern(all))
		require.NoError(t, err)
		var filters []Filter
		for range 2 {
			filters = append(filters, Filter{
				Resource: pick(r, kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeAny, kmsg.ACLResourceTypeUnknown),
				Name:     pick(r, nil, new(pick(r, names...)), new(pick(r, names...))),
				Type:     pick(r, literal, prefixed, kmsg.ACLResourcePatternTypeMatch, kmsg.ACLResourcePatternTypeAny, kmsg.ACLResourcePatternTypeUnknown),
			})
		}
		require.ElementsMatch(t, table.search(filters), table.Patterns(filters...), "%v", all)

		topic := pick(r, "a", "ab", "abcd", "c")
		var applying []Entry
		for _, b := range all {
			if TopicFilter(topic).MatchesPattern(b.Pattern) && b.Name != "" { // an empty prefix authorizes nothing
				applying = append(applying, b.Entry)
			}
		}
		require.ElementsMatch(t, applying, GroupByPattern(all).OfTopic(topic))
	}
}

func TestTheLookupsForATopicDoNotGrowWithTheACLs(t *testing.T) {
	all := ByPattern{}
	for i := range 1000 {
		all[literalTopic(fmt.Sprint("t", i))] = []Entry{{Principal: "User:a"}}
		all[Pattern{kmsg.ACLResourceTypeTopic, fmt.Sprint("t", i), kmsg.ACLResourcePatternTypePrefixed}] = []Entry{{Principal: "User:b"}}
	}
	table, err := (*Table)(nil).With(all)
	require.NoError(t, err)
	candidates, named := table.candidates(TopicFilter("t123"))
	require.True(t, named)
	require.Len(t, candidates, 6)
	require.Len(t, slices.Collect(PatternsFor(kmsg.ACLResourceTypeTopic, "t123")), 6)
	require.Len(t, table.Bindings(TopicFilter("t123")), 4)
}
