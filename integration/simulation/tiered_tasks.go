package simulation

import (
	"errors"
	"io"
	"slices"
	"time"

	"barnabas/broker/partition"
	"barnabas/broker/tiering/remoteread"
	"barnabas/broker/tiering/tier"
	"barnabas/internal/storage/commitlog"
)

// orphanRounds is the number of a leader's rounds between its searches for orphaned objects.
const orphanRounds = 8

var (
	errRoleChanged = errors.New("the replica's role has changed")
	errNotAllowed  = errors.New("the segment's state has changed")
)

// tierTask serves one tiered replica during one leader epoch. Its methods have the names and the
// steps of those in broker/tiering. A deposed leader's request in flight is not cancelled.
type tierTask struct {
	*tiering
	replica *partition.Partition
	log     *commitlog.Log
	remote  *remotePartition
	leader  bool
	epoch   int32

	followed bool // follow has succeeded
	sweepIn  int
	running  tier.ID
	refusals tier.Refusals
	givenUp  map[tier.ID]bool
	round    int // of repair
	scrubbed int64
}

// reconcile gives each tiered replica a task for its current log and leader epoch.
func (t *tiering) reconcile() {
	for _, replica := range t.b.replicas.All() {
		log := replica.Log()
		if log != nil && log.Config().RemoteDropped {
			_ = log.DropRemote()
			delete(t.tasks, log)
		}
		if log == nil || !log.Config().Tiered || log.TopicID().IsZero() || t.tasks[log] != nil && t.tasks[log].current() {
			continue
		}
		status := replica.Status()
		k := &tierTask{tiering: t, replica: replica, log: log, remote: t.partition(partitionOf(log)), leader: status.IsLeader,
			epoch: status.LeaderEpoch, sweepIn: 2, givenUp: map[tier.ID]bool{}, scrubbed: t.b.n.clock().UnixMilli()}
		t.tasks[log] = k
		t.repeat(tierInterval, k.current, func(r *routine) error {
			if err := k.follow(r); err != nil {
				return err
			}
			if k.leader && !k.followed {
				t.repeat(tierInterval, k.current, k.copy)
				t.repeat(tierInterval, k.current, k.expire)
			}
			if !k.followed {
				t.repeat(tierInterval, k.current, k.repair)
			}
			k.followed = true
			replica.RestoreFirstSnapshot(log, func(error) {}) // The next round retries after an error.
			return k.release(r)
		})
	}
}

func (k *tierTask) current() bool {
	status, tp := k.replica.Status(), k.log.TP()
	return status.IsLeader == k.leader && status.LeaderEpoch == k.epoch && k.replica.Log() == k.log && k.tasks[k.log] == k && k.log.Config().Tiered &&
		k.b.replicas.Partition(tp.Topic, tp.Partition) == k.replica
}

// facts returns the state of the log in the terms of package tier.
func (k *tierTask) facts() (commitlog.TierFacts, tier.Log, error) {
	return k.factsFrom(k.log.TierFacts)
}

func (k *tierTask) factsFrom(take func() commitlog.TierFacts) (commitlog.TierFacts, tier.Log, error) {
	if !k.current() || k.b.failed {
		return commitlog.TierFacts{}, tier.Log{}, errRoleChanged
	}
	f, c := take(), k.log.Config()
	l := tier.Log{History: historyOf(k.log), LocalStart: f.LocalStart, Expired: f.Expired, ActiveBytes: f.Active.Size, Stable: f.LastStable,
		LeaderEpoch: k.epoch, RetentionMs: c.RetentionMs, RetentionBytes: c.RetentionBytes, CopyDisabled: c.CopyDisabled,
		FollowsSource: k.log.FollowsSource(), IgnoresArrivals: f.IgnoresArrivals}
	ownMs := k.b.n.clock().UnixMilli()
	l.ClockAheadMs = ownMs - k.b.clock.Expiry(ownMs)
	for _, s := range f.Sealed {
		l.Sealed = append(l.Sealed, tier.Local{Start: s.Base, End: s.Next, Size: s.Size, MaxTimestamp: s.MaxTimestamp, ArrivedMs: s.ArrivedMs})
	}
	return f, l, k.log.Err()
}

