package simulation

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/commitlog"
	"barnabas/controller"
	"barnabas/zkstate"
)

// This file recognises, from the state of a run, the faults of the product that are listed in
// testdata/known_failures.json. It only names the cause of a violation: the run still fails.

const (
	fenceAfterPowerLoss   = "fence after power loss"
	fenceBeforeFailedSync = "fence before a failed sync"
	replicaStaysOffline   = "replica stays offline after a full disk"
	lostLogOnAFullDisk    = "lost log on a full disk"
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
	h.stranded, h.lostLogUnnamedAt = strandedISR{}, nil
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

// noteUnnamedLostLogs is called after a LeaderAndIsr request. It looks for lost logs that a full
// disk kept the broker from creating anew, and that the request did not name.
func (b *broker) noteUnnamedLostLogs() {
	if !b.wasFull || b.failed {
		return
	}
	for in, why := range b.n.incompleteLogs {
		if why == lostFiles && b.logs.Get(commitlog.TopicPartition(in.tp)) == nil && slices.Contains(b.n.s.stateOf(in).ISR, b.n.id) {
			b.n.s.history(in).lostLogUnnamedAt = b.n
		}
	}
}

// noteCauseOfShortLeader is called just before the check that a leader's log reaches the last
// committed record. If that check is going to be the run's first violation, it names the cause.
func (s *Sim) noteCauseOfShortLeader(n *node, in incarnation, log *commitlog.Log) {
	h := s.history(in)
	if s.broken != nil || log.EndOffset() >= h.end {
		return
	}
	if h.lostLogUnnamedAt == n && log.EndOffset() == 0 {
		s.knownCause = lostLogOnAFullDisk
	}
	if h.stranded.last != n || !n.lostWrites {
		return
	}
	a, _ := s.exists(in)
	if whole := h.stranded.fenced.broker.logOf(in.tp, a.ID); whole != nil && whole.EndOffset() >= h.end {
		s.knownCause = h.stranded.cause
	}
}

// noteOfflineReplicas follows the LeaderAndIsr responses that a controller gets from one broker.
func (l *controlQueue) noteOfflineReplicas(resp kmsg.Response) {
	r, ok := resp.(*kmsg.LeaderAndISRResponse)
	if !ok {
		return
	}
	for _, p := range r.Partitions {
		tp := controller.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		_, offline := l.offline[tp]
		switch {
		case p.ErrorCode == 0:
			delete(l.offline, tp)
		case p.ErrorCode == kerr.KafkaStorageError.Code, offline && p.ErrorCode == kerr.StaleControllerEpoch.Code:
			l.offline[tp] = p.ErrorCode
		}
	}
}

// unconverged is the error for a partition that has not converged, or with a partition of -1, for
// a topic that has not been deleted.
type unconverged struct {
	error
	tp controller.TopicPartition
}

// noteCauseOfNoConvergence looks for a replica of the partition that the controller last heard of
// as offline, although its broker has since responded that it has the current leader epoch.
func (s *Sim) noteCauseOfNoConvergence(err error) {
	var u unconverged
	c := s.activeController()
	if !errors.As(err, &u) || c == nil {
		return
	}
	for id, l := range c.queues {
		for tp, code := range l.offline {
			concerned := tp == u.tp || u.tp.Partition < 0 && tp.Topic == u.tp.Topic
			if concerned && code == kerr.StaleControllerEpoch.Code && s.nodes[id-1].broker.wasFull {
				s.knownCause = replicaStaysOffline
			}
		}
	}
}
