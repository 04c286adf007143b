package commitlog

import (
	"fmt"
	"math"
	"slices"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/commitlog/internal/producerstate"
	"barnabas/broker/commitlog/internal/segmentindex"
	"barnabas/broker/record"
)

// Checking the files that are derived from a segment's batches.

// indexAudit compares a segment's indexes with its batches, which it visits in order.
type indexAudit struct {
	base           int64
	offsets, times []byte // index entries not matched with a batch yet
	indexFault     error
	// The offset of the last index entry, until the audit reaches the batch that ends with that
	// offset; otherwise noOffset.
	wantOffset int64
	// next is the offset after the last visited batch. All offsets of the segment are below bound.
	next, bound int64
	// The offset ranges around batches that disagree with their index entry, and so may have a
	// damaged base offset. Each range reaches from the previous batch to the next one.
	suspectOffsetRanges []damagelist.Span
	compacted           bool
	accepted            func(damagelist.Span) bool
	newest              int64
	indexedTime         int64

	producers producerstate.State
	exact     bool // the replay started from the exact producer state at the segment's base
	open      openTxns
	// Transactions with both records and an abort marker in this segment.
	requiredAbortedTxns []fileformat.AbortedTxn
	aborted             []fileformat.AbortedTxn
}

// newAudit starts the audit of a segment by reading its derived files from disk.
func (in inspector) newAudit(s segmentState) *indexAudit {
	a := &indexAudit{
		base: s.base, wantOffset: noOffset, newest: record.NoTimestamp, indexedTime: record.NoTimestamp, open: openTxns{},
	}
	a.next, a.bound, a.compacted = s.base, s.bound, in.l.mayBeCompacted()
	a.accepted = func(bounds damagelist.Span) bool {
		d := in.l.damage.list()
		return d.Knows(bounds.From, bounds.To) && d.First(bounds.From, bounds.To) == nil
	}
	s.mu.Lock()
	a.offsets, a.times = a.readIndex(s, &s.offsets), a.readIndex(s, &s.times)
	s.mu.Unlock()
	if known, err := readSnapshot(in.l.env.fs, in.l.Dir(), s.base); err == nil {
		a.producers.Load(known, s.base, 0, math.MaxInt64)
		a.exact = true
	}
	a.exact = a.exact || s.base == 0
	return a
}

// readIndex returns the entries of an index, including those that are not written to the file yet.
func (a *indexAudit) readIndex(s segmentState, x *segmentindex.Index) []byte {
	path := s.files.PathOf(fileformat.FileName(s.base, x.Suffix))
	data, err := readSmallFile(s.files.FS, path, math.MaxInt32)
	if err == nil && data == nil {
		err = corruptAt(path, -1, "the file is missing")
	}
	zeros, size := make([]byte, x.EntryBytes), len(data)
	for len(data) >= x.EntryBytes && slices.Equal(data[len(data)-x.EntryBytes:], zeros) && len(data)%x.EntryBytes == 0 {
		data = data[:len(data)-x.EntryBytes] // Kafka preallocates index files with zeros
	}
	v := x.View.Load()
	switch {
	case err != nil:
	case !s.active && size-len(data) > x.EntryBytes:
		// Kafka trims the preallocated zeros when it rolls the segment. A single entry of zeros is
		// valid.
		err = corruptAt(path, int64(len(data)), "it ends in zeros")
	case len(data)%x.EntryBytes != 0 || v != nil && len(data) < v.OnDisk*x.EntryBytes:
		err = corruptAt(path, int64(len(data)), "entries are missing")
	case v != nil:
		return append(data[:v.OnDisk*x.EntryBytes], v.Tail...)
	}
	if a.indexFault == nil {
		a.indexFault = err
	}
	return data
}

func (a *indexAudit) noteIndexFault(suffix, format string, args ...any) {
	if a.indexFault == nil {
		a.indexFault = corruptAt(fileformat.FileName(a.base, suffix), -1, format, args...)
	}
}

func (a *indexAudit) visit(sc *scanner, e fileformat.Entry, pos int64) error {
	if a.indexFault == nil {
		a.visitIndexes(sc, e, pos)
	}
	a.next = e.Last + 1
	if e.Header == nil || !e.Header.IsTransactional() {
		return nil
	}
	t, err := a.open.observe(sc, e, pos)
	if t.aborted {
		a.requiredAbortedTxns = append(a.requiredAbortedTxns, t.AbortedTxn)
	}
	if err == nil {
		var aborted []fileformat.AbortedTxn
		aborted, err = replayBatch(&a.producers, sc, e, pos, a.base)
		a.aborted = append(a.aborted, aborted...)
		a.producers.Committed(e.Last + 1)
	}
	return ignoreCorruption(err) // the batch's CRC is good, so no replica has a better copy
}

