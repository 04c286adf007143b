package cluster

import (
	"context"
	"maps"

	"barnabas/internal/base/wait"
	"barnabas/tools/plan"
)

// This file tells a metadata change that is on its way from a broker that does not get it.

const (
	// A broker handles the controller's requests in order, and creates or deletes the replicas of a
	// large change first. So it gets one more settleTime for every partitionsPerSettleTime.
	partitionsPerSettleTime = 200
	maxSettleTimes          = 6
)

// awaitPropagation reads the metadata again if the brokers disagree, after they have had time for
// the change.
func (c *Cluster) awaitPropagation(ctx context.Context, s *Snapshot) error {
	if len(s.Disagreements()) == 0 {
		return nil
	}
	first := s.disputedLeaders()
	for range min(1+len(first)/partitionsPerSettleTime, maxSettleTimes) {
		if !wait.For(ctx, settleTime) {
			return ctx.Err()
		}
		if err := c.readMetadata(ctx, s); err != nil {
			return err
		}
		now := s.disputedLeaders()
		s.propagating = recentDisputes(first, now)
		if len(s.propagating) == len(now) {
			break
		}
	}
	return nil
}

// recentDisputes returns the disputes that began after the first read, or whose slowest broker has
// advanced since. During a large reassignment, every read finds some.
func recentDisputes(first, now map[plan.Partition]int32) map[plan.Partition]bool {
	recent := map[plan.Partition]bool{}
	for p, lowest := range now {
		if before, disputed := first[p]; !disputed || lowest > before {
			recent[p] = true
		}
	}
	return recent
}

// disputedLeaders returns the partitions whose leader or leader epoch differs between brokers, each
// with the lowest epoch. That is -1 if a broker does not know the partition.
func (s *Snapshot) disputedLeaders() map[plan.Partition]int32 {
	disputed := map[plan.Partition]int32{}
	ids := s.Answering()
	for i := 1; i < len(ids); i++ {
		first, v := s.Views[ids[0]].Leaders, s.Views[ids[i]].Leaders
		if maps.Equal(first, v) { // the usual case, and there may be 100,000
			continue
		}
		for _, pair := range [][2]map[plan.Partition]Leadership{{first, v}, {v, first}} {
			for p, one := range pair[0] {
				if other, known := pair[1][p]; !known || one != other {
					disputed[p] = one.Epoch
				}
			}
		}
	}
	for p := range disputed {
		for _, v := range s.Views {
			l, known := v.Leaders[p]
			if !known {
				l.Epoch = -1
			}
			disputed[p] = min(disputed[p], l.Epoch)
		}
	}
	return disputed
}
