package admin

import (
	"context"
	"fmt"

	"barnabas/zkstate/brokerstate"
)

// placementTargets are the brokers that new partitions can be assigned to.
type placementTargets struct {
	live    []BrokerRack
	drained []int32
	recent  []int32 // those that have run within the last hour; see targetsWithStopped
}

func (a *Admin) placementTargets(ctx context.Context) (placementTargets, error) {
	live, err := a.Brokers(ctx)
	if err != nil {
		return placementTargets{}, err
	}
	drained, err := brokerstate.Store{ZK: a.zk}.Drained(ctx)
	if err != nil {
		return placementTargets{}, fmt.Errorf("listing the drained brokers: %w", err)
	}
	return placementTargets{live: live, drained: drained}, nil
}

// eligible returns the brokers for an automatic assignment.
func (t placementTargets) eligible(replicas int) []BrokerRack {
	return brokerstate.Eligible(t.live, t.drained, replicas)
}

// warnOfDrained logs that new partitions have replicas on drained brokers, if they have.
func (a *Admin) warnOfDrained(topic string, added map[int32][]int32, targets placementTargets, explicit bool) {
	warning := brokerstate.Warning(topic, added, targets.drained, explicit)
	if warning != "" && a.cfg.Log != nil {
		a.cfg.Log.Warn(warning)
	}
}
