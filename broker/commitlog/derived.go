package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/leaderepoch"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/commitlog/internal/producerstate"
)

// Deriving the leader epoch cache and the producer state again while the log is in use.

func (dt *damageTracker) epochCacheWasRebuilt() bool {
	d := dt.state.Load()
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.epochsRebuilt
}

// epochsRestartedAfter reports whether the leader epoch cache lacks the epoch of the batch at
// offset because, later in the log, the epochs start again from a lower value.
func (dt *damageTracker) epochsRestartedAfter(epoch int32, offset int64) bool {
	d := dt.state.Load()
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.epochsRestarted && dt.l.epochs.load().RestartedAfter(epoch, offset)
}

func (dt *damageTracker) scheduleEpochRebuild() {
	if !dt.epochCacheWasRebuilt() {
		dt.with(func(d *damageState) { d.epochsNeedRebuild = true })
	}
}

// rebuildEpochsAndProducers rebuilds the leader epoch cache and the producer state if they are
// marked as wrong or stale.
func (dt *damageTracker) rebuildEpochsAndProducers() error {
	d := dt.state.Load()
	d.mu.Lock()
	due := d.epochsNeedRebuild
	d.mu.Unlock()
	var err error
	if due { // first, since deriveProducers clears Stale, which also covers the epochs
		err = dt.l.rewriter.fail(dt.deriveEpochs())
	}
	if list := d.list.Load(); list.Stale && !list.Lacks(list.StaleFrom, never) {
		err = cmp.Or(dt.l.rewriter.fail(dt.deriveProducers(list.StaleFrom)), err)
	}
	return err
}

// deriveProducers rebuilds the producer state by replaying the log from the segment that contains
// offset from. It blocks appends meanwhile.
func (dt *damageTracker) deriveProducers(from int64) error {
	l := dt.l
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	list := l.segmentList()
	list = list[floorSegmentIndex(list, from):]
	for n := len(l.mu.snapshots); n > 0 && l.mu.snapshots[n-1] > list[0].base; n-- {
		if err := logdir.RemoveIfExists(l.env.fs, l.segmentPath(l.mu.snapshots[n-1], fileformat.SnapshotSuffix)); err != nil {
			return err
		}
		l.mu.snapshots = l.mu.snapshots[:n-1]
	}
	current := l.mu.producers
	l.mu.producers = producerstate.State{}
	p, err := l.producersBefore(list[0].base)
	l.mu.producers = current
	if err != nil {
		return err
	}
	for _, s := range list {
		aborted, err := l.replaySegment(s, &p, math.MaxInt64)
		if err == nil {
			err = s.replaceAborted(aborted)
		}
		if err != nil {
			return err
		}
		s.aborted.Store(&aborted)
		p.Committed(l.HighWatermark())
	}
	if err := l.env.fs.SyncDir(l.Dir()); err != nil {
		return err
	}
	p.End, p.Verifications = l.EndOffset(), current.Verifications
	l.mu.producers = p
	l.updateUnstableLocked()
	dt.change(func(d *damagelist.List) { d.Stale = d.Lacks(d.StaleFrom, never) })
	return nil
}

// deriveEpochs rebuilds the leader epoch cache from the batch headers. It keeps the entries that
// the scan cannot see: those in damaged ranges and those of concurrent appends.
func (dt *damageTracker) deriveEpochs() error {
	l := dt.l
	l.mu.Lock()
	list, start, end, truncations := l.segmentList(), l.StartOffset(), l.EndPosition(), l.truncations.Load()
	l.mu.Unlock()
	damage := dt.list()
	var found leaderepoch.List
	for _, s := range list[floorSegmentIndex(list, start):] {
		if err := dt.collectSegmentEpochs(s, l.readableSize(s, end), damage, &found); err != nil {
			return err
		}
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	if l.Err() != nil || l.truncations.Load() != truncations {
		l.mu.Unlock()
		return errLogChanged
	}
	old := l.epochs.load()
	if l.tiered() {
		remote, _ := old.TruncateEnd(list[0].base)
		for len(found) > 0 && len(remote) > 0 && remote[len(remote)-1].Epoch > found[0].Epoch {
			remote = remote[:len(remote)-1] // its start offset was damaged
		}
		found = slices.Concat(remote, found)
	}
	next, _ := withUnseenEpochs(found, old, damage, end.Offset).TruncateStart(l.StartOffset())
	changed := !slices.Equal(next, old)
	l.setEpochs(next, changed)
	l.mu.Unlock()
	dt.with(func(d *damageState) { d.epochsNeedRebuild, d.epochsRebuilt, d.epochWait = false, true, epochWait{} })
	if changed {
		dt.reportRebuilt("the leader epoch cache", fmt.Errorf("%s does not match the log", l.files.PathOf(fileformat.EpochFile)))
	}
	return l.flushEpochs()
}

func (dt *damageTracker) collectSegmentEpochs(s *segment, limit int64, damage *damagelist.List, found *leaderepoch.List) error {
	if limit == 0 {
		return nil
	}
	f, err := s.open()
	if errors.Is(err, fs.ErrNotExist) && !slices.Contains(dt.l.segmentList(), s) {
		return errLogChanged
	}
	if err != nil {
		return err
	}
	defer s.file.Release()
	sc := newScanner(f, 0, limit, seekWindow)
	for {
		e, _, err := sc.next()
		if err == io.EOF {
			return dt.l.rewriter.stopIfClosed(0)
		}
		if err != nil {
			return err
		}
		if e.Magic < 2 {
			*found = nil
		} else if r := damage.First(e.Base, e.Last+1); r == nil || r.Kind != damagelist.Mismatch {
			if latest, _ := found.Latest(); e.Epoch < latest && e.Epoch != leaderepoch.Undefined {
				dt.with(func(d *damageState) { d.epochsRestarted = true })
			}
			*found, _ = found.Follow(e.Epoch, e.Base)
		}
	}
}

// withUnseenEpochs returns the rebuilt leader epochs e, plus the entries of old that the rebuild
// could not see: those that start in a damaged range, or at or after end.
func withUnseenEpochs(e, old leaderepoch.List, damage *damagelist.List, end int64) leaderepoch.List {
	all := slices.Clone(e)
	for _, entry := range old {
		if entry.Start >= end || damage.First(entry.Start, entry.Start+1) != nil {
			all = append(all, entry)
		}
	}
	slices.SortStableFunc(all, func(a, b leaderepoch.Entry) int { return cmp.Compare(a.Start, b.Start) })
	var merged leaderepoch.List
	for _, entry := range all {
		merged, _ = merged.Assign(entry.Epoch, entry.Start)
	}
	return merged
}
