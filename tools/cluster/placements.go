package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/protocol/extension"
)

// readPlacements asks whether partitions were added to a coordinator's topic. That is only a warning,
// so a failure does not affect the health status.
func (c *Cluster) readPlacements(ctx context.Context, s *Snapshot) {
	all, failures := requestEachBroker(ctx, s.explainingBrokers(), func(ctx context.Context, id int32) (*extension.Placements, error) {
		return callLogDirs(ctx, retryOnceRequestor{c.client.Broker(int(id))}, extension.PlacementsSubject, extension.LogDirsQuery{Placements: true})
	})
	s.Placements = map[int32][]extension.Placement{}
	for id, report := range all {
		if report != nil {
			s.Placements[id] = report.Topics
		}
	}
	for _, id := range slices.Sorted(maps.Keys(failures)) {
		s.recordSkippedCheck(OtherCheck, fmt.Sprintf("the coordinators' partitions on broker %d", id), failures[id], true)
	}
}
