package logends

import (
	"bytes"
	"encoding/binary"
	"sync"
	"time"
)

// CopyInterval is how often a broker calls SaveCopy. It is the failure detector's default interval,
// so that an idle broker wakes once for both.
const CopyInterval = 125 * time.Millisecond

const cellBytes = 16

// Copy stores a table for a process that finds no shared memory, as in a restarted container.
//
// A copy lags, so its offsets cannot prove that no write was lost. Its survival does that. The
// offsets show files that were shortened or replaced afterwards.
type Copy interface {
	// Load returns what was saved last. It returns nil unless the logs have kept their page cache
	// since then.
	Load() []byte
	// Save replaces the content. After an error, Load returns nil.
	Save(data []byte) error
	// Remove deletes the content.
	Remove()
}

// copier is the state of a table's copy. It is locked before Table.mu, and held during I/O.
type copier struct {
	sync.Mutex
	to          Copy // nil if there is none, or it was removed
	saved, next []byte
}

// UseCopy gives the table a copy, which takes the place of Previous if the memory is new or older.
// Call it before anything else.
func (t *Table) UseCopy(c Copy) {
	t.copier.to = c
	p := Previous{ends: map[int64]int64{}, copied: true}
	for data := c.Load(); len(data) >= cellBytes; data = data[cellBytes:] {
		if key, value := int64(binary.BigEndian.Uint64(data)), int64(binary.BigEndian.Uint64(data[8:])); key == 0 {
			p.generation = value
		} else {
			p.ends[key] = value
		}
	}
	if p.generation > max(t.previous.generation, -t.previous.generation) {
		t.previous = p
	}
}

// SaveCopy updates the copy if the table has changed, and removes it after Invalidate. Otherwise
// the previous process's copy stays until SetGeneration.
func (t *Table) SaveCopy() {
	c := &t.copier
	c.Lock()
	defer c.Unlock()
	if c.to == nil {
		return
	}
	var valid bool
	switch c.next, valid = t.encode(c.next[:0]); {
	case !valid:
		c.remove()
	case len(c.next) == 0 || bytes.Equal(c.next, c.saved):
	case c.to.Save(c.next) == nil:
		c.saved, c.next = c.next, c.saved
	default:
		c.saved = nil
	}
}

// RemoveCopy deletes the copy for good.
func (t *Table) RemoveCopy() {
	t.copier.Lock()
	defer t.copier.Unlock()
	t.copier.remove()
}

func (c *copier) remove() {
	if c.to != nil {
		c.to.Remove()
		c.to = nil
	}
}

// encode appends the header and the used cells, or nothing before this process's first generation.
func (t *Table) encode(out []byte) (_ []byte, valid bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.used == nil || t.header.value.Load() <= 0 {
		return out, !t.invalid
	}
	for _, c := range t.memory.Cells() {
		if key := c.key.Load(); key != 0 || c == t.header {
			out = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(out, uint64(key)), uint64(c.value.Load()))
		}
	}
	return out, true
}

// HeapCopy is a Copy for simulations, which call Remove at a power cut.
type HeapCopy struct{ data []byte }

// Load implements Copy.
func (h *HeapCopy) Load() []byte { return h.data }

// Save implements Copy.
func (h *HeapCopy) Save(data []byte) error {
	h.data = bytes.Clone(data)
	return nil
}

// Remove implements Copy.
func (h *HeapCopy) Remove() { h.data = nil }
