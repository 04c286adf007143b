package producerstate

import (
	"iter"
	"slices"
	"sort"
	"unsafe"
)

// table holds the producers of a log, ordered by id. A client that creates a producer for each
// message leaves millions of them, so a table is a list of small sorted arrays and not a map:
//
//   - A producer costs little more than its entry, and removed entries free their memory.
//   - A snapshot needs no sorting.
//   - A View shares the arrays with the table, which copies an array before it next changes it.
type table struct {
	leaves []leaf // none is empty

	count       int
	capacity    int // entries for which the leaves have space
	withEarlier int // entries that have earlier batches
}

// leaf is a run of entries with ascending ids.
type leaf struct {
	entries []entry
	shared  bool // a View may be reading entries
}

const (
	// A full leaf and the allocator's header fit into 8 KiB.
	leafEntries = 127
	// A leaf grows by at most so many entries at a time, which bounds its unused space.
	leafGrowth = 16
)

// entry is the stored form of a Producer. It takes 64 bytes.
type entry struct {
	id               int64
	lastTimestamp    int64
	txnStart         int64
	last             Batch // valid if count > 0
	coordinatorEpoch int32
	epoch            int16
	count            int8
	lacksEarlier     bool
	// The count-1 batches before last, or nil. They change in place, so a View does not read them.
	earlier *earlierBatches
}

type earlierBatches [batchesKept - 1]Batch

// withLastBatch returns the producer without its earlier batches.
func (e *entry) withLastBatch() Producer {
	return Producer{
		ID: e.id, Epoch: e.epoch, CoordinatorEpoch: e.coordinatorEpoch, LastTimestamp: e.lastTimestamp,
		TxnStart: e.txnStart, Count: min(e.count, 1), Batches: [batchesKept]Batch{e.last},
	}
}

func (e *entry) producer() Producer {
	p := e.withLastBatch()
	p.lacksEarlier = e.lacksEarlier
	if e.earlier != nil {
		copy(p.Batches[:], e.earlier[:e.count-1])
		p.Batches[e.count-1] = e.last
		p.Count = e.count
	}
	return p
}

func (e *entry) set(p *Producer) {
	earlier := e.earlier
	*e = entry{
		id: p.ID, lastTimestamp: p.LastTimestamp, txnStart: p.TxnStart, coordinatorEpoch: p.CoordinatorEpoch,
		epoch: p.Epoch, count: p.Count, lacksEarlier: p.lacksEarlier,
	}
	if p.Count > 0 {
		e.last = p.Batches[p.Count-1]
	}
	if p.Count > 1 {
		if earlier == nil {
			earlier = new(earlierBatches)
		}
		copy(earlier[:], p.Batches[:p.Count-1])
		e.earlier = earlier
	}
}

// search returns the leaf and the index at which id is, or would be inserted. There must be a leaf.
func search(leaves []leaf, id int64) (l, i int, found bool) {
	after := sort.Search(len(leaves), func(l int) bool { return leaves[l].entries[0].id > id })
	l = max(0, after-1)
	entries := leaves[l].entries
	i = sort.Search(len(entries), func(i int) bool { return entries[i].id >= id })
	return l, i, i < len(entries) && entries[i].id == id
}

// find returns the entry of id, or nil. The caller must not change it.
func find(leaves []leaf, id int64) *entry {
	if len(leaves) == 0 {
		return nil
	}
	l, i, found := search(leaves, id)
	if !found {
		return nil
	}
	return &leaves[l].entries[i]
}

func entriesOf(leaves []leaf) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for _, l := range leaves {
			for i := range l.entries {
				if !yield(&l.entries[i]) {
					return
				}
			}
		}
	}
}

// put stores p in place of the producer with the same id, if there is one.
func (t *table) put(p *Producer) {
	e := t.writableEntry(p.ID)
	if e.earlier != nil {
		t.withEarlier--
	}
	e.set(p)
	if e.earlier != nil {
		t.withEarlier++
	}
}

// writableEntry returns the entry of id in a leaf that no View shares. It inserts a missing entry.
func (t *table) writableEntry(id int64) *entry {
	if len(t.leaves) == 0 {
		return t.insertLeaf(0, id)
	}
	l, i, found := search(t.leaves, id)
	if found {
		t.makeWritable(l, 0)
		return &t.leaves[l].entries[i]
	}
	if len(t.leaves[l].entries) == leafEntries {
		if i == leafEntries && l == len(t.leaves)-1 {
			return t.insertLeaf(l+1, id) // ids mostly ascend, and so leave full leaves behind
		}
		t.split(l)
		l, i, _ = search(t.leaves, id)
	}
	t.makeWritable(l, 1)
	t.leaves[l].entries = slices.Insert(t.leaves[l].entries, i, entry{id: id})
	t.count++
	return &t.leaves[l].entries[i]
}

// insertLeaf inserts a leaf with a new entry for id, and returns that entry.
func (t *table) insertLeaf(l int, id int64) *entry {
	t.leaves = slices.Insert(t.leaves, l, leaf{entries: []entry{{id: id}}})
	t.count++
	t.capacity++
	return &t.leaves[l].entries[0]
}

