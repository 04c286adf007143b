package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
	"barnabas/tools/plan"
)

// A reassignment can end between the Metadata request and the listing of reassignments. Its added
// replicas would then count as missing from the ISR, so the metadata of such partitions is read again.

// updateMetadataTime is how long the last UpdateMetadata of a reassignment gets to reach a broker.
const updateMetadataTime = 250 * time.Millisecond

// applyReassignments marks the running reassignments. moves is nil if they could not be listed.
func (c *Cluster) applyReassignments(ctx context.Context, topics []Topic, moves Moves) {
	markReassignments(topics, moves)
	var asked []kmsg.MetadataRequestTopic
	for _, t := range topics {
		if slices.ContainsFunc(t.Partitions, mayHaveBeenReassigned) {
			asked = append(asked, kmsg.MetadataRequestTopic{Topic: &t.Name})
		}
	}
	if moves == nil || asked == nil || !wait.For(ctx, updateMetadataTime) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	if found, err := c.bulkMetadata(ctx, asked); err == nil {
		takeEndedReassignments(topics, topicsOf(found.resp))
	}
}

func mayHaveBeenReassigned(p Partition) bool {
	return p.UnderReplicated() && len(p.Adding)+len(p.Offline) == 0 && !p.Unavailable()
}

// takeEndedReassignments replaces the partitions that have other replicas now, all of them in the ISR.
func takeEndedReassignments(topics, now []Topic) {
	whole := map[plan.Partition]Partition{}
	for _, t := range now {
		for _, p := range t.Partitions {
			if !p.UnderReplicated() {
				whole[plan.Partition{Topic: t.Name, ID: p.ID}] = p
			}
		}
	}
	for _, t := range topics {
		for i, p := range t.Partitions {
			if later, found := whole[plan.Partition{Topic: t.Name, ID: p.ID}]; found && mayHaveBeenReassigned(p) && !slices.Equal(later.Replicas, p.Replicas) {
				t.Partitions[i] = later
			}
		}
	}
	markReassignments(topics, nil)
}
