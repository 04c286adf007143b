package consumergroup

import (
	"bytes"
	"cmp"
	"slices"
)

// SharedTopic lists the partitions of a topic for which a share group has delivery state. Its
// slices are sorted and never modified in place.
type SharedTopic struct {
	ID           [16]byte
	Name         string
	Initialized  []int32 // only these are assigned
	Initializing []int32 // these may or may not have a state
	Deleted      bool    // the controller has announced its deletion; it may have been undeleted since
}

// Partitions returns the partitions of both lists.
func (t SharedTopic) Partitions() []int32 { return union(t.Initialized, t.Initializing) }

func union(a, b []int32) []int32 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

func without(list, sorted []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(index int32) bool {
		_, found := slices.BinarySearch(sorted, index)
		return found
	})
}

// SharedTopics returns the topics of a share group, sorted by name and id. Some may be deleted.
func (g *Group) SharedTopics() (list []SharedTopic) {
	//purecore:anyorder they are sorted
	for _, t := range g.shared {
		list = append(list, *t)
	}
	slices.SortFunc(list, func(a, b SharedTopic) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), bytes.Compare(a.ID[:], b.ID[:]))
	})
	return list
}

// AssignedMs returns, for each partition that a member has, at least how long that has been so.
func (d Description) AssignedMs(nowMs int64) map[Partition]int64 {
	assigned := map[Partition]int64{}
	for _, m := range d.Members {
		for _, p := range m.Assigned {
			assigned[p] = max(0, nowMs-d.TargetMs)
		}
	}
	return assigned
}

// SetInitialized moves partitions to one of the lists of their topic.
func (g *Group) SetInitialized(id [16]byte, name string, partitions []int32, initialized bool) {
	if g.shared == nil {
		g.shared = map[[16]byte]*SharedTopic{}
	}
	t := cmp.Or(g.shared[id], &SharedTopic{ID: id})
	to, from := &t.Initializing, &t.Initialized
	if initialized {
		to, from = from, to
	}
	*to = union(*to, partitions)
	*from = without(*from, *to)
	t.Name, g.shared[id] = name, t
	g.sharedChanged()
}

// SetDeleted records whether a topic is deleted.
func (g *Group) SetDeleted(id [16]byte, deleted bool) {
	if t := g.shared[id]; t != nil && t.Deleted != deleted {
		t.Deleted = deleted
		g.sharedChanged()
	}
}

// ForgetTopic removes a topic whose delivery state is deleted.
func (g *Group) ForgetTopic(id [16]byte) {
	delete(g.shared, id)
	g.sharedChanged()
}

func (g *Group) sharedChanged() {
	g.seen = nil
	g.dirty[Key{Kind: groupRecord}], g.dirty[Key{Kind: partitionsRecord}] = true, true
}

// addSubscribedPartitions records new partitions before their state is created, so that the deletion
// of the group finds all its state.
func (g *Group) addSubscribedPartitions(md Metadata) {
	for _, name := range sortedNames(g.Subscribed()) {
		id, count := md.Topic(name)
		t := cmp.Or(g.shared[id], &SharedTopic{})
		if int(count) > len(t.Initialized)+len(t.Initializing) {
			all := make([]int32, count)
			for i := range all {
				all[i] = int32(i)
			}
			g.SetInitialized(id, name, without(all, t.Initialized), false)
		}
	}
}

// Uninitialized returns the subscribed topics that have initializing partitions.
func (g *Group) Uninitialized(md Metadata) []SharedTopic {
	return slices.DeleteFunc(g.SharedTopics(), func(t SharedTopic) bool {
		return len(t.Initializing) == 0 || !g.Subscribed()[md.Name(t.ID)]
	})
}

// assignShared spreads all partitions together if the subscriptions are equal, and otherwise each
// topic by itself.
func (g *Group) assignShared(p *plan) {
	targets := make([][]Partition, len(g.order))
	var partitions []Partition
	for _, t := range p.topics {
		for _, index := range cmp.Or(g.shared[t.id], &SharedTopic{}).Initialized {
			partitions = append(partitions, Partition{t.id, index})
		}
		if !p.same {
			g.spread(partitions, t.subscribers, targets)
			partitions = nil
		}
	}
	g.spread(partitions, p.everyMember(), targets)
	for i, m := range g.order {
		if slices.SortFunc(targets[i], comparePartitions); !slices.Equal(targets[i], m.Target) {
			g.setTarget(m, targets[i])
		}
	}
}

// spread gives each partition to ⌈members ÷ partitions⌉ members or nearly so, and the members equal
// shares. They keep what they can of their previous targets.
func (g *Group) spread(partitions []Partition, members []int, targets [][]Partition) {
	if len(partitions) == 0 {
		return
	}
	sharing := (len(members) + len(partitions) - 1) / len(partitions)
	base, extra := sharing*len(partitions)/len(members), sharing*len(partitions)%len(members)
	holders, held := make([]int, len(partitions)), make([][]int, len(members))
	give := func(m, p int) {
		if len(held[m]) == base {
			extra--
		}
		holders[p]++
		held[m], targets[members[m]] = append(held[m], p), append(targets[members[m]], partitions[p])
	}
	for m, i := range members {
		for _, old := range g.order[i].Target {
			p, found := slices.BinarySearchFunc(partitions, old, comparePartitions)
			if found && holders[p] < sharing && (len(held[m]) < base || len(held[m]) == base && extra > 0) {
				give(m, p)
			}
		}
	}
	for _, quota := range []int{base, base + 1} {
		for level := range sharing {
			for p := range partitions {
				for m := 0; m < len(members) && holders[p] == level; m++ {
					if len(held[m]) < quota && (level == 0 || !slices.Contains(held[m], p)) {
						give(m, p)
					}
				}
			}
		}
	}
}
