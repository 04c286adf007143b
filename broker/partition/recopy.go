package partition

// A follower of a compacted log recopies it if its own log cannot become equal to the leader's by
// appending: it has missed a tombstone or a transaction marker, or was compacted against records that an
// election has lost.
//
// The fetcher then fills a new copy, and reports that copy's offsets. Everything else goes on using the old
// log. The copy takes over before the fetch with which the replica could join the ISR.
//
// This file has the part of the fetcher and of role changes. The fetcher only appends to the copy, and
// waits for no sync. It leaves the partition out of its requests while the recopier (recopier.go) has work.

import (
	"errors"
	"slices"
	"sync"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/diskspace"
	"barnabas/broker/partition/recopyplan"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/storage/commitlog"
)

// ErrPaused tells a fetcher to leave a partition out of its requests until FollowerState succeeds.
var ErrPaused = errors.New("the replica waits for a step of its recopy")

// recopy is the recopy of one replica, from the moment that it is needed.
type recopy struct {
	p      *Partition
	old    *commitlog.Log
	reason string

	// mu is last in the lock order, and is not held during I/O. Whoever takes an unfinished copy from the
	// fetcher also holds io for writing.
	mu      sync.Mutex
	state   recopyplan.Recopy
	next    *commitlog.Recopy // nil while the recopy waits or refills
	start   int64             // the offset at which a new copy starts
	failure error             // why the last copy was deleted, if that was an error
	isr     []int32           // at the start of the leader epoch
	factor  int               // the number of replicas
}

func (r *recopy) logger() *logrus.Entry {
	return r.p.m.cfg.Log.WithField("partition", r.p.tp.String())
}

// update changes the recopy under its lock.
func (r *recopy) update(change func(*recopyplan.Recopy)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.state)
}

func (r *recopy) current() (recopyplan.Recopy, *commitlog.Recopy) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state, r.next
}

// discard deletes the copy, if there is one, and records why.
func (r *recopy) discard(record func(*recopyplan.Recopy)) {
	r.mu.Lock()
	next := r.next
	r.next, r.failure = nil, nil
	record(&r.state)
	r.mu.Unlock()
	if next != nil {
		next.Discard()
	}
}

// fail deletes the copy after an error. The recopy begins again after a backoff. The caller holds io.
func (r *recopy) fail(err error) {
	r.logger().WithError(err).Warn("The new copy of the log has failed, and will begin again")
	now := r.p.m.cfg.Now()
	r.discard(func(s *recopyplan.Recopy) {
		s.Fail(now)
		r.failure = err
	})
}

// isPaused reports whether the fetcher must leave the replica alone. It waits for no disk.
func (p *Partition) isPaused() bool {
	r := p.recopy.Load()
	if r == nil {
		return false
	}
	s, _ := r.current()
	return !s.Fetches()
}

// fetchedLog returns the log that the fetcher appends to. The caller holds io.
func (p *Partition) fetchedLog() *commitlog.Log {
	if r := p.recopy.Load(); r != nil {
		if s, next := r.current(); s.Phase == recopyplan.Copying {
			return next.Log()
		}
	}
	return p.role.log
}

// purges returns the leader's report, or zero without one.
func (f *Fetched) purges() cleanup.Purges {
	if f.Purges == nil {
		return cleanup.Purges{}
	}
	return *f.Purges
}

// rejectFetched reports whether the fetched records do not continue log. It has then changed the offset
// to fetch from. The caller holds io.
func (p *Partition) rejectFetched(log *commitlog.Log, f Fetched) (rejected bool, err error) {
	purges := f.purges()
	// A damaged leader may have lost the batch, and then needs this replica's.
	unconfirmed := purges.Unconfirmed && !purges.Damaged
	if log.MissesPurged(purges) {
		if !unconfirmed {
			// A repair reads only committed records. The leader's high watermark may be waiting for that repair.
			committed := min(max(f.HighWatermark, purges.Compacted), log.EndOffset())
			log.SetHighWatermark(max(log.HighWatermark(), committed))
		}
		p.beginRecopy(f.LogStartOffset, "the leader has removed tombstones or transaction markers that this replica has not fetched")
		return true, ErrPaused
	}
	committed := max(log.PresumedHighWatermark(), log.CleanedOffset())
	if !unconfirmed || committed >= log.EndOffset() || log != p.role.log {
		return false, nil
	}
	// No leader confirms this batch, and the fetch that brought it has checked the records before it.
	if isBatchForLastOffsets(log, log.EndOffset()-1) {
		return false, nil
	}
	p.m.cfg.Log.WithField("partition", p.tp.String()).Infof(
		"Truncating to offset %d, the high watermark: the leader has compacted the offsets up to %d, and cannot confirm them", committed, log.EndOffset())
	p.role.truncating.Lock()
	defer p.role.truncating.Unlock()
	if p.role.keepsTruncated {
		_, err = log.TruncateAndKeepAll(committed)
		return true, err
	}
	return true, log.TruncateTo(committed)
}

