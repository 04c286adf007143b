package inspect

import (
	"sort"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// OpenTxns are the transactions that a scan has seen records of and no marker yet: the offset of
// the first such record, by producer id.
type OpenTxns map[int64]int64

// endedTxn describes the transaction that a marker ends. The zero value means that the batch ended
// no transaction.
type endedTxn struct {
	Found, Aborted        bool
	fileformat.AbortedTxn // its Stable field is only an upper bound
}

// Observe updates the open transactions with the next batch of a scan, and returns the transaction
// that the batch ends, if any. It ignores batches that compaction has emptied, since they need no
// transaction index entry.
func (o OpenTxns) Observe(sc *segment.Scanner, e fileformat.Entry, pos int64) (endedTxn, error) {
	if e.Header == nil || !e.Header.IsTransactional() || e.Header.Count() == 0 {
		return endedTxn{}, nil
	}
	id := e.Header.ProducerID()
	first, open := o[id]
	if !e.Header.IsControl() {
		if !open {
			o[id] = e.Base
		}
		return endedTxn{}, nil
	}
	if !open {
		return endedTxn{}, nil
	}
	whole, err := sc.EntryBytes(pos, e.Size)
	if err != nil {
		return endedTxn{}, err
	}
	marker, _, found, err := fileformat.EndTxnMarker(record.Batch(whole))
	if err != nil {
		return endedTxn{}, fileformat.CorruptAt(sc.Name, pos, "%v", err)
	}
	if found {
		delete(o, id)
	}
	t := endedTxn{
		Found: found, Aborted: found && marker.Type == record.Abort,
		AbortedTxn: fileformat.AbortedTxn{ProducerID: id, First: first, Last: e.Base, Stable: e.Base + 1},
	}
	if t.Aborted {
		for _, first := range o {
			t.Stable = min(t.Stable, first)
		}
	}
	return t, nil
}

// OpenBefore counts the transactions that have records below an offset.
func (o OpenTxns) OpenBefore(offset int64) (n int) {
	for _, first := range o {
		if first < offset {
			n++
		}
	}
	return n
}

// HasEntryFor reports whether index entries include the one for a transaction's marker.
func HasEntryFor(entries []fileformat.AbortedTxn, a fileformat.AbortedTxn) bool {
	i := sort.Search(len(entries), func(i int) bool { return entries[i].Last >= a.Last })
	return i < len(entries) && entries[i].Last == a.Last && entries[i].ProducerID == a.ProducerID
}

// HasCoveringEntry is like HasEntryFor, but also requires that the entry reaches back to the
// transaction's first record.
func HasCoveringEntry(entries []fileformat.AbortedTxn, a fileformat.AbortedTxn) bool {
	i := sort.Search(len(entries), func(i int) bool { return entries[i].Last >= a.Last })
	return HasEntryFor(entries, a) && entries[i].First <= a.First && entries[i].StableAfter() <= a.Stable
}

// MissingAborted returns the error for a transaction index that lacks an entry.
func MissingAborted(file string, a fileformat.AbortedTxn) error {
	return fileformat.CorruptAt(file, -1, "the transaction of producer %d that was aborted at offset %d is missing", a.ProducerID, a.Last)
}

// ReplayBatch applies one batch of the log to the producer state s.
func ReplayBatch(s *producerstate.State, sc *segment.Scanner, e fileformat.Entry, pos, base int64) ([]fileformat.AbortedTxn, error) {
	if e.Header == nil || !e.Header.HasProducerID() && !e.Header.IsProducerReset() {
		s.End = e.Last + 1
		return nil, nil
	}
	whole := []byte(e.Header)
	if e.Header.IsControl() {
		var err error
		if whole, err = sc.EntryBytes(pos, e.Size); err != nil {
			return nil, err
		}
	}
	var c producerstate.Change
	at := producerstate.Position{Offset: e.Base, SegmentBase: base, SegmentPos: pos}
	if err := s.Plan(&c, record.Batch(whole), at, producerstate.Replication); err != nil {
		return nil, fileformat.CorruptAt(sc.Name, pos, "%v", err)
	}
	aborted := s.Apply(&c, e.Last+1)
	s.BoundReplay()
	return aborted, nil
}
