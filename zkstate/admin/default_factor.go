package admin

import (
	"context"
	"fmt"
	"time"

	"barnabas/zkstate/brokerstate"
	"barnabas/zkstate/shorttopic"
)

// This file has the replication factors that nobody has chosen.

// hasDefaultFactor reports whether a topic's replication factor follows from the number of brokers.
func (a *Admin) hasDefaultFactor(spec TopicSpec) bool {
	return a.cfg.NoDefaultFactor && spec.ReplicationFactor == -1 && len(spec.Assignment) == 0
}

// targetsWithStopped reads the brokers for new partitions. It reads the stopped ones only if they are wanted,
// and too few brokers run.
func (a *Admin) targetsWithStopped(ctx context.Context, wanted bool) (placementTargets, error) {
	targets, err := a.placementTargets(ctx)
	if err != nil || len(targets.eligible(1)) >= brokerstate.UsualFactor || !wanted {
		return targets, err
	}
	targets.recent, err = brokerstate.Store{ZK: a.zk}.Recent(ctx, time.Now())
	if err != nil {
		return placementTargets{}, fmt.Errorf("listing the stopped brokers: %w", err)
	}
	return targets, nil
}

// brokersFor returns the brokers for a topic without an assignment, and its replication factor.
func (a *Admin) brokersFor(spec TopicSpec, targets placementTargets) (brokers []BrokerRack, replicas int) {
	switch {
	case spec.UpToThree:
		// No stopped broker gets a replica: the controller adds the missing ones when it is back.
		brokers = targets.eligible(1)
	case a.hasDefaultFactor(spec):
		brokers = brokerstate.ForDefaultFactor(targets.live, targets.drained, targets.recent)
	case spec.ReplicationFactor == -1:
		return targets.eligible(int(a.cfg.DefaultReplicationFactor)), int(a.cfg.DefaultReplicationFactor)
	default:
		return targets.eligible(int(spec.ReplicationFactor)), int(spec.ReplicationFactor)
	}
	return brokers, max(1, min(len(brokers), brokerstate.UsualFactor))
}

// markIfShort returns the mark of a topic that gets fewer than the three replicas that it asks for, or
// nil. It moves the min.insync.replicas of such a topic from configs into the mark.
func markIfShort(spec TopicSpec, assignment map[int32][]int32, configs map[string]string) []byte {
	if !spec.UpToThree || len(assignment[0]) >= brokerstate.UsualFactor {
		return nil
	}
	mark := shorttopic.Mark{Replicas: assignment, MinISR: configs[shorttopic.MinISRConfig]}
	configs[shorttopic.MinISRConfig] = shorttopic.MinISR
	return mark.Encode()
}
