package plan

import "slices"

// nowhere is the broker of an item that has none yet.
const nowhere = -1

// draft is a plan in the making. It numbers brokers, racks and topics from 0, for use as indexes.
type draft struct {
	cluster    Cluster
	goal       goal
	partial    bool    // only a part of the draft becomes the plan
	ids        []int32 // by broker: those of cluster.Brokers, then the others that have replicas
	rack       []int   // by broker; a broker without a rack has one to itself
	unracked   []bool  // by broker: racks are in use, and its own is unknown
	receives   []bool  // by broker
	receivers  []int
	drained    []int // the brokers that would be receivers if they were not drained
	topics     int
	partitions []draftPartition // as in cluster.Partitions
}

type draftPartition struct {
	topic    int
	bytes    int64
	was, now []int // the brokers before and after the plan
	index    int
	slots    []slot // nil if the partition may not change
	crowding int64  // the rack risk of the replicas, minus that at the start
}

func (p *draftPartition) shrinks() bool { return len(p.now) < len(p.was) }

func (p *draftPartition) moved() bool {
	return p.shrinks() || slices.ContainsFunc(p.now, func(b int) bool { return !slices.Contains(p.was, b) })
}

func newDraft(c Cluster, g goal) (*draft, error) {
	d := &draft{cluster: c, goal: g, partitions: make([]draftPartition, len(c.Partitions))}
	indexes, racks := map[int32]int{}, c.Racks()
	index := func(id int32) int {
		b, known := indexes[id]
		if !known {
			b = len(d.ids)
			indexes[id], d.ids, d.rack, d.receives = b, append(d.ids, id), append(d.rack, b), append(d.receives, false)
			d.unracked = append(d.unracked, racks.InUse() && !racks.Knows(id))
		}
		return b
	}
	for _, broker := range c.Brokers {
		b := index(broker.ID)
		if racks.Knows(broker.ID) {
			d.rack[b] = slices.IndexFunc(c.Brokers, func(other Broker) bool { return other.Rack == broker.Rack })
		}
		switch {
		case slices.Contains(c.Down, broker.ID), g.receives != nil && !g.receives(broker.ID):
		case slices.Contains(c.Drained, broker.ID):
			d.drained = append(d.drained, b)
		default:
			d.receives[b], d.receivers = true, append(d.receivers, b)
		}
	}
	d.partial = g.anticipates && slices.ContainsFunc(c.Partitions, func(p Placed) bool { return !c.selects(p.Partition) })
	for i, placed := range c.Partitions {
		if i == 0 || placed.Topic != c.Partitions[i-1].Topic {
			d.topics++
		}
		p := &d.partitions[i]
		p.topic, p.bytes, p.was = d.topics-1, placed.Bytes, make([]int, len(placed.Replicas))
		for j, id := range placed.Replicas {
			p.was[j] = index(id)
		}
		if d.partial {
			p.bytes = roundUp(p.bytes)
		}
		p.index, p.now = i, p.was
		selected := c.selects(placed.Partition)
		if !selected && !g.anticipates {
			continue
		}
		slots := g.slots(placed)
		if lacking := d.open(p, slots); lacking > 0 && selected {
			return nil, &TooFewBrokersError{placed.Partition, len(slots), len(slots) - lacking}
		}
	}
	return d, nil
}

// open lets a partition change, or returns how many brokers are lacking for its vacant slots.
func (d *draft) open(p *draftPartition, slots []slot) (lacking int) {
	opened := *p
	opened.slots, opened.now = slots, make([]int, len(slots))
	for i, s := range slots {
		if s == vacant {
			opened.now[i] = nowhere
			lacking++
		} else {
			opened.now[i] = p.was[i]
		}
	}
	candidates := d.candidates(&opened)
	for i := 0; i < len(candidates) && lacking > 0; i++ {
		if b := candidates[i]; d.receives[b] && !slices.Contains(opened.now, b) && !slices.Contains(candidates[:i], b) {
			lacking--
		}
	}
	for lacking > 0 && d.useDrained(&opened) {
		lacking--
	}
	if lacking == 0 {
		*p = opened
	}
	return lacking
}

// useDrained gives a vacant slot to a drained broker, if there is one. The slot is pinned, so that
// the search puts no more replicas on drained brokers than the partition needs.
func (d *draft) useDrained(p *draftPartition) bool {
	free := slices.DeleteFunc(slices.Clone(d.drained), func(b int) bool {
		return slices.Contains(p.now, b) || p.shrinks() && !slices.Contains(p.was, b)
	})
	if len(free) == 0 {
		return false
	}
	inNewRack := slices.DeleteFunc(slices.Clone(free), func(b int) bool {
		return slices.ContainsFunc(p.now, func(other int) bool { return other != nowhere && d.rack[other] == d.rack[b] })
	})
	if len(inNewRack) > 0 {
		free = inNewRack
	}
	position := slices.Index(p.slots, vacant)
	p.slots[position] = pinned
	p.now[position] = free[p.index%len(free)]
	return true
}

// candidates returns the brokers for a partition's replicas. A lower factor copies nothing.
func (d *draft) candidates(p *draftPartition) []int {
	if p.shrinks() {
		return p.was
	}
	return d.receivers
}

func (d *draft) unlisted(b int) bool { return b >= len(d.cluster.Brokers) }

// meanLeaders is the number of partitions that each broker should lead.
func (d *draft) meanLeaders() float64 {
	return float64(len(d.partitions)) / float64(max(1, len(d.cluster.Brokers)))
}

// leaderTolerance is a number of leaderships that is too small to matter: as for bytes, 5 % of the mean.
func (d *draft) leaderTolerance() float64 { return max(1, d.meanLeaders()/20) }

func (d *draft) changes() Assignment {
	out := Assignment{}
	for i, p := range d.partitions {
		if name := d.cluster.Partitions[i].Partition; !slices.Equal(p.was, p.now) && d.cluster.selects(name) {
			ids := make([]int32, len(p.now))
			for j, b := range p.now {
				ids[j] = d.ids[b]
			}
			out[name] = ids
		}
	}
	return out
}
