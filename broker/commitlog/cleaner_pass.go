package commitlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"barnabas/broker/commitlog/internal/compaction"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/commitlog/internal/segmentindex"
	"barnabas/broker/record"
)

// maxUncheckedRead bounds the memory that a batch's damaged length can make the cleaner take.
const maxUncheckedRead = 8 << 20

// cleanPass is the state of one compaction run (a cleaning) over one log.
type cleanPass struct {
	l           *Log
	c           Config
	scope       compaction.Scope
	nowMs       int64
	truncations int64
	list        []*segment // the sealed segments below scope.Bound
	aborted     []fileformat.AbortedTxn
	keys        *compaction.OffsetMap
	buffer      int                 // size of the read and write buffers, in bytes
	pace        func(n int64) error // waits for the throttler; an error aborts the cleaning
	stats       compaction.Stats
	upTo        int64 // after run, the log is clean below this offset
}

// run cleans the log.
func (p *cleanPass) run(bytes int64, load float64) error {
	p.l.rewriter.mu.Lock()
	defer p.l.rewriter.mu.Unlock()
	if p.l.damage.blocksCleaning() {
		return errLogChanged
	}
	p.truncations = p.l.truncations.Load()
	for _, s := range p.l.segmentList() {
		if s.base < p.scope.Bound && s != p.l.active() {
			p.list = append(p.list, s)
		}
	}
	if len(p.list) == 0 {
		return errLogChanged
	}
	if err := p.checkTxnIndexes(); err != nil {
		return p.translateError(err)
	}
	for _, s := range p.l.segmentList() {
		list, err := p.l.abortedOf(s)
		if err != nil {
			return p.translateError(err)
		}
		p.aborted = append(p.aborted, list...)
	}
	p.keys = compaction.NewOffsetMap(bytes, load, p.scope.Bound-p.scope.Dirty)
	if err := p.buildOffsetMap(); err != nil {
		return p.translateError(err)
	}
	p.upTo = p.keys.Latest + 1
	if p.upTo <= p.scope.Dirty {
		return fmt.Errorf("log.cleaner.dedupe.buffer.size is too small for the keys of the batch at offset %d", p.scope.Dirty)
	}
	return p.translateError(p.copyAll())
}

// checkTxnIndexes checks the transaction indexes of the whole log: an aborted record that is
// mistaken for committed would permanently replace the committed value of its key. It checks one
// segment at a time, so that consumers' checks can run in between.
func (p *cleanPass) checkTxnIndexes() error {
	list, start := p.l.segmentList(), p.l.StartOffset()
	for i, s := range list {
		upTo := p.l.txnCheck.below.Load()
		if max(start, s.base) >= upTo {
			break
		}
		if i+1 < len(list) {
			upTo = min(upTo, list[i+1].base)
		}
		if err := p.l.txnCheck.ensureAbortedTxnsIndexed(list, start, upTo); err != nil {
			return err
		}
		if err := p.pace(s.size.Load()); err != nil {
			return err
		}
	}
	return nil
}

// translateError returns errLogChanged for an error caused by segments being removed during the
// cleaning.
func (p *cleanPass) translateError(err error) error {
	gone := errors.Is(err, fs.ErrNotExist) || isCorruption(err) || logdir.IsUnreadable(err) || p.l.closed.Load()
	if err != nil && gone && !p.l.rewriter.stillHasSegments(p.list, p.truncations) {
		return errLogChanged
	}
	return err
}

// boundOf returns the base offset of the segment after s.
func (p *cleanPass) boundOf(s *segment) int64 {
	if i := floorSegmentIndex(p.list, s.base); i+1 < len(p.list) {
		return p.list[i+1].base
	}
	return p.scope.Bound
}

// each passes a segment's entries to take, starting near the one that contains offset from.
func (p *cleanPass) each(s *segment, from int64, take func(e fileformat.Entry, whole []byte) (more bool, err error)) error {
	f, err := s.open()
	if err != nil {
		return err
	}
	defer s.file.Release()
	pos, err := s.lookup(f, from)
	if err != nil {
		return err
	}
	bound := p.boundOf(s)
	// Check the segment for damage before copying it. A rewritten batch gets a new checksum and
	// merged segments no longer show a gap between them, so damage could not be detected
	// afterwards.
	if err := p.l.damage.checkGapAfter(s, bound); err != nil {
		return err
	}
	sc := s.validatingScanner(newScanner(f, pos, s.size.Load(), p.buffer), bound)
	sc.wholeUpTo = max(int64(p.buffer), min(int64(p.c.MaxMessageBytes), maxUncheckedRead))
	paced := pos
	for {
		e, pos, err := sc.next()
		if err == io.EOF {
			return p.pace(sc.pos - paced)
		}
		if err != nil {
			return err
		}
		whole, err := sc.entryBytes(pos, e.Size)
		if err != nil {
			return err
		}
		more, err := take(e, whole)
		if err != nil {
			return fmt.Errorf("%s at byte %d: %w", s.files.PathOf(fileformat.FileName(s.base, fileformat.LogSuffix)), pos, err)
		}
		if !more {
			return nil
		}
		if sc.pos-paced >= int64(p.buffer) {
			if p.l.truncations.Load() != p.truncations || p.l.closed.Load() || p.l.damage.blocksCleaning() {
				return errLogChanged
			}
			if err := p.pace(sc.pos - paced); err != nil {
				return err
			}
			paced = sc.pos
		}
	}
}