// beginRecopy pauses the replica until its recopier has created a copy that starts at an offset. The
// caller holds io.
func (p *Partition) beginRecopy(start int64, why string) {
	p.endRecopy()
	r := &recopy{p: p, old: p.role.log, reason: why, start: start, isr: p.role.isrAtEpochStart, factor: len(p.state.replicas)}
	r.state.OldBytes = r.old.Size()
	p.recopy.Store(r)
	r.logger().Warnf("Copying the log again from offset %d: %s. The old log, which ends at offset %d, is kept until then", start, why, r.old.EndOffset())
	p.m.recopierOf(r.old.ParentDir()).add(r)
}

// recopyIfIncomplete begins the recopy of a log that may lack values. An ISR member keeps its log, since
// the leader counts on its records. The caller holds io.
func (p *Partition) recopyIfIncomplete() {
	log := p.role.log
	inISR := slices.Contains(p.role.isrAtEpochStart, p.m.cfg.BrokerID)
	if log.IsIncomplete() && !inISR && p.recopy.Load() == nil && log.StartOffset() < log.EndOffset() {
		p.beginRecopy(log.StartOffset(), "it was compacted against records that the leader does not have")
	}
}

// endRecopy deletes the new copy, if there is one. If the copy has already replaced the log, endRecopy
// writes the checkpoints that appends have to wait for. The caller holds io.
func (p *Partition) endRecopy() {
	r := p.recopy.Swap(nil)
	if r == nil {
		return
	}
	if s, _ := r.current(); s.Phase == recopyplan.Replaced {
		_ = p.m.logs.CheckpointReplacements(r.old.ParentDir()) // an error has taken the log directory offline
	}
	r.discard(func(*recopyplan.Recopy) {})
}

// reviewRecopy precedes a new leader epoch as a follower. After a loss of records, the copy could be long
// enough to join the ISR with its first fetch. The caller holds io for writing.
func (p *Partition) reviewRecopy(o *LeaderAndISRPartition) {
	if o.Leader != p.state.leader || o.topicHasLosses || o.mirrorRules().mayGiveUpRecords() {
		p.endRecopy()
	}
	if r := p.recopy.Load(); r != nil {
		r.update(func(s *recopyplan.Recopy) {
			s.NewLeaderEpoch()
			r.isr, r.factor = o.ISR, len(o.Replicas)
		})
	}
}

// advanceRecopy follows each response of the leader during a recopy. The append to log has returned
// appendErr. The caller holds io.
func (p *Partition) advanceRecopy(r *recopy, log *commitlog.Log, f Fetched, appendErr error) error {
	now, size := p.m.cfg.Now(), log.Size()
	r.update(func(s *recopyplan.Recopy) {
		s.Fetched(now, f.leaderReport(), size)
		r.start = f.LogStartOffset
	})
	complete := log.EndOffset() >= max(f.HighWatermark, f.purges().JoinOffset)
	switch {
	case log == r.old: // it refills
		if appendErr != nil {
			return appendErr
		}
		p.m.spaceOf(log).AddRefilled(int64(len(f.Records)))
		if complete {
			p.endRecopy()
		}
		return nil
	case errors.Is(appendErr, diskspace.ErrFull):
		r.update(func(s *recopyplan.Recopy) { s.Refused = int64(len(f.Records)) })
		p.m.recopierOf(r.old.ParentDir()).wake()
		return ErrPaused
	case appendErr != nil:
		return p.containCopyError(log, appendErr)
	case complete:
		// Otherwise the first append after the recopy would change the purge state, and wait for two syncs.
		if err := log.PrepareToAppendFrom(f.purges()); err != nil {
			return p.containCopyError(log, err)
		}
		r.update(func(s *recopyplan.Recopy) { s.Phase = recopyplan.Complete })
		return ErrPaused
	}
	// The leader takes the copy's log start offset for this replica's.
	_, err := r.old.AdvanceStartOffset(min(log.StartOffset(), r.old.HighWatermark()), "leader offset increment")
	return err
}

func (f *Fetched) leaderReport() recopyplan.Leader {
	switch {
	case f.Purges == nil:
		return recopyplan.Silent
	case f.Purges.Damaged:
		return recopyplan.Damaged
	}
	return recopyplan.Intact
}

// containCopyError makes a storage error of a new copy restart the recopy, where it would otherwise end the
// fetching. It returns any other error unchanged. The caller holds io.
func (p *Partition) containCopyError(log *commitlog.Log, err error) error {
	r := p.recopy.Load()
	if r == nil || log == p.role.log || !errors.Is(err, kerr.KafkaStorageError) && !commitlog.IsDamage(err) {
		return err
	}
	r.fail(err)
	return ErrPaused
}
