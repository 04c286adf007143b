package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/verdict"
	"barnabas/tools/plan"
)

// historyAndBacklogTimeout limits each request in addHistoryAndBacklog, and the probes of a leader. Data
// that has not arrived by then is estimated from this client's earlier readings of the groups.
const historyAndBacklogTimeout = 2 * time.Second

// forRound limits a round of such requests, of which a large cluster needs hundreds. An estimate is
// better than a command that times out, so a round leaves most of the caller's time.
func forRound(ctx context.Context) (context.Context, context.CancelFunc) {
	const longest = 10 * time.Second
	limit := longest
	if deadline, limited := ctx.Deadline(); limited {
		limit = min(limit, time.Until(deadline)/8)
	}
	return context.WithTimeout(ctx, max(limit, historyAndBacklogTimeout))
}

// emptyGroupsLast returns the groups' names in the order in which a round that ends early should ask.
func emptyGroupsLast(groups map[string][]GroupPartition, described kadm.DescribedGroups) []string {
	var active, empty []string
	for name := range groups {
		if described[name].State == "Empty" {
			empty = append(empty, name)
		} else {
			active = append(active, name)
		}
	}
	return append(active, empty...)
}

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
	c.observeGroups(ctx, groups, described, stallTime)
	byLeader := map[int32][]*GroupPartition{}
	for _, name := range emptyGroupsLast(groups, described) {
		list := groups[name]
		if !slices.ContainsFunc(list, func(g GroupPartition) bool { return g.End >= 0 && !g.Drained() }) {
			continue
		}
		for i, g := range list {
			if g.End >= 0 {
				byLeader[leaders[g.Partition]] = append(byLeader[leaders[g.Partition]], &list[i])
			}
		}
	}
	round, cancel := forRound(ctx)
	defer cancel()
	var requests sync.WaitGroup
	for id, partitions := range byLeader {
		requests.Go(func() { c.addBacklogs(round, id, partitions) })
	}
	requests.Wait()
	c.findBlockingTransactions(ctx, groups)
	for name, list := range groups {
		setProgress(described[name].State, list)
	}
}

// observeGroups records a reading of the groups, with the commit and rebalance history from their
// coordinators. Apache Kafka's coordinators keep none. It holds one response of each at a time.
func (c *Cluster) observeGroups(ctx context.Context, groups map[string][]GroupPartition, described kadm.DescribedGroups, stallTime time.Duration) {
	const noCoordinator = -1
	byCoordinator := map[int32][]string{}
	for _, name := range emptyGroupsLast(groups, described) {
		id := int32(noCoordinator)
		if d := described[name]; d.Coordinator.Host != "" {
			id = d.Coordinator.NodeID
		}
		byCoordinator[id] = append(byCoordinator[id], name)
	}
	ctx, cancel := forRound(ctx)
	defer cancel()
	var coordinators sync.WaitGroup
	for id, names := range byCoordinator {
		coordinators.Go(func() {
			reports := id != noCoordinator
			for some := range slices.Chunk(names, extension.MaxGroups) {
				var found map[string]*verdict.Report
				if reports {
					found = c.groupReports(ctx, id, some)
					reports = found != nil
				}
				batch := make(map[string][]GroupPartition, len(some))
				for _, name := range some {
					batch[name] = groups[name]
				}
				c.groupReadings.observe(batch, described, found, time.Now(), stallTime)
			}
		})
	}
	coordinators.Wait()
	c.groupReadings.forgetOld(time.Now())
}

// groupReports returns nil if the coordinator does not report in time.
func (c *Cluster) groupReports(ctx context.Context, coordinator int32, names []string) map[string]*verdict.Report {
	ctx, cancel := context.WithTimeout(ctx, historyAndBacklogTimeout)
	defer cancel()
	found, _, _ := extension.GroupsSubject.Call(ctx, retryOnceRequestor{c.client.Broker(int(coordinator))}, extension.GroupsQuery{Groups: names})
	if found == nil {
		return nil
	}
	reports := make(map[string]*verdict.Report, len(names))
	for i, r := range found.Reports {
		reports[names[i]] = r
	}
	return reports
}