// makeWritable gives leaf l a new array if it is shared, or lacks the space for more entries.
func (t *table) makeWritable(l, more int) {
	old := t.leaves[l]
	n := len(old.entries)
	if !old.shared && n+more <= cap(old.entries) {
		return
	}
	spare := min(n*more, leafGrowth, leafEntries-n)
	t.leaves[l] = newLeaf(old.entries, spare)
	t.capacity += cap(t.leaves[l].entries) - cap(old.entries)
}

func (t *table) split(l int) {
	old := t.leaves[l].entries
	left, right := newLeaf(old[:len(old)/2], 0), newLeaf(old[len(old)/2:], 0)
	t.leaves[l] = left
	t.leaves = slices.Insert(t.leaves, l+1, right)
	t.capacity += cap(left.entries) + cap(right.entries) - cap(old)
}

// newLeaf returns a leaf with a copy of entries, and space for at least spare more.
func newLeaf(entries []entry, spare int) leaf {
	// Unlike make, Clone gives all the capacity that the allocator has rounded up to. So does
	// slices.Grow, but that allocates twice under the race detector.
	array := slices.Clone(emptyLeaf[:len(entries)+spare])
	return leaf{entries: append(array[:0], entries...)}
}

var emptyLeaf [leafEntries]entry

// deleteFunc removes the entries for which doomed returns true. It calls doomed once for each, in
// order. Only the leaves that lose a part of their entries are copied.
func (t *table) deleteFunc(doomed func(*entry) bool) {
	kept := 0
	for l, old := range t.leaves {
		t.leaves[l] = leaf{} // lets the collector free a replaced array before the loop ends
		rest := old.without(doomed)
		switch {
		case len(rest.entries) == 0:
		case kept > 0 && len(t.leaves[kept-1].entries)+len(rest.entries) <= leafEntries/2:
			t.leaves[kept-1] = leaf{entries: slices.Concat(t.leaves[kept-1].entries, rest.entries)}
		default:
			t.leaves[kept] = rest
			kept++
		}
	}
	t.leaves = t.leaves[:kept]
	if kept <= cap(t.leaves)/2 {
		t.leaves = append([]leaf(nil), t.leaves...)
	}
	t.recount()
}

// without returns the leaf without its doomed entries.
func (l leaf) without(doomed func(*entry) bool) leaf {
	var buffer [leafEntries]*entry
	rest := buffer[:0]
	for i := range l.entries {
		if !doomed(&l.entries[i]) {
			rest = append(rest, &l.entries[i])
		}
	}
	if len(rest) == len(l.entries) {
		return l
	}
	smaller := newLeaf(nil, len(rest))
	for _, e := range rest {
		smaller.entries = append(smaller.entries, *e)
	}
	return smaller
}

func (t *table) recount() {
	t.count, t.capacity, t.withEarlier = 0, 0, 0
	for _, l := range t.leaves {
		t.count += len(l.entries)
		t.capacity += cap(l.entries)
	}
	for e := range entriesOf(t.leaves) {
		if e.earlier != nil {
			t.withEarlier++
		}
	}
}

func (t *table) bytes() int64 {
	return int64(t.capacity)*int64(unsafe.Sizeof(entry{})) +
		int64(t.withEarlier)*int64(unsafe.Sizeof(earlierBatches{})) +
		int64(cap(t.leaves))*int64(unsafe.Sizeof(leaf{}))
}

// tableBuilder makes a table of producers that arrive in any order, without a second copy of them.
// All its leaves but the last are full, so it can be sorted like one array.
type tableBuilder struct {
	leaves []leaf
	count  int
}

// add adds a producer. At most remaining ones will follow.
func (b *tableBuilder) add(p *Producer, remaining int64) {
	if b.count%leafEntries == 0 {
		b.leaves = append(b.leaves, newLeaf(nil, int(min(remaining+1, leafEntries))))
	}
	last := &b.leaves[len(b.leaves)-1]
	last.entries = append(last.entries, entry{})
	b.at(b.count).set(p)
	b.count++
}

func (b *tableBuilder) at(i int) *entry { return &b.leaves[i/leafEntries].entries[i%leafEntries] }

func (b *tableBuilder) Len() int           { return b.count }
func (b *tableBuilder) Less(i, j int) bool { return b.at(i).id < b.at(j).id }

func (b *tableBuilder) Swap(i, j int) {
	x, y := b.at(i), b.at(j)
	*x, *y = *y, *x
}

// table returns the result. It has one entry for an id that was added twice.
func (b *tableBuilder) table() table {
	sort.Sort(b) // one pass for the snapshots of Barnabas; those of Kafka are in hash order
	t := table{leaves: b.leaves}
	var previous *entry
	t.deleteFunc(func(e *entry) bool {
		repeated := previous != nil && previous.id == e.id
		previous = e
		return repeated
	})
	return t
}
