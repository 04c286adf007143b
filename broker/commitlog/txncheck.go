package commitlog

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"sort"
	"sync/atomic"

	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/invariants"
	"barnabas/broker/record"
)

// Checking transaction indexes that were found on disk. A .txnindex has no checksum and exists only
// where a transaction was aborted, so only the markers can show that entries are missing. A start
// does not read old segments. Instead, before records that were there at the start are given to a
// read_committed consumer or to the cleaner, their batch headers are scanned once, as far as the
// markers of their transactions.

// openTxns are the transactions that a scan has seen records of and no marker yet: the offset of
// the first such record, by producer id.
type openTxns map[int64]int64

// endedTxn describes the transaction that a marker ends. The zero value means that the batch ended
// no transaction.
type endedTxn struct {
	found, aborted        bool
	fileformat.AbortedTxn // its Stable field is only an upper bound
}

// observe updates the open transactions with the next batch of a scan, and returns the transaction
// that the batch ends, if any. It ignores batches that compaction has emptied, since they need no
// transaction index entry.
func (o openTxns) observe(sc *scanner, e fileformat.Entry, pos int64) (endedTxn, error) {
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
	whole, err := sc.entryBytes(pos, e.Size)
	if err != nil {
		return endedTxn{}, err
	}
	marker, _, found, err := fileformat.EndTxnMarker(record.Batch(whole))
	if err != nil {
		return endedTxn{}, corruptAt(sc.name, pos, "%v", err)
	}
	if found {
		delete(o, id)
	}
	t := endedTxn{
		found: found, aborted: found && marker.Type == record.Abort,
		AbortedTxn: fileformat.AbortedTxn{ProducerID: id, First: first, Last: e.Base, Stable: e.Base + 1},
	}
	if t.aborted {
		for _, first := range o {
			t.Stable = min(t.Stable, first)
		}
	}
	return t, nil
}

// openBefore counts the transactions that have records below an offset.
func (o openTxns) openBefore(offset int64) (n int) {
	for _, first := range o {
		if first < offset {
			n++
		}
	}
	return n
}

// hasEntryFor reports whether index entries include the one for a transaction's marker.
func hasEntryFor(entries []fileformat.AbortedTxn, a fileformat.AbortedTxn) bool {
	i := sort.Search(len(entries), func(i int) bool { return entries[i].Last >= a.Last })
	return i < len(entries) && entries[i].Last == a.Last && entries[i].ProducerID == a.ProducerID
}

// hasCoveringEntry is like hasEntryFor, but also requires that the entry reaches back to the
// transaction's first record.
func hasCoveringEntry(entries []fileformat.AbortedTxn, a fileformat.AbortedTxn) bool {
	i := sort.Search(len(entries), func(i int) bool { return entries[i].Last >= a.Last })
	return hasEntryFor(entries, a) && entries[i].First <= a.First && entries[i].StableAfter() <= a.Stable
}

// txnScan is a range of offsets whose transactions have been compared with the transaction indexes,
// except for the transactions that are still open at the end of the range.
type txnScan struct {
	from, next int64
	open       openTxns
	committed  []fileformat.AbortedTxn // committed transactions not yet compared with the indexes
}

// maxTxnScans limits the checked ranges that a log remembers. Consumers at different offsets each
// have their own range.
const maxTxnScans = 16

// txnCheck is how much of a log's transaction indexes has been checked.
type txnCheck struct {
	l *Log
	// Only index entries for markers below this offset have to be checked. This process has written
	// the later ones itself.
	below atomic.Int64

	mu    invariants.Mutex[invariants.TxnCheck]
	scans []*txnScan // least recently used first
}

// trustFrom notes that the index entries of markers at or after an offset need no check.
func (tc *txnCheck) trustFrom(offset int64) {
	for {
		below := tc.below.Load()
		if offset >= below || tc.below.CompareAndSwap(below, offset) {
			return
		}
	}
}

func (tc *txnCheck) forgetScans() {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	tc.scans = nil
}

// scanAt returns the scan that includes an offset and reaches furthest, or a new one.
func (tc *txnCheck) scanAt(offset int64) *txnScan {
	best := &txnScan{from: offset, next: offset}
	for _, s := range tc.scans {
		if s.from <= offset && s.next >= best.next {
			best = s
		}
	}
	if best.open == nil {
		best.open = openTxns{}
	}
	tc.scans = slices.DeleteFunc(tc.scans, func(s *txnScan) bool { return s.from >= best.from && s.next <= best.next })
	if len(tc.scans) == maxTxnScans {
		tc.scans = slices.Delete(tc.scans, 0, 1)
	}
	tc.scans = append(tc.scans, best)
	return best
}