// buildOffsetMap builds the offset map from the dirty section, until the map is full.
func (p *cleanPass) buildOffsetMap() error {
	f := compaction.Filter{Keys: p.keys, Retainer: record.Retainer{Limits: p.l.env.storedLimits}}
	first := floorSegmentIndex(p.list, p.scope.Dirty)
	// The scan starts at the first dirty offset, so it sees no marker below that offset.
	f.Txns = compaction.NewTxnTracker(p.aborted, p.scope.Dirty)
	full := false
	for i := first; i < len(p.list) && !full; i++ {
		err := p.each(p.list[i], p.scope.Dirty, func(e fileformat.Entry, whole []byte) (bool, error) {
			if e.Last < p.scope.Dirty {
				return true, nil
			}
			more, err := f.Fill(whole, e.Last, p.scope.Dirty)
			full = !more
			return more, err
		})
		if err != nil {
			return err
		}
		if !full {
			next := p.scope.Bound
			if i+1 < len(p.list) {
				next = p.list[i+1].base
			}
			// The offset map covers everything up to the next segment, even if this segment's last
			// offsets have no records.
			p.keys.Latest = max(p.keys.Latest, next-1)
		}
	}
	return nil
}

// copyAll copies the segments that the offset map covers, group by group, and replaces them with
// the copies.
func (p *cleanPass) copyAll() error {
	list := p.list
	for len(list) > 0 && list[len(list)-1].base >= p.upTo {
		list = list[:len(list)-1]
	}
	facts := make([]compaction.SegmentSizes, len(list))
	for i, s := range list {
		offsets, err := s.view(&s.offsets)
		if err != nil {
			return err
		}
		times, err := s.view(&s.times)
		if err != nil {
			return err
		}
		facts[i] = compaction.SegmentSizes{
			Base: s.base, Size: s.size.Load(),
			Offsets: int64(offsets.Entries(segmentindex.OffsetEntryBytes)) * segmentindex.OffsetEntryBytes,
			Times:   int64(times.Entries(segmentindex.TimeEntryBytes)) * segmentindex.TimeEntryBytes,
		}
	}
	f := compaction.Filter{
		Keys: p.keys, Txns: compaction.NewTxnTracker(p.aborted, list[0].base), NowMs: p.nowMs,
		DeleteRetentionMs: p.c.DeleteRetentionMs,
		Retainer:          record.Retainer{Limits: p.l.env.storedLimits},
	}
	// Legacy tombstones expire in segments that are older than horizon, which is
	// delete.retention.ms before the modification time of the last clean segment.
	horizon := int64(0)
	for _, s := range list {
		if s.base < p.scope.Dirty {
			horizon = s.modified - p.c.DeleteRetentionMs
		}
	}
	for _, n := range compaction.GroupSegments(facts, p.scope.Bound, int64(p.c.SegmentBytes), int64(p.c.SegmentIndexBytes)) {
		if err := p.copyGroup(list[:n], &f, horizon); err != nil {
			return err
		}
		list = list[n:]
	}
	p.stats.BytesRead += f.Stats.BytesRead
	p.stats.BytesWritten += f.Stats.BytesWritten
	p.stats.RecordsRead += f.Stats.RecordsRead
	p.stats.RecordsWritten += f.Stats.RecordsWritten
	return nil
}

// copyGroup merges a group of segments into one.
func (p *cleanPass) copyGroup(run []*segment, f *compaction.Filter, horizon int64) error {
	l := p.l
	f.Start, f.LastBatches = l.StartOffset(), l.cleaning.lastBatchesOfProducers()
	out := &cleanOutput{
		files: &l.files, oldest: run[0], modified: run[len(run)-1].modified, interval: int64(p.c.IndexInterval),
		buffer: p.buffer, pace: p.pace, next: run[0].base,
	}
	err := out.begin(run[0].base)
	for _, s := range run {
		if err != nil {
			break
		}
		f.LegacyTombstones = s.modified > horizon
		err = p.each(s, s.base, func(e fileformat.Entry, whole []byte) (bool, error) {
			f.Stats.BytesRead += e.Size
			left, err := f.Entry(whole)
			if err != nil {
				return false, err
			}
			if left == nil {
				return true, nil
			}
			f.Stats.BytesWritten += int64(len(left))
			if e, err = fileformat.ParseEntry(left[:min(len(left), fileformat.PeekBytes)]); err != nil {
				return false, err
			}
			// Add the marker before its transaction index entry: adding it may start a new segment.
			err = out.add(left, e)
			if f.KeptAborted != nil {
				out.aborted = append(out.aborted, *f.KeptAborted)
			}
			return true, err
		})
	}
	if err == nil {
		err = out.finish()
	}
	if err == nil {
		err = l.rewriter.swapIn(run, out, p.truncations)
	}
	if err != nil {
		out.discard()
		return err
	}
	out.release()
	return l.listed.update()
}

// lastBatchesOfProducers returns the batches that must be retained to preserve each producer's
// sequence number.
func (cs *cleaningState) lastBatchesOfProducers() map[int64]compaction.LastBatch {
	cs.l.mu.Lock()
	defer cs.l.mu.Unlock()
	lasts := make(map[int64]compaction.LastBatch, len(cs.l.mu.producers.ByID))
	for id, p := range cs.l.mu.producers.ByID {
		last, _ := p.Last()
		lasts[id] = compaction.LastBatch{Offset: last.LastOffset, Epoch: p.Epoch}
	}
	return lasts
}
