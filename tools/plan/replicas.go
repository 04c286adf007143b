package plan

import (
	"cmp"
	"math"
	"slices"
)

// Prices are in copies of a partition of the mean size.
const (
	// copyPrice is added to the bytes of any copy, so that an empty partition does not move for nothing.
	copyPrice = 0.01

	// tieBreakPrice is for preferences among plans that copy the same. Its exact value does not
	// matter, as long as dozens of them together pay for no copy.
	tieBreakPrice = copyPrice / 64

	// lostLeaderPrice is for removing the preferred leader's replica, after which clients have to find
	// the new leader.
	lostLeaderPrice = tieBreakPrice

	// sharingPrice makes a broker share its partitions with many others. It is for a square, which
	// grows at twice the rate, so one more inherited leadership at the limit costs tieBreakPrice.
	sharingPrice = tieBreakPrice / 2

	// overloadPrice is for the square of the leaderships that a broker inherits above the limit. One
	// too many is worth several copies, and half of one, which is only a chance, is worth one.
	overloadPrice = 4
)

// reservedShare is the part of a disk that a plan leaves free, as 1/reservedShare, since producers go
// on writing during the reassignment.
const reservedShare = 10

// enoughHeirs is the number of brokers over which the leaderships of a stopped broker should spread.
// A wider spread is worth no copy.
const enoughHeirs = 3

// A replica is worth copying if its old broker, without it, still exceeds the new one by a tolerance.
const (
	tolerance    = 0.05     // of the mean bytes per broker
	minTolerance = 64 << 20 // unless even bytes are the only goal
)

// replicaRules are the rules for choosing the brokers of partitions.
type replicaRules struct {
	*draft
	items []replica

	// These are by broker. Space that a plan frees does not count, since it may be freed last.
	bytes, received, free, spare []int64
	meanSize, tolerance          float64

	// heirs[a][b] estimates how many leaderships pass from a to b when a stops. heirs[a][a] counts
	// the partitions that only a can lead.
	heirs                [][]float64
	heirLimit, soleLimit float64
}

type replica struct {
	*draftPartition
	position int
}

// chooseReplicas sets the brokers of each partition, and reports whether the disks have space for them.
func (d *draft) chooseReplicas() (fits bool) {
	r := newReplicaRules(d)
	s := newSearch(r, d.goal.counts, d.topics, len(d.ids))
	for b, id := range d.ids {
		s.total[b] = int32(d.cluster.Unlisted[id])
	}
	for i := range d.partitions {
		p := &d.partitions[i]
		for position, b := range p.now {
			if p.slots == nil || p.slots[position] == pinned {
				s.count(p.topic, b, 1)
				continue
			}
			s.add(p.topic, b)
			r.items = append(r.items, replica{p, position})
		}
	}
	if d.partial {
		s.steady = r
	}
	s.place()
	r.separateRacks(s)
	if d.goal.counts == noCounts {
		r.levelBytes(s)
	}
	s.level()
	s.refine(replicaEffort)
	for b, n := range r.received {
		if n > r.spare[b] {
			return false
		}
	}
	return true
}

func newReplicaRules(d *draft) *replicaRules {
	n, listed := len(d.ids), len(d.cluster.Brokers)
	r := &replicaRules{draft: d, bytes: make([]int64, n), received: make([]int64, n), heirs: square(n)}
	var bytes, replicas float64
	for _, p := range d.partitions {
		bytes, replicas = bytes+float64(p.bytes*int64(len(p.now))), replicas+float64(len(p.now))
		// If a partition keeps its order, only its second replica can inherit the leadership.
		contenders := len(p.now)
		if d.goal.leaders == noLeaders && !slices.ContainsFunc(p.slots, func(s slot) bool { return s != pinned }) {
			contenders = min(contenders, 2)
		}
		for i, b := range p.now {
			if b == nowhere {
				continue
			}
			if r.bytes[b] += p.bytes; i < contenders {
				r.share(p.now[:i], contenders, b, 1)
			}
		}
	}
	r.meanSize = max(1, bytes/max(1, replicas))
	perBroker := bytes / float64(max(1, listed))
	r.tolerance = max(minTolerance, tolerance*perBroker)
	if d.goal.counts == noCounts {
		r.tolerance = max(1, tolerance*perBroker)
	}
	inRack, largestRack := make([]int, n), 0
	for b, id := range d.ids {
		free, known := d.cluster.Free[id]
		if !known {
			free = math.MaxInt64 / 2
		}
		// A tenth of the space stays free, or half of what is left if that is less.
		r.free, r.spare = append(r.free, free), append(r.spare, free-min((free+r.bytes[b])/reservedShare, free/2))
		inRack[d.rack[b]]++
		largestRack = max(largestRack, inRack[d.rack[b]])
	}
	// No data is copied unless a broker inherits clearly more than a third of another's leaderships,
	// or than its part where fewer than three brokers can inherit them.
	r.heirLimit = d.meanLeaders()/float64(max(1, min(enoughHeirs, listed-largestRack))) + d.leaderTolerance()
	r.soleLimit = math.Ceil(d.meanLeaders())
	return r
}

