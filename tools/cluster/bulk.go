package cluster

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster/queues"
	"barnabas/tools/plan"
)

// The requests in this file cover a whole cluster, so they bypass kgo's routing and go straight to
// the broker that serves them. kgo would send a Metadata request with each ListOffsets and
// OffsetFetch request and copy every response into its cache, which costs more than the request
// itself. Partitions and groups that fail here are requested again through kgo, which retries and
// determines the final error.

// LogEndOffsets returns the log end offsets of a snapshot's partitions. It omits partitions whose
// leader does not respond.
func (c *Cluster) LogEndOffsets(ctx context.Context, s *Snapshot) map[plan.Partition]int64 {
	return c.offsetsOfOnlinePartitions(ctx, s, Latest)
}

// LogStartOffsets is like LogEndOffsets, but for log start offsets.
func (c *Cluster) LogStartOffsets(ctx context.Context, s *Snapshot) map[plan.Partition]int64 {
	return c.offsetsOfOnlinePartitions(ctx, s, Earliest)
}

func (c *Cluster) offsetsOfOnlinePartitions(ctx context.Context, s *Snapshot, at int64) map[plan.Partition]int64 {
	byLeader := map[int32][]plan.Partition{}
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if !p.Unavailable() && s.Silent[p.Leader] == nil {
				byLeader[p.Leader] = append(byLeader[p.Leader], plan.Partition{Topic: t.Name, ID: p.ID})
			}
		}
	}
	found, _ := c.offsetsByLeader(ctx, byLeader, at)
	return found
}

