package tiering

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/partition"
	"barnabas/broker/tiering/tier"
	"barnabas/internal/base/wait"
	"barnabas/internal/storage/commitlog"
)

// task serves one tiered replica during one leader epoch. Its first goroutine follows the metadata
// and lets local segments go. The second checks and repairs remote segments. A leader has two more,
// which upload and delete, so that neither of these waits for the other.
type task struct {
	m       *Manager
	replica *partition.Partition
	log     *commitlog.Log
	id      tier.Partition
	leader  bool
	epoch   int32
	logger  *logrus.Entry
	cancel  context.CancelFunc
	wake    chan struct{} // wakes follow

	refusals tier.Refusals // belongs to copy, or on a follower to repair
	sweepIn  int           // rounds of expire until it looks for orphans

	wakeRepair chan struct{}
	skips      chan skip
	round      int   // of repair
	scrubbed   int64 // the time up to which repair has checked the segments that were due

	mu struct {
		sync.Mutex
		running tier.ID
		givenUp map[tier.ID]bool
		report
	}
}

var errRoleChanged = errors.New("the replica's role has changed")

func (m *Manager) startTask(ctx context.Context, running *sync.WaitGroup, replica *partition.Partition, log *commitlog.Log, before *task) *task {
	status := replica.Status()
	t := &task{m: m, replica: replica, log: log, id: partitionOf(log), leader: status.IsLeader, epoch: status.LeaderEpoch,
		logger: m.cfg.Log.WithField("partition", log.TP().String()), wake: make(chan struct{}, 1), sweepIn: 2}
	t.wakeRepair, t.skips, t.scrubbed = make(chan struct{}, 1), make(chan skip, 1), time.Now().UnixMilli()
	t.mu.givenUp = map[tier.ID]bool{}
	if before != nil {
		before.update(func() { t.mu.sealedAt = before.mu.sealedAt })
	}
	ctx, t.cancel = context.WithCancel(ctx)
	running.Go(func() {
		var others sync.WaitGroup
		started := false
		m.repeat(ctx, m.cfg.Interval, t.wake, func(ctx context.Context) error {
			if err := t.follow(ctx); err != nil {
				return err
			}
			if !started {
				others.Go(func() { m.repeat(ctx, m.cfg.Interval, t.wakeRepair, t.repair) })
			}
			if t.leader && !started { // A new leader acts only after it has caught up.
				others.Go(func() { m.repeat(ctx, m.cfg.Interval, nil, t.copy) })
				others.Go(func() { m.repeat(ctx, m.cfg.Interval, nil, t.expire) })
			}
			started = true
			return errors.Join(t.restoreSnapshot(ctx), t.release(ctx))
		})
		others.Wait()
		// Another task that depends on the same metadata reports its failure again.
		m.forget(t.id)
		m.metadataHealth.drop(topicLookup.partition)
		if s := m.shardOf(t.id); s != nil {
			m.forget(s.name())
		}
	})
	return t
}

// current tells whether the replica still has the log and the role that the task was started for.
func (t *task) current() bool {
	status := t.replica.Status()
	return status.IsLeader == t.leader && status.LeaderEpoch == t.epoch && t.replica.Log() == t.log && partitionOf(t.log) == t.id &&
		t.log.Config().Tiered
}

func (t *task) update(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
}

// facts returns the state of the log in the terms of package tier.
func (t *task) facts() (commitlog.TierFacts, tier.Log) {
	f := t.log.TierFacts()
	return f, t.logOf(f)
}

func (t *task) logOf(f commitlog.TierFacts) tier.Log {
	c := t.log.Config()
	l := tier.Log{History: tier.History{Start: f.Start, End: f.End, Epochs: epochsOf(f.Epochs)}, LocalStart: f.LocalStart,
		Expired: f.Expired, ActiveBytes: f.Active.Size, Stable: f.LastStable, LeaderEpoch: t.epoch, RetentionMs: -1, RetentionBytes: -1,
		FollowsSource: t.log.FollowsSource(), IgnoresArrivals: f.IgnoresArrivals,
		CopyDisabled: c.CopyDisabled}
	if c.CleanupDelete {
		l.RetentionMs, l.RetentionBytes = c.RetentionMs, c.RetentionBytes
	}
	for _, s := range f.Sealed {
		l.Sealed = append(l.Sealed, tier.Local{Start: s.Base, End: s.Next, Size: s.Size, MaxTimestamp: s.MaxTimestamp, ArrivedMs: s.ArrivedMs})
	}
	return l
}

// decide calls f with the log's facts and its remote segments, if the role has not changed.
func (t *task) decide(f func(*tier.Segments, tier.Log)) (commitlog.TierFacts, error) {
	facts := t.log.TierFacts()
	return facts, t.decideOn(facts, f)
}

