package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/internal/diagnose/members"
)

// withIdleMembers returns the assignment of a stable group in which a member has no partition. The
// members of a share group divide partitions, so their number says nothing.
func (d Descriptions) withIdleMembers(name string) (g members.Group, has bool) {
	described, consumer := d.Groups[name], d.Consumer[name]
	idle := func(m kadm.DescribedGroupMember) bool { return len(d.Assigned(name, m)) == 0 }
	if described.State != "Stable" || d.Share[name] != nil || !slices.ContainsFunc(described.Members, idle) {
		return g, false
	}
	g = members.Group{Assignor: described.Protocol, ConsumerProtocol: consumer != nil}
	for _, m := range described.Members {
		one := members.Member{Client: fmt.Sprintf("%s at %s", m.ClientID, strings.TrimPrefix(m.ClientHost, "/")), Assigned: d.Assigned(name, m)}
		if consumer != nil {
			one.Subscription = consumer.subscriptions[m.MemberID]
		} else if joined, ok := m.Join.AsConsumer(); ok {
			one.Topics = joined.Topics
		}
		g.Members = append(g.Members, one)
	}
	return g, true
}