// offsetsByLeader is like Offsets, but takes the partitions grouped by leader. Partitions with an
// unknown leader are under -1.
func (c *Cluster) offsetsByLeader(
	ctx context.Context, byLeader map[int32][]plan.Partition, at int64,
) (found map[plan.Partition]int64, failed map[plan.Partition]error) {
	total := 0
	for _, partitions := range byLeader {
		total += len(partitions)
	}
	found, failed = make(map[plan.Partition]int64, total), map[plan.Partition]error{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for leader, partitions := range byLeader {
		all.Go(func() {
			// Partitions without a known leader need no special case: for broker id -1, kgo fails
			// without sending a request.
			if resp, err := listOffsetsRequest(partitions, at).RequestWith(ctx, c.client.Broker(int(leader))); err == nil {
				refused := map[plan.Partition]error{}
				mu.Lock()
				addOffsets(resp, found, refused)
				mu.Unlock()
				partitions = slices.Collect(maps.Keys(refused))
			}
			// Retry the remaining partitions through kgo's routing. Offsets returns an error only
			// when ctx has ended, and then why has that error for each partition too.
			more, why, _ := c.Offsets(ctx, partitions, at)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(found, more)
			maps.Copy(failed, why)
		})
	}
	all.Wait()
	return found, failed
}

// offsetFetchByTopicName limits OffsetFetch to version 9, the last with topic names instead of ids.
type offsetFetchByTopicName struct{ *kmsg.OffsetFetchRequest }

func (offsetFetchByTopicName) MaxVersion() int16 { return 9 }

const groupsAtOnce = 100

// mergedPartitionsOfGroups returns the partitions of many groups with their committed offsets. Groups
// whose offsets could not be fetched are left out of the result.
func (c *Cluster) mergedPartitionsOfGroups(ctx context.Context, all Descriptions) map[string][]GroupPartition {
	byCoordinator := map[int32][]string{}
	for _, d := range all.Groups {
		if d.Err == nil && !Gone(d) && d.Coordinator.Host != "" {
			byCoordinator[d.Coordinator.NodeID] = append(byCoordinator[d.Coordinator.NodeID], d.Group)
		}
	}
	merged := make(map[string][]GroupPartition, len(all.Groups))
	for id, groups := range byCoordinator {
		for some := range slices.Chunk(groups, groupsAtOnce) { // so that only one batch is held twice
			committed := map[string]map[plan.Partition]int64{}
			responded := fetchCommitted(ctx, c.client.Broker(int(id)), some, committed)
			for name, offsets := range committed {
				merged[name] = all.mergeOffsetsAndAssignments(name, offsets)
			}
			if !responded {
				break
			}
		}
	}
	return merged
}

// groupCommits is the result of Committed.
type groupCommits struct {
	offsets map[plan.Partition]int64
	err     error
}

// eachCommitted yields the result of Committed for each group, in order. Many groups are fetched in
// batches; Committed, which retries and tells the cause, reads those that a batch lacks.
func (c *Cluster) eachCommitted(ctx context.Context, groups []ListedGroup) iter.Seq2[ListedGroup, groupCommits] {
	const leastBatch, largestBatch = 20, 10 * groupsAtOnce
	return func(yield func(ListedGroup, groupCommits) bool) {
		for some := range slices.Chunk(groups, largestBatch) {
			var fetched map[string]map[plan.Partition]int64
			if len(some) >= leastBatch {
				fetched = c.fetchAtCoordinators(ctx, some)
			}
			for _, g := range some {
				offsets, have := fetched[g.Name]
				var err error
				if !have {
					offsets, err = c.Committed(ctx, g.Name)
				}
				if !yield(g, groupCommits{offsets, err}) {
					return
				}
			}
		}
	}
}

// fetchAtCoordinators leaves out share groups, and the groups that cannot be read.
func (c *Cluster) fetchAtCoordinators(ctx context.Context, groups []ListedGroup) map[string]map[plan.Partition]int64 {
	var names []string
	for _, g := range groups {
		if g.Type != queues.Type {
			names = append(names, g.Name)
		}
	}
	committed := map[string]map[plan.Partition]int64{}
	for id, some := range c.groupsByCoordinator(ctx, names) {
		fetchCommitted(ctx, c.client.Broker(int(id)), some, committed)
	}
	return committed
}

// groupsByCoordinator leaves out the groups whose coordinator is not found.
func (c *Cluster) groupsByCoordinator(ctx context.Context, names []string) map[int32][]string {
	byCoordinator := map[int32][]string{}
	for some := range slices.Chunk(names, groupsPerDescribe) {
		for name, found := range c.admin.FindGroupCoordinators(ctx, some...) {
			if found.Err == nil {
				byCoordinator[found.NodeID] = append(byCoordinator[found.NodeID], name)
			}
		}
	}
	return byCoordinator
}

// addReader lists a group, which must be new, under each topic that it has offsets for.
func addReader(readers map[string][]string, group string, offsets map[plan.Partition]int64) {
	for p := range offsets {
		if list := readers[p.Topic]; len(list) == 0 || list[len(list)-1] != group {
			readers[p.Topic] = append(list, group)
		}
	}
}

// fetchCommitted adds the offsets of one coordinator's groups to committed. It stops at the first
// request that fails.
func fetchCommitted(ctx context.Context, coordinator kmsg.Requestor, groups []string, committed map[string]map[plan.Partition]int64) (responded bool) {
	for batch := groupsAtOnce; len(groups) > 0; groups = groups[batch:] {
		batch = min(batch, len(groups))
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Group = groups[0]
		for _, name := range groups[:batch] {
			g := kmsg.NewOffsetFetchRequestGroup()
			g.Group = name
			req.Groups = append(req.Groups, g)
		}
		untyped, err := coordinator.Request(ctx, offsetFetchByTopicName{req})
		if err != nil || untyped.GetVersion() < 2 { // versions 0 and 1 cannot request all topics
			return false
		}
		resp := untyped.(*kmsg.OffsetFetchResponse)
		if resp.Version < 8 { // one group per request
			batch, resp.Groups = 1, []kmsg.OffsetFetchResponseGroup{toPerGroupResponse(req.Group, resp)}
		}
		for _, g := range resp.Groups {
			if offsets, ok := committedIn(g); ok {
				committed[g.Group] = offsets
			}
		}
	}
	return true
}

// toPerGroupResponse converts an OffsetFetch response below version 8 to the per-group form of
// later versions.
func toPerGroupResponse(name string, resp *kmsg.OffsetFetchResponse) kmsg.OffsetFetchResponseGroup {
	g := kmsg.OffsetFetchResponseGroup{Group: name, ErrorCode: resp.ErrorCode}
	for _, t := range resp.Topics {
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition(p))
		}
		g.Topics = append(g.Topics, topic)
	}
	return g
}

func committedIn(g kmsg.OffsetFetchResponseGroup) (offsets map[plan.Partition]int64, ok bool) {
	n := 0
	for _, t := range g.Topics {
		n += len(t.Partitions)
	}
	offsets = make(map[plan.Partition]int64, n)
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return nil, false
			}
			if p.Offset >= 0 {
				offsets[plan.Partition{Topic: t.Topic, ID: p.Partition}] = p.Offset
			}
		}
	}
	return offsets, g.ErrorCode == 0
}