func square(n int) [][]float64 {
	rows := make([][]float64, n)
	for i := range rows {
		rows[i] = make([]float64, n)
	}
	return rows
}

// separateRacks moves replicas out of racks that have too many of their partition.
func (r *replicaRules) separateRacks(s *search) {
	for item, it := range slices.Backward(r.items) {
		if r.rackMates(it, s.at[item]) == 0 {
			continue
		}
		if m, c, found := s.bestMove(anyBroker, item); found && c.racks < 0 {
			s.commit(m)
		}
	}
}

// levelBytes moves replicas from the broker with the most bytes, while that is worth the copy.
func (r *replicaRules) levelBytes(s *search) {
	for open := slices.Clone(r.receivers); len(open) > 0; {
		from := slices.MaxFunc(open, func(a, b int) int { return cmp.Compare(r.bytes[a], r.bytes[b]) })
		lighter := func(b int) bool { return float64(r.bytes[from]-r.bytes[b]) > r.tolerance }
		// Sizes differ widely, so finding one that fits the gap takes a larger sample than counts need.
		if m, c, found := s.bestMove(lighter, s.sample(nil, s.on[from], 4*sampledItems)...); found && c.improves() {
			s.commit(m)
		} else {
			open = slices.DeleteFunc(open, func(b int) bool { return b == from })
		}
	}
}

func (r *replicaRules) targets(item int) []int { return r.candidates(r.items[item].draftPartition) }
func (r *replicaRules) homes(item int) []int   { return r.items[item].was }

// rackMates counts the partition's other replicas in a broker's rack.
func (r *replicaRules) rackMates(it replica, broker int) (n int64) {
	if broker == nowhere {
		return 0
	}
	for i, b := range it.now {
		if i != it.position && b != nowhere && r.rack[b] == r.rack[broker] {
			n++
		}
	}
	return n
}

// The units of a rack risk. A rack that is only possibly shared is the smaller evil.
const (
	possiblySharedRack = 1
	sharedRack         = 2
)

// rackRisk rates the rack of a broker for a replica. An unknown rack is no reason to move a replica
// that exists, but a new replica must not make the spread worse.
func (r *replicaRules) rackRisk(it replica, broker int) int64 {
	certain := sharedRack * r.rackMates(it, broker)
	if !r.cluster.UnknownRacks || it.copies(broker) == 0 || len(it.now) == 1 {
		return certain
	}
	if r.unracked[broker] {
		if r.goal.acceptsUnknownRacks {
			return 0
		}
		// If it counted as a rack of its own, this broker would get a replica of every partition
		// that has more replicas than there are racks.
		return sharedRack
	}
	// Next to a replica whose rack is unknown, only the racks that the partition had are no worse.
	besideUnknown := false
	for i, b := range it.was {
		if r.rack[b] == r.rack[broker] {
			return certain
		}
		besideUnknown = besideUnknown || r.unracked[b] && i != it.position && i < len(it.slots) && it.slots[i] != vacant
	}
	if besideUnknown {
		return certain + possiblySharedRack
	}
	return certain
}

// copies is 1 if a replica on the broker has to be copied.
func (it replica) copies(broker int) int64 {
	if broker == nowhere || slices.Contains(it.was, broker) {
		return 0
	}
	return 1
}

