package plan

import "slices"

// Measure rates a placement. Its fields are in the order of their importance.
type Measure struct {
	// RackLoss counts the partitions that the loss of some rack leaves below min.insync.replicas.
	// It is nil without racks, or if a min.insync.replicas or a replica's rack is unknown.
	RackLoss *int
	Crowded  int // partitions with more replicas in one rack than necessary
	Unjudged int // partitions that Crowded leaves out, because a replica's rack is unknown

	Replicas, Bytes, Leaders Range // per broker; the leaders are the preferred ones
	// LeadersAfterStop is the most partitions that a broker leads while any one other is stopped.
	LeadersAfterStop int64
}

// Range has the smallest and the largest value of the brokers.
type Range struct{ Min, Max int64 }

// Load is what one broker holds.
type Load struct{ Replicas, Bytes, Leaders int64 }

// Loads returns the load of each broker that has replicas, or is in c.Brokers and not drained.
func (c Cluster) Loads() map[int32]Load {
	loads := map[int32]Load{}
	for _, b := range c.Brokers {
		if !slices.Contains(c.Drained, b.ID) {
			loads[b.ID] = Load{}
		}
	}
	for _, p := range c.Partitions {
		for i, id := range p.Replicas {
			l := loads[id]
			l.Replicas++
			l.Bytes += p.Bytes
			if i == 0 {
				l.Leaders++
			}
			loads[id] = l
		}
	}
	return loads
}

// Measure rates the whole cluster, whichever partitions are selected.
func (c Cluster) Measure() Measure {
	loads, racks := c.Loads(), c.Racks()
	m := Measure{
		Replicas: rangeOf(loads, func(l Load) int64 { return l.Replicas }),
		Bytes:    rangeOf(loads, func(l Load) int64 { return l.Bytes }),
		Leaders:  rangeOf(loads, func(l Load) int64 { return l.Leaders }),
	}
	m.LeadersAfterStop = m.Leaders.Max
	inherited := map[[2]int32]int64{}
	exposed, known := 0, racks.InUse()
	for _, p := range c.Partitions {
		if racks.Crowded(p.Replicas) {
			m.Crowded++
		}
		if racks.CannotJudge(p.Replicas) {
			m.Unjudged++
		}
		known = known && racks.Knows(p.Replicas[0]) && !racks.CannotJudge(p.Replicas) && c.MinISR[p.Topic] > 0
		if racks.Survivors(p.Replicas) < RequiredISR(c.MinISR[p.Topic], len(p.Replicas)) {
			exposed++
		}
		if len(p.Replicas) > 1 {
			pair := [2]int32(p.Replicas)
			inherited[pair]++
			m.LeadersAfterStop = max(m.LeadersAfterStop, loads[pair[1]].Leaders+inherited[pair])
		}
	}
	if known {
		m.RackLoss = &exposed
	}
	return m
}

func rangeOf(loads map[int32]Load, value func(Load) int64) Range {
	var values []int64
	for _, l := range loads {
		values = append(values, value(l))
	}
	if values == nil {
		return Range{}
	}
	return Range{slices.Min(values), slices.Max(values)}
}

// Transfer is the data that a plan copies.
type Transfer struct {
	Replicas int
	Bytes    int64
	// Busiest is the most bytes that one broker sends or receives, if the preferred leaders lead.
	// A throttle applies to each broker, so this decides the time.
	Busiest  int64
	Overfull []int32 // the brokers that receive more than they have free
}

// Transfer returns what an assignment copies.
func (c Cluster) Transfer(to Assignment) Transfer {
	var t Transfer
	in, out := map[int32]int64{}, map[int32]int64{}
	for _, p := range c.Partitions {
		for _, id := range to[p.Partition] {
			if !slices.Contains(p.Replicas, id) {
				t.Replicas++
				t.Bytes += p.Bytes
				in[id] += p.Bytes
				out[p.Replicas[0]] += p.Bytes
				t.Busiest = max(t.Busiest, in[id], out[p.Replicas[0]])
			}
		}
	}
	for id, free := range c.Free {
		if in[id] > free {
			t.Overfull = append(t.Overfull, id)
		}
	}
	slices.Sort(t.Overfull)
	return t
}
