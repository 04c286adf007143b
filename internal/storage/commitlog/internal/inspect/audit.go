package inspect

import (
	"math"
	"slices"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
	"barnabas/internal/storage/record"
)

// firstOffsets returns the range in which an entry's first offset lies. A compressed legacy message
// stores only its last offset, so it may start anywhere from next on.
func firstOffsets(e fileformat.Entry, next int64) damagelist.Span {
	if e.Header == nil {
		return damagelist.Span{From: next, To: e.Last + 1}
	}
	return damagelist.Span{From: e.Base, To: e.Base + 1}
}

// Audit compares a segment's indexes with its batches, which it visits in order.
type Audit struct {
	base           int64
	Offsets, Times []byte // index entries not matched with a batch yet
	IndexFault     error
	// The offset of the last index entry, until the audit reaches the batch that ends with that
	// offset; otherwise noOffset.
	wantOffset int64
	// next is the offset after the last visited batch. All offsets of the segment are below bound.
	next, bound int64
	// The offset ranges around batches that disagree with their index entry, and so may have a
	// damaged base offset. Each range reaches from the previous batch to the next one.
	SuspectOffsetRanges []damagelist.Span
	files               *segment.Files
	known               *damagelist.List
	newest              int64
	indexedTime         int64

	producers producerstate.State
	Exact     bool // the replay started from the exact producer state at the segment's base
	Open      OpenTxns
	// Transactions with both records and an abort marker in this segment.
	requiredAbortedTxns []fileformat.AbortedTxn
	aborted             []fileformat.AbortedTxn
}

// NewAudit starts the audit of a segment by reading its derived files from disk.
func NewAudit(s segment.State) *Audit {
	a := &Audit{
		base: s.Base, wantOffset: fileformat.NoOffset, newest: record.NoTimestamp, indexedTime: record.NoTimestamp, Open: OpenTxns{},
	}
	a.next, a.bound, a.files = s.Base, s.Bound, s.Files
	a.known = s.Files.Damage.List()
	s.WithStableIndexes(func() { a.Offsets, a.Times = a.readIndex(s, &s.Offsets), a.readIndex(s, &s.Times) })
	a.producers.Reset(0, producerstate.KeepOpenTransactions)
	err := segment.LoadSnapshot(s.Files.FS, *s.Files.Path.Load(), s.Base, &a.producers, producerstate.KeepOpenTransactions)
	a.Exact = err == nil || s.Base == 0
	return a
}

// readIndex returns the entries of an index, including those that are not written to the file yet.
func (a *Audit) readIndex(s segment.State, x *segmentindex.Index) []byte {
	path := s.Files.PathOf(fileformat.FileName(s.Base, x.Suffix))
	data, err := logdir.ReadFile(s.Files.FS, path, math.MaxInt32)
	if err == nil && data == nil {
		err = fileformat.CorruptAt(path, -1, "the file is missing")
	}
	zeros, size := make([]byte, x.EntryBytes), len(data)
	for len(data) >= x.EntryBytes && slices.Equal(data[len(data)-x.EntryBytes:], zeros) && len(data)%x.EntryBytes == 0 {
		data = data[:len(data)-x.EntryBytes] // Kafka preallocates index files with zeros
	}
	v := x.View.Load()
	switch {
	case err != nil:
	case !s.Active && size-len(data) > x.EntryBytes:
		// Kafka trims the preallocated zeros when it rolls the segment. A single entry of zeros is
		// valid.
		err = fileformat.CorruptAt(path, int64(len(data)), "it ends in zeros")
	case len(data)%x.EntryBytes != 0 || v != nil && len(data) < v.OnDisk*x.EntryBytes:
		err = fileformat.CorruptAt(path, int64(len(data)), "entries are missing")
	case v != nil:
		return append(data[:v.OnDisk*x.EntryBytes], v.Tail...)
	}
	if a.IndexFault == nil {
		a.IndexFault = err
	}
	return data
}

func (a *Audit) noteIndexFault(suffix, format string, args ...any) {
	if a.IndexFault == nil {
		a.IndexFault = fileformat.CorruptAt(fileformat.FileName(a.base, suffix), -1, format, args...)
	}
}

// Visit takes the next good batch.
func (a *Audit) Visit(sc *segment.Scanner, e fileformat.Entry, pos int64) error {
	if a.IndexFault == nil {
		a.visitIndexes(sc, e, pos)
	}
	a.next = e.Last + 1
	if e.Header == nil || !e.Header.IsTransactional() {
		return nil
	}
	t, err := a.Open.Observe(sc, e, pos)
	if t.Aborted {
		a.requiredAbortedTxns = append(a.requiredAbortedTxns, t.AbortedTxn)
	}
	if err == nil {
		var aborted []fileformat.AbortedTxn
		aborted, err = ReplayBatch(&a.producers, sc, e, pos, a.base)
		a.aborted = append(a.aborted, aborted...)
		a.producers.Committed(e.Last + 1)
	}
	return fileformat.IgnoreCorruption(err) // the batch's CRC is good, so no replica has a better copy
}

