package simulation

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/broker/sharing/delivery"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/sharestate"
)

// This file checks share groups (I31 to I33). mayBeFinished and mayRedeliver have all exceptions.

const (
	plantedEarlyConfirmation = "acknowledgements are confirmed before they are stored"
	plantedSingleWrite       = "a failed write of delivery state counts as stored"
	plantedNoShareFence      = "a claim fences no earlier leader"
	plantedKeptQueue         = "delivery state is kept while another broker leads"
	plantedNoTruncationCheck = "delivery state is kept after a truncation"
	plantedSingleDeadLetter  = "dead letters are sent once"
	plantedPrunedSnapshots   = "pruning deletes the newest snapshots"
	plantedShortRenewal      = "a renewed lock expires early"
	plantedResetWithoutEpoch = "a reset stores no leader epoch"
	plantedUncountedExpiry   = "deleted records are passed without being counted"
)

// sharePartition is the history of one partition in the share group.
type sharePartition struct {
	*shareGroup
	tp                 topicref.TopicPartition
	key                sharestate.Key
	created, delivered bool
	resets             bool // an operator creates the state, by a reset to the end
	resetBegun         bool
	pollsFrom          time.Duration    // when members begin after that reset
	began              int64            // the highest offset at which delivery may have begun
	jobs               map[int64][]*job // an offset has several only after a loss of records
	// latestEnds are the log ends at which leaders have applied share.auto.offset.reset=latest.
	latestEnds []loadedEnd
	checked    int64 // checkUpdate has covered the offsets below
}

// job is the history of a record.
type job struct {
	entry
	deliveries                     int16
	deliveredIn                    int32 // the highest leader epoch of a delivery
	accepted, rejected, deadLetter bool
	confirmed                      *confirmation // of an acceptance or a rejection
}

type confirmation struct{ leaderEpoch, stateEpoch int32 }

type recordLock struct {
	member  string
	untilMs int64
}

func (p *sharePartition) job(e entry) *job {
	for _, j := range p.jobs[e.offset] {
		if j.value == e.value && j.epoch == e.epoch {
			return j
		}
	}
	j := &job{entry: e}
	p.jobs[e.offset] = append(p.jobs[e.offset], j)
	return j
}

func (p *sharePartition) history() *history { return p.s.history(p.s.incarnation(p.tp)) }

func (p *sharePartition) mayHaveLostState() bool {
	return p.s.history(p.s.incarnation(p.statePartition())).lossy
}

// mayRedeliver reports whether a record may be delivered although its acknowledgement is confirmed:
//
//   - by a leader that was replaced before the confirmation, and does not know yet
//   - after the partition has lost committed records, and its state was reset for that
//   - after __share_group_state has lost committed records
func (q *queue) mayRedeliver(c *confirmation) bool {
	return q.epoch < c.leaderEpoch || q.history().lossy && q.claimed.StateEpoch != c.stateEpoch || q.mayHaveLostState()
}

// mayBeFinished reports whether the group is done with a record, or need not get it. No loss of
// delivery state is a reason.
func (p *sharePartition) mayBeFinished(e entry) bool {
	j, h := p.job(e), p.history()
	if j.accepted || (j.rejected || j.deliveries >= p.rules.DeliveryLimit) && (j.deadLetter || !p.rules.DeadLetters) {
		return true
	}
	if m := p.s.modelOf(p.tp); m != nil && (e.tombstone || m.latest[e.key] != e.offset || m.records[e.offset].aborted) {
		return true // compaction may have removed it
	}
	precedes := func(end loadedEnd) bool { return e.offset < end.offset && e.epoch <= end.epoch }
	// An election can bring back a record that a later leader lacked, which delivered another in its place.
	replaced := func(other *job) bool { return h.lossy && other != j && other.deliveredIn >= e.epoch }
	return e.control || e.offset < h.deleted || slices.ContainsFunc(p.latestEnds, precedes) || slices.ContainsFunc(p.jobs[e.offset], replaced)
}

func (p *sharePartition) checkFinished(e entry) {
	if !p.mayBeFinished(e) {
		p.s.check(false, "I31: %s offset %d is finished, and neither accepted nor dead: %+v", p.tp, e.offset, *p.job(e))
	}
}

// checkUpdate checks the records that the start offset passes, before they are deleted or compacted.
// It leaves the offsets that may have had several records to converged.
func (q *queue) checkUpdate(u *sharestate.State) {
	q.checkLosses(u)
	for h, m := q.history(), q.s.modelOf(q.tp); q.checked < u.Start && !h.lossy; q.checked++ {
		if m != nil && q.checked < m.end() {
			q.checkFinished(m.records[q.checked].entry)
		} else if jobs := q.jobs[q.checked]; len(jobs) > 0 {
			q.checkFinished(jobs[0].entry)
		} else if m == nil {
			q.checkFinished(entry{offset: q.checked})
		}
	}
}

// checkLosses checks the counts of an update. A deleted record that was never delivered must count
// as expired. One that was delivered may have been accepted instead.
func (q *queue) checkLosses(u *sharestate.State) {
	h := q.history()
	dropped := u.Dead
	if q.rules.DeadLetters {
		dropped = 0
	}
	q.s.check(u.Dropped == dropped, "I31: %s: %d of %d dead records count as without a dead-letter topic", q, u.Dropped, u.Dead)
	if h.lossy || q.mayHaveLostState() {
		return // offsets may have been passed twice, or counts lost
	}
	if q.tp.Topic != jobsTopic {
		return // compaction and aborts finish offsets too, and the log start offset may move by itself
	}
	var undelivered int64
	for offset := q.began; offset < u.Start; offset++ {
		if !slices.ContainsFunc(q.jobs[offset], func(j *job) bool { return j.deliveries > 0 }) {
			undelivered++
		}
	}
	q.s.check(undelivered <= u.Expired && u.Expired <= h.deleted,
		"I31: %s: %d offsets count as expired, but %d were passed undelivered, and %d deleted", q, u.Expired, undelivered, h.deleted)
}

