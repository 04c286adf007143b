package members

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/plan"
)

// groupOf parses members such as "ab:a0 b1": the topics, or * for a regular expression, and the partitions.
func groupOf(assignor, text string) Group {
	g := Group{Assignor: assignor}
	for one := range strings.SplitSeq(text, ", ") {
		topics, assigned, _ := strings.Cut(one, ":")
		m := Member{Subscription: Subscription{Topics: strings.Split(topics, "")}}
		if topics == "*" {
			m.Subscription = Subscription{Regex: ".*"}
		}
		for p := range strings.FieldsSeq(assigned) {
			m.Assigned = append(m.Assigned, plan.Partition{Topic: p[:1], ID: int32(p[1] - '0')})
		}
		g.Members = append(g.Members, m)
	}
	return g
}

func TestFindIdle(t *testing.T) {
	partitions := map[string]int{"a": 2, "b": 2, "c": 1}
	for name, c := range map[string]struct{ assignor, members, want string }{
		"a partition each":              {"range", "a:a0, a:a1", ""},
		"one too many":                  {"range", "a:a0, a:a1, a:", "1 of 3 for 2 of [a]"},
		"too many with any assignor":    {"custom", "a:a0 a1, a:, a:", "2 of 3 for 2 of [a]"},
		"range over small topics":       {"range", "ab:a0 b0, ab:a1 b1, ab:, ab:", "2 of 4 for 4 of [a b] by range"},
		"range, and too many":           {"range", "ac:a0 c0, ac:a1, ac:, ac:", "2 of 4 for 3 of [a c] by range"},
		"range has spread all":          {"range", "ac:a0, a:a1, c:c0, ac:", "1 of 4 for 3 of [a c]"},
		"Kafka Streams joins topics":    {"stream", "ab:a0 b0, ab:a1 b1, ab:", ""},
		"a failover assignor":           {"custom", "a:a0 a1, a:", ""},
		"different subscriptions":       {"range", "a:a0 a1, c:c0, c:", "1 of 2 for 1 of [c]"},
		"its topic does not exist":      {"range", "c:c0, x:", ""},
		"its subscription is unknown":   {"range", "c:c0, :", ""},
		"between cooperative rounds":    {"cooperative-sticky", "a:a0, a:, a:", ""},
		"the metadata is older":         {"range", "c:c0, c:c1, c:", ""},
		"a regular expression":          {"uniform", "*:c0, *:", "1 of 2 for 1 of [c]"},
		"an expression matches nothing": {"uniform", "c:c0, *:", ""},
	} {
		got := ""
		if idle, found := groupOf(c.assignor, c.members).FindIdle(partitions); found {
			got = fmt.Sprintf("%d of %d for %d of %v", len(idle.Clients), idle.Subscribers, idle.Partitions, idle.Topics)
			if idle.ByRange {
				got += " by range"
			}
		}
		assert.Equal(t, c.want, got, name)
	}
}
