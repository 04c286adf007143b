package commitlog

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"sort"
	"sync/atomic"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/invariants"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Checking transaction indexes that were found on disk. A .txnindex has no checksum and exists only
// where a transaction was aborted, so only the markers can show that entries are missing. A start
// does not read old segments. Instead, before records that were there at the start are given to a
// read_committed consumer or to the cleaner, their batch headers are scanned once, as far as the
// markers of their transactions.

// txnScan is a range of offsets whose transactions have been compared with the transaction indexes,
// except for the transactions that are still open at the end of the range.
type txnScan struct {
	from, next int64
	open       inspect.OpenTxns
	committed  []fileformat.AbortedTxn // committed transactions not yet compared with the indexes
}

// checkedBelow returns the offset below which all transactions of the range have been compared.
func (s *txnScan) checkedBelow() int64 {
	below := s.next
	for _, first := range s.open {
		below = min(below, first)
	}
	return below
}

// undecidedError means that damage hides the outcome of transactions that begin at an offset or later.
type undecidedError struct {
	error
	from int64
}

func (e undecidedError) Unwrap() error { return e.error }

// DecidedBelow returns the offset up to which a read_committed read can still succeed.
func (e undecidedError) DecidedBelow() int64 { return e.from }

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
		best.open = inspect.OpenTxns{}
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
func (tc *txnCheck) ensureAbortedTxnsIndexed(list []*segment.Segment, from, upTo int64) error {
	l := tc.l
	if from >= tc.below.Load() {
		return nil
	}
	tc.mu.Lock()
	defer tc.mu.Unlock()
	scan := tc.scanAt(from)
	if l.tiered() && scan.next == list[0].Base {
		if err := l.tier.addRemoteTxns(scan, scan.next); err != nil {
			return err
		}
	}
	for i := segment.Floor(list, scan.next); i < len(list); i++ {
		s := list[i]
		if scan.next >= tc.below.Load() || scan.next >= upTo && scan.open.OpenBefore(upTo) == 0 {
			break
		}
		err := tc.scanSegmentTxns(s, scan, upTo)
		if err == nil && i+1 < len(list) && scan.next < list[i+1].Base && scan.open.OpenBefore(upTo) > 0 {
			err = l.inspector.checkGapAfter(s, list[i+1].Base) // the markers may be in a lost segment
		}
		if err == nil {
			err = tc.ensureCommittedNotIndexed(list, scan)
		}
		if err != nil {
			// Forget the scan, because it has moved past a marker whose index entry was not
			// verified.
			tc.scans = tc.scans[:len(tc.scans)-1]
			return undecidedError{err, scan.checkedBelow()}
		}
	}
	if d := l.damage.List(); scan.open.OpenBefore(upTo) > 0 && d.Lacks(scan.next, tc.below.Load()) {
		return undecidedError{d.First(scan.next, never).Err(), scan.checkedBelow()}
	}
	if scan.next >= tc.below.Load() && scan.from <= l.LocalStartOffset() {
		tc.trustFrom(0)
		tc.scans = nil
	}
	return nil
}

// scanSegmentTxns advances a scan to the end of a segment, or until the transactions with records
// below upTo have ended.
func (tc *txnCheck) scanSegmentTxns(s *segment.Segment, scan *txnScan, upTo int64) error {
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	size := s.Size.Load()
	_, start, err := s.Locate(f, scan.next, size)
	if err == io.EOF {
		return nil
	}
	if err != nil {
		return err
	}
	sc := segment.PooledScanner(f, start, size, segment.SeekWindow)
	defer sc.Done()
	// waiting is the number of open transactions that have records below upTo. It is -1 until the
	// scan reaches upTo.
	waiting := -1
	for waiting != 0 && scan.next < tc.below.Load() {
		e, pos, err := sc.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if d := tc.l.damage.List(); d.Lacks(scan.next, e.Base) && scan.next < e.Base {
			// The damaged range may have held an abort marker, whose index entry may be missing
			// too.
			return d.First(scan.next, e.Base).Err()
		}
		t, err := scan.open.Observe(sc, e, pos)
		if err == nil && t.Aborted {
			err = tc.rebuildTxnIndexIfLacking(s, t.AbortedTxn)
		} else if t.Found {
			scan.committed = append(scan.committed, t.AbortedTxn)
		}
		if err != nil {
			return err
		}
		scan.next = e.Last + 1
		if waiting < 0 && scan.next >= upTo {
			waiting = scan.open.OpenBefore(upTo)
		} else if waiting > 0 && t.Found && t.First < upTo {
			waiting--
		}
	}
	return nil
}

// ensureCommittedNotIndexed rebuilds a transaction index if one of its entries also spans a
// committed transaction of the same producer. Consumers would drop that transaction's records.
func (tc *txnCheck) ensureCommittedNotIndexed(list []*segment.Segment, scan *txnScan) error {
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
	for s := range tc.l.files.Aborted.From(list, segment.Floor(list, from)) {
		entries, err := tc.l.abortedOf(s)
		if err != nil {
			return err
		}
		for _, a := range entries[sort.Search(len(entries), func(i int) bool { return entries[i].Last >= from }):] {
			i, _ := slices.BinarySearch(markers[a.ProducerID], a.First)
			if own := markers[a.ProducerID]; i < len(own) && own[i] <= a.Last && !s.AbortedRebuilt.Load() {
				return tc.rebuildAborted(s, a.Last, fileformat.CorruptAt(tc.l.segmentPath(s.Base, fileformat.TxnIndexSuffix), -1,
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
func (tc *txnCheck) rebuildTxnIndexIfLacking(s *segment.Segment, a fileformat.AbortedTxn) error {
	entries, err := tc.l.abortedOf(s)
	if err != nil || inspect.HasCoveringEntry(entries, a) || s.AbortedRebuilt.Load() && inspect.HasEntryFor(entries, a) {
		return err
	}
	missing := inspect.MissingAborted(tc.l.segmentPath(s.Base, fileformat.TxnIndexSuffix), a)
	if err := tc.rebuildAborted(s, a.Last, missing); err != nil {
		return err
	}
	if !inspect.HasEntryFor(*s.Aborted.Load(), a) {
		// Even the rebuilt index lacks the entry, so the producer snapshot that it was built from
		// is wrong too.
		return missing
	}
	return nil
}

// rebuildAborted rebuilds the transaction index that should list the marker at an offset.
func (tc *txnCheck) rebuildAborted(s *segment.Segment, marker int64, why error) error {
	l := tc.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil || !slices.Contains(l.segmentList(), s) || marker >= tc.below.Load() && s.Base >= tc.below.Load() {
		return errors.Join(why, fs.ErrNotExist) // the segment was deleted or truncated meanwhile
	}
	return tc.rebuildAbortedLocked(s, why)
}