func (q *queue) noteLatest(end int64) {
	q.s.check(!q.delivered || q.mayHaveLostState() || !q.s.leadsNow(q.b.n, q.s.incarnation(q.tp)), "I31: %s: starts at the latest offset again", q)
	q.latestEnds = append(q.latestEnds, loadedEnd{end, q.epoch})
}

func (q *queue) noteTruncation(state *sharestate.State, epochEnd int64) {
	q.s.Done.QueuesReset++
	q.s.check(q.history().lossy, "I32: %s: no record was lost, but %+v is reset because its epoch ends at %d", q, *state, epochEnd)
}

func (q *queue) noteMissingState() {
	q.s.check(q.mayHaveLostState(), "I31: %s: the state is gone", q)
	if q.created {
		q.created = false
		q.planCreation()
	}
}

// noteAcquired checks an acquisition, and returns what the member finds in the response.
func (q *queue) noteAcquired(demand delivery.Request, ranges []sharestate.Range, entries []entry) (held []heldOffset) {
	s, model := q.s, q.s.modelOf(q.tp)
	s.w.tracef("%s: %s acquires %v", q, demand.Member, ranges)
	for _, r := range ranges {
		s.check(r.Count <= q.rules.DeliveryLimit, "I31: %s: %+v exceeds the delivery limit", q, r)
		for offset := r.First; offset <= r.Last; offset++ {
			if l := q.locks[offset]; l.untilMs > q.nowMs() {
				s.check(false, "I33: %s: %s acquires offset %d, which %s has until %d ms", q, demand.Member, offset, l.member, l.untilMs)
			}
			q.locks[offset], q.delivered = recordLock{demand.Member, q.nowMs() + q.rules.LockMs}, true
			h := heldOffset{offset: offset}
			if i := slices.IndexFunc(entries, func(e entry) bool { return e.offset == offset && !e.control }); i >= 0 {
				h.job = q.job(entries[i])
				h.job.deliveries, h.job.deliveredIn = h.job.deliveries+1, max(h.job.deliveredIn, q.epoch)
				if c := h.job.confirmed; c != nil && !q.mayRedeliver(c) {
					s.check(false, "I32: %s: delivers offset %d, whose acknowledgement was confirmed in epoch %d", q, offset, c.leaderEpoch)
				}
				if q.readCommitted && model != nil && offset < model.end() && model.records[offset].aborted {
					s.check(false, "I23: %s: delivers the aborted offset %d", q, offset)
				}
			}
			held = append(held, h)
		}
	}
	s.check(!demand.Strict || int64(len(held)) <= demand.MaxRecords, "I33: %s: %+v acquires %v", q, demand, ranges)
	return held
}

// noteAcknowledged is called when a leader has applied acknowledgements. It has ignored those below
// its start offset or the log's.
func (q *queue) noteAcknowledged(member string, acks []heldOffset, start int64) {
	for _, h := range acks {
		switch owner := q.locks[h.offset].member; {
		case h.offset < start:
			continue
		case owner != member:
			q.s.check(h.offset < q.history().deleted, "I33: %s: %s acknowledges offset %d, which %q has", q, member, h.offset, owner)
		case h.ack == delivery.Renew:
			q.locks[h.offset] = recordLock{member, q.nowMs() + q.rules.LockMs}
		default:
			delete(q.locks, h.offset)
		}
		if j := h.job; j != nil {
			j.accepted, j.rejected = j.accepted || h.ack == delivery.Accept, j.rejected || h.ack == delivery.Reject
		}
	}
}

func (q *queue) noteSessionEnd(member string) {
	maps.DeleteFunc(q.locks, func(_ int64, l recordLock) bool { return l.member == member })
}

func (q *queue) noteConfirmed(acks []heldOffset) {
	for _, h := range acks {
		if h.ack == delivery.Accept || h.ack == delivery.Reject {
			q.s.Done.Confirmed++
			h.job.confirmed = &confirmation{q.epoch, q.claimed.StateEpoch}
		}
	}
}

func (q *queue) noteDeadLetters(r sharestate.Range, originals []entry) {
	for _, e := range originals {
		if r.First <= e.offset && e.offset <= r.Last {
			q.s.Done.DeadLetters++
			q.job(e).deadLetter = true
		}
	}
}

// converged returns an error until the stored start offsets have passed all records. The rest of the
// cluster has converged.
func (g *shareGroup) converged() error {
	if g == nil {
		return nil
	}
	for _, p := range g.partitions {
		var stored *sharestate.State
		read := &sharestate.Operation{Action: sharestate.Read, Key: p.key}
		g.s.leaderFor(p.statePartition()).broker.serveShareState(read, func(r sharestate.Result) { stored = r.State })
		leader := g.s.leaderFor(p.tp).broker
		log, err := leader.read(leader.logs.Get(p.tp))
		if err != nil {
			return err
		}
		// A leader does not repeat the writes that the coordinator has confirmed and then lost.
		if q := leader.queues[p.tp]; p.mayHaveLostState() && q != nil && q.core != nil {
			stored = &sharestate.State{Start: q.core.Start()}
		}
		for _, e := range log.entries {
			if stored == nil || e.offset >= stored.Start {
				return fmt.Errorf("I31: %s offset %d is not finished: %+v", p.tp, e.offset, stored)
			}
			p.checkFinished(e)
		}
	}
	return g.s.broken
}
