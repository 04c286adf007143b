package sharing

import (
	"fmt"

	"github.com/sirupsen/logrus"

	"barnabas/internal/protocol/sharestate"
)

// The things that a queue retries.
const (
	stateProblem = iota
	readProblem
	deadLetterProblem
	problemKinds
)

// problem is a failure that has lasted since the last success.
type problem struct {
	text    string
	sinceMs int64
	logged  bool
}

// oldestRecord is the unfinished record at a queue's start offset.
type oldestRecord struct {
	offset  int64
	sinceMs int64 // when it became the oldest
}

// lateAcknowledgements has the times of the first and the last acknowledgement that was refused, since
// the last valid one, because the member no longer had the lock. Both are 0 if there is none.
type lateAcknowledgements struct{ firstMs, lastMs int64 }

// add records a late acknowledgement at nowMs.
func (l *lateAcknowledgements) add(nowMs int64) {
	if l.firstMs == 0 {
		l.firstMs = nowMs
	}
	l.lastMs = nowMs
}

// trackOldestRecord notes the time at which the start offset has reached a new unfinished record, so
// that the status can say how long that has stalled. Once no record is unfinished, it forgets the late
// acknowledgements instead. The caller holds mu.
func (q *queue) trackOldestRecord() {
	switch {
	case q.core.Pending() == 0:
		q.late = lateAcknowledgements{}
	case q.oldest.offset != q.core.Start():
		q.oldest = oldestRecord{offset: q.core.Start(), sinceMs: q.nowMs()}
	}
}

// logProblemAfterMs is longer than an ordinary failover.
const logProblemAfterMs = 20_000

// logger returns the broker's log with the queue's group and partition as fields.
func (q *queue) logger() *logrus.Entry {
	return q.cfg.Log.WithFields(logrus.Fields{"group": q.key.Group, "partition": q.replica.TP().String()})
}

// report records the outcome of an attempt of one kind, for the queue's status. A nil err clears the
// problem. A failure is logged once, when it has lasted for logProblemAfterMs. what says what has
// failed, such as "cannot load its state". The caller holds mu.
func (q *queue) report(kind int, what string, err error) {
	p := &q.problems[kind]
	if err == nil {
		*p = problem{}
		return
	}
	if p.text == "" {
		p.sinceMs = q.nowMs()
	}
	p.text = fmt.Sprintf("%s: %v", what, err)
	if !p.logged && q.nowMs()-p.sinceMs > logProblemAfterMs {
		p.logged = true
		q.logger().WithError(err).Warnf("The share group %s; retrying", what)
	}
}

// describe adds what only the queue in memory knows to a status that already has the log's offsets:
// its first problem, its waiting fetches, its idle time, and its unfinished records.
func (q *queue) describe(s *sharestate.Status) {
	q.mu.Lock()
	defer q.mu.Unlock()
	nowMs := q.nowMs()
	for _, p := range q.problems {
		if p.text != "" {
			s.Problem = p.text
			s.ProblemMs = nowMs - p.sinceMs
			break
		}
	}
	s.Fetches = q.waitingFetches()
	s.IdleMs = max(0, nowMs-q.lastUsedMs()) // that may be later than nowMs
	s.Loaded = q.core != nil
	if !s.Loaded {
		return
	}
	s.InMemory = &sharestate.InMemory{StateEpoch: q.claimed.StateEpoch, Expired: q.core.Expired(s.LogStart)}
	if q.core.Pending() == 0 {
		return
	}
	s.InFlight, s.Holder = q.core.InFlight()
	s.WindowFull = q.isAtLockLimit()
	s.StalledMs = nowMs - q.oldest.sinceMs
	s.LateMs = q.late.lastMs - q.late.firstMs
}
