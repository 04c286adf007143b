package sharing

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/commitlog"
	"barnabas/broker/partition"
	"barnabas/internal/base/refusal"
	"barnabas/internal/engine/delivery"
	"barnabas/internal/sharestate"
)

// queue is a share partition in the memory of its leader. It stays while a session uses it, or it
// has something to write.
type queue struct {
	*Service
	key     sharestate.Key
	replica *partition.Partition
	ctx     context.Context // ends, with the error for clients as its cause, when the queue is dropped
	fail    context.CancelCauseFunc
	epoch   atomic.Int32          // the leader epoch
	first   atomic.Pointer[fetch] // line[0]
	usedMs  atomic.Int64          // when a member last fetched or acknowledged
	reader  reader                // belongs to the first fetch

	mu      sync.Mutex
	core    *delivery.Partition // nil until it is loaded
	claimed sharestate.State
	log     *commitlog.Log // at the claim
	members map[string]bool
	// line holds the waiting fetches. Only the first may acquire, so that members take turns: one
	// that acknowledges and fetches in one request would otherwise keep the free locks to itself.
	line                           []*fetch
	written                        chan struct{} // closed when a write succeeds; nil if nothing waits for that
	expiry                         *time.Timer
	expiryMs                       int64 // when the timer fires; 0 if it is not set
	backingOff, sendingDeadLetters bool
	reportingDropped               bool
	oldest                         struct{ offset, sinceMs int64 } // the unfinished record at the start offset
	late                           struct{ firstMs, lastMs int64 } // the refused acknowledgements since the last valid one
	problems                       [deadLetterProblem + 1]problem
}

func (s *Service) newQueue(key sharestate.Key, replica *partition.Partition, epoch int32, member string) *queue {
	q := &queue{Service: s, key: key, replica: replica, members: map[string]bool{member: true}}
	q.ctx, q.fail = context.WithCancelCause(context.Background())
	q.epoch.Store(epoch)
	q.usedMs.Store(s.nowMs())
	q.expiry = time.AfterFunc(forever, q.expire)
	q.oldest.offset = sharestate.None

	watch := &waiter{changed: func() { q.first.Load().signal() }, ended: func() { q.fail(kerr.NotLeaderForPartition) }}
	watch.park(s.watches, forever, replica.Consumers())
	context.AfterFunc(q.ctx, func() {
		watch.stop()
		s.mu.Lock()
		if s.queues[key] == q {
			delete(s.queues, key)
			s.idleness.unloaded(replica.TP(), key.Group, q.usedMs.Load())
		}
		s.mu.Unlock()
		q.mu.Lock()
		defer q.mu.Unlock()
		q.expiry.Stop()
		for _, f := range q.line {
			f.signal()
		}
	})
	s.Go(func(context.Context) { q.load() })
	return q
}

func (q *queue) rules() delivery.Rules {
	v := q.cfg.Groups(q.key.Group)
	return delivery.Rules{
		LockMs: v.LockMs, DeliveryLimit: int16(v.DeliveryLimit), MaxLocks: v.MaxLocks, MayRenew: v.MayRenew, DeadLetters: v.DeadLetterTopic != "",
	}
}

// followRole keeps the locks if no other broker can have led in between. The controller raises the
// leader epoch whenever a follower stops.
func (q *queue) followRole(leads bool, epoch int32) {
	if q.epoch.CompareAndSwap(epoch-1, epoch); !leads || epoch > q.epoch.Load() {
		q.fail(kerr.NotLeaderForPartition)
	}
	q.first.Load().signal()
}

// attach adds a member, unless the queue was dropped.
func (q *queue) attach(member string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ctx.Err() != nil {
		return false
	}
	q.members[member] = true
	if q.core != nil {
		q.core.Verify() // an expired member's session may have kept the queue over a reset
		q.act()
	}
	return true
}

func (q *queue) detach(member string) {
	q.update(func() {
		delete(q.members, member)
		if q.core != nil {
			q.core.ReleaseAll(member, q.rules())
		}
	})
}

func (q *queue) expire() {
	q.update(func() {
		q.expiryMs = 0
		q.Counts.Expired.Add(q.core.Expire(q.nowMs(), q.rules()))
	})
}

// update runs change under the lock, and then starts what has become due.
func (q *queue) update(change func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	change()
	q.act()
	q.signalFirst()
}

func (q *queue) signalFirst() {
	if q.core != nil && len(q.line) > 0 {
		if _, _, ok := q.core.NextRead(1, q.rules()); ok {
			q.line[0].signal()
		}
	}
}

// act performs the core's effects. The caller holds mu.
func (q *queue) act() {
	if q.ctx.Err() != nil {
		return
	}
	if q.core != nil {
		q.startWrite()
		if !q.sendingDeadLetters && q.core.NextDeadLetters(1) != nil {
			q.sendingDeadLetters = true
			q.Go(func(context.Context) { q.sendDeadLetters() })
		}
		if !q.reportingDropped && q.core.HasDropped() {
			q.reportingDropped = true
			q.Go(func(context.Context) { q.reportDropped() })
		}
		if atMs, ok := q.core.NextExpiry(); ok && (q.expiryMs == 0 || atMs < q.expiryMs) {
			q.expiryMs = atMs
			q.expiry.Reset(time.Duration(atMs-q.nowMs()) * time.Millisecond)
		}
		if q.core.Pending() == 0 {
			q.late.firstMs, q.late.lastMs = 0, 0
		} else if q.oldest.offset != q.core.Start() {
			q.oldest.offset, q.oldest.sinceMs = q.core.Start(), q.nowMs()
		}
	}
	if len(q.members) == 0 && (q.core == nil || q.core.Stored() == q.core.Version() && !q.sendingDeadLetters) {
		q.fail(kerr.NotLeaderForPartition)
	}
}

// acknowledge returns the version whose storage confirms the acknowledgements.
func (q *queue) acknowledge(member string, acks []delivery.Acknowledgement) (v delivery.Version, err error) {
	q.usedMs.Store(q.nowMs())
	q.update(func() {
		if q.core == nil {
			err = refusal.New(kerr.InvalidRecordState, "the records were acquired from an earlier leader")
			return
		}
		err = q.core.Acknowledge(q.nowMs(), member, acks, q.rules())
		if v = q.core.Version(); err == nil {
			q.late.firstMs, q.late.lastMs = 0, 0
		} else if errors.Is(err, delivery.ErrNotOwner) {
			q.late.firstMs, q.late.lastMs = cmp.Or(q.late.firstMs, q.nowMs()), q.nowMs()
		}
	})
	return v, err
}

func (q *queue) join(f *fetch) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.line = append(q.line, f)
	q.first.Store(q.line[0])
}

func (q *queue) leave(f *fetch) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.line, f)
	if q.line = slices.Delete(q.line, i, i+1); len(q.line) == 0 {
		q.first.Store(nil)
	} else if i == 0 {
		q.first.Store(q.line[0])
		q.signalFirst()
	}
}
