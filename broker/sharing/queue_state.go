package sharing

// This file loads and stores the state of a queue.

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/broker/sharing/delivery"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/refusal"
	"barnabas/internal/protocol/sharestate"
)

// confirmTimeout is how long acknowledgements wait for their write. It outlasts a failover of the
// share coordinator, and is below the clients' request timeout.
const confirmTimeout = 20 * time.Second

// syncGroupsTimeout is how long the first start offset waits for the group's current configs.
const syncGroupsTimeout = 5 * time.Second

// load claims the stored state, and retries until that succeeds or the queue is closed. It closes the
// queue if a later leader has claimed the state, or the group has none. Fetches wait meanwhile, since
// clients do not retry the errors of a coordinator in ShareFetch.
func (q *queue) load() {
	if q.cfg.DeadLetters != nil {
		q.cfg.DeadLetters.checkSoon()
	}
	for {
		q.followReplica()
		err := q.claim()
		switch {
		case isFenced(err):
			q.close(kerr.NotLeaderForPartition)
		case errors.Is(err, kerr.GroupIDNotFound):
			q.close(refusal.New(kerr.UnknownServerError,
				"share group %s has no state for %s; join the group, or reset its offsets", q.key.Group, q.replica.TP()))
		}
		q.update(func() { q.report(stateProblem, "cannot load its state", err) })
		if err == nil {
			return
		}
		stillOpen := wait.For(q.ctx, retryBackoff)
		if !stillOpen {
			return
		}
	}
}

// callCoordinator sends one operation on the queue's state to the share coordinator, and waits for its
// result or until the queue is closed. It does not retry.
func (q *queue) callCoordinator(action sharestate.Action, s sharestate.State) sharestate.Result {
	op := sharestate.Operation{Action: action, Key: q.key, State: s}
	return q.cfg.Store.attempt(q.ctx, []sharestate.Operation{op})[0]
}

// claim reads the stored state, which fences earlier leaders, and creates the queue's core from it. If
// the log was truncated below that state, it resets the state and claims it again. A state without a
// start offset gets one by share.auto.offset.reset.
func (q *queue) claim() error {
	claimed := q.callCoordinator(sharestate.Claim, sharestate.State{LeaderEpoch: q.epoch.Load()})
	if claimed.Err != nil {
		return claimed.Err
	}
	state := claimed.State
	log := q.replica.Log()
	if log == nil {
		return kerr.NotLeaderForPartition
	}
	wasReset, err := q.resetIfTruncated(state)
	if err != nil {
		return err
	}
	if wasReset {
		return q.claim()
	}
	var initial int64
	if state.Start == sharestate.None {
		initial, err = q.initialOffset()
		if err != nil {
			return err
		}
	}
	q.update(func() {
		q.claimed = *state
		q.log = log
		q.core = delivery.Load(state, initial, q.rules())
	})
	return nil
}

// resetIfTruncated checks whether the log has lost offsets that the stored state covers, as after an
// unclean election. If so, it resets the stored state to an offset at or below the truncation, and
// returns true. New records at those offsets would otherwise count as finished.
func (q *queue) resetIfTruncated(state *sharestate.State) (wasReset bool, err error) {
	logStart, err := q.listOffset(q.replica, partition.TimeEarliest)
	if err != nil {
		return false, err
	}
	tp := q.replica.TP()
	logEpoch, epochEnd, err := q.cfg.Replicas.OffsetForLeaderEpoch(tp.Topic, tp.Partition, q.epoch.Load(), state.LogEpoch)
	if err != nil {
		return false, err
	}
	restart, truncated := delivery.Truncated(state, logStart, epochEnd)
	if !truncated {
		return false, nil
	}
	reset := q.callCoordinator(sharestate.Reset, sharestate.State{
		StateEpoch:  state.StateEpoch + 1,
		Start:       restart,
		LeaderEpoch: q.epoch.Load(),
		LogEpoch:    logEpoch,
	})
	if reset.Err != nil {
		return false, reset.Err
	}
	q.logger().Warnf("The log was truncated to offset %d after the share group had read up to %d; delivering from %d",
		epochEnd, state.End(), restart)
	return true, nil
}

