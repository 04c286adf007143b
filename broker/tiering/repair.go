package tiering

import (
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/broker/tiering/remoteread"
	"barnabas/broker/tiering/tier"
	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/remotesegment"
)

const (
	// After these multiples of the task interval, a follower uploads damaged offsets that the leader
	// has not, and damage that no replica uploads again is reported as having no copy.
	followerRounds = 2
	noCopyRounds   = 4

	minScrubBytes = 64 << 20 // downloaded per partition and scrub period, or else the local log's size
)

// isDamage tells whether an error is about a segment's objects, provided that the store is the
// cluster's own. Without s3:ListBucket, the read of a missing object is denied.
func isDamage(err error) bool {
	return remotesegment.Absent(err) || errors.Is(err, remotesegment.ErrArchived) ||
		errors.Is(err, remotesegment.ErrCorrupt) || errors.Is(err, remoteread.ErrCorrupt)
}

// SetScrub sets the period in which leaders check their remote segments, or 0 for never, and the rate
// of their downloads.
func (m *Manager) SetScrub(period time.Duration, bytesPerSecond int64) {
	m.scrubPeriod.Store(period.Milliseconds())
	m.scrubQuota.SetRate(time.Now(), bytesPerSecond)
}

// amend changes this broker's findings about the segments of a partition.
func (m *Manager) amend(p tier.Partition, change func(*tier.Segments)) {
	if s := m.shardOf(p); s != nil {
		s.update(func() {
			if segments := s.partitions[p]; segments != nil {
				change(segments)
			}
		})
	}
}

// Suspect makes the replica's task check a segment that could not be read.
func (m *Manager) Suspect(s remoteread.Segment) {
	p := s.Ref.(*remotesegment.Segment).Partition
	m.amend(listedPartition(p), func(all *tier.Segments) { all.Suspect(s.ID) })
}

// repair checks the segments that are suspected or due for the scrubber, and tells the other replicas
// of damage. A follower then uploads its own copy. The leader does that in copy.
func (t *task) repair(ctx context.Context) error {
	t.runSkip(ctx)
	var checks, due []tier.Check
	now := time.Now().UnixMilli()
	t.round++
	_, err := t.decide(func(s *tier.Segments, l tier.Log) {
		checks = s.Checks(l, t.leader, t.round)
		if period := t.m.scrubPeriod.Load(); t.leader && period > 0 {
			due = s.Scrub(t.scrubbed, now, period, max(t.log.Size(), minScrubBytes))
		}
	})
	for i, c := range append(checks, due...) {
		pace := func(int) error { return nil }
		if i >= len(checks) {
			pace = func(bytes int) error { return t.m.paceScrub(ctx, bytes) }
		}
		// One segment that keeps failing for another reason must not hide the later ones.
		if failed := holding(ctx, t.m.checkers, func() error { return t.check(ctx, c, pace) }); failed != nil {
			if err = failed; t.m.checkStore(ctx, false) != nil {
				return err
			}
		}
	}
	t.scrubbed = now
	if err = errors.Join(err, t.announce(ctx)); t.leader {
		return err
	}
	before := now - followerRounds*t.m.cfg.Interval.Milliseconds()
	return errors.Join(err, t.uploadAll(ctx, func(s *tier.Segments, l tier.Log) (tier.Segment, bool) { return s.NextRepair(l, before) }))
}

func (m *Manager) paceScrub(ctx context.Context, bytes int) error {
	m.scrubQuota.Take(time.Now(), int64(bytes))
	if delay := m.scrubQuota.Wait(time.Now()); delay > 0 {
		wait.For(ctx, delay)
	}
	return ctx.Err()
}