// decideOn is decide with facts that the caller has just taken.
func (t *task) decideOn(facts commitlog.TierFacts, f func(*tier.Segments, tier.Log)) error {
	l := t.logOf(facts)
	if !t.current() {
		t.m.ReplicasChanged()
		return errRoleChanged
	}
	return errors.Join(t.log.Err(), t.m.view(t.id, func(s *tier.Segments) { f(s, l) }))
}

// follow catches up with the metadata topic, and tells the log what it has lost.
func (t *task) follow(ctx context.Context) error {
	defer t.observe()
	if t.id.TopicID == (tier.ID{}) {
		return fmt.Errorf("%s has no topic id yet", t.id)
	}
	// The facts are older than the metadata, so a segment that was just uploaded cannot look lost.
	f, l := t.facts()
	if err := t.m.catchUp(ctx, t.id); err != nil {
		return err
	}
	var earlier []commitlog.EpochStart
	err := t.m.view(t.id, func(s *tier.Segments) {
		for _, e := range s.EarlierEpochs(l) {
			earlier = append(earlier, commitlog.EpochStart(e))
		}
	})
	if len(earlier) > 0 {
		t.log.RestoreEpochs(f, earlier)
		l.Epochs = epochsOf(t.log.Epochs())
	}
	var corrected []commitlog.EpochStart
	var until int64
	err = errors.Join(err, t.m.view(t.id, func(s *tier.Segments) {
		var found tier.Epochs
		found, until = s.CorrectedEpochs(l, f.Stored)
		for _, e := range found {
			corrected = append(corrected, commitlog.EpochStart(e))
		}
	}))
	if len(corrected) > 0 {
		t.log.CorrectEpochs(f, corrected, until)
		l.Epochs = epochsOf(t.log.Epochs())
	}
	lost := l.LocalStart
	err = errors.Join(err, t.m.view(t.id, func(s *tier.Segments) { lost = s.LostFrom(l) }))
	return errors.Join(err, t.log.ReportMissing(f, lost))
}