// initialOffset returns the offset at which a group without a start offset begins, by its
// share.auto.offset.reset.
func (q *queue) initialOffset() (int64, error) {
	// The end is read first, so that a record that arrives during the next steps is not skipped.
	end, err := q.listOffset(q.replica, partition.TimeLatest)
	// The config is often set just before the first member starts, and the default would skip the backlog.
	q.syncGroupConfigs()
	if err != nil {
		return 0, err
	}
	timestamp, _ := groupconfig.ResetTime(q.cfg.Groups(q.key.Group).OffsetReset, time.Now().UnixMilli())
	if timestamp == partition.TimeLatest {
		return end, nil
	}
	offset, err := q.listOffset(q.replica, timestamp)
	if err != nil {
		return 0, err
	}
	if offset < 0 {
		return end, nil // all records are older than the timestamp
	}
	return offset, nil
}

// syncGroupConfigs reads the current configs of all groups from ZooKeeper. If that fails, or takes more
// than syncGroupsTimeout, it logs a warning, and the last known configs stay in use.
func (q *queue) syncGroupConfigs() {
	ctx, cancel := context.WithTimeout(q.ctx, syncGroupsTimeout)
	defer cancel()
	err := q.cfg.SyncGroups(ctx)
	if err != nil && !q.isClosed() {
		q.logger().WithError(err).Warn("Cannot read the group configs; using the last known share.auto.offset.reset")
	}
}

// startWrite sends all unstored changes to the share coordinator, whose result goes to endWrite. It
// does nothing if there are none, a write is in flight, or one has just failed. The caller holds mu.
func (q *queue) startWrite() {
	if q.backingOff {
		return
	}
	update, due := q.core.NextWrite()
	if !due {
		return
	}
	// The coordinator refuses the write if the state has been reset, recreated or claimed since.
	update.StateEpoch = q.claimed.StateEpoch
	update.CreateMs = q.claimed.CreateMs
	update.LeaderEpoch = q.epoch.Load()
	delivery.CoverEnd(&update, q.log)
	q.cfg.Store.send(&sharestate.Operation{Action: sharestate.Write, Key: q.key, State: update}, q.endWrite)
}

// endWrite handles the result of a write of the state. A success wakes the requests that wait for it.
// A fenced write closes the queue. Any other failure is repeated after retryBackoff.
func (q *queue) endWrite(r sharestate.Result) {
	if isFenced(r.Err) {
		q.close(kerr.NotLeaderForPartition)
	}
	succeeded := r.Err == nil
	q.update(func() {
		q.core.Written(succeeded)
		q.report(stateProblem, "cannot write its state", r.Err)
		q.backingOff = !succeeded
		if !succeeded {
			time.AfterFunc(retryBackoff, q.endBackoff)
			return
		}
		if q.written != nil {
			close(q.written)
			q.written = nil
		}
	})
}

// endBackoff ends the pause after a failed write of the state, so that update repeats the write.
func (q *queue) endBackoff() {
	q.update(func() { q.backingOff = false })
}

// awaitStored waits until a version of the state is stored, and then returns nil. It returns an error
// if the queue is closed or the deadline passes first; the version may then still be stored later.
func (q *queue) awaitStored(v delivery.Version, deadline time.Time) error {
	for {
		q.mu.Lock()
		stored := q.core.Stored() >= v
		if !stored && q.written == nil {
			q.written = make(chan struct{})
		}
		written := q.written
		closedBy := context.Cause(q.ctx)
		q.mu.Unlock()
		if stored {
			return nil
		}
		if closedBy != nil {
			return closedBy
		}
		select {
		case <-written:
		case <-q.ctx.Done():
		case <-time.After(time.Until(deadline)):
			return refusal.New(kerr.CoordinatorNotAvailable, "the acknowledgements could not be written to %s in time", sharestate.Topic)
		}
	}
}
