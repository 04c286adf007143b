package simulation

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/broker/sharing/delivery"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// This file models the queue of package broker/sharing. Its fetches do not wait for records.

const shareBackoff = 100 * time.Millisecond

// queue is a share partition in the memory of its leader.
type queue struct {
	*sharePartition
	b        *broker
	replica  *partition.Partition
	epoch    int32
	core     *delivery.Partition // nil until it is loaded
	claimed  sharestate.State
	log      *commitlog.Log
	sessions map[string]*shareSession
	waiting  []func() (ended bool) // responses that wait for a write
	expiryMs int64                 // when the timer fires; 0 if it is not set
	locks    map[int64]recordLock  // only for the invariants

	dropped, backingOff, sendingDeadLetters bool
}

func (q *queue) String() string {
	return fmt.Sprintf("node %d, queue of %s in epoch %d", q.b.n.id, q.tp, q.epoch)
}

func (q *queue) nowMs() int64 { return q.s.w.now.Milliseconds() }

// later runs do and then the core's effects, unless the queue is dropped by then.
func (q *queue) later(after time.Duration, do func()) {
	q.b.n.later(after, func() {
		if !q.dropped {
			do()
			q.act()
		}
	})
}

func (q *queue) drop() {
	if !q.dropped {
		q.dropped = true
		delete(q.b.queues, q.tp)
		q.act()
	}
}

func (q *queue) followRole(leads bool, epoch int32) {
	switch {
	case q == nil:
	case q.s.hasPlantedBug(plantedKeptQueue), leads && epoch == q.epoch+1:
		q.epoch = epoch
		q.s.Done.QueuesKept++
	case !leads || epoch > q.epoch:
		q.drop()
	}
}

func (b *broker) attach(p *sharePartition, session *shareSession) *queue {
	q := b.queues[p.tp]
	if q == nil {
		replica := b.replicas.Partition(p.tp.Topic, p.tp.Partition)
		if replica == nil || !replica.Leading() {
			return nil
		}
		q = &queue{sharePartition: p, b: b, replica: replica, epoch: b.n.epochAt(p.tp), sessions: map[string]*shareSession{}, locks: map[int64]recordLock{}}
		b.queues[p.tp] = q
		q.claim()
	}
	if q.sessions[session.member] == nil && q.core != nil {
		q.core.Verify()
	}
	q.sessions[session.member] = session
	return q
}

func (q *queue) detach(session *shareSession) {
	if q.sessions[session.member] != session {
		return
	}
	if delete(q.sessions, session.member); q.core != nil {
		q.core.ReleaseAll(session.member, q.rules)
		q.noteSessionEnd(session.member)
	}
	q.act()
}

// call drops the queue if the coordinator fences it, and otherwise passes the result to done.
func (q *queue) call(action sharestate.Action, state sharestate.State, done func(sharestate.Result)) {
	q.b.callShareCoordinator(q.sharePartition, action, state, func(r sharestate.Result) {
		switch {
		case q.dropped:
		case errors.Is(r.Err, kerr.GroupIDNotFound):
			q.noteMissingState()
			q.drop()
		case errors.Is(r.Err, kerr.FencedLeaderEpoch), errors.Is(r.Err, kerr.FencedStateEpoch):
			q.s.Done.QueuesFenced++
			q.drop()
		default:
			done(r)
			q.act()
		}
	})
}

func (q *queue) claim() {
	status := q.replica.Status()
	q.followRole(status.IsLeader, status.LeaderEpoch)
	q.call(sharestate.Claim, sharestate.State{LeaderEpoch: q.fencingEpoch()}, func(r sharestate.Result) {
		if r.Err != nil || q.load(r.State) != nil {
			q.later(shareBackoff, q.claim)
		}
	})
}

func (q *queue) fencingEpoch() int32 {
	if q.s.hasPlantedBug(plantedNoShareFence) {
		return 0
	}
	return q.epoch
}

func (q *queue) listOffset(timestamp int64) (int64, error) {
	_, offset, _, err := q.b.replicas.ListOffset(q.tp.Topic, q.tp.Partition, timestamp, false, partition.ConsumerReplica, partition.None, 5)
	return offset, err
}

