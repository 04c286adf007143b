package sharing

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/internal/base/refusal"
	"barnabas/internal/engine/delivery"
	"barnabas/internal/groupconfig"
	"barnabas/internal/sharestate"
)

// confirmTimeout is how long acknowledgements wait for their write. It outlasts a failover of the
// share coordinator, and is below the clients' request timeout.
const confirmTimeout = 20 * time.Second

func isFenced(err error) bool {
	return errors.Is(err, kerr.FencedLeaderEpoch) || errors.Is(err, kerr.FencedStateEpoch)
}

// load claims the stored state. Fetches wait meanwhile, since clients do not retry the errors of a
// coordinator in ShareFetch.
func (q *queue) load() {
	if q.cfg.DeadLetters != nil {
		q.cfg.DeadLetters.checkSoon()
	}
	for {
		status := q.replica.Status()
		q.followRole(status.IsLeader, status.LeaderEpoch)
		err := q.claim()
		switch {
		case isFenced(err):
			q.fail(kerr.NotLeaderForPartition)
		case errors.Is(err, kerr.GroupIDNotFound):
			q.fail(refusal.New(kerr.UnknownServerError, "share group %s has no state for %s; join the group, or reset its offsets", q.key.Group, q.replica.TP()))
		}
		q.update(func() { q.report(stateProblem, "cannot load its state", err) })
		if err == nil || !pause(q.ctx) {
			return
		}
	}
}

func (q *queue) call(action sharestate.Action, s sharestate.State) sharestate.Result {
	return q.cfg.Store.attempt(q.ctx, []sharestate.Operation{{Action: action, Key: q.key, State: s}})[0]
}

func (q *queue) claim() error {
	r := q.call(sharestate.Claim, sharestate.State{LeaderEpoch: q.epoch.Load()})
	if r.Err != nil {
		return r.Err
	}
	tp, log := q.replica.TP(), q.replica.Log()
	if log == nil {
		return kerr.NotLeaderForPartition
	}
	logStart, err := q.listOffset(q.replica, partition.TimeEarliest)
	if err != nil {
		return err
	}
	logEpoch, epochEnd, err := q.cfg.Replicas.OffsetForLeaderEpoch(tp.Topic, tp.Partition, q.epoch.Load(), r.State.LogEpoch)
	if err != nil {
		return err
	}
	if restart, truncated := delivery.Truncated(r.State, logStart, epochEnd); truncated {
		reset := sharestate.State{StateEpoch: r.State.StateEpoch + 1, Start: restart, LeaderEpoch: q.epoch.Load(), LogEpoch: logEpoch}
		if err := q.call(sharestate.Reset, reset).Err; err != nil {
			return err
		}
		q.logger().Warnf("The log was truncated to offset %d after the share group had read up to %d; delivering from %d", epochEnd, r.State.End(), restart)
		return q.claim()
	}
	var initial int64
	if r.State.Start == sharestate.None {
		if initial, err = q.initialOffset(); err != nil {
			return err
		}
	}
	q.update(func() { q.claimed, q.log, q.core = *r.State, log, delivery.Load(r.State, initial, q.rules()) })
	return nil
}

// initialOffset applies share.auto.offset.reset.
func (q *queue) initialOffset() (int64, error) {
	end, err := q.listOffset(q.replica, partition.TimeLatest) // first, so that a new record is not skipped
	// The config is often set just before the first member starts, and the default would skip the backlog.
	ctx, cancel := context.WithTimeout(q.ctx, 5*time.Second)
	defer cancel()
	if err := q.cfg.SyncGroups(ctx); err != nil && q.ctx.Err() == nil {
		q.logger().WithError(err).Warn("Cannot read the group configs; using the last known share.auto.offset.reset")
	}
	timestamp, _ := groupconfig.ResetTime(q.cfg.Groups(q.key.Group).OffsetReset, time.Now().UnixMilli())
	if err != nil || timestamp == partition.TimeLatest {
		return end, err
	}
	offset, err := q.listOffset(q.replica, timestamp)
	if offset < 0 {
		offset = end
	}
	return offset, err
}

// startWrite stores all changes so far, unless a write is in flight. The caller holds mu.
func (q *queue) startWrite() {
	if q.backingOff {
		return
	}
	if u, ok := q.core.NextWrite(); ok {
		u.StateEpoch, u.CreateMs, u.LeaderEpoch = q.claimed.StateEpoch, q.claimed.CreateMs, q.epoch.Load()
		delivery.CoverEnd(&u, q.log)
		q.cfg.Store.send(&sharestate.Operation{Action: sharestate.Write, Key: q.key, State: u}, q.endWrite)
	}
}

func (q *queue) endWrite(r sharestate.Result) {
	if isFenced(r.Err) {
		q.fail(kerr.NotLeaderForPartition)
	}
	q.update(func() {
		q.core.Written(r.Err == nil)
		q.report(stateProblem, "cannot write its state", r.Err)
		if q.backingOff = r.Err != nil; q.backingOff {
			time.AfterFunc(retryBackoff, func() { q.update(func() { q.backingOff = false }) })
		} else if q.written != nil {
			close(q.written)
			q.written = nil
		}
	})
}

// awaitStored returns nil once a version is stored. After an error it may still be stored.
func (q *queue) awaitStored(v delivery.Version, deadline time.Time) error {
	for {
		q.mu.Lock()
		stored := q.core.Stored() >= v
		if !stored && q.written == nil {
			q.written = make(chan struct{})
		}
		written, dropped := q.written, context.Cause(q.ctx)
		q.mu.Unlock()
		if stored {
			return nil
		}
		if dropped != nil {
			return dropped
		}
		select {
		case <-written:
		case <-q.ctx.Done():
		case <-time.After(time.Until(deadline)):
			return refusal.New(kerr.CoordinatorNotAvailable, "the acknowledgements could not be written to %s in time", sharestate.Topic)
		}
	}
}
