package plan

import "slices"

// Racks judges replica lists by the racks of their brokers. It finds no fault if there are fewer
// than two racks or a broker has none, nor with a list that names a broker twice or has a broker
// whose rack is unknown.
type Racks struct {
	of   map[int32]int // by broker id, an index into size
	size []int         // the number of brokers in each rack
}

// RacksOf returns the racks of the brokers.
func RacksOf(brokers []Broker) Racks {
	r := Racks{of: map[int32]int{}}
	var names []string
	for _, b := range brokers {
		if !slices.Contains(names, b.Rack) {
			names, r.size = append(names, b.Rack), append(r.size, 0)
		}
		r.of[b.ID] = slices.Index(names, b.Rack)
		r.size[r.of[b.ID]]++
	}
	if len(names) < 2 || slices.Contains(names, "") {
		return Racks{}
	}
	return r
}

// InUse reports whether every broker has a rack, and there are at least two racks.
func (r Racks) InUse() bool { return len(r.size) > 0 }

// Knows reports whether racks are in use, and the broker's is known.
func (r Racks) Knows(id int32) bool {
	_, known := r.of[id]
	return known
}

// CannotJudge reports whether racks are in use, and an unknown one may be shared by two replicas.
func (r Racks) CannotJudge(replicas []int32) bool {
	return r.InUse() && len(replicas) > 1 && slices.ContainsFunc(replicas, func(id int32) bool { return !r.Knows(id) })
}

// count returns the number of replicas in each rack and the largest of these, or nil and 0.
func (r Racks) count(replicas []int32) (inRack []int, most int) {
	inRack = make([]int, len(r.size))
	for i, id := range replicas {
		rack, known := r.of[id]
		if !known || slices.Contains(replicas[:i], id) {
			return nil, 0
		}
		inRack[rack]++
		most = max(most, inRack[rack])
	}
	return inRack, most
}

// Crowded reports whether a rack has more of the replicas than necessary.
func (r Racks) Crowded(replicas []int32) bool {
	inRack, most := r.count(replicas)
	for rack, n := range inRack {
		if n < r.size[rack] && n+1 < most {
			return true
		}
	}
	return false
}

// Survivors returns how many replicas are left after the loss of the rack that has the most.
func (r Racks) Survivors(replicas []int32) int {
	_, most := r.count(replicas)
	return len(replicas) - most
}

// BestSurvivors returns the Survivors of the best placement with a replication factor.
func (r Racks) BestSurvivors(factor int) int {
	for most := 1; most < factor; most++ {
		fit := 0
		for _, size := range r.size {
			fit += min(size, most)
		}
		if fit >= factor {
			return factor - most
		}
	}
	return 0
}

// RequiredISR returns the ISR size that acks=all needs. Brokers cap min.insync.replicas at the
// number of replicas.
func RequiredISR(minISR, replicas int) int { return max(1, min(minISR, replicas)) }