// visitIndexes compares the next index entries with a batch. It also accepts the entries that Kafka
// writes: Kafka's followers index the first batch of an append under the last offset of the append,
// old releases index a batch's first offset, and time entries may name any record of a batch.
func (a *indexAudit) visitIndexes(sc *scanner, e fileformat.Entry, pos int64) {
	if len(a.offsets) > 0 {
		if offset, at := segmentindex.OffsetEntry(a.offsets, a.base); at < pos || at == pos && a.wantOffset != noOffset {
			a.noteIndexFault(fileformat.IndexSuffix, "offset %d is not at byte %d", offset, at)
		} else if at == pos {
			a.wantOffset, a.offsets = offset, a.offsets[segmentindex.OffsetEntryBytes:]
			bounds := damagelist.Span{From: a.next, To: a.bound}
			if following, ok := sc.peek(); ok {
				bounds.To = following.Base
			}
			if a.compacted && mayHaveWrongBaseOffset(e, offset, bounds) && !a.accepted(bounds) {
				a.suspectOffsetRanges, a.wantOffset = append(a.suspectOffsetRanges, bounds), noOffset
			} else if firstOffsets(e, a.next).Has(offset) {
				a.wantOffset = noOffset
			}
		}
	}
	if a.wantOffset != noOffset && a.wantOffset < e.Last {
		a.noteIndexFault(fileformat.IndexSuffix, "no batch ends with offset %d", a.wantOffset)
	} else if a.wantOffset == e.Last {
		a.wantOffset = noOffset
	}
	a.newest = max(a.newest, e.MaxTime)
	for ; len(a.times) > 0; a.times = a.times[segmentindex.TimeEntryBytes:] {
		ts, offset := segmentindex.TimeEntry(a.times, a.base)
		if offset > e.Last {
			break
		}
		if ts != a.newest || ts <= a.indexedTime {
			a.noteIndexFault(fileformat.TimeIndexSuffix, "time %d at offset %d, by the batches it is %d", ts, offset, a.newest)
		}
		a.indexedTime = ts
	}
}

// finish checks the index entries that matched no batch. In the active segment they may belong to
// later appends.
func (a *indexAudit) finish(active bool) error {
	switch {
	case active:
	case len(a.offsets) > 0 || a.wantOffset != noOffset:
		a.noteIndexFault(fileformat.IndexSuffix, "it names offsets that the segment does not have")
	case len(a.times) > 0 || a.indexedTime != a.newest:
		a.noteIndexFault(fileformat.TimeIndexSuffix, "it ends with time %d, the segment holds %d", a.indexedTime, a.newest)
	}
	return a.indexFault
}

// checkTxnIndexEntries returns an error if have, the entries of a transaction index, disagrees with
// the abort markers that the audit saw below offset bound.
func (a *indexAudit) checkTxnIndexEntries(path string, have []fileformat.AbortedTxn, bound int64, compacted bool) error {
	for _, t := range a.requiredAbortedTxns {
		if !hasCoveringEntry(have, t) {
			return missingAborted(path, t)
		}
	}
	if !a.exact || compacted {
		return nil
	}
	outside := func(t fileformat.AbortedTxn) bool { return t.Last >= bound }
	have, want := slices.DeleteFunc(slices.Clone(have), outside), slices.DeleteFunc(a.aborted, outside)
	same := slices.EqualFunc(have, want, func(h, w fileformat.AbortedTxn) bool {
		return h.ProducerID == w.ProducerID && h.Last == w.Last && h.First == w.First && h.StableAfter() == w.StableAfter()
	})
	if !same {
		return corruptAt(path, -1, "it does not match the markers in the log")
	}
	return nil
}

