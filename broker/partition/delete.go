package partition

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/purgatory"
	"barnabas/internal/base/topicref"
)

// DeleteToHighWatermark is the DeleteRecords offset that deletes all committed records.
const DeleteToHighWatermark = int64(-1)

// DeleteRecords advances the log start offsets of the given partitions. It responds when every live
// replica has done the same, or with REQUEST_TIMED_OUT. Followers get the new offset in a fetch
// response, and report their own log start offset in the next fetch.
//
// Errors: OFFSET_OUT_OF_RANGE beyond the high watermark or below -1, POLICY_VIOLATION when
// cleanup.policy lacks delete, INVALID_TOPIC_EXCEPTION for internal and mirrored topics,
// NOT_LEADER_OR_FOLLOWER, UNKNOWN_TOPIC_OR_PARTITION, KAFKA_STORAGE_ERROR. done is called exactly once.
func (m *Manager) DeleteRecords(
	offsets map[topicref.TopicPartition]int64, timeout time.Duration,
	done func(map[topicref.TopicPartition]DeleteRecordsResult),
) {
	w := &deleteWait{results: make(map[topicref.TopicPartition]DeleteRecordsResult, len(offsets)), done: done}
	var lists []*purgatory.List
	for tp, offset := range offsets {
		p, wanted, low, err := m.deleteOne(tp, offset)
		w.results[tp] = DeleteRecordsResult{LowWatermark: low, Err: err}
		if err == nil {
			p.reviewLimit()
		}
		if err == nil && low < wanted {
			w.pending = append(w.pending, pendingDelete{p: p, wanted: wanted})
			lists = append(lists, &p.deletes)
		}
	}
	w.left = len(w.pending)
	if w.left == 0 {
		done(w.results)
		return
	}
	m.waiting.deletes.Park(w, &w.Wait, timeout, lists...)
}

// deleteOne moves the leader's log start.
func (m *Manager) deleteOne(tp topicref.TopicPartition, offset int64) (p *Partition, wanted, low int64, err error) {
	if topicref.OfBrokers(tp.Topic) && !topicref.Lookup(tp.Topic).Pruned {
		return nil, None, None, fmt.Errorf("cannot delete records of internal topic %s: %w", tp.Topic, kerr.InvalidTopicException)
	}
	if p, err = m.hostedPartition(tp); err != nil {
		return nil, None, None, err
	}
	p.io.RLock()
	defer p.io.RUnlock()
	log, err := p.localLog(None, true)
	if err != nil {
		return nil, None, None, err
	}
	if err := p.role.mirrorRules.checkDeletion(p.state.leaderEpoch); err != nil {
		return nil, None, None, err
	}
	if !log.Config().CleanupDelete {
		return nil, None, None, kerr.PolicyViolation
	}
	if offset == DeleteToHighWatermark {
		offset = log.HighWatermark()
	}
	if offset < 0 || offset > log.HighWatermark() {
		return nil, None, None, kerr.OffsetOutOfRange
	}
	if _, err := log.AdvanceStartOffset(offset, "client record deletion"); err != nil {
		return nil, None, None, err
	}
	p.state.Lock()
	defer p.state.Unlock()
	return p, offset, p.state.lowWatermark(log.StartOffset()), nil
}

// deleteWait is a DeleteRecords that waits for followers.
type deleteWait struct {
	purgatory.Wait
	results map[topicref.TopicPartition]DeleteRecordsResult
	pending []pendingDelete // in the order of the lists given to Park
	left    int             // how many of pending are not completed
	done    func(map[topicref.TopicPartition]DeleteRecordsResult)
}

type pendingDelete struct {
	p         *Partition
	wanted    int64
	completed bool
}

// TryComplete implements purgatory.Operation.
func (w *deleteWait) TryComplete(place int) bool {
	if place != purgatory.Everywhere {
		w.checkLowWatermark(&w.pending[place])
		return w.left == 0
	}
	for i := range w.pending {
		w.checkLowWatermark(&w.pending[i])
	}
	return w.left == 0
}

func (w *deleteWait) checkLowWatermark(d *pendingDelete) {
	if d.completed {
		return
	}
	low, err := d.p.lowWatermark()
	w.results[d.p.tp] = DeleteRecordsResult{LowWatermark: low, Err: err}
	if err != nil || low >= d.wanted {
		d.completed = true
		w.left--
	}
}

// Complete implements purgatory.Operation.
func (w *deleteWait) Complete(expired bool) {
	for i := range w.pending {
		if d := &w.pending[i]; expired && !d.completed {
			w.results[d.p.tp] = DeleteRecordsResult{LowWatermark: w.results[d.p.tp].LowWatermark, Err: kerr.RequestTimedOut}
		}
	}
	w.done(w.results)
}

func (p *Partition) lowWatermark() (int64, error) {
	p.role.RLock()
	defer p.role.RUnlock()
	log, err := p.localLog(None, true)
	if err != nil {
		return None, err
	}
	p.state.Lock()
	defer p.state.Unlock()
	return p.state.lowWatermark(log.StartOffset()), nil
}