// restoreSnapshot gives the log the producer snapshot of its first local segment, if that is lost.
func (t *task) restoreSnapshot(ctx context.Context) error {
	done := make(chan error, 1)
	t.replica.RestoreFirstSnapshot(t.log, func(err error) { done <- err })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// release lets local retention delete the segments that it wants to, and whose objects this broker
// sees now. It looks again in each round until they are gone.
func (t *task) release(ctx context.Context) error {
	var bound int64
	var pieces []tier.Piece
	f, err := t.decide(func(s *tier.Segments, l tier.Log) { bound, pieces = s.Releasable(l) })
	if err != nil {
		return err
	}
	for i, p := range pieces {
		err = holding(ctx, t.m.confirmers, func() error {
			if i == 0 {
				if err := t.m.checkStore(ctx, false); err != nil {
					return err
				}
			}
			return t.m.confirm(ctx, t.id, p.Segment)
		})
		if err != nil {
			bound, err = p.From, fmt.Errorf("local segments of %s are kept from offset %d, since this broker cannot read their remote copy: %w",
				t.id, p.From, err)
			break
		}
	}
	t.log.SetRemoteEnd(f, bound)
	if isDamage(err) {
		wait.Signal(t.wakeRepair)
		err = nil
	}
	return t.m.storeHealth.note(ctx, operation{t.id, tier.Confirm}, err)
}

// confirm looks at the objects of a finished segment, and asks for a check if they seem damaged.
func (m *Manager) confirm(ctx context.Context, p tier.Partition, s tier.Segment) error {
	err := m.cfg.Storage.Confirm(ctx, stored(p, s), int64(s.Size))
	if isDamage(err) {
		m.amend(p, func(all *tier.Segments) { all.Suspect(s.ID) })
	}
	return err
}

// expire advances the log start offset by retention, and deletes what the log no longer needs.
func (t *task) expire(ctx context.Context) error {
	var start, regular int64
	nowMs := time.Now().UnixMilli()
	aheadMs := nowMs - t.m.cfg.Clock.Expiry(nowMs)
	f, err := t.decide(func(s *tier.Segments, l tier.Log) {
		l.ClockAheadMs = aheadMs
		start = s.NextStart(l, nowMs)
		l.IgnoresArrivals = false
		regular = s.NextStart(l, nowMs)
	})
	if err == nil && start > f.Start {
		if _, err = t.log.AdvanceStartOffset(start, "remote retention"); err == nil {
			t.logger.Infof("Incremented log start offset to %d due to the retention of remote segments", start)
			if f.ExpiresEarly {
				t.log.ReportEarlyExpiry(regular, start)
			}
		}
	}
	if err != nil {
		return err
	}
	var jobs []tier.Job
	_, err = t.decide(func(s *tier.Segments, l tier.Log) {
		l.ClockAheadMs = aheadMs
		jobs = s.Cleanup(l, nowMs, t.own)
	})
	if err == nil && (len(jobs) > 0 || start > f.Start) {
		err = t.log.CheckpointStartOffset()
	}
	if err != nil {
		return err
	}
	if err := t.deleteAll(ctx, jobs); err != nil {
		return err
	}
	t.sweepIn--
	if t.sweepIn <= 0 {
		if err := holding(ctx, t.m.deleters, func() error { return t.sweepOrphans(ctx) }); err != nil {
			return err
		}
		t.sweepIn = orphanRounds
	}
	return nil
}

func (t *task) own(id tier.ID) (running, givenUp bool) {
	t.update(func() { running, givenUp = t.mu.running == id, t.mu.givenUp[id] })
	return running, givenUp
}

func (t *task) deleteAll(ctx context.Context, jobs []tier.Job) error {
	var bytes int64
	for _, job := range jobs {
		bytes += int64(job.Segment.Size)
	}
	t.update(func() { t.mu.deleteLagSegments, t.mu.deleteLagBytes = len(jobs), bytes })
	for _, job := range jobs {
		if !t.current() {
			return errRoleChanged
		}
		damaged := false
		_ = t.m.view(t.id, func(s *tier.Segments) { damaged = s.Fault(job.Segment.ID) != nil })
		if err := t.m.delete(ctx, t.id, job); err != nil {
			return err
		}
		if damaged && job.Segment.End > t.log.StartOffset() {
			t.m.damageReplaced.Add(1)
		}
		if job.Segment.State == tier.CopyStarted {
			t.sweepIn = min(t.sweepIn, deletedTopicRounds) // A delayed request may still store an object.
		}
		t.update(func() {
			delete(t.mu.givenUp, job.Segment.ID)
			t.mu.deleteLagSegments--
			t.mu.deleteLagBytes -= int64(job.Segment.Size)
		})
	}
	if len(jobs) > 0 {
		t.observe()
	}
	t.done(ctx, tier.DeleteObjects)
	return nil
}

// done ends the failures of uploads or deletions once none is left to retry.
func (t *task) done(ctx context.Context, work tier.Step) {
	_ = t.m.storeHealth.note(ctx, operation{t.id, work}, nil)
	_ = t.m.metadataHealth.note(ctx, operation{t.id, work}, nil)
}

// errNotAllowed ends a job that newer metadata or a change of the log has made pointless.
var errNotAllowed = errors.New("the segment's state has changed")

// run runs the steps of a job. It calls do for each step, and then writes the step's record, if any.
func (m *Manager) run(ctx context.Context, p tier.Partition, job *tier.Job, history func() (tier.History, error), do func(tier.Step) error) error {
	work := tier.DeleteObjects
	if job.Steps[0] == tier.Verify {
		work = tier.Store
	}
	if err := m.checkStore(ctx, work == tier.Store); err != nil {
		return err
	}
	for _, step := range job.Steps {
		h, err := history()
		allowed := false
		if err = errors.Join(err, ctx.Err(), m.view(p, func(s *tier.Segments) { allowed = s.Allows(*job, step, h) })); err != nil {
			return err
		}
		if !allowed {
			return errNotAllowed
		}
		if err = do(step); err != nil {
			return err
		}
		if r, writes := job.Record(step, p, m.cfg.BrokerID, m.cfg.Clock.Stamp(time.Now().UnixMilli())); writes {
			if err := m.write(ctx, r, work); err != nil {
				return err
			}
		}
	}
	return nil
}

// delete runs a job that is no upload.
func (m *Manager) delete(ctx context.Context, p tier.Partition, job tier.Job) error {
	return holding(ctx, m.deleters, func() error {
		return m.run(ctx, p, &job, func() (tier.History, error) { return tier.History{}, nil }, func(step tier.Step) error {
			if step == tier.CheckObjects {
				return m.confirm(ctx, p, job.Segment)
			} else if step != tier.DeleteObjects {
				return nil
			}
			s := job.Segment
			err := m.cfg.Storage.Delete(ctx, stored(p, s))
			if ctx.Err() == nil {
				m.count(p.Topic, deletions, 0, err)
			}
			if err == nil {
				m.cfg.Log.WithField("partition", p.String()).Infof("Deleted remote log segment %s with offsets %d to %d", s.ID, s.Start, s.End-1)
			}
			return m.storeHealth.note(ctx, operation{p, step}, err)
		})
	})
}
