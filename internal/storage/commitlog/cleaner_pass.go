package commitlog

import (
	"errors"
	"io/fs"

	"barnabas/internal/storage/commitlog/internal/cleaning"
	"barnabas/internal/storage/commitlog/internal/compaction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/purge"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// cleanedLog is a log during one compaction run (a cleaning).
type cleanedLog struct {
	l           *Log
	pass        cleaning.Pass
	truncations int64
	committed   int64 // the high watermark, below which are the markers of all transactions that are cleaned
	hasPurged   bool
}

func newCleaning(l *Log, scope compaction.Scope, nowMs int64, buffer int, pace func(int64) error) *cleanedLog {
	p, c := &cleanedLog{l: l, committed: l.HighWatermark()}, l.Config()
	p.pass = cleaning.Pass{
		Log: p, Scope: scope, Buffer: buffer, Pace: pace, Limits: l.Limits(),
		NowMs: l.env.clock.Expiry(nowMs), StampMs: l.env.clock.Stamp(nowMs), End: l.HighWatermark(),
		MaxMessageBytes: int64(c.MaxMessageBytes), SegmentBytes: int64(c.SegmentBytes), SegmentIndexBytes: int64(c.SegmentIndexBytes),
		IndexInterval: int64(c.IndexInterval), DeleteRetentionMs: c.DeleteRetentionMs, KeepsTombstones: l.holdsPurges(nowMs),
		MarkerRetentionMs: c.SureDeleteRetentionMs(),
	}
	return p
}

// run cleans the log.
func (p *cleanedLog) run(bytes int64, load float64) error {
	p.l.rewriter.mu.Lock()
	defer p.l.rewriter.mu.Unlock()
	if p.l.damage.BlocksCleaning() {
		return errLogChanged
	}
	p.truncations = p.l.truncations.Load()
	for _, s := range p.l.segmentList() {
		if s.Base < p.pass.Scope.Bound && s != p.l.active() {
			p.pass.List = append(p.pass.List, s)
		}
	}
	if len(p.pass.List) == 0 {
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
		p.pass.Aborted = append(p.pass.Aborted, list...)
	}
	if err := p.pass.Run(bytes, load); err != nil {
		return p.translateError(err)
	}
	return p.recordClean()
}

// checkTxnIndexes checks the transaction indexes of the whole log: an aborted record that is
// mistaken for committed would permanently replace the committed value of its key. It checks one
// segment at a time, so that consumers' checks can run in between.
func (p *cleanedLog) checkTxnIndexes() error {
	list, start := p.l.segmentList(), p.l.StartOffset()
	for i, s := range list {
		upTo := p.l.txnCheck.below.Load()
		if max(start, s.Base) >= upTo {
			break
		}
		if i+1 < len(list) {
			upTo = min(upTo, list[i+1].Base)
		}
		if err := p.l.txnCheck.ensureAbortedTxnsIndexed(list, start, upTo); err != nil {
			return err
		}
		if err := p.pass.Pace(s.Size.Load()); err != nil {
			return err
		}
	}
	return nil
}

// translateError returns errLogChanged for an error caused by segments being removed during the
// cleaning.
func (p *cleanedLog) translateError(err error) error {
	gone := errors.Is(err, fs.ErrNotExist) || fileformat.IsCorruption(err) || logdir.IsUnreadable(err) || p.l.closed.Load()
	if err != nil && gone && !p.l.rewriter.stillHasSegments(p.pass.List, p.truncations) {
		return errLogChanged
	}
	return err
}

func (p *cleanedLog) CheckGapAfter(s *segment.Segment, bound int64) error {
	return p.l.inspector.checkGapAfter(s, bound)
}

func (p *cleanedLog) Interrupted() error {
	if p.l.truncations.Load() != p.truncations || p.l.closed.Load() || p.l.damage.BlocksCleaning() {
		return errLogChanged
	}
	return nil
}

func (p *cleanedLog) SwapIn(old []*segment.Segment, out *segment.Output, purged compaction.Purged) error {
	err := p.recordRemovals(purged)
	if err == nil {
		err = p.l.rewriter.swapIn(old, out, p.truncations)
	}
	if err != nil {
		out.Discard()
		return err
	}
	out.Release()
	return p.l.listSegments()
}

// recordRemovals precedes each swap. The log gets one new version for the whole pass, so that the pass
// makes a follower start again at most once.
func (p *cleanedLog) recordRemovals(purged compaction.Purged) error {
	below := max(purged.Tombstones, purged.Markers)
	isFirstPurge := below > 0 && !p.hasPurged
	p.hasPurged = below > 0
	return p.l.changePurgeState(func(s purge.State) purge.State {
		if p.l.truncations.Load() != p.truncations {
			return s // the swap fails
		}
		s.Below, s.TombstonesBelow = max(s.Below, below), max(s.TombstonesBelow, purged.Tombstones)
		s.Compacted = max(s.Compacted, p.committed)
		if isFirstPurge {
			return s.WithNewVersion(p.l.env.nowMs())
		}
		return s
	})
}

// recordClean must precede the cleaner's checkpoint, or a start would take the pass for another program's.
func (p *cleanedLog) recordClean() error {
	return p.l.changePurgeState(func(s purge.State) purge.State {
		if p.l.truncations.Load() == p.truncations {
			s.Clean = max(s.Clean, p.pass.UpTo)
		}
		return s
	})
}

func (p *cleanedLog) Retained() (int64, func(int64) (compaction.LastBatch, bool)) {
	p.l.mu.Lock()
	defer p.l.mu.Unlock()
	producers := p.l.mu.producers.View()
	return p.l.StartOffset(), func(id int64) (compaction.LastBatch, bool) {
		producer, known := producers.Get(id)
		last, _ := producer.Last()
		return compaction.LastBatch{Offset: last.LastOffset, Epoch: producer.Epoch}, known
	}
}
