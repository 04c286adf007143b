package partition

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/storage/commitlog"
)

// This file changes the roles of many replicas at once, together with their fetchers.

// transition is the role change of one partition in a LeaderAndIsr request.
type transition struct {
	p              *Partition
	request        *LeaderAndISRPartition
	out            *PartitionError
	leader         Endpoint // the leader to follow
	leaderNotAlive bool     // there is no live leader to follow
	resigns        bool     // the replica stops leading all the same
	step           *step    // changes the role
}

func (t transition) changedRole() bool { return t.out.Err == nil && (!t.leaderNotAlive || t.resigns) }

// mustResignForElection reports whether this replica leads, and is about to report its log for an
// election. If it went on committing records, a follower's later report would look more complete.
func (p *Partition) mustResignForElection(o *LeaderAndISRPartition) bool {
	return o.Leader == None && o.controllerComparesLogs && o.doubt == logreport.None && len(o.Replicas) > 1 && p.leadership.Load() != 0
}

// runTransitions runs do for each transition, several at a time. It returns the transitions for
// which do has returned, and delays the others.
func (m *Manager) runTransitions(ts []transition, do func(*transition) error) (done []transition) {
	steps := make([]*step, 0, len(ts))
	for i := range ts {
		t := &ts[i]
		t.step = &step{run: func() error { return do(t) }}
		if m.driven == nil || !m.driven.hangs(t.p.tp) {
			steps = append(steps, t.step)
		}
	}
	m.runSteps(steps, maxConcurrentTransitions)
	var hung []transition
	for _, t := range ts {
		if t.step.done.Load() {
			done = append(done, t)
		} else {
			hung = append(hung, t)
		}
	}
	m.delay(hung)
	return done
}

// recordErrors records how role changes ended, and takes replicas with a storage error offline.
func (m *Manager) recordErrors(ts []transition) {
	for _, t := range ts {
		err := t.step.err
		t.out.Err = err
		if errors.Is(err, kerr.KafkaStorageError) {
			m.cfg.Log.WithField("partition", t.p.tp.String()).WithError(err).Error("The replica is offline")
			m.takeOffline([]*Partition{t.p})
			m.markTiered(t.p.tp, err)
			if errors.Is(err, errIncompleteLog) {
				m.markIncomplete(t.p.tp, t.request.LeaderEpoch)
			}
			if commitlog.IsDamage(err) {
				m.markDamaged(t.p.tp)
			}
		}
	}
}

// makeLeaders stops the fetchers of the given replicas and makes them leaders. It returns the
// transitions that are not delayed.
func (m *Manager) makeLeaders(ts []transition) []transition {
	if len(ts) == 0 {
		return nil
	}
	m.fetchers.Remove(topicPartitions(ts))
	ts = m.runTransitions(ts, func(t *transition) error { return t.p.becomeLeader(t.request) })
	m.startLeading(ts)
	return ts
}

func (m *Manager) startLeading(ts []transition) {
	if len(ts) == 0 {
		return
	}
	m.recordErrors(ts)
	m.newEpochs.begin(m.cfg.Now(), ts)
	m.wakeAll(replicasOf(ts))
}

// makeFollowers changes the roles first, so that clients can no longer append, and then starts
// fetching. A partition whose leader is not alive keeps its state, unless it resigns; only its log
// is created, so that its high watermark stays in the checkpoint (KAFKA-1647). It returns the
// transitions that are not delayed.
func (m *Manager) makeFollowers(ts []transition) []transition {
	ts = m.runTransitions(ts, func(t *transition) error {
		if t.resigns {
			return t.p.becomeFollower(t.request)
		}
		if t.leaderNotAlive {
			return t.p.makeLog(t.request)
		}
		if err := t.p.becomeFollower(t.request); err != nil {
			return err
		}
		// FollowerState flushes the log if needed. Calling it here flushes several logs at a time;
		// the fetchers would flush them one by one.
		if _, err := t.p.FollowerState(t.request.LeaderEpoch); !errors.Is(err, ErrPaused) {
			return err
		}
		return nil
	})
	m.startFollowing(ts)
	return ts
}

// startFollowing stops the old fetchers, wakes the waiting requests and starts fetching.
func (m *Manager) startFollowing(ts []transition) {
	if len(ts) == 0 {
		return
	}
	m.recordErrors(ts)
	m.logWithoutLiveLeader(ts)
	follow := slices.DeleteFunc(slices.Clone(ts), func(t transition) bool { return !t.changedRole() })
	m.fetchers.Remove(topicPartitions(follow))
	m.wakeAll(replicasOf(follow))
	from := make([]FetchFrom, 0, len(follow))
	for _, t := range follow {
		if !t.leaderNotAlive && (!m.stopping.Load() || slices.Contains(t.request.ISR, m.cfg.BrokerID)) {
			from = append(from, FetchFrom{Partition: t.p, TopicID: t.request.TopicID, Leader: t.leader, LeaderEpoch: t.request.LeaderEpoch})
		}
	}
	if !m.requests.closed {
		m.fetchers.Add(from)
	}
}

// wakeAll wakes the waiting requests of some replicas. A fetch that completes reads from the disk.
func (m *Manager) wakeAll(ps []*Partition) { m.forEach(ps, (*Partition).wakeAll) }

func replicasOf(ts []transition) []*Partition {
	ps := make([]*Partition, len(ts))
	for i, t := range ts {
		ps[i] = t.p
	}
	return ps
}

func topicPartitions(ts []transition) []topicref.TopicPartition {
	tps := make([]topicref.TopicPartition, len(ts))
	for i, t := range ts {
		tps[i] = t.p.tp
	}
	return tps
}

func (m *Manager) notifyRoles(leaders, followers []transition) {
	if m.cfg.OnRoles == nil {
		return
	}
	var roles []Role
	for _, t := range slices.Concat(leaders, followers) {
		if t.changedRole() {
			roles = append(roles, Role{TP: t.p.tp, Leader: t.request.Leader == m.cfg.BrokerID, LeaderEpoch: t.request.LeaderEpoch})
		}
	}
	if len(roles) > 0 {
		m.cfg.OnRoles(roles)
	}
}

// announceRoles tells the movers, the log, the doubts and OnRoles of completed role changes.
func (m *Manager) announceRoles(leaders, followers []transition) {
	m.resumeMoves(leaders)
	m.resumeMoves(followers)
	m.reportRoles(leaders, followers)
	m.updateAndSaveDoubts(func(d *lossDoubts) { d.dropAccepted(slices.Concat(leaders, followers)) })
	m.notifyRoles(leaders, followers)
}
