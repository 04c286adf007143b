package simulation

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/sharing/sharestore"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/record"
)

// This file models the Store of package broker/sharing.

// shareDriver drives the share coordinator of one partition.
type shareDriver struct{ *sharestore.Core }

func (b *broker) newShareDriver() *shareDriver {
	g := b.n.s.shares
	leaderEpoch := func(key sharestate.Key) int32 {
		for _, p := range g.partitions {
			if m, known := b.metadata[p.tp]; known && p.key == key {
				return m.LeaderEpoch
			}
		}
		return sharestate.None
	}
	return &shareDriver{sharestore.NewCore(sharestore.Config{UpdatesPerSnapshot: g.updatesPerSnapshot, PruneRecords: g.pruneRecords, LeaderEpoch: leaderEpoch})}
}

func (k *shareDriver) load(nowMs int64, batches [][]byte) {
	l := sharestore.NewLoader(record.Limits{MaxDecompressed: 1 << 20})
	for _, b := range batches {
		l.Add(record.Entry(b))
	}
	l.Load(k.Core, nowMs)
}

func (k *shareDriver) applyOutput(s *shard) {
	n := s.b.n
	out, below := k.Take()
	n.s.check(len(out.Remarks) == 0, "I31: node %d, %s: %v", n.id, s.tp, out.Remarks)
	for _, a := range out.Appends {
		s.append(a)
	}
	for _, respond := range out.Answers {
		respond()
	}
	if below == 0 {
		return
	}
	n.later(n.s.w.between(0, shareBackoff), func() {
		if log := s.b.logs.Get(s.tp); log != nil && !s.b.failed && log.Flush() == nil && !s.deposed {
			if n.s.hasPlantedBug(plantedPrunedSnapshots) {
				below = log.HighWatermark()
			}
			n.s.Done.Prunes++
			n.s.deleteRecordsBelow(n, n.s.incarnation(s.tp), below)
		}
	})
}

func (p *sharePartition) statePartition() topicref.TopicPartition {
	return coordinatorPartition(sharestate.Topic, p.key.String())
}

func (b *broker) serveShareState(op *sharestate.Operation, reply func(sharestate.Result)) {
	s, err := b.coordinators.shardFor(sharestate.Topic, op.Key.String())
	if err != nil {
		reply(sharestate.Result{Err: err})
		return
	}
	s.applyEvent(func(nowMs int64) {
		s.driver.(*shareDriver).Do(nowMs, op, func(r sharestate.Result) {
			b.n.s.w.tracef("node %d: share action %d on %s with %v: %v, %v", b.n.id, op.Action, op.Key, op.State, r.State, r.Err)
			if errors.Is(r.Err, kerr.GroupIDNotFound) && !b.n.s.leadsNow(b.n, b.n.s.incarnation(s.tp)) {
				r.Err = kerr.NotCoordinator // stands for DoAsConfirmedLeader
			}
			reply(r)
		})
	})
}

func (b *broker) callShareCoordinator(p *sharePartition, action sharestate.Action, state sharestate.State, done func(sharestate.Result)) {
	var tags kmsg.Tags
	sharestate.PutOperations(&tags, []sharestate.Operation{{Action: action, Key: p.key, State: state}})
	b.callLeader(p.statePartition(), func(to *broker, reply func(sharestate.Result)) {
		ops, err := sharestate.Operations(&tags)
		must(err)
		to.serveShareState(&ops[0], reply)
	}, done)
}

var errNoShareResponse = errors.New("no response")

// callLeader calls done once. The leader of tp may serve the request twice, and after its timeout.
func (b *broker) callLeader(tp topicref.TopicPartition, serve func(*broker, func(sharestate.Result)), done func(sharestate.Result)) {
	s, ended, timeout := b.n.s, false, shareBackoff
	end := func(r sharestate.Result) {
		if !ended && !b.dead {
			ended = true
			done(r)
		}
	}
	if leader := b.metadata[tp].Leader; leader > 0 {
		n := s.nodes[leader-1]
		timeout = requestTimeout
		s.deliverBetweenNodes(b.n, n, func() {
			if to := n.broker; to.logs != nil && !to.failed {
				serve(to, func(r sharestate.Result) {
					if !to.dead && !to.failed {
						s.deliverBetweenNodes(n, b.n, func() { end(r) })
					}
				})
			}
		})
	}
	s.w.schedule(timeout, func() {
		if !ended {
			b.n.later(0, func() { end(sharestate.Result{Err: errNoShareResponse}) })
		}
	})
}