// addBacklogs asks a leader for the backlog (the records left to consume) of each partition, and probes
// those for which it reports none.
func (c *Cluster) addBacklogs(ctx context.Context, leader int32, partitions []*GroupPartition) {
	probing, cancel := context.WithTimeout(ctx, historyAndBacklogTimeout)
	defer cancel()
	for some := range slices.Chunk(partitions, extension.MaxPositions) {
		if !c.requestBacklogs(ctx, leader, some) {
			break
		}
	}
	c.probeBacklogs(probing, leader, slices.DeleteFunc(partitions, func(g *GroupPartition) bool { return g.backlog != nil }))
}

// requestBacklogs stores the backlogs of one response. Groups at the same offset of a partition share one.
func (c *Cluster) requestBacklogs(ctx context.Context, leader int32, partitions []*GroupPartition) (reported bool) {
	var q extension.BacklogsQuery
	index := map[extension.Position]int{}
	indexes := make([]int, len(partitions))
	for i, g := range partitions {
		input := g.statusInput()
		position := extension.PositionOf(&input)
		if _, asked := index[position]; !asked {
			index[position] = len(q.Positions)
			q.Positions = append(q.Positions, position)
		}
		indexes[i] = index[position]
	}
	ctx, cancel := context.WithTimeout(ctx, historyAndBacklogTimeout)
	defer cancel()
	found, _, _ := extension.BacklogsSubject.Call(ctx, retryOnceRequestor{c.client.Broker(int(leader))}, q)
	if found == nil {
		return false
	}
	backlogs := make([]*backlog, len(found.Backlogs))
	for i, b := range found.Backlogs {
		if b != nil {
			backlogs[i] = &backlog{Backlog: *b}
		}
	}
	for i, g := range partitions {
		g.backlog = backlogs[indexes[i]]
	}
	return true
}

// findBlockingTransactions finds out which open transaction keeps each group from consuming
// further. This does not work on brokers before 3.0, or without Read permission on the topic.
func (c *Cluster) findBlockingTransactions(ctx context.Context, groups map[string][]GroupPartition) {
	const briefMs = 10_000
	held := map[plan.Partition][]*backlog{}
	for _, list := range groups {
		for _, g := range list {
			b := g.backlog
			if b != nil && b.First == b.Stable && b.First < g.End && (!b.Exact || b.WaitedMs >= min(briefMs, cmp.Or(g.history.group.StallMs, briefMs))) {
				held[g.Partition] = append(held[g.Partition], b)
			}
		}
	}
	if len(held) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, historyAndBacklogTimeout)
	defer cancel()
	active, _ := c.producersInTransactions(ctx, slices.SortedFunc(maps.Keys(held), plan.Partition.Compare), nil)
	holders := map[int64][]*backlog{}
	for p, producers := range active {
		for _, a := range producers {
			for _, b := range held[p] {
				// The blocking transaction usually starts at the last stable offset. It starts
				// earlier if its first records are below the log start offset.
				if a.CurrentTxnStartOffset >= 0 && a.CurrentTxnStartOffset <= b.Stable {
					b.transaction = new(fmt.Sprint("an open transaction of producer id ", a.ProducerID))
					holders[a.ProducerID] = append(holders[a.ProducerID], b)
				}
			}
		}
	}
	if len(holders) == 0 {
		return
	}
	listed, _ := c.Transactions(ctx, slices.Sorted(maps.Keys(holders)), -1)
	for _, t := range listed {
		for _, b := range holders[t.Producer] {
			b.transaction = new(fmt.Sprintf("an open transaction of transactional id %q", t.ID))
		}
	}
}