func (q *queue) load(state *sharestate.State) error {
	initial, startErr := q.listOffset(partition.TimeEarliest)
	logEpoch, epochEnd, err := q.b.replicas.OffsetForLeaderEpoch(q.tp.Topic, q.tp.Partition, q.epoch, state.LogEpoch)
	if err = cmp.Or(startErr, err); err != nil {
		return err
	}
	if restart, truncated := delivery.Truncated(state, initial, epochEnd); truncated && !q.s.hasPlantedBug(plantedNoTruncationCheck) {
		q.noteTruncation(state, epochEnd)
		reset := sharestate.State{StateEpoch: state.StateEpoch + 1, Start: restart, LeaderEpoch: q.epoch, LogEpoch: logEpoch}
		q.call(sharestate.Reset, reset, func(sharestate.Result) { q.claim() })
		return nil
	}
	if state.Start == sharestate.None && q.latest {
		if initial, err = q.listOffset(partition.TimeLatest); err != nil {
			return err
		}
		q.noteLatest(initial)
	}
	if state.Start == sharestate.None {
		q.began = max(q.began, initial)
	}
	q.claimed, q.log, q.core = *state, q.replica.Log(), delivery.Load(state, initial, q.rules)
	return nil
}

// act performs the core's effects.
func (q *queue) act() {
	if q.core != nil && !q.dropped {
		q.startWrite()
		if !q.sendingDeadLetters && q.core.NextDeadLetters(1) != nil {
			q.sendingDeadLetters = true
			q.later(0, q.sendDeadLetters)
		}
		if atMs, ok := q.core.NextExpiry(); ok && (q.expiryMs == 0 || atMs < q.expiryMs) {
			q.expiryMs = atMs
			q.later(time.Duration(max(0, atMs-q.nowMs()))*time.Millisecond, func() {
				q.expiryMs = 0
				q.s.Done.LocksExpired += int(q.core.Expire(q.nowMs(), q.rules))
			})
		}
	}
	q.waiting = slices.DeleteFunc(q.waiting, func(respond func() bool) bool { return respond() })
	if len(q.sessions) == 0 && (q.core == nil || q.core.Stored() == q.core.Version() && !q.sendingDeadLetters) {
		q.drop()
	}
}

func (q *queue) startWrite() {
	if q.backingOff {
		return
	}
	u, ok := q.core.NextWrite()
	if !ok {
		return
	}
	u.StateEpoch, u.CreateMs, u.LeaderEpoch = q.claimed.StateEpoch, q.claimed.CreateMs, q.fencingEpoch()
	delivery.CoverEnd(&u, q.log)
	if q.s.hasPlantedBug(plantedUncountedExpiry) {
		u.Expired = 0
	}
	q.checkUpdate(&u)
	q.call(sharestate.Write, u, func(r sharestate.Result) {
		q.core.Written(r.Err == nil || q.s.hasPlantedBug(plantedSingleWrite))
		if q.backingOff = r.Err != nil; q.backingOff {
			q.later(shareBackoff, func() { q.backingOff = false })
		}
	})
}

// shareFetch applies acknowledgements, acquires records, and responds once the former are stored.
func (b *broker) shareFetch(p *sharePartition, session *shareSession, acks []heldOffset, demand delivery.Request, reply func([]heldOffset, error)) {
	if b.logs == nil || session.closed {
		return
	}
	q := b.attach(p, session)
	if q == nil {
		reply(nil, kerr.NotLeaderForPartition)
		return
	}
	if q.core == nil {
		reply(nil, nil)
		return
	}
	var version delivery.Version
	if len(acks) == 0 || !q.acknowledge(session.member, acks) {
		acks = nil
	} else if !q.s.hasPlantedBug(plantedEarlyConfirmation) {
		version = q.core.Version()
	}
	q.act()
	q.acquire(session, demand, func(acquired []heldOffset) {
		q.waiting = append(q.waiting, func() bool {
			stored := q.core.Stored() >= version
			if stored {
				q.noteConfirmed(acks)
			}
			if q.dropped {
				reply(nil, kerr.NotLeaderForPartition)
			} else if stored {
				reply(acquired, nil)
			}
			return stored || q.dropped
		})
		q.act()
	})
}

func (q *queue) acknowledge(member string, acks []heldOffset) bool {
	list, rules, start := encodeAcknowledgements(acks), q.rules, q.core.Start()
	must(delivery.Validate(list, true))
	if q.s.hasPlantedBug(plantedShortRenewal) {
		rules.LockMs /= 10
	}
	err := q.core.Acknowledge(q.nowMs(), member, list, rules)
	q.s.w.tracef("%s: %s acknowledges %v: %v", q, member, list, err)
	if err == nil {
		q.noteAcknowledged(member, acks, start)
	}
	return err == nil
}

