package warning

import (
	"slices"

	"barnabas/config/textfile"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/impact"
	"barnabas/tools/plan"
)

// hits collects the partitions that each rule applies to.
type hits map[rule][]plan.Partition

func (h hits) add(applies bool, r rule, p plan.Partition) {
	if applies {
		h[r] = append(h[r], p)
	}
}

func (h hits) names(r rule) string { return textfile.List(h[r], ", ") }

// warnings is for rules whose only value is the list of partitions.
func (h hits) warnings(rules ...rule) (list List) {
	for _, r := range rules {
		if len(h[r]) > 0 {
			list = append(list, r.with(h.names(r)))
		}
	}
	return list
}

// Replicas checks a reassignment: its result, and the time until it is complete. topics has the
// min.insync.replicas that are known.
func Replicas(w *cluster.World, to plan.Assignment, topics []cluster.Topic) List {
	minISR := map[string]int{}
	for _, t := range topics {
		minISR[t.Name] = t.MinISR
	}
	changed := slices.DeleteFunc(slices.Clone(w.Partitions), func(p plan.Placed) bool {
		return len(to[p.Partition]) == 0 || slices.Equal(p.Replicas, to[p.Partition])
	})
	return slices.Concat(lessRedundancy(changed, to, minISR), rackRisks(w, changed, to), whileRunning(w, changed, to, minISR), OnDrained(w, to))
}

func lessRedundancy(changed []plan.Placed, to plan.Assignment, minISR map[string]int) List {
	found := hits{}
	for _, p := range changed {
		n := len(to[p.Partition])
		if n >= len(p.Replicas) {
			continue
		}
		found.add(n < minISR[p.Topic], belowMinISR, p.Partition)
		found.add(n > 1 && n == minISR[p.Topic], atMinISR, p.Partition)
		found.add(n == 1, oneReplica, p.Partition)
		found.add(n > 1, fewerReplicas, p.Partition)
	}
	return found.warnings(belowMinISR, atMinISR, oneReplica, fewerReplicas)
}

func rackRisks(w *cluster.World, changed []plan.Placed, to plan.Assignment) List {
	rackOf := map[int32]string{}
	for _, b := range slices.Concat(w.Alive, w.Down) {
		rackOf[b.ID] = b.Rack
	}
	for _, b := range w.Brokers {
		if b.Rack != "" {
			rackOf[b.ID] = b.Rack
		}
	}
	if !slices.ContainsFunc(w.Brokers, func(b plan.Broker) bool { return rackOf[b.ID] != "" }) {
		return nil
	}
	racks := func(replicas []int32) (known int, unknown []int32) {
		seen := map[string]bool{}
		for _, id := range replicas {
			if rackOf[id] == "" {
				unknown = append(unknown, id)
			} else {
				seen[rackOf[id]] = true
			}
		}
		return len(seen), unknown
	}
	found := hits{}
	var unracked []int32
	for _, p := range changed {
		target := to[p.Partition]
		before, _ := racks(p.Replicas)
		after, unknown := racks(target)
		switch {
		case len(target) == 1:
		case after+len(unknown) < before:
			found.add(true, fewerRacks, p.Partition)
		case len(unknown) > 0 && len(plan.Without(target, p.Replicas)) > 0:
			found.add(true, unknownRacks, p.Partition)
			unracked = append(unracked, unknown...)
		}
	}
	list := found.warnings(fewerRacks)
	if len(unracked) > 0 {
		list = append(list, unknownRacks.with(plan.BrokerList(unracked), found.names(unknownRacks)))
	}
	return list
}

func whileRunning(w *cluster.World, changed []plan.Placed, to plan.Assignment, minISR map[string]int) List {
	found := hits{}
	var awaited []int32
	for _, p := range changed {
		target := to[p.Partition]
		t := impact.OfStart(w, p, target)
		if len(t.Before) == len(target) && len(plan.Without(t.Before, target)) == 0 {
			continue // the controller applies a new order at once
		}
		down := slices.DeleteFunc(slices.Clone(target), w.IsAlive)
		awaited = append(awaited, down...)
		found.add(len(down) > 0, waitsForBroker, p.Partition)
		if _, known := w.ISR[p.Partition]; !known {
			continue
		}
		const usualMinISR = 2
		found.add(!slices.ContainsFunc(t.ISR, w.IsAlive), noLeaderToCopy, p.Partition)
		found.add(minISR[p.Topic] > 0 && t.StopsWrites(minISR[p.Topic]), writesPause, p.Partition)
		found.add(minISR[p.Topic] == 0 && t.StopsWrites(usualMinISR), writesMayPause, p.Partition)
		// A replica that moves on to another broker is no loss as long as the old ones are in sync.
		found.add(t.LosesInSyncReplica() && len(plan.Without(w.Moving[p.Partition].Origin(), t.ISR)) > 0, inSyncReplicaLost, p.Partition)
	}
	list := found.warnings(writesPause, writesMayPause, inSyncReplicaLost, noLeaderToCopy)
	if len(awaited) > 0 {
		list = append(list, waitsForBroker.with(found.names(waitsForBroker), plan.BrokerList(awaited)))
	}
	return list
}

// OnDrained checks whether a reassignment adds replicas to drained brokers.
func OnDrained(w *cluster.World, to plan.Assignment) List {
	found := hits{}
	var brokers []int32
	for _, p := range w.Partitions {
		drained := slices.DeleteFunc(plan.Without(to[p.Partition], p.Replicas), func(id int32) bool { return !w.Records[id].Drained })
		found.add(len(drained) > 0, drainedTarget, p.Partition)
		brokers = append(brokers, drained...)
	}
	if len(brokers) == 0 {
		return nil
	}
	return List{drainedTarget.with(plan.BrokerList(brokers), found.names(drainedTarget))}
}

// Cancel checks the cancellation of reassignments. topics has the ISRs, and the min.insync.replicas
// that are known.
func Cancel(moves cluster.Moves, topics []cluster.Topic) List {
	found := hits{}
	for _, topic := range topics {
		for _, p := range topic.Partitions {
			at := plan.Partition{Topic: topic.Name, ID: p.ID}
			if m, cancelled := moves[at]; cancelled {
				t := impact.OfCancel(p, m)
				found.add(t.StopsWrites(topic.MinISR), cancelStopsWrites, at)
				found.add(t.LosesInSyncReplica(), inSyncReplicaLost, at)
			}
		}
	}
	return found.warnings(cancelStopsWrites, inSyncReplicaLost)
}
