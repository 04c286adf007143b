package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// WithChecksOf returns a copy of s to which it adds the groups, transactions and other results that
// only a thorough snapshot has. This lets a caller reuse an earlier thorough snapshot, which takes
// much longer to read.
func (s *Snapshot) WithChecksOf(thorough *Snapshot) *Snapshot {
	m := *thorough
	m.Taken, m.ClusterID, m.Controller, m.ControllerInactive = s.Taken, s.ClusterID, s.Controller, s.ControllerInactive
	m.Brokers, m.Addresses, m.Views, m.Silent, m.Liveness = s.Brokers, s.Addresses, s.Views, s.Silent, s.Liveness
	m.Topics, m.Moves, m.Stuck, m.ZooKeeper, m.Losses = s.Topics, s.Moves, s.Stuck, s.ZooKeeper, s.Losses
	m.Dirs, m.Damage, m.Throttles, m.DefaultThrottles = s.Dirs, s.Damage, s.Throttles, s.DefaultThrottles
	m.Mirrors, m.MirrorsErr = s.Mirrors, s.MirrorsErr
	m.MetadataRefusals, m.MetadataRefusalsErr = s.MetadataRefusals, s.MetadataRefusalsErr
	m.Records, m.ClockOffsets, m.Overdue = s.Records, s.ClockOffsets, s.Overdue
	m.ShortTopics = s.ShortTopics
	m.Deletions, m.DeletionsErr = s.Deletions, s.DeletionsErr
	m.Unread = slices.Clone(s.Unread)
	for _, check := range thorough.Unread[thorough.unreadBeforeThoroughChecks:] {
		if !slices.Contains(m.Unread, check) {
			m.Unread = append(m.Unread, check)
		}
	}
	return &m
}

// ReachableGroups is like Groups, but tolerates brokers that are down. It asks only the brokers
// that responded for snapshot s. missing says which groups the list lacks, and err is set if no
// broker listed its groups.
func (c *Cluster) ReachableGroups(ctx context.Context, s *Snapshot) (list []ListedGroup, missing, err error) {
	lists, failures := requestEachBroker(ctx, s.Answering(), func(ctx context.Context, id int32) ([]ListedGroup, error) {
		resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, retryOnceRequestor{c.client.Broker(int(id))})
		if err != nil {
			return nil, err
		}
		return c.groupsIn(resp), ErrorOf(resp.ErrorCode, nil)
	})
	for _, id := range slices.Sorted(maps.Keys(failures)) {
		if len(lists) == 0 {
			return nil, nil, failures[id]
		}
		missing = cmp.Or(missing, fmt.Errorf("broker %d did not list its groups: %s", id, Explain(failures[id])))
	}
	if len(lists) == 0 {
		return nil, nil, cmp.Or(s.MetadataError(), errNoBroker)
	}
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if t.Name == offsetsTopic && missing == nil && s.Silent[p.Leader] != nil {
				missing = fmt.Errorf("broker %d does not respond, and the groups that it coordinates are not listed", p.Leader)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(lists)) {
		list = append(list, lists[id]...)
	}
	slices.SortStableFunc(list, func(a, b ListedGroup) int { return cmp.Compare(a.Name, b.Name) })
	// Two brokers may list a group while its coordinator changes.
	return slices.CompactFunc(list, func(a, b ListedGroup) bool { return a.Name == b.Name }), missing, nil
}