func (r *replicaRules) risk(item, from, to int) (risk, bool) {
	it := r.items[item]
	added, saved := it.copies(to), it.copies(from)
	returns := added == 0 && it.slots[it.position] == movable && !r.unlisted(to)
	if slices.Contains(it.now, to) || !r.receives[to] && !returns || added > 0 && it.shrinks() {
		return risk{}, false
	}
	c := risk{racks: r.rackRisk(it, to) - r.rackRisk(it, from)}
	switch r.goal.racks {
	case onlyImproveRacks:
		c.racks += added - saved
	case preserveRacks:
		c.racks = max(0, it.crowding+c.racks) - max(0, it.crowding)
	}
	if added > 0 {
		c.disks += r.overfill(to, it.bytes) - r.overfill(to, 0)
	}
	if saved > 0 {
		c.disks += r.overfill(from, -it.bytes) - r.overfill(from, 0)
	}
	return c, true
}

// overfill rates a broker that receives more bytes. Those that do not fit at all count twice.
func (r *replicaRules) overfill(b int, more int64) int64 {
	n := r.received[b] + more
	return max(0, n-r.spare[b]) + max(0, n-r.free[b])
}

func (r *replicaRules) price(item, from, to int) float64 {
	it := r.items[item]
	difference := float64(r.bytes[to] + it.bytes)
	price := r.presence(it, to, 1)
	if from != nowhere {
		difference -= float64(r.bytes[from])
		price += r.presence(it, from, -1)
	}
	return price + float64(it.bytes)*difference/(r.meanSize*r.tolerance)
}

// presence is the price of adding (sign 1) or removing (-1) a replica, apart from uneven bytes.
func (r *replicaRules) presence(it replica, b int, sign float64) (price float64) {
	switch {
	case b == it.was[0]:
		price = -sign * lostLeaderPrice
	case it.copies(b) > 0:
		price = sign * (copyPrice + float64(it.bytes)/r.meanSize)
	}
	if r.goal.counts == noCounts {
		return price
	}
	if len(it.now) == 1 {
		return price + heirPrice(r.heirs[b][b], sign, r.soleLimit)
	}
	leaders, chance := r.possibleLeaders(it.now, len(it.now))
	for i, a := range leaders {
		if i != it.position && a != nowhere {
			price += heirPrice(r.heirs[a][b], sign*chance, r.heirLimit)
		}
	}
	return price
}

func heirPrice(n, more, limit float64) float64 {
	before, after := max(0, n-limit), max(0, n+more-limit)
	return sharingPrice*more*(2*n+more)/limit + overloadPrice*(after*after-before*before)
}

// possibleLeaders returns the replicas that may become the preferred leader, and the chance that a
// given one does and is followed by a given other replica.
func (r *replicaRules) possibleLeaders(replicas []int, factor int) ([]int, float64) {
	if r.goal.leaders == noLeaders {
		return replicas[:min(1, len(replicas))], 1 / float64(factor-1)
	}
	return replicas, 1 / float64(factor*(factor-1))
}

// share updates heirs for a broker that joins (sign 1) or leaves (-1) the other replicas.
func (r *replicaRules) share(others []int, factor, b int, sign float64) {
	if factor == 1 {
		r.heirs[b][b] += sign
		return
	}
	leaders, chance := r.possibleLeaders(others, factor)
	for _, a := range leaders {
		if a == nowhere {
			continue
		}
		r.heirs[a][b] += sign * chance
		if r.goal.leaders != noLeaders {
			r.heirs[b][a] += sign * chance
		}
	}
}

func (r *replicaRules) move(item, from, to int) {
	it := r.items[item]
	it.crowding += r.rackRisk(it, to) - r.rackRisk(it, from)
	it.now[it.position] = nowhere
	if from != nowhere {
		r.bytes[from] -= it.bytes
		r.received[from] -= it.bytes * it.copies(from)
		r.share(it.now, len(it.now), from, -1)
	}
	r.bytes[to] += it.bytes
	r.received[to] += it.bytes * it.copies(to)
	r.share(it.now, len(it.now), to, 1)
	it.now[it.position] = to
}
