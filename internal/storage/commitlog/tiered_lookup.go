package commitlog

import (
	"errors"
	"math"
	"sort"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
)

// Lookups for reads of remote segments. base is the segment's base offset, and index the content of
// one of its index files.

// lastEntry returns the last entry for which before is true, or nil. It ignores preallocated zeros.
func lastEntry(index []byte, width int, before func(entry []byte) bool) []byte {
	zeros := string(make([]byte, width))
	n := sort.Search(len(index)/width, func(i int) bool {
		entry := index[i*width:][:width]
		return i > 0 && string(entry) == zeros || !before(entry)
	})
	if n == 0 {
		return nil
	}
	return index[(n-1)*width:][:width]
}

// OffsetInTimeIndex returns the offset at which to begin the search for the first record with a
// timestamp of at least ts, by a time index.
func OffsetInTimeIndex(index []byte, base, ts int64) int64 {
	entry := lastEntry(index, segmentindex.TimeEntryBytes, func(e []byte) bool {
		t, _ := segmentindex.TimeEntry(e, base)
		return t < ts
	})
	if entry == nil {
		return base
	}
	_, offset := segmentindex.TimeEntry(entry, base)
	return offset
}

// AbortedIndex is a parsed transaction index.
type AbortedIndex []fileformat.AbortedTxn

// ParseAbortedIndex parses a transaction index.
func ParseAbortedIndex(index []byte, base int64) (AbortedIndex, error) {
	return fileformat.ParseTxnIndex(index, base)
}

// Find returns the transactions that begin below upTo and have their marker in [from, end). Unless
// complete is true, later markers may abort more of those that begin below upTo.
func (x AbortedIndex) Find(from, end, upTo int64) (found []AbortedTxn, complete bool) {
	for _, a := range x[sort.Search(len(x), func(i int) bool { return x[i].Last >= from }):] {
		if a.Last >= end {
			break
		}
		if a.First < upTo {
			found = append(found, AbortedTxn{a.ProducerID, a.First})
		}
		if a.StableAfter() >= upTo {
			return found, true
		}
	}
	return found, false
}

// ParseEpochCheckpoint parses a leader epoch checkpoint, and returns a function like Log.EpochAt.
func ParseEpochCheckpoint(data []byte) (epochAt func(offset int64) (int32, bool), err error) {
	epochs, err := leaderepoch.Parse(data)
	return epochs.At, err
}

// LocalAborted returns the aborted transactions that have records in [from, upTo) and their marker
// in a local segment. The range may be in remote storage. localBase is the base offset of the first
// segment that was searched; the caller searches the remote segments below it.
func (l *Log) LocalAborted(from, upTo int64) (found []AbortedTxn, localBase int64, err error) {
	if err := errors.Join(l.Err(), l.tier.checkFirstSnapshot()); err != nil {
		return nil, 0, err
	}
	// A stale producer state may not know of the remote transactions that the caller has found.
	if l.damage.List().Stale {
		return nil, 0, l.damage.ErrStaleProducers()
	}
	list := l.segmentList()
	localBase = list[0].Base
	if err := l.txnCheck.ensureAbortedTxnsIndexed(list, max(from, localBase), max(upTo, localBase)); err != nil {
		return nil, 0, l.readError(err)
	}
	found, err = l.abortedIn(list, from, upTo, math.MaxInt)
	return found, localBase, err
}

// addRemoteTxns adds to a scan the transactions that are open at the first local segment, so that
// the index entries of their markers are checked too.
func (lt *localTier) addRemoteTxns(scan *txnScan, base int64) error {
	var producers producerstate.State
	err := segment.LoadSnapshot(lt.l.env.fs, lt.l.Dir(), base, &producers, producerstate.KeepOpenTransactions)
	for _, p := range producers.InTransaction() {
		scan.open[p.ID] = p.TxnStart
	}
	return fileformat.IgnoreCorruption(err)
}