// visitIndexes compares the next index entries with a batch. It also accepts the entries that Kafka
// writes: Kafka's followers index the first batch of an append under the last offset of the append,
// old releases index a batch's first offset, and time entries may name any record of a batch.
func (a *Audit) visitIndexes(sc *segment.Scanner, e fileformat.Entry, pos int64) {
	if len(a.Offsets) > 0 {
		if offset, at := segmentindex.OffsetEntry(a.Offsets, a.base); at < pos || at == pos && a.wantOffset != fileformat.NoOffset {
			a.noteIndexFault(fileformat.IndexSuffix, "offset %d is not at byte %d", offset, at)
		} else if at == pos {
			a.wantOffset, a.Offsets = offset, a.Offsets[segmentindex.OffsetEntryBytes:]
			bounds := damagelist.Span{From: a.next, To: a.bound}
			if following, ok := sc.Peek(); ok {
				bounds.To = following.Base
			}
			if a.files.MayFollowGap(pos) && MayHaveWrongBaseOffset(e, offset, bounds) && !a.known.Accepts(bounds.From, bounds.To) {
				a.SuspectOffsetRanges, a.wantOffset = append(a.SuspectOffsetRanges, bounds), fileformat.NoOffset
			} else if firstOffsets(e, a.next).Has(offset) {
				a.wantOffset = fileformat.NoOffset
			}
		}
	}
	if a.wantOffset != fileformat.NoOffset && a.wantOffset < e.Last {
		a.noteIndexFault(fileformat.IndexSuffix, "no batch ends with offset %d", a.wantOffset)
	} else if a.wantOffset == e.Last {
		a.wantOffset = fileformat.NoOffset
	}
	a.newest = max(a.newest, e.MaxTime)
	for ; len(a.Times) > 0; a.Times = a.Times[segmentindex.TimeEntryBytes:] {
		ts, offset := segmentindex.TimeEntry(a.Times, a.base)
		if offset > e.Last {
			break
		}
		if ts != a.newest || ts <= a.indexedTime {
			a.noteIndexFault(fileformat.TimeIndexSuffix, "time %d at offset %d, by the batches it is %d", ts, offset, a.newest)
		}
		a.indexedTime = ts
	}
}

// Finish checks the index entries that matched no batch. In the active segment they may belong to
// later appends.
func (a *Audit) Finish(active bool) error {
	switch {
	case active:
	case len(a.Offsets) > 0 || a.wantOffset != fileformat.NoOffset:
		a.noteIndexFault(fileformat.IndexSuffix, "it names offsets that the segment does not have")
	case len(a.Times) > 0 || a.indexedTime != a.newest:
		a.noteIndexFault(fileformat.TimeIndexSuffix, "it ends with time %d, the segment holds %d", a.indexedTime, a.newest)
	}
	return a.IndexFault
}

// CheckTxnIndexEntries returns an error if have, the entries of a transaction index, disagrees with
// the abort markers that the audit saw below offset bound.
func (a *Audit) CheckTxnIndexEntries(path string, have []fileformat.AbortedTxn, bound int64, compacted bool) error {
	for _, t := range a.requiredAbortedTxns {
		if !HasCoveringEntry(have, t) {
			return MissingAborted(path, t)
		}
	}
	if !a.Exact || compacted {
		return nil
	}
	outside := func(t fileformat.AbortedTxn) bool { return t.Last >= bound }
	have, want := slices.DeleteFunc(slices.Clone(have), outside), slices.DeleteFunc(a.aborted, outside)
	same := slices.EqualFunc(have, want, func(h, w fileformat.AbortedTxn) bool {
		return h.ProducerID == w.ProducerID && h.Last == w.Last && h.First == w.First && h.StableAfter() == w.StableAfter()
	})
	if !same {
		return fileformat.CorruptAt(path, -1, "it does not match the markers in the log")
	}
	return nil
}

// MayHaveWrongBaseOffset reports whether batch e may have a damaged base offset: it is next to an
// offset gap and disagrees with indexed, the offset in its index entry. bounds is the offset range
// between its neighbours. Two kinds of entries are no disagreement: old Kafka releases index a
// batch's first offset, and Kafka's followers index the last offset of a later batch.
func MayHaveWrongBaseOffset(e fileformat.Entry, indexed int64, bounds damagelist.Span) bool {
	return e.Header != nil && (e.Base > bounds.From || e.Last+1 < bounds.To) &&
		indexed != e.Last && indexed != e.Base && bounds.From <= indexed && indexed < bounds.To
}