// check looks at a segment's objects and records the result. It fails if it could not tell.
func (t *task) check(ctx context.Context, c tier.Check, pace func(int) error) error {
	m := t.m
	err := m.cfg.Storage.Confirm(ctx, stored(t.id, c.Segment), int64(c.Size))
	f := &tier.Fault{Since: time.Now().UnixMilli()}
	if err == nil && c.Download {
		err = remoteread.Verify(ctx, m, readable(t.id, tier.Piece{Segment: c.Segment, Until: c.End}), c.Epochs.At, pace)
		f.Changed = true
	}
	switch {
	case err == nil && c.Download:
		f = nil
	case !isDamage(err):
		if errors.Is(err, context.Canceled) {
			return err
		}
		return m.storeHealth.note(ctx, reads, err)
	default:
		// Neither a missing mount nor a deletion that this broker has yet to read of is damage.
		if err := errors.Join(m.checkStore(ctx, false), m.catchUp(ctx, t.id)); err != nil {
			return err
		}
		f.Cause, f.Archived = err.Error(), errors.Is(err, remotesegment.ErrArchived)
	}
	changed := false
	m.amend(t.id, func(s *tier.Segments) { changed = s.Judge(c.ID, f) })
	if changed && f == nil {
		t.logger.Infof("Remote log segment %s with offsets %d to %d can be read again", c.ID, c.Start, c.End-1)
	} else if changed {
		m.damageFound.Add(1)
		t.logger.WithError(err).Errorf("Remote log segment %s with offsets %d to %d is damaged; "+
			"a replica that still has these offsets uploads them again", c.ID, c.Start, c.End-1)
	}
	return nil
}

func (t *task) announce(ctx context.Context) error {
	var jobs []tier.Job
	err := t.m.view(t.id, func(s *tier.Segments) { jobs = s.Announcements() })
	for i := 0; i < len(jobs) && err == nil; i++ {
		if err = t.m.delete(ctx, t.id, jobs[i]); err == nil {
			// The record that was just read back is no reason to download the segment again.
			t.m.amend(t.id, func(s *tier.Segments) { s.Judge(jobs[i].Segment.ID, s.Fault(jobs[i].Segment.ID)) })
		}
	}
	return err
}

// taskOf returns the task of a replica, or nil.
func (m *Manager) taskOf(topic string, partition int32) *task {
	for _, t := range m.tasks() {
		if t.id.Topic == topic && t.id.Index == partition {
			return t
		}
	}
	return nil
}

// Scrub downloads and checks all remote segments of a partition, if this broker leads it.
func (m *Manager) Scrub(ctx context.Context, tp topicref.TopicPartition, pace func(bytes int) error) error {
	t := m.taskOf(tp.Topic, tp.Partition)
	if t == nil || !t.leader {
		return nil
	}
	var checks []tier.Check
	err := errors.Join(m.catchUp(ctx, t.id), m.view(t.id, func(s *tier.Segments) {
		for segment := range s.All() {
			if segment.State == tier.CopyFinished {
				checks = append(checks, tier.Check{Segment: segment, Download: true})
			}
		}
	}))
	for i := 0; i < len(checks) && err == nil; i++ {
		err = t.check(ctx, checks[i], pace)
	}
	if err != nil {
		return fmt.Errorf("remote segments: %w", err)
	}
	wait.Signal(t.wakeRepair)
	return nil
}

// ScrubBytes returns the size of what Scrub downloads for the partitions in a scope.
func (m *Manager) ScrubBytes(scope extension.Scope) (bytes int64) {
	for _, t := range m.tasks() {
		if t.leader && scope.Has(t.id.Topic, t.id.Index) {
			bytes += t.report().coverage.Bytes
		}
	}
	return bytes
}

// DamageFound returns how many damaged segments this broker has found since its start.
func (m *Manager) DamageFound() int64 { return m.damageFound.Load() }

// Damage returns the damaged remote offsets of the replicas in a scope, in any order.
func (m *Manager) Damage(scope extension.Scope) (ranges []extension.DamagedRange) {
	if m.damageFound.Load() == 0 {
		return nil
	}
	for _, t := range m.tasks() {
		if !scope.Has(t.id.Topic, t.id.Index) {
			continue
		}
		for _, d := range t.damage() {
			ranges = append(ranges, extension.DamagedRange{Topic: t.id.Topic, Partition: t.id.Index, From: d.From, To: d.Until,
				File: extension.Clip(stored(t.id, d.Segment).Name()), Cause: extension.Clip(d.Cause), Since: d.Since,
				NoCopy: t.hasNoCopy(d), Remote: true, Archived: d.Archived})
		}
	}
	return ranges
}

func (t *task) damage() (all []tier.Damage) {
	h := historyOf(t.log)
	_ = t.m.view(t.id, func(s *tier.Segments) { all = s.Damage(h, time.Now().UnixMilli()) })
	return all
}

// hasNoCopy tells whether this replica lacks the offsets, and the others have had time to upload them.
func (t *task) hasNoCopy(d tier.Damage) bool {
	return d.Until <= t.log.LocalStartOffset() && !d.Uploading && time.Since(time.UnixMilli(d.Since)) >= noCopyRounds*t.m.cfg.Interval
}
