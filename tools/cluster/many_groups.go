package cluster

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/tools/plan"
)

// DeleteGroups is DeleteGroup for many groups, and returns each group's result. A coordinator gets its
// groups together. DeleteGroup, which retries and tells the cause, deletes those that are left.
func (c *Cluster) DeleteGroups(ctx context.Context, names []string) map[string]error {
	results := make(map[string]error, len(names))
	if len(names) > 1 {
		for id, groups := range c.groupsByCoordinator(ctx, names) {
			deleteAtCoordinator(ctx, c.client.Broker(int(id)), groups, results)
		}
	}
	for _, name := range names {
		if _, settled := results[name]; !settled {
			results[name] = c.DeleteGroup(ctx, name)
		}
	}
	return results
}

// deleteAtCoordinator adds the final results of one coordinator's groups to results. It stops at the
// first request that fails. kgo's own routing would repeat a whole request if one of its groups has moved,
// and the groups that the first attempt deleted would then seem not to have existed.
func deleteAtCoordinator(ctx context.Context, coordinator kmsg.Requestor, groups []string, results map[string]error) {
	for some := range slices.Chunk(groups, groupsPerDescribe) {
		resp, err := (&kmsg.DeleteGroupsRequest{Groups: some}).RequestWith(ctx, coordinator)
		if err != nil {
			return
		}
		for _, g := range resp.Groups {
			if err := kerr.ErrorForCode(g.ErrorCode); !kerr.IsRetriable(err) {
				results[g.Group] = err
			}
		}
	}
}

// CommittedOfEach is Committed for many groups. Groups that cannot be read are in failed.
func (c *Cluster) CommittedOfEach(ctx context.Context, names []string) (of map[string]map[plan.Partition]int64, failed map[string]error) {
	of, failed = make(map[string]map[plan.Partition]int64, len(names)), map[string]error{}
	for g, committed := range c.eachCommitted(ctx, Named(names)) {
		if c.shareGroups && committed.err == nil && len(committed.offsets) == 0 { // a batch has no start offsets
			committed.offsets, committed.err = c.Committed(ctx, g.Name)
		}
		if committed.err != nil {
			failed[g.Name] = committed.err
			continue
		}
		of[g.Name] = committed.offsets
	}
	return of, failed
}

// OffsetsOfGroups returns the partitions of described groups, in order. Unlike PartitionsOfGroups, it does
// not measure their progress. Groups that cannot be read are in failed.
func (c *Cluster) OffsetsOfGroups(ctx context.Context, names []string, all Descriptions) (of map[string][]GroupPartition, failed map[string]error) {
	committed, failed := c.CommittedOfEach(ctx, names)
	of = make(map[string][]GroupPartition, len(committed))
	var partitions []plan.Partition
	for name, offsets := range committed {
		of[name] = all.mergeOffsetsAndAssignments(name, offsets)
		partitions = append(partitions, partitionsIn(of[name])...)
	}
	ends, unknown, err := c.Offsets(ctx, lists.Distinct(partitions), Latest)
	if err != nil {
		for name := range of {
			failed[name] = err
		}
		return nil, failed
	}
	for _, list := range of {
		withEndOffsets(list, ends, unknown)
	}
	return of, failed
}
