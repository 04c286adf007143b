package sharing

import (
	"fmt"

	"github.com/sirupsen/logrus"

	"barnabas/internal/sharestate"
)

// The things that a queue retries.
const (
	stateProblem = iota
	readProblem
	deadLetterProblem
)

// problem is a failure that has lasted since the last success.
type problem struct {
	text    string
	sinceMs int64
	logged  bool
}

// logProblemAfterMs is longer than an ordinary failover.
const logProblemAfterMs = 20_000

func (q *queue) logger() *logrus.Entry {
	return q.cfg.Log.WithFields(logrus.Fields{"group": q.key.Group, "partition": q.replica.TP().String()})
}

// report records the outcome of an attempt. The caller holds mu.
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

func (q *queue) describe(s *sharestate.Status) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range q.problems {
		if p.text != "" && s.Problem == "" {
			s.Problem, s.ProblemMs = p.text, q.nowMs()-p.sinceMs
		}
	}
	s.Fetches = len(q.line)
	s.IdleMs = 0
	if s.Fetches == 0 {
		s.IdleMs = q.nowMs() - q.usedMs.Load()
	}
	if q.core != nil {
		s.InMemory = &sharestate.InMemory{StateEpoch: q.claimed.StateEpoch, Expired: q.core.Expired(s.LogStart)}
	}
	if s.Loaded = q.core != nil; s.Loaded && q.core.Pending() > 0 {
		s.LateMs = q.late.lastMs - q.late.firstMs
		s.InFlight, s.Holder = q.core.InFlight()
		s.WindowFull, s.StalledMs = q.core.Pending() >= q.rules().MaxLocks, q.nowMs()-q.oldest.sinceMs
	}
}