// acquire lets other events come between the read and the acquisition, as the product's lock does.
func (q *queue) acquire(session *shareSession, demand delivery.Request, done func([]heldOffset)) {
	var batches []delivery.Batch
	var entries []entry
	first, last, ok := q.core.NextRead(demand.MaxRecords, q.rules)
	if ok {
		batches, entries, _ = q.read(first, last, q.readCommitted)
	}
	if len(batches) == 0 {
		done(nil)
		return
	}
	q.b.n.later(q.s.w.between(0, 5*time.Millisecond), func() {
		var acquired []heldOffset
		if !q.dropped && q.sessions[session.member] == session {
			acquired = q.noteAcquired(demand, q.core.Acquire(q.nowMs(), demand, q.rules, first, batches), entries)
		}
		done(acquired)
	})
}

// read returns the batches for the offsets from first to last, as far as one read reaches. through
// is the last offset of which it is known whether the log has a record.
func (q *queue) read(first, last int64, committed bool) (batches []delivery.Batch, entries []entry, through int64) {
	out := q.replica.ReadShared(&partition.FetchPartition{
		FetchOffset: first, MaxBytes: pick(q.s.w, []int32{200, 4 << 10}), CurrentLeaderEpoch: q.epoch, LastFetchedEpoch: partition.None,
	}, committed)
	defer out.Records.Release()
	switch through = first - 1; {
	case !q.replica.Leading():
		if !q.s.hasPlantedBug(plantedKeptQueue) {
			q.drop()
		}
	case errors.Is(out.Err, kerr.FencedLeaderEpoch):
		status := q.replica.Status()
		q.followRole(status.IsLeader, status.LeaderEpoch)
	case errors.Is(out.Err, kerr.OffsetOutOfRange):
		if start, err := q.listOffset(partition.TimeEarliest); err == nil && first < start {
			q.s.Done.JobsExpired += int(q.core.SetLogStart(start).Records)
			through = start - 1
		}
	case out.Err == nil:
		data, err := out.Records.ReadAll()
		for aborted := delivery.NewAborted(out.Aborted); err == nil && through < last; {
			var b record.Batch
			if b, data, err = record.Next(data); err == nil {
				batches, through = append(batches, aborted.Batch(record.Entry(b), through+1)), b.LastOffset()
				entries, _, err = appendEntries(entries, b, 0)
				q.s.check(err == nil, "I17: %s: cannot read offset %d: %v", q, through, err)
			}
		}
	}
	return batches, entries, through
}

func (q *queue) sendDeadLetters() {
	d := q.core.NextDeadLetters(20)[0]
	_, originals, through := q.read(d.First, d.Last, false)
	if d.Last = min(d.Last, through); d.Len() <= 0 {
		q.later(shareBackoff, q.sendDeadLetters)
		return
	}
	tp, builder := topicref.TopicPartition{Topic: deadLetterTopic}, record.NewBuilder(record.BuilderOptions{})
	for offset := d.First; offset <= d.Last; offset++ {
		value := fmt.Sprint(q.tp, "@", offset)
		q.s.history(q.s.incarnation(tp)).sent[value] = true
		builder.Append(q.s.wallClock().UnixMilli(), nil, []byte(value))
	}
	batch, err := builder.Build()
	must(err)
	q.b.callLeader(tp, func(to *broker, reply func(sharestate.Result)) {
		to.replicas.Produce(&partition.ProduceRequest{Acks: -1, Timeout: noTimeout, Version: 9, Origin: commitlog.Client,
			Partitions: []partition.ProducePartition{{Topic: tp.Topic, Records: slices.Clone(batch)}}}, func(rs []partition.ProduceResult) {
			if rs[0].Err == nil {
				q.noteDeadLetters(d.Range, originals)
			}
			reply(sharestate.Result{Err: rs[0].Err})
		})
		to.afterStep()
	}, func(r sharestate.Result) {
		if r.Err != nil && !q.s.hasPlantedBug(plantedSingleDeadLetter) {
			q.later(shareBackoff, q.sendDeadLetters)
			return
		}
		q.core.EndDeadLetters(d.First, d.Last, true)
		q.sendingDeadLetters = false
		q.act()
	})
}
