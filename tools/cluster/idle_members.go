package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/tools/cluster/members"
)

// withIdleMembers returns the assignment of a stable group in which a member has no partition.
func (d Descriptions) withIdleMembers(name string) (g members.Group, has bool) {
	idle := func(m kadm.DescribedGroupMember) bool { return len(d.Assigned(name, m)) == 0 }
	if !slices.ContainsFunc(d.Groups[name].Members, idle) {
		return g, false
	}
	return d.assignment(name)
}

// sharedID returns two members of a stable group that seem to be different applications.
func (d Descriptions) sharedID(name string) (shared members.Shared, has bool) {
	g, stable := d.assignment(name)
	if !stable {
		return shared, false
	}
	return g.FindShared()
}

// assignment returns the members of a stable group. It leaves out share groups, whose members
// divide partitions, so that their number says nothing.
func (d Descriptions) assignment(name string) (g members.Group, stable bool) {
	described, consumer := d.Groups[name], d.Consumer[name]
	if described.State != "Stable" || d.Share[name] != nil {
		return g, false
	}
	g = members.Group{Assignor: described.Protocol, ConsumerProtocol: consumer != nil}
	for _, m := range described.Members {
		one := members.Member{Client: fmt.Sprintf("%s at %s", m.ClientID, strings.TrimPrefix(m.ClientHost, "/")),
			ClientID: m.ClientID, Assigned: d.Assigned(name, m)}
		if consumer != nil {
			one.Subscription = consumer.subscriptions[m.MemberID]
		} else if joined, ok := m.Join.AsConsumer(); ok {
			one.Topics = joined.Topics
		}
		g.Members = append(g.Members, one)
	}
	return g, true
}
