package simulation

import (
	"slices"

	"barnabas/broker/commitlog"
	"barnabas/zkstate"
)

// This file recognises, from the state of a run, the faults of the product that are listed in
// testdata/known_failures.json. It only names the cause of a violation: the run still fails.

const (
	fenceAfterPowerLoss   = "fence after power loss"
	fenceBeforeFailedSync = "fence before a failed sync"
)

// strandedISR records that a fence left a partition's ISR with one member, which had lost its
// unsynced writes or had a failing disk.
type strandedISR struct {
	last, fenced *node
	cause        string
}

// noteISRChange is called for each change of a partition's state.
func (s *Sim) noteISRChange(in incarnation, before, now zkstate.PartitionState) {
	if slices.Equal(before.ISR, now.ISR) {
		return
	}
	h := s.history(in)
	h.stranded = strandedISR{}
	byController := now.LeaderEpoch > before.LeaderEpoch
	if len(now.ISR) != 1 || !slices.Contains(before.ISR, now.ISR[0]) || !byController {
		return
	}
	last := s.nodes[now.ISR[0]-1]
	i := slices.IndexFunc(s.nodes, func(n *node) bool { return n != last && n.up && n.fenced && slices.Contains(before.ISR, n.id) })
	serves := last.up && last.broker.epoch != 0 && !last.broker.failed
	switch {
	case i < 0 || !s.recoversFromPowerCut(last):
	case !serves && last.incompleteLogs[in] == tornTail:
		h.stranded = strandedISR{last, s.nodes[i], fenceAfterPowerLoss}
	case serves && s.w.now < last.diskFailsUntil:
		h.stranded = strandedISR{last, s.nodes[i], fenceBeforeFailedSync}
	}
}

// noteCauseOfShortLeader is called just before the check that a leader's log reaches the last
// committed record. If that check is going to be the run's first violation, it names the cause.
func (s *Sim) noteCauseOfShortLeader(n *node, in incarnation, log *commitlog.Log) {
	h := s.history(in)
	if s.broken != nil || log.EndOffset() >= h.end {
		return
	}
	if h.stranded.last != n || !n.lostWrites {
		return
	}
	a, _ := s.exists(in)
	if whole := h.stranded.fenced.broker.logOf(in.tp, a.ID); whole != nil && whole.EndOffset() >= h.end {
		s.knownCause = h.stranded.cause
	}
}
