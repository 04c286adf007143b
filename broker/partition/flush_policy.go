package partition

import (
	"slices"
	"sync"

	"barnabas/internal/storage/commitlog"
)

// This file protects against the data loss that KIP-966 calls "last replica standing" (hazard H20).
//
// Kafka acknowledges from the page cache and trusts replication. When all followers of a partition
// have left the ISR, there is no replication left: the leader alone holds what it acknowledges, and
// a power failure loses what it had not flushed. Then it returns, still the only member of the ISR,
// leads with a shorter log, and the followers truncate theirs to match. Committed records are gone
// from everywhere.
//
// So, with FlushThinISR, a leader
//
//   - flushes its log before it requests an ISR of only itself. Everything that the larger ISR
//     committed is then on its disk before the controller can rely on it alone
//   - from that request on, and while it is the only ISR member, advances the high watermark only
//     over flushed records. Other goroutines flush, one at a time per partition, and each flush
//     covers all earlier appends. acks=all responses and consumers wait for the flush; acks=1 does
//     not
//
// Replicas that a reassignment is adding do not count as other members: cancelling it deletes them
// at once, even if the power failure of the remaining member has not been noticed yet. For the same
// reason followers flush as under FlushAlways while their leader is such a replica.
//
// A topic with a single replica is not flushed, because its owner chose that level of durability.
// A cluster of one broker leaves no such choice: see lone_broker.go.
// flush_record.go tells the next process which replicas were flushed.
//
// FlushAlways does the same in every ISR and for topics of one replica, and a follower flushes what
// it was sent before its next fetch tells the leader that it has it. Then the power failure of all
// replicas at once loses nothing that was committed (hazard H21), at the cost of one flush per
// follower fetch and one per group of appends at the leader.

// commitsFlushedOnly reports whether this leader commits only records that it has flushed.
func (c *core) commitsFlushedOnly() bool {
	if c.role != roleLeader {
		return false
	}
	return c.flush == FlushAlways || c.flushRecorded || (c.flush == FlushThinISR && len(c.remotes) > 0 && c.mayBeOnlyISRMember())
}

// mayBeOnlyISRMember reports whether the committed or the proposed ISR has no follower to rely on
// (see reliable). The proposed ISR counts because the controller may have applied it before the
// leader gets the response.
func (c *core) mayBeOnlyISRMember() bool {
	return !slices.ContainsFunc(c.isr, c.isOtherNonAddingReplica) || c.shrinksToLeaderOnly()
}

// shrinksToLeaderOnly reports whether a shrink is in flight that leaves no reliable follower.
func (c *core) shrinksToLeaderOnly() bool {
	f := c.inFlight
	shrinks := f != nil && f.adds == None && !f.keepsISR
	return shrinks && !slices.ContainsFunc(f.want, func(m ISRMember) bool { return c.isOtherNonAddingReplica(m.ID) })
}

// isOtherNonAddingReplica reports whether id is another replica that would remain if a reassignment
// were cancelled.
func (c *core) isOtherNonAddingReplica(id int32) bool {
	return id != c.self && !slices.Contains(c.adding, id)
}

// flushesAsFollower reports whether this follower must flush records before it acknowledges them
// with a fetch. A follower is not told of ISR changes, so it assumes that it is the leader's last
// follower.
func (c *core) flushesAsFollower() bool {
	return c.flush == FlushAlways || c.flush == FlushThinISR && slices.Contains(c.adding, c.leader)
}

// wantsFlush reports whether unflushed records hold the high watermark back.
func (c *core) wantsFlush(end int64) bool { return c.commitsFlushedOnly() && c.durable.Offset < end }

// recordFlush records that the log is on disk up to the position at. The flush must have begun in
// this leader epoch.
func (c *core) recordFlush(at commitlog.Position) {
	if at.Offset > c.durable.Offset {
		c.durable = at
	}
}

