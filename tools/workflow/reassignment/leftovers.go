package reassignment

import (
	"fmt"
	"slices"

	"barnabas/config/textfile"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// LeftoverNote names the logs that stay on brokers that are down, or is "" if there are none. dropped
// has the replicas that partitions have just lost. As on Kafka, the controller does not repeat their
// StopReplica when such a broker returns.
func LeftoverNote(dropped plan.Assignment, alive []int32) string {
	var brokers []int32
	var partitions []plan.Partition
	for _, at := range dropped.Partitions() {
		if down := plan.Without(dropped[at], alive); len(down) > 0 {
			brokers = append(brokers, down...)
			partitions = append(partitions, at)
		}
	}
	if len(partitions) == 0 {
		return ""
	}
	return fmt.Sprintf("A broker that is down does not delete the replicas that it loses, so logs of %s may stay on %s. "+
		"Once the broker is back, 'barnabas unreferenced list' shows them, and 'barnabas unreferenced delete' removes them.",
		textfile.List(partitions, ", "), plan.BrokerList(brokers))
}

// DroppedByCancelling returns the replicas that the cancellation of reassignments removes.
func DroppedByCancelling(cancelled cluster.Moves) plan.Assignment {
	dropped := plan.Assignment{}
	//purecore:anyorder the result is a map.
	for at, m := range cancelled {
		dropped[at] = m.Adding
	}
	return dropped
}

// DroppedByPlan returns the replicas that a plan removes, also those that a replaced reassignment was adding.
func DroppedByPlan(before *cluster.World, targets plan.Assignment) plan.Assignment {
	dropped := plan.Assignment{}
	origin := Origin(before, targets)
	for _, at := range targets.Partitions() {
		dropped[at] = plan.Without(slices.Concat(origin[at], before.Moving[at].Adding), targets[at])
	}
	return dropped
}