// checkIndexesAndSnapshot checks the derived files of an examined segment whose batches are good,
// and rebuilds those that are wrong.
func (in inspector) checkIndexesAndSnapshot(x *examinedSegment, a *indexAudit) error {
	l := in.l
	in.checkEnd(x)
	in.handleEpochMismatches(x)
	for _, bounds := range a.suspectOffsetRanges {
		l.damage.markMismatch(bounds, x.path, "a batch's offsets differ from those in the offset index")
	}
	if x.gapsInDoubt.Swap(false) || l.damage.listLost.Load() {
		in.markInnerGapsDamaged(x)
	}
	s := x.segmentState
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if l.rewriter.segmentChanged(s) {
		return errLogChanged
	}
	if fault := a.finish(s.active); fault != nil {
		l.damage.reportRebuilt("the indexes of "+x.path, fault)
		if err := in.rebuildIndexes(s.segment); err != nil {
			return l.rewriter.fail(err)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := in.checkSnapshotLocked(s.base); err != nil {
		return l.parent.Fail(err)
	}
	return l.rewriter.fail(in.checkAbortedFileLocked(x, a))
}

func (in inspector) rebuildIndexes(s *segment) error {
	if s == in.l.active() { // blocks appends during the rebuild
		in.l.mu.Lock()
		defer in.l.mu.Unlock()
	}
	return s.rebuildBothIndexes(nil)
}

func (in inspector) checkSnapshotLocked(offset int64) error {
	l := in.l
	if !slices.Contains(l.mu.snapshots, offset) {
		return nil
	}
	_, err := readSnapshot(l.env.fs, l.Dir(), offset)
	if !isCorruption(err) {
		return err
	}
	l.damage.reportRebuilt("producer state from the log when it is needed", err)
	l.mu.snapshots = slices.DeleteFunc(slices.Clone(l.mu.snapshots), func(o int64) bool { return o == offset })
	l.tier.snapshotSeen.CompareAndSwap(offset, 0) // LacksFirstSnapshot must notice the removal
	l.dirNeedsSync.Store(true)
	return logdir.RemoveIfExists(l.env.fs, l.segmentPath(offset, fileformat.SnapshotSuffix))
}

func (in inspector) checkAbortedFileLocked(x *examinedSegment, a *indexAudit) error {
	s, d := x.segment, in.l.damage.list()
	if d.Stale || d.Lacks(s.base, x.segmentState.bound) {
		return nil // the transaction index is rebuilt after the repair
	}
	path := in.l.segmentPath(s.base, fileformat.TxnIndexSuffix)
	data, fault := readSmallFile(in.l.env.fs, path, maxAbortedBytes)
	var have []fileformat.AbortedTxn
	if fault == nil {
		have, fault = parseAborted(path, data, s.base)
	}
	if loaded := s.aborted.Load(); fault == nil && loaded != nil && !slices.Equal(have, *loaded) {
		fault = corruptAt(path, -1, "it has changed on disk")
	}
	if fault == nil && !s.abortedRebuilt.Load() {
		compacted := x.sparse || len(d.Accepted) > 0 || in.l.mayBeCompacted()
		fault = a.checkTxnIndexEntries(path, have, x.segmentState.bound, compacted)
	}
	if !isCorruption(fault) {
		return fault
	}
	return in.l.txnCheck.rebuildAbortedLocked(s, fault)
}

// handleEpochMismatches handles batches that disagree with the leader epoch cache. If several
// consecutive batches disagree, it schedules a rebuild of the cache. A single such batch goes into
// the damage list.
func (in inspector) handleEpochMismatches(x *examinedSegment) {
	if x.badEpochs {
		in.l.damage.scheduleEpochRebuild()
	}
	for _, odd := range x.epochMismatches {
		in.l.damage.markMismatch(odd, x.path, "a batch's leader epoch differs from that in "+fileformat.EpochFile)
	}
}

func (dt *damageTracker) markMismatch(odd damagelist.Span, path, cause string) {
	odd.From = max(odd.From, dt.l.StartOffset())
	if odd.From >= odd.To || dt.list().Knows(odd.From, odd.To) {
		return
	}
	d := Damage{From: odd.From, To: odd.To, File: path, Cause: cause, Since: dt.l.env.now()}
	dt.change(func(list *damagelist.List) { list.Add(damagelist.Range{Damage: d, Kind: damagelist.Mismatch}) })
}

// DoubtEpochsAbove schedules the log's last batch for comparison with another replica, if it is the
// only batch of a leader epoch above the given one. No CRC covers a batch's leader epoch, and after
// a crash there is no later batch to confirm it.
func (l *Log) DoubtEpochsAbove(epoch int32) {
	epochs, end := l.epochs.load(), l.EndOffset()
	asRecovered := l.recovered.Ran && end == l.recovered.EndOffset && l.truncations.Load() == 0
	if latest, _ := epochs.Latest(); latest <= epoch || !asRecovered {
		return
	}
	last := epochs[len(epochs)-1]
	if base, err := l.batchBase(end - 1); err == nil && base == last.Start {
		list := l.segmentList()
		l.damage.markMismatch(damagelist.Span{From: base, To: end}, l.segmentPath(list[floorSegmentIndex(list, base)].base, fileformat.LogSuffix),
			fmt.Sprintf("the last batch has leader epoch %d, but at most %d is expected", last.Epoch, epoch))
	}
}

// markInnerGapsDamaged adds every offset gap inside the segment to the damage list. It is used
// after the damage file was lost, when any gap may have been a damaged range.
func (in inspector) markInnerGapsDamaged(x *examinedSegment) {
	for _, gap := range x.gaps {
		gap.From = max(gap.From, in.l.StartOffset())
		if in.l.Config().CleanupCompact {
			in.l.damage.markUnverified(gap)
		} else if gap.From < gap.To && !in.l.damage.list().Knows(gap.From, gap.To) {
			d := Damage{From: gap.From, To: gap.To, File: x.path, Cause: "the offsets are missing", Since: in.l.env.now()}
			in.l.damage.change(func(list *damagelist.List) {
				list.Add(damagelist.Range{Damage: d, Kind: damagelist.Gap, Presumed: true})
			})
		}
	}
}