// flushThenSubmit queues the partition for a flush. The ISR change after, if not nil, is submitted
// once the log is flushed.
func (p *Partition) flushThenSubmit(after *ISRChange) {
	p.flush.Lock()
	if after != nil {
		p.flush.after = after
	}
	queued := p.flush.queued
	p.flush.queued, p.flush.wanted = true, true
	p.flush.Unlock()
	if !queued {
		p.m.flusherOf(p).add(p)
	}
}

// flushNow performs the partition's queued flush. One that is requested meanwhile is queued only
// afterwards: a log's flushes run one at a time, so a busy partition would occupy all flushers.
func (p *Partition) flushNow() {
	p.flush.Lock()
	after := p.flush.after
	p.flush.after, p.flush.wanted = nil, false
	p.flush.Unlock()

	p.flushAndCommit(after)

	p.flush.Lock()
	again := p.flush.wanted
	p.flush.queued = again
	p.flush.Unlock()
	if again {
		p.m.flusherOf(p).add(p)
	}
}

// flushAndCommit flushes the log, advances the high watermark and submits the ISR change after, if
// not nil. No lock of the partition is held over the flush.
func (p *Partition) flushAndCommit(after *ISRChange) {
	p.role.RLock()
	log, err := p.localLog(None, true)
	epoch := p.state.leaderEpoch
	p.role.RUnlock()
	if err != nil {
		return
	}
	at := log.EndPosition()
	if err := log.Flush(); err != nil {
		if now := p.Log(); now != nil && now != log {
			p.flushThenSubmit(after) // the replica was moved to another directory meanwhile
			return
		}
		p.m.cfg.Log.WithField("partition", p.tp.String()).WithError(err).Error("Cannot flush the log of the only in-sync replica")
		return
	}
	if p.m.cfg.Flush == FlushThinISR {
		p.producers.Wake() // a lone broker's producers wait for the flush, not for the high watermark
	}

	p.role.RLock()
	if p.role.dead == nil && p.role.log != log {
		p.role.RUnlock()
		p.flushThenSubmit(after)
		return
	}
	if p.role.dead != nil || p.state.role != roleLeader || p.state.leaderEpoch != epoch {
		p.role.RUnlock()
		return
	}
	minISR := p.minISR()
	p.state.Lock()
	p.state.recordFlush(at)
	s := actions{highWatermark: p.state.maybeRaiseHighWatermark(p.m.cfg.Now(), log.EndPosition(), minISR)}
	p.applyStep(log, &s)
	p.state.Unlock()
	p.role.RUnlock()
	p.performActions(s)
	if after != nil {
		p.submit(after)
	}
}

// replicasWithoutAdding counts a partition's replicas, except those that a reassignment is adding.
// A single-replica partition is thus still treated as one until an added replica has caught up.
func replicasWithoutAdding(o *LeaderAndISRPartition) int {
	n := 0
	for _, id := range o.Replicas {
		if !slices.Contains(o.Adding, id) {
			n++
		}
	}
	return n
}

// flushersPerDir bounds the goroutines that flush the logs of one directory. A request waits for the
// syncs of all its partitions, which a file system can commit together. The directory's permits
// (num.io.threads) bound the threads.
const flushersPerDir = 64

// flusher is a queue of partitions. Its goroutines exist only while there is something to flush.
type flusher struct {
	mu    sync.Mutex
	queue []*Partition
	// limit is 0 before start and after stop, and in a Driven, whose caller takes from the queue.
	limit, running int
	wg             sync.WaitGroup
}

func (f *flusher) start() { f.limit = flushersPerDir }

func (f *flusher) add(p *Partition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.queue = append(f.queue, p)
	if f.running < f.limit {
		f.running++
		f.wg.Go(f.run)
	}
}

func (f *flusher) run() {
	f.mu.Lock()
	for len(f.queue) > 0 && f.limit > 0 {
		p := f.queue[0]
		f.queue = f.queue[1:]
		f.mu.Unlock()
		p.flushNow()
		f.mu.Lock()
	}
	f.running--
	f.mu.Unlock()
}

func (f *flusher) stop() {
	f.mu.Lock()
	f.limit = 0
	f.mu.Unlock()
	f.wg.Wait()
}
