package segment

import (
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/record"
)

// AppendEntry is one batch or legacy message of an append: its position within the appended bytes,
// and the header fields that the log needs.
type AppendEntry struct {
	Batch record.Batch // nil for a v0 or v1 message, which may be a compressed wrapper of many
	At    int64
	Size  int64
	// The first offset of a batch. For a legacy message it is the offset in the message's header,
	// which for a compressed wrapper is that of its last record.
	Base    int64
	Last    int64
	MaxTime int64
	// GapEpochs are the leader epochs that start in the compacted offsets before a fetched batch.
	GapEpochs leaderepoch.List
}

// BatchEntry describes a batch at a position of an append.
func BatchEntry(b record.Batch, at int64) AppendEntry {
	return AppendEntry{Batch: b, At: at, Size: int64(b.Size()), Base: b.BaseOffset(), Last: b.LastOffset(), MaxTime: b.MaxTimestamp()}
}

// MessageEntry describes a legacy message at a position of an append.
func MessageEntry(m record.Message, at int64) AppendEntry {
	return AppendEntry{At: at, Size: int64(len(m)), Base: m.Offset(), Last: m.Offset(), MaxTime: m.Timestamp()}
}

// NextEntry parses the entry at the start of buf and checks its CRC. at is its position within the
// append. Errors are those of record.Next.
func NextEntry(buf []byte, at int64) (w AppendEntry, rest []byte, err error) {
	e, rest, err := record.NextEntry(buf)
	if err != nil {
		return AppendEntry{}, nil, err
	}
	if b, ok := e.Batch(); ok {
		w = BatchEntry(b, at)
	} else {
		w = MessageEntry(record.Message(e), at)
	}
	return w, rest, fileformat.CheckEntry(e)
}

// FirstOffsetOrZero returns the entry's first offset, or 0 if finding it would need decompression.
func (w *AppendEntry) FirstOffsetOrZero() int64 {
	if w.Batch == nil {
		return 0
	}
	return w.Base
}

// Count returns the number of records according to the header.
func (w *AppendEntry) Count() int {
	if w.Batch == nil {
		return 1
	}
	return int(w.Batch.Count())
}

// EpochsAfterAppend returns the leader epoch list as it is after the entry is appended, and whether
// it changed. A legacy (v0 or v1) message clears the list, so that followers truncate to the high
// watermark, as in the Kafka releases that wrote such messages.
func (w *AppendEntry) EpochsAfterAppend(epochs leaderepoch.List) (leaderepoch.List, bool) {
	if w.Batch == nil {
		return nil, len(epochs) > 0
	}
	epoch, adopted := w.Batch.PartitionLeaderEpoch(), false
	for _, e := range w.GapEpochs {
		// The leader's list may be wrong, so it must fit the batches on both sides.
		if latest, _ := epochs.Latest(); latest < e.Epoch && e.Epoch <= epoch {
			epochs, _ = epochs.Assign(e.Epoch, e.Start)
			adopted = true
		}
	}
	epochs, changed := epochs.Follow(epoch, w.Base)
	return epochs, changed || adopted
}

// NoteGaps reports whether the segment's only gap is before its last batch, after entries were
// appended at offset next. Above the recovery point, recovery takes that gap for a damaged base
// offset. All replicas of a mirror get it, so all would lose the batch.
func (s *Segment) NoteGaps(next int64, entries []AppendEntry) (beforeLast bool) {
	for i := 0; i < len(entries) && !s.hasGap; i++ {
		e := &entries[i]
		s.hasGap = e.Batch != nil && e.Base > next
		next, beforeLast = e.Last+1, s.hasGap && i == len(entries)-1
	}
	return beforeLast
}
