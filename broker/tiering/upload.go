package tiering

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
	"uuid"

	"barnabas/broker/tiering/tier"
	"barnabas/internal/base/wait"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/remotesegment"
)

// copy uploads sealed segments until none is left.
func (t *task) copy(ctx context.Context) error { return t.uploadAll(ctx, (*tier.Segments).NextUpload) }

// uploadAll uploads the segments that choose returns. That looks at all local segments, so a leader
// with a backlog asks it once in a task interval, and otherwise continues after its previous upload.
func (t *task) uploadAll(ctx context.Context, choose func(*tier.Segments, tier.Log) (tier.Segment, bool)) error {
	var previous *tier.Segment
	var chosenAt time.Time
	// A round of follow looks at the objects of all uploaded segments that are still local. One after
	// each upload would make the requests for a backlog grow with its square.
	defer func() {
		if previous != nil {
			wait.Signal(t.wake)
		}
	}()
	for {
		var next tier.Segment
		var found bool
		var f commitlog.TierFacts
		var err error
		if t.leader && previous != nil && time.Since(chosenAt) < t.m.cfg.Interval {
			f = t.log.TierFactsAt(previous.End)
			err = t.decideOn(f, func(s *tier.Segments, l tier.Log) { next, found = s.UploadAfter(l, *previous) })
		}
		if err == nil && !found {
			chosenAt = time.Now()
			f, err = t.decide(func(s *tier.Segments, l tier.Log) { next, found = choose(s, l) })
		}
		if err != nil {
			return err
		}
		if !found {
			t.noteUpload(nil)
			t.done(ctx, tier.Store)
			return nil
		}
		sealed := f.Sealed[slices.IndexFunc(f.Sealed, func(s commitlog.SealedSegment) bool { return s.Base == next.Start })]
		next.ID = tier.ID(uuid.NewV4())
		if err = t.m.awaitQuota(ctx, sealed.Size); err == nil {
			err = holding(ctx, t.m.copiers, func() error { return t.upload(ctx, sealed, tier.Upload(next)) })
		}
		if ctx.Err() != nil || errors.Is(err, errRoleChanged) || errors.Is(err, errNotAllowed) || commitlog.IsInterrupted(err) {
			return errors.Join(err, ctx.Err())
		}
		if !errors.Is(err, errUnknown) {
			t.m.count(t.id.Topic, copies, sealed.Size, err)
		}
		t.noteUpload(err)
		if err != nil {
			return err
		}
		t.logger.Infof("Copied %020d.log to remote storage with segment-id: %s", next.Start, next.ID)
		previous = &next
	}
}

// awaitQuota waits until earlier uploads are within the quota, and then charges it for a segment.
func (m *Manager) awaitQuota(ctx context.Context, size int64) error {
	return holding(ctx, m.quotaTurn, func() error {
		// The wait is taken in slices, so that a changed quota applies soon.
		for delay := m.quota.Wait(time.Now()); delay > 0; delay = m.quota.Wait(time.Now()) {
			m.throttles.Add(time.Now(), delay)
			if !wait.For(ctx, min(delay, time.Second)) {
				return ctx.Err()
			}
		}
		m.quota.Take(time.Now(), size)
		return nil
	})
}

func (t *task) noteUpload(err error) {
	t.update(func() {
		if commitlog.IsDamage(err) && !commitlog.IsDamage(t.mu.uploadError) {
			t.logger.WithError(err).Warn("Uploads to remote storage wait for the repair of a damaged segment")
		}
		t.mu.uploadError = err
	})
}

