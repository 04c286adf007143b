package leaderepoch

import (
	"slices"

	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// History is a log's leader epochs, and how far they can be trusted. No CRC covers the epoch in a
// batch's header, so a batch that contradicts the history is damaged.
type History struct {
	Epochs List
	// Below Imported, the epochs were not recorded before their batches. They come from Kafka's
	// checkpoint or from the batches, and are rebuilt like an index if the two differ.
	Imported int64
	// At Restart the epochs started again from a lower value, as when a topic is created again over its
	// logs. That has removed entries, so the list says nothing about earlier batches.
	Restart int64
}

// Contradicts reports whether the history rules out the leader epoch of batch b.
func (h *History) Contradicts(b fileformat.Entry) bool {
	_, agrees := h.Epochs.Agrees(b)
	return b.Base >= h.Restart && (!agrees || h.Epochs.StartsInside(b))
}

// Lacks reports whether batch b has a leader epoch, and the history has another or none for it.
func (h *History) Lacks(b fileformat.Entry) bool {
	_, known := h.Epochs.At(b.Last)
	return h.Contradicts(b) || !known && b.Epoch >= 0 && b.Base >= h.Restart
}

// Admits reports whether batch b can be one that the log has lost. Its epoch may be missing from an
// imported history, and a replica that has copied a compacted log starts epochs too late.
func (h *History) Admits(b fileformat.Entry, compacted bool) bool {
	if !h.Contradicts(b) {
		return true
	}
	own, _ := h.Epochs.At(b.Base)
	next := slices.IndexFunc(h.Epochs, func(e Entry) bool { return e.Start > b.Base })
	if next < 0 {
		return own < b.Epoch && b.Base < h.Imported
	}
	between := own < b.Epoch && b.Epoch <= h.Epochs[next].Epoch
	return between && (compacted || b.Base < h.Imported)
}

// Run is consecutive batches with one leader epoch. Base and Last cover them all.
type Run struct {
	fileformat.Entry
	Batches int
	Lacked  bool // see History.Lacks
}

// Runs describes the leader epochs of scanned batches.
type Runs []Run

// Add takes the next batch, and compares it with h.
func (r *Runs) Add(b fileformat.Entry, h *History) {
	lacked := h.Lacks(b)
	if n := len(*r); n > 0 {
		last := &(*r)[n-1]
		if alike := last.Epoch == b.Epoch && last.Magic == b.Magic; alike && last.Lacked == lacked {
			last.Last, last.Batches = b.Last, last.Batches+1
			return
		}
	}
	b.Header = nil
	*r = append(*r, Run{b, 1, lacked})
}

// Import returns the list with the epochs of scanned batches, and the offset at which these last
// restarted, or 0. The list should already have all epochs below complete.
func (e List) Import(runs Runs, complete, end int64) (found List, restart int64) {
	if len(runs) == 0 {
		return e, 0
	}
	next := int64(0)
	for i, r := range runs {
		if r.Magic < 2 {
			found, next = nil, r.Last+1 // old messages end the history
			continue
		}
		epoch := r.Epoch
		if r.Batches == 1 && r.Lacked {
			epoch = e.epochOfSingleBatch(runs[i:], found, complete)
		}
		if epoch < 0 {
			continue
		}
		for _, old := range e { // an epoch can start among compacted, lost or remote offsets
			inGap := next <= old.Start && old.Start < r.Base
			if latest, _ := found.Latest(); inGap && latest < old.Epoch && old.Epoch <= epoch {
				found = append(found, old)
			}
		}
		if latest, _ := found.Latest(); epoch < latest {
			restart = r.Base
		}
		found, _ = found.Assign(epoch, r.Base)
		next = r.Last + 1
	}
	for _, old := range e.after(next, end) {
		if latest, _ := found.Latest(); old.Epoch < latest {
			restart = old.Start
		}
		found, _ = found.Assign(old.Epoch, old.Start)
	}
	return found, restart
}

// epochOfSingleBatch decides the epoch of runs[0], which nothing confirms. If the result is not the
// batch's own, the batch is later compared with another replica's.
func (e List) epochOfSingleBatch(runs Runs, before List, complete int64) int32 {
	b := runs[0]
	listed, known := e.At(b.Last)
	previous, hasPrevious := before.Latest()
	if !hasPrevious {
		previous, hasPrevious = e.At(b.Base - 1)
	}
	switch {
	case known && b.Base < complete && !e.StartsInside(b.Entry):
		return max(listed, previous)
	case b.Epoch < previous && hasPrevious:
		return previous
	case len(runs) > 1 && runs[1].Epoch >= 0 && b.Epoch > runs[1].Epoch:
		return runs[1].Epoch
	}
	return b.Epoch
}

// after returns the entries for the offsets from offset on, in a log that ends at end.
func (e List) after(offset, end int64) List {
	if offset >= end {
		before, _ := e.TruncateEnd(end)
		return e[len(before):]
	}
	rest, _ := e.TruncateStart(offset)
	return rest
}

// With returns the list with the epoch of b at b's offsets, in a log that ends at end. It drops the
// entries that would be out of order.
func (e List) With(b fileformat.Entry, end int64) List {
	list, _ := e.TruncateEnd(b.Base)
	list, _ = list.Assign(b.Epoch, b.Base)
	for _, later := range e.after(b.Last+1, end) {
		if later.Epoch > b.Epoch {
			list, _ = list.Assign(later.Epoch, later.Start)
		}
	}
	return list
}

// InOrder reports whether the epoch of b lies between those of the offsets around it.
func (e List) InOrder(b fileformat.Entry, end int64) bool {
	previous, _ := e.At(b.Base - 1)
	later := e.after(b.Last+1, end)
	return b.Epoch >= max(previous, 0) && (len(later) == 0 || b.Epoch <= later[0].Epoch)
}