func (k *tierTask) view() *view { return k.views[k.remote.id] }

// follow catches up with the metadata topic, and tells the log what it has lost.
func (k *tierTask) follow(r *routine) error {
	f, l, err := k.facts()
	if err != nil {
		return err
	}
	v, err := k.catchUp(r, k.remote)
	if err != nil {
		return err
	}
	var earlier []commitlog.EpochStart
	for _, e := range v.EarlierEpochs(l) {
		earlier = append(earlier, commitlog.EpochStart(e))
	}
	if len(earlier) > 0 {
		k.log.RestoreEpochs(f, earlier)
		l.Epochs = historyOf(k.log).Epochs
	}
	if found, until := v.CorrectedEpochs(l, f.Stored); len(found) > 0 {
		var corrected []commitlog.EpochStart
		for _, e := range found {
			corrected = append(corrected, commitlog.EpochStart(e))
		}
		k.log.CorrectEpochs(f, corrected, until)
		l.Epochs = historyOf(k.log).Epochs
	}
	return k.log.ReportMissing(f, v.LostFrom(l))
}

// release tells the log which expired segments have a remote copy that this broker sees now.
func (k *tierTask) release(r *routine) error {
	f, l, err := k.facts()
	if err != nil {
		return err
	}
	began := k.s.w.now
	bound, pieces := k.view().Releasable(l)
	for i, p := range pieces {
		if i == 0 {
			err = k.checkStore(r, false)
		}
		if err == nil {
			err = k.confirm(r, k.remote, p.ID)
		}
		if r.ended {
			return err
		}
		if err != nil {
			bound = p.From
			break
		}
	}
	k.checkReleased(l, bound, began)
	k.log.SetRemoteEnd(f, k.s.bugInjector.remoteEnd(k.view(), bound))
	return err
}

// copy uploads sealed segments until none is left.
func (k *tierTask) copy(r *routine) error { return k.uploadAll(r, (*tier.Segments).NextUpload) }

func (k *tierTask) uploadAll(r *routine, choose func(*tier.Segments, tier.Log) (tier.Segment, bool)) error {
	var previous *tier.Segment
	var chosenAt time.Time
	for {
		var next tier.Segment
		var found bool
		var f commitlog.TierFacts
		var l tier.Log
		var err error
		if k.leader && previous != nil && k.b.n.clock().Sub(chosenAt) < tierInterval {
			if f, l, err = k.factsFrom(func() commitlog.TierFacts { return k.log.TierFactsAt(previous.End) }); err != nil {
				return err
			}
			next, found = k.view().Segments.UploadAfter(l, *previous)
		}
		if !found {
			chosenAt = k.b.n.clock()
			if f, l, err = k.facts(); err != nil {
				return err
			}
			next, found = choose(&k.view().Segments, l)
		}
		if !found {
			return nil
		}
		sealed := f.Sealed[slices.IndexFunc(f.Sealed, func(s commitlog.SealedSegment) bool { return s.Base == next.Start })]
		_, _ = randReader{k.s.w.rand}.Read(next.ID[:])
		if err := k.upload(r, sealed, tier.Upload(next)); err != nil {
			return err
		}
		previous = &next
	}
}

func (k *tierTask) upload(r *routine, sealed commitlog.SealedSegment, job tier.Job) error {
	var u *commitlog.Upload
	s := &job.Segment
	k.running = s.ID
	defer func() {
		if k.running = (tier.ID{}); u != nil {
			u.Close()
		}
	}()
	if err := k.tryStore(r, sealed); err != nil {
		return err
	}
	history := func() (tier.History, error) {
		if !k.current() || k.b.failed {
			return tier.History{}, errRoleChanged
		}
		return historyOf(k.log), nil
	}
	return k.run(r, k.remote, &job, history, func(step tier.Step) (err error) {
		switch step {
		case tier.Verify:
			if u, err = k.log.OpenUpload(sealed); err == nil {
				s.MaxTimestamp = u.MaxTimestamp
			}
		case tier.Store:
			k.givenUp[s.ID] = true
			if err = k.put(r, s.ID, u); err == nil {
				err = u.Check()
			} else if !r.ended && k.s.hasPlantedBug("a failed upload counts as finished") {
				err = nil
			}
			k.refusals.Note(s.ID, err == nil)
		case tier.Confirm:
			_, err = k.catchUp(r, k.remote)
		case tier.RecordCopyFinished:
			err = u.Check()
			k.givenUp[s.ID] = err != nil
		}
		return err
	})
}

