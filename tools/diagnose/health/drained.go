package health

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// drainedBrokersWithReplicas finds the running brokers that an operator may take for empty. A drain
// that is still running is no finding, and a broker that is down is broker_missing.
func (d doctor) drainedBrokersWithReplicas() (found []finding.Finding) {
	if d.s.Moves == nil {
		return nil // it is unknown whether a drain is running
	}
	kept, draining := map[int32][]string{}, map[int32]bool{}
	d.eachPartition(func(_ cluster.Topic, p cluster.Partition, name plan.Partition) {
		for _, id := range p.Replicas {
			switch {
			case !d.s.Records[id].Drained || !registered(d.s, id):
			case slices.Contains(d.s.Moves[name].Removing, id):
				draining[id] = true
			default:
				kept[id] = append(kept[id], name.String())
			}
		}
	})
	for _, id := range slices.Sorted(maps.Keys(kept)) {
		if draining[id] {
			continue
		}
		f := finding.Finding{Rule: "drained_broker_has_replicas",
			Summary:  fmt.Sprintf("broker %d is marked as drained, but has replicas of %s", id, countAndNames(kept[id])),
			Commands: []string{d.commandWithOperands("broker drain", []string{"--wait"}, strconv.Itoa(int(id)))}}
		if !d.fitsWithoutDrainedBrokers(id) {
			f.Commands, f.Advice = nil, "add a broker or lower the replication factor before you drain it again, since the other brokers are "+
				"too few for these replicas. If the broker is to stay, remove its mark"
		}
		f.Add(brokerText(id), finding.Broker(id))
		found = append(found, f)
	}
	return found
}

// fitsWithoutDrainedBrokers reports whether the brokers that stay are enough for a broker's partitions.
func (d doctor) fitsWithoutDrainedBrokers(id int32) bool {
	staying := slices.DeleteFunc(slices.Clone(d.s.Brokers), func(b cluster.Broker) bool { return d.s.Records[b.ID].Drained })
	fits := true
	d.eachPartition(func(_ cluster.Topic, p cluster.Partition, _ plan.Partition) {
		if slices.Contains(p.Replicas, id) && len(p.Replicas) > len(staying) {
			fits = false
		}
	})
	return fits
}
