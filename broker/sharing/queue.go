package sharing

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/broker/sharing/delivery"
	"barnabas/internal/protocol/refusal"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/commitlog"
)

// queue is a share partition in the memory of its leader. It is closed when the broker no longer
// leads, or when no session uses it and it has nothing to write. A later fetch loads a new one.
type queue struct {
	*Service
	key     sharestate.Key
	replica *partition.Partition
	ctx     context.Context         // ends when the queue is closed
	close   context.CancelCauseFunc // its argument is the error for clients
	epoch   atomic.Int32            // the leader epoch
	reader  reader                  // belongs to the fetch that has the turn

	mu       sync.Mutex
	core     *delivery.Partition // nil until it is loaded
	claimed  sharestate.State
	log      *commitlog.Log // at the claim
	members  map[string]bool
	sources  map[*source]bool // of the sessions that fetch the partition
	waiting  []*source        // in the order of their turns
	usedMs   int64            // the last acknowledgement, or the last fetch of a former source
	written  chan struct{}    // closed when a write succeeds; nil if nothing waits for that
	expiry   *time.Timer      // releases the expired locks
	expiryMs int64            // when that timer fires; 0 if it is not set

	backingOff         bool // a write has failed within retryBackoff
	sendingDeadLetters bool // sendDeadLetters runs
	reportingDropped   bool // reportDropped runs

	// These are for the status.
	oldest   oldestRecord
	late     lateAcknowledgements
	problems [problemKinds]problem
}

// newQueue returns a queue with one member, and starts loading its state in the background. The queue
// wakes its first fetch when the partition has new records, and removes itself from the service once
// it is closed.
func (s *Service) newQueue(key sharestate.Key, replica *partition.Partition, epoch int32, member string) *queue {
	q := &queue{
		Service: s,
		key:     key,
		replica: replica,
		members: map[string]bool{member: true},
		sources: map[*source]bool{},
		usedMs:  s.nowMs(),
		oldest:  oldestRecord{offset: sharestate.None},
	}
	q.ctx, q.close = context.WithCancelCause(context.Background())
	q.epoch.Store(epoch)
	q.expiry = time.AfterFunc(noTimeout, q.expireLocks)

	watch := &waiter{
		changed: q.logChanged,
		ended:   func() { q.close(kerr.NotLeaderForPartition) },
	}
	watch.park(s.watches, noTimeout, replica.Consumers())
	context.AfterFunc(q.ctx, func() {
		watch.stop()
		s.removeQueue(q)
		q.stopWaiting()
	})
	s.Go(func(context.Context) { q.load() })
	return q
}

// removeQueue forgets a closed queue, unless a new one has already replaced it. It remembers when the
// queue was last used, for the status of its group.
func (s *Service) removeQueue(q *queue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queues[q.key] == q {
		delete(s.queues, q.key)
		q.mu.Lock()
		defer q.mu.Unlock()
		s.idleness.unloaded(q.replica.TP(), q.key.Group, q.lastUsedMs())
	}
}

// stopWaiting stops the lock timer of a closed queue, and wakes all its sources. A fetch in progress
// then responds with the queue's error, and a later one opens the partition again.
func (q *queue) stopWaiting() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.expiry.Stop()
	for s := range q.sources {
		s.wake()
	}
}

// isClosed reports whether the queue has been closed. It then starts no more work.
func (q *queue) isClosed() bool { return q.ctx.Err() != nil }

// rules returns the group's current configs, in the form that the delivery core takes.
func (q *queue) rules() delivery.Rules {
	v := q.cfg.Groups(q.key.Group)
	return delivery.Rules{
		LockMs:        v.LockMs,
		DeliveryLimit: int16(v.DeliveryLimit),
		MaxLocks:      v.MaxLocks,
		MayRenew:      v.MayRenew,
		DeadLetters:   v.DeadLetterTopic != "",
	}
}

// followRole applies this broker's role in the partition at a leader epoch: the queue takes the new
// epoch and keeps its locks, or is closed. In both cases the first fetch is woken.
func (q *queue) followRole(leads bool, epoch int32) {
	if survivesRole(q.epoch.Load(), leads, epoch) {
		// The epoch only rises, although notifications may arrive twice, late or concurrently.
		q.epoch.CompareAndSwap(epoch-1, epoch)
	} else {
		q.close(kerr.NotLeaderForPartition)
	}
	q.logChanged()
}

