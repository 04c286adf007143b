package commitlog

import (
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/purge"
	"barnabas/internal/storage/commitlog/internal/recovery"
)

// Recording which tombstones and transaction markers a log has lost. Package purge has the rules. Each
// change of the state is on disk before the change of the segments that it describes.

// purges is a log's part in that.
type purges struct {
	state   atomic.Pointer[purge.State] // nil is the zero state; replaced under flushMu
	movedMs atomic.Int64                // when a future log last copied records from this one
}

// moveHold is how long a log keeps its tombstones and markers after a step of a move to another log directory.
const moveHold = time.Minute

func (l *Log) purgeState() purge.State {
	if s := l.purges.state.Load(); s != nil {
		return *s
	}
	return purge.State{}
}

// changePurgeState stores the result of change, which is called twice if it changes anything.
func (l *Log) changePurgeState(change func(purge.State) purge.State) error {
	if s := l.purgeState(); change(s) == s {
		return nil
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	next := change(l.purgeState())
	if err := logdir.ReplaceFile(l.env.fs, l.Dir(), fileformat.PurgesFile, next.Encode()); err != nil {
		return l.parent.Fail(err)
	}
	l.purges.state.Store(&next)
	return nil
}

// loadPurgeState reads the file, once the log end offset is known. If the file is damaged, any tombstone
// may be missing.
func (ld *loader) loadPurgeState(plan recovery.FilePlan) error {
	l, now := ld.l, ld.l.env.nowMs()
	var s purge.State
	if plan.HasPurgesFile {
		data, err := logdir.ReadFile(l.env.fs, l.files.PathOf(fileformat.PurgesFile), logdir.MaxSmallFile)
		if logdir.IsResourceShortage(err) {
			return err
		}
		if err == nil {
			s, err = purge.Parse(data)
		}
		if err != nil {
			l.warnf("Ignoring the file %s, so replicas that are behind this one copy the log again: %v", fileformat.PurgesFile, err)
			s = s.Purged(l.EndOffset(), now)
		}
	}
	if s = s.Loaded(min(l.CleanedOffset(), l.EndOffset()), now); s != (purge.State{}) {
		l.purges.state.Store(&s)
	}
	return nil
}

// PurgesDuring calls read, and returns what holds for the records that it has read from the log.
func (l *Log) PurgesDuring(read func()) cleanup.Purges {
	before := l.purgeState()
	read()
	after := l.purgeState()
	p := cleanup.Purges{Below: after.Below, TombstonesBelow: after.TombstonesBelow, Clean: min(before.Clean, after.Clean), Compacted: after.Compacted}
	if before.Version == after.Version {
		p.Version = after.Version
	}
	return p
}

func (l *Log) tail() purge.Tail {
	end := l.EndOffset()
	return purge.Tail{
		End: end, HasRecords: l.StartOffset() < end,
		OpenTransaction: l.hasOpenTransaction(), ProducersUnknown: l.damage.List().Stale,
	}
}

func (l *Log) hasOpenTransaction() bool {
	return l.firstUnstable.Load() != nil && len(l.OpenTransactions()) > 0
}

// MissesPurged reports whether the log may need a tombstone or marker that another no longer has. If
// so, it must not append that log's records.
func (l *Log) MissesPurged(source cleanup.Purges) bool {
	return l.EndOffset() < source.Below && l.purgeState().Misses(l.tail(), source)
}

// PrepareToAppendFrom must precede each append of another replica's records. source is zero if that
// replica has reported nothing.
func (l *Log) PrepareToAppendFrom(source cleanup.Purges) error {
	s, end := l.purgeState(), l.EndOffset()
	if max(s.Below, s.Clean, source.Below, source.Compacted) <= end && s.Source == 0 && !s.Incomplete {
		return nil // as for every follower in the ISR
	}
	t, now := l.tail(), l.env.nowMs()
	return l.changePurgeState(func(s purge.State) purge.State { return s.Appending(t, source, now) })
}

// PrepareToLead must precede a leader's first append. A copy may have left offsets above the log's end.
func (l *Log) PrepareToLead() error {
	end := l.EndOffset()
	return l.changePurgeState(func(s purge.State) purge.State { return s.Leading(end) })
}

// PrepareToDiverge must precede the truncation of a follower whose leader lacks the records from offset on.
func (l *Log) PrepareToDiverge(offset int64) error {
	end, start := l.EndOffset(), l.StartOffset()
	return l.changePurgeState(func(s purge.State) purge.State {
		s.Incomplete = s.Incomplete || start < offset && offset < min(s.Compacted, end)
		return s
	})
}

// IsIncomplete reports whether compaction may have removed values in favour of records that the log
// has truncated since. Only a new copy has those values.
func (l *Log) IsIncomplete() bool { return l.purgeState().Incomplete }

func (l *Log) holdsPurges(nowMs int64) bool {
	if moved := l.purges.movedMs.Load(); moved > 0 && moved <= nowMs && nowMs-moved < moveHold.Milliseconds() {
		return true
	}
	owner := l.Policy().Owner
	return owner != nil && owner.HoldsPurges()
}
