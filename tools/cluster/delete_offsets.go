package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/tools/plan"
)

// OffsetsToDelete returns a group's committed offsets for the partitions that scope names, as TOPIC
// or TOPIC:0,1. It fails if there are none. It also fails if a member consumes the topic, since the
// coordinator would then refuse to delete them.
func (c *Cluster) OffsetsToDelete(ctx context.Context, group, scope string) (map[plan.Partition]int64, error) {
	topic, _, _ := strings.Cut(scope, ":")
	_, only, err := ParseScope([]string{scope})
	if err != nil {
		return nil, err
	}
	described, err := c.Await(ctx, Named([]string{group}))
	if err != nil {
		return nil, err
	}
	g := described.Groups[group]
	switch {
	case Gone(g):
		return nil, &NotFoundError{Kind: "group", Name: group}
	case g.Err != nil:
		return nil, g.Err
	case described.Share[group] != nil && only != nil:
		return nil, fmt.Errorf("a share group's offsets can be deleted only for all partitions of %s", topic)
	case len(g.Members) > 0 && g.ProtocolType != "consumer":
		return nil, fmt.Errorf("the group has members of the protocol type %s; stop them first", g.ProtocolType)
	}
	var consumers []string
	for _, m := range g.Members {
		if subscribes(m, topic) || slices.ContainsFunc(described.Assigned(group, m), func(p plan.Partition) bool { return p.Topic == topic }) {
			consumers = append(consumers, fmt.Sprintf("%s (%s)", m.ClientID, m.ClientHost))
		}
	}
	if len(consumers) > 0 {
		return nil, fmt.Errorf("the group is subscribed to %s; stop or unsubscribe these members first: %s", topic, strings.Join(consumers, ", "))
	}
	committed, err := c.Committed(ctx, group)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(committed, func(p plan.Partition, _ int64) bool {
		return p.Topic != topic || only != nil && !slices.Contains(only, p)
	})
	if len(committed) == 0 {
		return nil, &NotFoundError{Kind: "a committed offset for", Name: scope}
	}
	return committed, nil
}

func subscribes(m kadm.DescribedGroupMember, topic string) bool {
	subscription, ok := m.Join.AsConsumer()
	return ok && slices.Contains(subscription.Topics, topic)
}