// followReplica calls followRole with the replica's current role, which may be newer than the last
// notification.
func (q *queue) followReplica() {
	status := q.replica.Status()
	q.followRole(status.IsLeader, status.LeaderEpoch)
}

// attach adds a member and returns true, or returns false if the queue is closed.
func (q *queue) attach(member string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isClosed() {
		return false
	}
	q.members[member] = true
	if q.core != nil {
		// The session of an expired member may have kept the queue in memory while the group was reset.
		// Verify causes a write. After such a reset that is fenced, which closes the queue.
		q.core.Verify()
		q.startDueWork()
	}
	return true
}

// detach removes a member, and releases its acquired records for the other members.
func (q *queue) detach(member string) {
	q.update(func() {
		delete(q.members, member)
		if q.core != nil {
			q.core.ReleaseAll(member, q.rules())
		}
	})
}

// expireLocks releases and counts the records whose locks have expired. The lock timer calls it, and
// update sets that timer again.
func (q *queue) expireLocks() {
	q.update(func() {
		q.expiryMs = 0
		released := q.core.Expire(q.nowMs(), q.rules())
		q.Counts.Expired.Add(released)
	})
}

// update runs change under the queue's lock. It then starts the work that has become due, and wakes
// the first fetch if that may acquire records.
func (q *queue) update(change func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	change()
	q.startDueWork()
	q.wakeIfAcquirable()
}

// startDueWork starts what the core's state calls for: a write of the state, dead letters, a log line
// for dropped records, and the lock timer. It closes the queue if that is no longer needed. It does
// nothing in a closed queue. The caller holds mu.
func (q *queue) startDueWork() {
	if q.isClosed() {
		return
	}
	use := queueUse{members: len(q.members)}
	if q.core != nil {
		q.startWrite()
		q.startDeadLetters()
		q.startReportingDropped()
		q.scheduleExpiry()
		q.trackOldestRecord()
		use.unstoredChanges = q.core.Stored() != q.core.Version()
		use.sendingDeadLetters = q.sendingDeadLetters
	}
	if !use.keepsQueueOpen() {
		q.close(kerr.NotLeaderForPartition)
	}
}

// startDeadLetters starts sendDeadLetters in the background if a record waits for its dead letter,
// unless that already runs. The caller holds mu.
func (q *queue) startDeadLetters() {
	if q.sendingDeadLetters || q.core.NextDeadLetters(1) == nil {
		return
	}
	q.sendingDeadLetters = true
	q.Go(func(context.Context) { q.sendDeadLetters() })
}

// scheduleExpiry sets the lock timer to the earliest expiry of a lock, unless it already fires by
// then. The caller holds mu.
func (q *queue) scheduleExpiry() {
	atMs, hasLocks := q.core.NextExpiry()
	firesInTime := q.expiryMs != 0 && q.expiryMs <= atMs
	if !hasLocks || firesInTime {
		return
	}
	q.expiryMs = atMs
	q.expiry.Reset(time.Duration(atMs-q.nowMs()) * time.Millisecond)
}

// acknowledge applies a member's acknowledgements in memory, all or none. They are confirmed once the
// returned version is stored. For the status, it tracks those that come after their lock has expired.
func (q *queue) acknowledge(member string, acks []delivery.Acknowledgement) (v delivery.Version, err error) {
	q.update(func() {
		q.usedMs = q.nowMs()
		q.giveUpPlace(member)
		if q.core == nil {
			// A queue that is still loading has delivered nothing.
			err = refusal.New(kerr.InvalidRecordState, "the records were acquired from an earlier leader")
			return
		}
		err = q.core.Acknowledge(q.nowMs(), member, acks, q.rules())
		v = q.core.Version()
		switch {
		case err == nil:
			q.late = lateAcknowledgements{}
		case errors.Is(err, delivery.ErrNotOwner):
			q.late.add(q.nowMs())
		}
	})
	return v, err
}

// locksOf returns whether a member has acquired records in the queue, and if so, whether the queue is
// at its lock limit.
func (q *queue) locksOf(member string) heldLocks {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.core == nil || !q.core.Holds(member):
		return noLocks
	case q.isAtLockLimit():
		return locksAtLimit
	}
	return someLocks
}

// isAtLockLimit reports whether a loaded queue delivers no new records until its start offset moves,
// because of share.partition.max.record.locks. The caller holds mu.
func (q *queue) isAtLockLimit() bool { return q.core.Pending() >= q.rules().MaxLocks }