// tryStore stores and deletes a segment without a record, if the store has been refusing it.
func (k *tierTask) tryStore(r *routine, sealed commitlog.SealedSegment) error {
	id, due := k.refusals.Trial()
	if !due {
		return nil
	}
	u, err := k.log.OpenUpload(sealed)
	if err != nil {
		return err
	}
	defer u.Close()
	if err := k.put(r, id, u); err != nil {
		return err
	}
	if err := r.request(&k.store, func() { k.deleteObject(k.remote, id) }); r.ended {
		return err
	}
	return nil
}

// put stores the objects of a segment. During the fault phase, some uploads end before the
// manifest.
func (k *tierTask) put(r *routine, id tier.ID, u *commitlog.Upload) error {
	records, err := io.ReadAll(u.Records)
	if err != nil {
		return err
	}
	k.s.check(!k.isUnmounted(), "I21: node %d uploads a segment of %s to an empty mount point", k.b.n.id, k.remote.id)
	o := &object{id: id, records: records}
	complete := !k.refuses(&k.store)
	if complete {
		o.indexes = map[remoteread.IndexKind][]byte{remoteread.OffsetIndex: u.OffsetIndex, remoteread.TimeIndex: u.TimeIndex,
			remoteread.TxnIndex: u.TxnIndex, remoteread.ProducerSnapshot: u.ProducerSnapshot, remoteread.LeaderEpochs: u.EpochCheckpoint}
	}
	if err := r.request(&k.store, func() { k.putObject(k.remote, o) }); err != nil || complete {
		return err
	}
	return errRemote
}

// expire advances the log start offset by retention, and deletes what the log no longer needs.
func (k *tierTask) expire(r *routine) error {
	f, l, err := k.facts()
	if err != nil {
		return err
	}
	now := k.b.n.clock().UnixMilli()
	start := k.view().NextStart(l, now)
	if start > f.Start {
		k.checkRetention(l, start, now-l.ClockAheadMs)
		k.s.w.tracef("node %d: remote retention advances the start offset of %s to %d", k.b.n.id, k.remote.id, start)
		if _, err = k.log.AdvanceStartOffset(start, "remote retention"); err == nil {
			_, l, err = k.facts()
		}
		if err != nil {
			return err
		}
	}
	jobs := k.view().Cleanup(l, now, func(id tier.ID) (running, givenUp bool) { return k.running == id, k.givenUp[id] })
	if len(jobs) > 0 || start > f.Start {
		if err := k.log.CheckpointStartOffset(); err != nil {
			return err
		}
	}
	for _, job := range jobs {
		if !k.current() {
			return errRoleChanged
		}
		k.allowAbandonedExpiry(l, job.Segment, now)
		if err := k.delete(r, k.remote, job); err != nil {
			return err
		}
	}
	if k.sweepIn--; k.sweepIn <= 0 && !k.s.hasPlantedBug("orphaned objects are not looked for") {
		if err := k.sweepOrphans(r); err != nil {
			return err
		}
		k.sweepIn = orphanRounds
	}
	return nil
}

// sweepOrphans deletes the objects that a crash or a delayed request left behind.
func (k *tierTask) sweepOrphans(r *routine) error {
	start := k.log.StartOffset()
	listed, err := k.list(r, k.remote)
	if err == nil {
		_, err = k.catchUp(r, k.remote)
	}
	for _, o := range listed {
		var end int64
		if o.indexes != nil {
			end = o.batches[len(o.batches)-1].next
		}
		if err != nil || !k.view().Orphan(o.id, end, start) {
			continue
		}
		if err = k.log.CheckpointStartOffset(); err == nil {
			k.s.Done.Orphans++
			err = r.request(&k.store, func() { k.remove(k.remote, o.id) })
		}
	}
	return err
}