func (t *task) upload(ctx context.Context, sealed commitlog.SealedSegment, job tier.Job) error {
	var u *commitlog.Upload
	s, abandoned, failedBefore := &job.Segment, false, false
	t.update(func() { t.mu.running, failedBefore = s.ID, t.mu.uploadError != nil })
	defer func() {
		if u != nil {
			u.Close()
		}
		t.update(func() {
			t.mu.running = tier.ID{}
			if abandoned {
				t.mu.givenUp[s.ID] = true
			}
		})
	}()
	// While the store is down, attempts must not fill the metadata topic.
	if failedBefore {
		if err := t.m.cfg.Storage.Probe(ctx); err != nil {
			return t.m.storeHealth.note(ctx, operation{t.id, tier.Store}, err)
		}
	}
	if err := t.tryStore(ctx, sealed, *s); err != nil {
		return err
	}
	return t.m.run(ctx, t.id, &job, t.history, func(step tier.Step) (err error) {
		switch step {
		case tier.Verify:
			if u, err = t.log.OpenUpload(sealed); err == nil {
				s.MaxTimestamp = u.MaxTimestamp
			}
		case tier.Store:
			abandoned = true
			s.Custom, err = t.store(ctx, *s, u)
			t.refusals.Note(s.ID, err == nil)
		case tier.Confirm: // Write has confirmed the objects. Another leader may have finished meanwhile.
			err = t.m.catchUp(ctx, t.id)
		case tier.RecordCopyFinished:
			err = u.Check()
			abandoned = err != nil
		}
		return err
	})
}

// store writes a segment's objects, and returns its custom metadata.
func (t *task) store(ctx context.Context, s tier.Segment, u *commitlog.Upload) ([]byte, error) {
	custom, err := t.m.cfg.Storage.Write(ctx, t.objects(s, u))
	if changed := u.Check(); changed != nil {
		return nil, changed
	}
	if limit := t.m.cfg.MaxCustomBytes; err == nil && len(custom) > limit {
		err = fmt.Errorf("the custom metadata has %d bytes, and remote.log.metadata.custom.metadata.max.bytes is %d", len(custom), limit)
	}
	return custom, t.m.storeHealth.note(ctx, operation{t.id, tier.Store}, err)
}

// tryStore stores and deletes a segment without a record, if the store has been refusing it.
func (t *task) tryStore(ctx context.Context, sealed commitlog.SealedSegment, s tier.Segment) error {
	var due bool
	if s.ID, due = t.refusals.Trial(); !due {
		return nil
	}
	if err := t.m.checkStore(ctx, true); err != nil {
		return err
	}
	u, err := t.log.OpenUpload(sealed)
	if err != nil {
		return err
	}
	defer u.Close()
	s.MaxTimestamp = u.MaxTimestamp
	if _, err := t.store(ctx, s, u); err != nil {
		return err
	}
	_ = t.m.cfg.Storage.Delete(ctx, stored(t.id, s)) // The sweep retries it.
	return nil
}

func (t *task) history() (tier.History, error) {
	if !t.current() {
		return tier.History{}, errRoleChanged
	}
	return historyOf(t.log), nil
}

// describe returns the upload of a segment, without indexes.
func (t *task) describe(s tier.Segment, records io.Reader) remotesegment.Upload {
	o := remotesegment.Upload{Segment: stored(t.id, s), EndOffset: s.End - 1, MaxTimestamp: s.MaxTimestamp,
		EventTimestamp: time.Now().UnixMilli(), BrokerID: t.m.cfg.BrokerID, Epochs: map[int32]int64{}, Records: records, Size: int64(s.Size)}
	for _, e := range s.Epochs {
		o.Epochs[e.Epoch] = e.Start
	}
	return o
}

func (t *task) objects(s tier.Segment, u *commitlog.Upload) remotesegment.Upload {
	o := t.describe(s, u.Records)
	o.Indexes[remotesegment.OffsetIndex], o.Indexes[remotesegment.TimeIndex] = u.OffsetIndex, u.TimeIndex
	o.Indexes[remotesegment.ProducerSnapshot], o.Indexes[remotesegment.LeaderEpochs] = u.ProducerSnapshot, u.EpochCheckpoint
	o.Indexes[remotesegment.TransactionIndex] = u.TxnIndex
	return o
}

// historyOf reads a log's history without its lock. The epochs are read last, so that they cover
// the offsets.
func historyOf(log *commitlog.Log) tier.History {
	return tier.History{Start: log.StartOffset(), End: log.EndOffset(), Epochs: epochsOf(log.Epochs())}
}
