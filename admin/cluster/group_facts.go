package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/admin/plan"
	"barnabas/internal/base/verdict"
	"barnabas/internal/extension"
)

// historyAndBacklogTimeout limits each round of requests in addHistoryAndBacklog. Data that has not
// arrived by then is estimated from this client's earlier readings of the groups.
const historyAndBacklogTimeout = 2 * time.Second

// addHistoryAndBacklog adds the commit history and the backlog (the records left to consume) to
// partitions whose committed and log end offsets are already set. Barnabas brokers report both. For
// other brokers they are estimated from Fetch requests and from earlier calls of
// addHistoryAndBacklog.
func (c *Cluster) addHistoryAndBacklog(ctx context.Context, groups map[string][]GroupPartition, described kadm.DescribedGroups,
	leaders map[plan.Partition]int32,
) {
	stallTime := c.GroupStallTime
	if c.StallTime != DefaultStallTime {
		stallTime = cmp.Or(stallTime, c.StallTime)
	}
	c.groupReadings.observe(groups, described, c.groupReports(ctx, groups, described), time.Now(), stallTime)
	byLeader := map[int32][]*GroupPartition{}
	for _, list := range groups {
		if !slices.ContainsFunc(list, func(g GroupPartition) bool { return g.End >= 0 && !g.Drained() }) {
			continue
		}
		for i, g := range list {
			if g.End >= 0 {
				byLeader[leaders[g.Partition]] = append(byLeader[leaders[g.Partition]], &list[i])
			}
		}
	}
	requestEachBroker(ctx, slices.Collect(maps.Keys(byLeader)), func(ctx context.Context, id int32) (none struct{}, _ error) {
		ctx, cancel := context.WithTimeout(ctx, historyAndBacklogTimeout)
		defer cancel()
		c.probeBacklogs(ctx, id, c.requestBacklogs(ctx, id, byLeader[id]))
		return none, nil
	})
	c.findBlockingTransactions(ctx, groups)
	for name, list := range groups {
		setProgress(described[name].State, list)
	}
}

// groupReports fetches each group's commit and rebalance history from its coordinator. Apache
// Kafka's coordinators keep none.
func (c *Cluster) groupReports(ctx context.Context, groups map[string][]GroupPartition, described kadm.DescribedGroups,
) map[string]*verdict.Report {
	byCoordinator := map[int32][]string{}
	for name, list := range groups {
		if d := described[name]; d.Coordinator.Host != "" && len(list) > 0 {
			byCoordinator[d.Coordinator.NodeID] = append(byCoordinator[d.Coordinator.NodeID], name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, historyAndBacklogTimeout)
	defer cancel()
	all, _ := requestEachBroker(ctx, slices.Collect(maps.Keys(byCoordinator)), func(ctx context.Context, id int32) (list []*verdict.Report, _ error) {
		for some := range slices.Chunk(byCoordinator[id], extension.MaxGroups) {
			found, _, _ := extension.GroupsSubject.Call(ctx, retryOnceRequestor{c.client.Broker(int(id))}, extension.GroupsQuery{Groups: some})
			if found == nil {
				break
			}
			list = append(list, found.Reports...)
		}
		return list, nil
	})
	reports := map[string]*verdict.Report{}
	for id, list := range all {
		for i, r := range list {
			reports[byCoordinator[id][i]] = r
		}
	}
	return reports
}

// requestBacklogs asks a leader for the backlog (the records left to consume) of each partition and
// stores it. It returns the partitions for which the leader reported none.
func (c *Cluster) requestBacklogs(ctx context.Context, leader int32, partitions []*GroupPartition) (rest []*GroupPartition) {
	for some := range slices.Chunk(partitions, extension.MaxPositions) {
		var q extension.BacklogsQuery
		for _, g := range some {
			q.Positions = append(q.Positions, extension.PositionOf(new(g.statusInput())))
		}
		found, _, _ := extension.BacklogsSubject.Call(ctx, retryOnceRequestor{c.client.Broker(int(leader))}, q)
		if found == nil {
			break
		}
		for i, g := range some {
			g.facts.backlog = found.Backlogs[i]
		}
	}
	return slices.DeleteFunc(partitions, func(g *GroupPartition) bool { return g.facts.backlog != nil })
}

// findBlockingTransactions finds out which open transaction keeps each group from consuming
// further. This does not work on brokers before 3.0, or without Read permission on the topic.
func (c *Cluster) findBlockingTransactions(ctx context.Context, groups map[string][]GroupPartition) {
	const briefMs = 10_000
	held := map[plan.Partition][]*historyAndBacklog{}
	for _, list := range groups {
		for _, g := range list {
			b := g.facts.backlog
			if b != nil && b.First == b.Stable && b.First < g.End && (!b.Exact || b.WaitedMs >= min(briefMs, cmp.Or(g.facts.history.StallMs, briefMs))) {
				held[g.Partition] = append(held[g.Partition], g.facts)
			}
		}
	}
	if len(held) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, historyAndBacklogTimeout)
	defer cancel()
	active, _ := c.Producers(ctx, slices.SortedFunc(maps.Keys(held), plan.Partition.Compare), nil)
	holders := map[int64][]*historyAndBacklog{}
	for p, producers := range active {
		for _, a := range producers {
			for _, f := range held[p] {
				// The blocking transaction usually starts at the last stable offset. It starts
				// earlier if its first records are below the log start offset.
				if a.CurrentTxnStartOffset >= 0 && a.CurrentTxnStartOffset <= f.backlog.Stable {
					f.transaction = fmt.Sprint("an open transaction of producer id ", a.ProducerID)
					holders[a.ProducerID] = append(holders[a.ProducerID], f)
				}
			}
		}
	}
	if len(holders) == 0 {
		return
	}
	listed, _ := c.Transactions(ctx, slices.Sorted(maps.Keys(holders)), -1)
	for _, t := range listed {
		for _, f := range holders[t.Producer] {
			f.transaction = fmt.Sprintf("an open transaction of transactional id %q", t.ID)
		}
	}
}
