// Package logends keeps the end offset of each of a broker's logs in memory that outlasts the process
// but not the operating system.
//
// A killed process has lost nothing, since its writes are in the page cache. The same boot id does
// not prove that: a volume may have been detached, or files restored from a copy. A log that still
// reaches the offset in this table does. Updating the table is one store to memory, so it is exact,
// unlike a checkpoint. A container loses that memory with its process, and relies on a Copy.
package logends

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
)

// Cell is a key and a value. The first cell of a table has its generation as the value, negated
// after Invalidate. Each other one has the hash of a partition's name and its log end offset, or the
// key 0 if it is free.
type Cell struct{ key, value atomic.Int64 }

// Memory holds a table's cells.
type Memory interface {
	// Cells returns all cells. The caller must not change the slice.
	Cells() []*Cell
	// Grow adds free cells and returns them, or none if there is no space.
	Grow() []*Cell
}

// Table is one broker's log end offsets. A nil Table records nothing.
type Table struct {
	memory   Memory
	previous Previous
	copier   copier

	mu       sync.Mutex
	header   *Cell
	used     map[int64]*Cell
	free     []*Cell
	invalid  bool
	sameBoot bool
}

// New returns the table in memory. It changes nothing before Reset.
func New(memory Memory) *Table {
	t := &Table{memory: memory, previous: Previous{ends: map[int64]int64{}}}
	for i, c := range memory.Cells() {
		if i == 0 {
			t.header, t.previous.generation = c, c.value.Load()
		} else if key := c.key.Load(); key != 0 {
			t.previous.ends[key] = c.value.Load()
		}
	}
	return t
}

// Previous is what the previous process left in a table. A nil one knows no log.
type Previous struct {
	generation int64
	ends       map[int64]int64
	copied     bool
}

// Exact reports whether the offsets are the last ones of the previous process. Those of a Copy lag.
func (p *Previous) Exact() bool { return p != nil && !p.copied }

// Previous returns the table as New found it.
func (t *Table) Previous() *Previous {
	if t == nil {
		return nil
	}
	return &t.previous
}

// End returns where a partition's log ended, if the table belongs to the process that left a log
// directory in the given generation. The table learns of a generation before the directory does.
func (p *Previous) End(dirGeneration int64, topic string, partition int32) (end int64, known bool) {
	if p == nil || dirGeneration <= 0 || p.generation != dirGeneration && p.generation != dirGeneration+1 {
		return 0, false
	}
	end, known = p.ends[keyOf(topic, partition)]
	return end, known
}

// Shortened reports whether a log now ends before the offset that it had reached. Unlike End, it
// also uses an invalidated table, which may be several generations ahead of a failed directory.
func (p *Previous) Shortened(dirGeneration int64, topic string, partition int32, end int64) bool {
	if p == nil || dirGeneration <= 0 || max(p.generation, -p.generation) < dirGeneration {
		return false
	}
	return end < p.ends[keyOf(topic, partition)]
}

func keyOf(topic string, partition int32) int64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s-%d", topic, partition))
	return int64(binary.BigEndian.Uint64(sum[:]) | 1)
}

// Reset empties the table. The next process ignores it until SetGeneration is called.
func (t *Table) Reset() { t.begin(false) }

// Resume takes the place of Reset. It invalidates the table, and keeps each offset of the previous
// process until Track replaces it.
func (t *Table) Resume() {
	t.Invalidate()
	t.begin(true)
}

func (t *Table) begin(keep bool) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	cells := t.memory.Cells()
	if len(cells) == 0 {
		cells = t.memory.Grow()
	}
	if len(cells) == 0 {
		return
	}
	t.header, t.free, t.used = cells[0], nil, map[int64]*Cell{}
	if !keep {
		t.header.value.Store(0)
	}
	for _, c := range cells[1:] {
		if key := c.key.Load(); keep && key != 0 {
			t.used[key] = c
		} else {
			c.key.Store(0)
			t.free = append(t.free, c)
		}
	}
}

// SetGeneration ties the table to the generation that the log directories are about to get.
func (t *Table) SetGeneration(generation int64) {
	if t == nil {
		return
	}
	t.mu.Lock()
	if t.invalid {
		generation = -generation
	}
	if t.used != nil {
		t.header.value.Store(generation)
	}
	t.mu.Unlock()
	if generation > 0 { // a failed directory may hang
		t.SaveCopy()
	}
}

// Invalidate keeps the table from proving that a log is whole. It is for a failed log directory:
// after a failed fsync, reads can return records that will never reach the disk.
func (t *Table) Invalidate() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.invalid = true
	if t.header != nil {
		generation := t.header.value.Load()
		t.header.value.Store(min(generation, -generation))
	}
}

// NoteSameBoot records that the previous process kept no Copy, and that WrittenInThisBoot holds.
func (t *Table) NoteSameBoot() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sameBoot = true
}

// SameBoot reports whether NoteSameBoot was called, and no log directory has failed.
func (t *Table) SameBoot() bool {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sameBoot && !t.invalid
}

// Track records a partition's log end offset, and returns the cell for later ones. It returns nil
// if the table has no space; the next process then knows nothing of that log.
func (t *Table) Track(topic string, partition int32, end int64) *Cell {
	if t == nil {
		return nil
	}
	key := keyOf(topic, partition)
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.used[key]
	if c == nil && t.used != nil {
		if len(t.free) == 0 {
			t.free = t.memory.Grow()
		}
		if len(t.free) > 0 {
			c, t.free = t.free[0], t.free[1:]
			t.used[key] = c
		}
	}
	if c != nil {
		c.value.Store(end)
		c.key.Store(key)
	}
	return c
}

// Forget frees the cell of a deleted log. The caller must not use that cell again.
func (t *Table) Forget(topic string, partition int32) {
	if t == nil {
		return
	}
	key := keyOf(topic, partition)
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.used[key]; c != nil {
		c.key.Store(0)
		delete(t.used, key)
		t.free = append(t.free, c)
	}
}

// Set records a log end offset. Call it before anything below that offset is acknowledged. It does
// nothing on a nil Cell.
func (c *Cell) Set(end int64) {
	if c != nil {
		c.value.Store(end)
	}
}

// Heap is a Memory for a broker without shared memory, and for simulations, in which a broker's
// processes share one address space.
type Heap struct{ cells []*Cell }

// Cells implements Memory.
func (h *Heap) Cells() []*Cell { return h.cells }

// Grow implements Memory.
func (h *Heap) Grow() []*Cell {
	added := pointersTo(make([]Cell, 16))
	h.cells = append(h.cells, added...)
	return added
}

func pointersTo(cells []Cell) []*Cell {
	pointers := make([]*Cell, len(cells))
	for i := range cells {
		pointers[i] = &cells[i]
	}
	return pointers
}
