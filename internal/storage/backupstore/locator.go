package backupstore

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
)

// Fanout is the number of data objects between two locators, and of the parts of a block.
const Fanout = 8

// Locator says which data objects below Number have each log. It names recent objects singly, and older
// ones in ever larger blocks. The locator whose Number is a block's end has that block's parts.
type Locator struct {
	Number int64             `json:"number"`
	Logs   map[LogID][]Block `json:"logs"`
}

// Block is the data objects from From up to To. Count of them have a log, whose offsets there end at End.
type Block struct {
	From  int64 `json:"from"`
	To    int64 `json:"to"`
	Count int64 `json:"count"`
	End   int64 `json:"end"`
}

// LocatorKey returns the key of a locator.
func LocatorKey(number int64) string { return LocatorsFolder + digits(number) }

func digits(number int64) string { return fmt.Sprintf("%012d", number) }

// blockStart returns where the largest block that ends at a number begins.
func blockStart(end int64) int64 {
	size := int64(1)
	for size < end && end%(size*Fanout) == 0 {
		size *= Fanout
	}
	return end - size
}

// NeedLocator reports whether any of the objects is found through a locator.
func (s Objects) NeedLocator(number int64) bool {
	for range s.Between(blockStart(number), number) {
		return true
	}
	return false
}

// Advance makes l the next locator, to which the last Fanout objects have yet to be added.
func (l *Locator) Advance() {
	from, to := blockStart(l.Number), l.Number
	for log, blocks := range l.Logs {
		joined, n := Block{From: from, To: to}, len(blocks)
		for ; n > 0 && blocks[n-1].From >= from; n-- {
			joined.Count, joined.End = joined.Count+blocks[n-1].Count, max(joined.End, blocks[n-1].End)
		}
		if n < len(blocks) {
			l.Logs[log] = append(blocks[:n], joined)
		}
	}
	l.Number += Fanout
}

// Add notes the extents of a data object, whose number is above those added before.
func (l *Locator) Add(number int64, extents []Extent) {
	for _, e := range extents {
		if blocks := l.Logs[e.Log]; len(blocks) > 0 && blocks[len(blocks)-1].From == number {
			blocks[len(blocks)-1].End = e.To
		} else {
			l.Logs[e.Log] = append(blocks, Block{From: number, To: number + 1, Count: 1, End: e.To})
		}
	}
}

// NewestLocator returns an empty locator with the number 0 if there is no intact one.
func (s *Store) NewestLocator(ctx context.Context) (*Locator, error) {
	name, err := s.lastName(ctx, LocatorsFolder, func(name string) bool { return digits(NumberOf(name)) == name })
	if err != nil {
		return nil, err
	}
	return s.locator(ctx, NumberOf(name))
}

// locator returns an empty one for one that is lost.
func (s *Store) locator(ctx context.Context, number int64) (*Locator, error) {
	if number > 0 {
		var l Locator
		if err := s.Get(ctx, LocatorKey(number), &l); err != nil && !IsLost(err) {
			return nil, err
		} else if err == nil && l.Logs != nil {
			return &l, nil
		}
	}
	return &Locator{Logs: map[LogID][]Block{}}, nil
}

// search finds the data objects that have a range of offsets of each of some logs. Where a locator cannot
// be read, it yields all objects that it would have described.
type search struct {
	store   *Store
	objects Objects
	first   int64 // objects below this number are not wanted
	offsets map[LogID][2]int64
}

func (q search) results(ctx context.Context) iter.Seq[Object] {
	return func(yield func(Object) bool) {
		root := q.root(ctx)
		if !q.walk(ctx, root, Block{To: NoEnd}, yield) {
			return
		}
		for log, offsets := range q.offsets {
			if blocks := root.Logs[log]; len(blocks) == 0 || blocks[len(blocks)-1].End < offsets[1] {
				q.all(Block{From: root.Number, To: NoEnd}, yield)
				return
			}
		}
	}
}

// root returns a locator near the last object. It may be a little earlier, since locators follow the points.
func (q search) root(ctx context.Context) *Locator {
	const earlier = 100
	if q.objects.Count() > Fanout {
		end := q.objects[len(q.objects)-1].To
		names, err := q.store.list(ctx, LocatorsFolder, digits(max(0, end-earlier*Fanout)), earlier+1)
		if err == nil && len(names) > 0 {
			i, _ := slices.BinarySearch(names, digits(end))
			if l, err := q.store.locator(ctx, NumberOf(names[min(i, len(names)-1)])); err == nil {
				return l
			}
		}
	}
	return &Locator{}
}

func (q search) all(b Block, yield func(Object) bool) bool {
	for o := range q.objects.Between(max(b.From, q.first), b.To) {
		if !yield(o) {
			return false
		}
	}
	return true
}

// walk yields the results within a block whose parts a locator has.
func (q search) walk(ctx context.Context, l *Locator, within Block, yield func(Object) bool) bool {
	dense := map[Block]bool{} // has the wanted parts; true if a search would leave out few of a part's objects
	for log, offsets := range q.offsets {
		start := int64(0)
		for _, b := range l.Logs[log] {
			part, size := Block{From: b.From, To: b.To}, b.To-b.From
			if start < offsets[1] && b.End > offsets[0] && b.From >= within.From && b.To > q.first && size < within.To-within.From {
				dense[part] = dense[part] || size == 1 || start >= offsets[0] && b.End <= offsets[1] && 2*b.Count > size
			}
			start = b.End
		}
	}
	for _, part := range slices.SortedFunc(maps.Keys(dense), func(a, b Block) int { return cmp.Compare(a.From, b.From) }) {
		if !dense[part] {
			if inner, err := q.store.locator(ctx, part.To); err == nil && inner.Number == part.To {
				if !q.walk(ctx, inner, part, yield) {
					return false
				}
				continue
			}
		}
		if !q.all(part, yield) {
			return false
		}
	}
	return true
}