// ensureAbortedTxnsIndexed makes sure that the indexes of list have every aborted transaction with
// records in [from, upTo), and rebuilds an index that does not.
func (tc *txnCheck) ensureAbortedTxnsIndexed(list []*segment, from, upTo int64) error {
	l := tc.l
	if from >= tc.below.Load() {
		return nil
	}
	tc.mu.Lock()
	defer tc.mu.Unlock()
	scan := tc.scanAt(from)
	if l.tiered() && scan.next == list[0].base {
		if err := l.tier.addRemoteTxns(scan, scan.next); err != nil {
			return err
		}
	}
	for i := floorSegmentIndex(list, scan.next); i < len(list); i++ {
		s := list[i]
		if scan.next >= tc.below.Load() || scan.next >= upTo && scan.open.openBefore(upTo) == 0 {
			break
		}
		err := tc.scanSegmentTxns(s, scan, upTo)
		if err == nil && i+1 < len(list) && scan.next < list[i+1].base && scan.open.openBefore(upTo) > 0 {
			err = l.damage.checkGapAfter(s, list[i+1].base) // the markers may be in a lost segment
		}
		if err == nil {
			err = tc.ensureCommittedNotIndexed(list, scan)
		}
		if err != nil {
			// Forget the scan, because it has moved past a marker whose index entry was not
			// verified.
			tc.scans = tc.scans[:len(tc.scans)-1]
			return err
		}
	}
	if d := l.damage.list(); scan.open.openBefore(upTo) > 0 && d.Lacks(scan.next, tc.below.Load()) {
		return d.First(scan.next, never).Err()
	}
	if scan.next >= tc.below.Load() && scan.from <= l.LocalStartOffset() {
		tc.trustFrom(0)
		tc.scans = nil
	}
	return nil
}

// scanSegmentTxns advances a scan to the end of a segment, or until the transactions with records
// below upTo have ended.
func (tc *txnCheck) scanSegmentTxns(s *segment, scan *txnScan, upTo int64) error {
	f, err := s.open()
	if err != nil {
		return err
	}
	defer s.file.Release()
	size := s.size.Load()
	_, start, err := s.locate(f, scan.next, size)
	if err == io.EOF {
		return nil
	}
	if err != nil {
		return err
	}
	sc := pooledScanner(f, start, size, seekWindow)
	defer sc.done()
	// waiting is the number of open transactions that have records below upTo. It is -1 until the
	// scan reaches upTo.
	waiting := -1
	for waiting != 0 && scan.next < tc.below.Load() {
		e, pos, err := sc.next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if d := tc.l.damage.list(); d.Lacks(scan.next, e.Base) && scan.next < e.Base {
			// The damaged range may have held an abort marker, whose index entry may be missing
			// too.
			return d.First(scan.next, e.Base).Err()
		}
		t, err := scan.open.observe(sc, e, pos)
		if err == nil && t.aborted {
			err = tc.rebuildTxnIndexIfLacking(s, t.AbortedTxn)
		} else if t.found {
			scan.committed = append(scan.committed, t.AbortedTxn)
		}
		if err != nil {
			return err
		}
		scan.next = e.Last + 1
		if waiting < 0 && scan.next >= upTo {
			waiting = scan.open.openBefore(upTo)
		} else if waiting > 0 && t.found && t.First < upTo {
			waiting--
		}
	}
	return nil
}

// ensureCommittedNotIndexed rebuilds a transaction index if one of its entries also spans a
// committed transaction of the same producer. Consumers would drop that transaction's records.
func (tc *txnCheck) ensureCommittedNotIndexed(list []*segment, scan *txnScan) error {
	committed := scan.committed
	scan.committed = nil
	if len(committed) == 0 {
		return nil
	}
	markers := map[int64][]int64{}
	for _, t := range committed {
		markers[t.ProducerID] = append(markers[t.ProducerID], t.Last)
	}
	from, to := committed[0].Last, committed[len(committed)-1].Last
	for _, s := range list[floorSegmentIndex(list, from):] {
		entries, err := tc.l.abortedOf(s)
		if err != nil {
			return err
		}
		for _, a := range entries[sort.Search(len(entries), func(i int) bool { return entries[i].Last >= from }):] {
			i, _ := slices.BinarySearch(markers[a.ProducerID], a.First)
			if own := markers[a.ProducerID]; i < len(own) && own[i] <= a.Last && !s.abortedRebuilt.Load() {
				return tc.rebuildAborted(s, a.Last, corruptAt(tc.l.segmentPath(s.base, fileformat.TxnIndexSuffix), -1,
					"the transaction of producer %d that was committed at offset %d is listed as aborted", a.ProducerID, own[i]))
			}
			if a.StableAfter() > to {
				return nil
			}
		}
	}
	return nil
}

// rebuildTxnIndexIfLacking rebuilds the index of a segment if it lacks a transaction, or part of
// it.
func (tc *txnCheck) rebuildTxnIndexIfLacking(s *segment, a fileformat.AbortedTxn) error {
	entries, err := tc.l.abortedOf(s)
	if err != nil || hasCoveringEntry(entries, a) || s.abortedRebuilt.Load() && hasEntryFor(entries, a) {
		return err
	}
	missing := missingAborted(tc.l.segmentPath(s.base, fileformat.TxnIndexSuffix), a)
	if err := tc.rebuildAborted(s, a.Last, missing); err != nil {
		return err
	}
	if !hasEntryFor(*s.aborted.Load(), a) {
		// Even the rebuilt index lacks the entry, so the producer snapshot that it was built from
		// is wrong too.
		return missing
	}
	return nil
}

// rebuildAborted rebuilds the transaction index that should list the marker at an offset.
func (tc *txnCheck) rebuildAborted(s *segment, marker int64, why error) error {
	l := tc.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil || !slices.Contains(l.segmentList(), s) || marker >= tc.below.Load() && s.base >= tc.below.Load() {
		return errors.Join(why, fs.ErrNotExist) // the segment was deleted or truncated meanwhile
	}
	return tc.rebuildAbortedLocked(s, why)
}

func missingAborted(file string, a fileformat.AbortedTxn) error {
	return corruptAt(file, -1, "the transaction of producer %d that was aborted at offset %d is missing", a.ProducerID, a.Last)
}
