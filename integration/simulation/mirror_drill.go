package simulation

import (
	"slices"
	"time"

	"barnabas/broker/partition"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
)

const drillMetadata = "drill"

// mayKeepMembers lets the group's stopped members count for a while, as those of Kafka Streams do.
func (s *site) mayKeepMembers() {
	if s.w.chance(0.3) {
		s.membersUntil = s.w.now + s.w.between(time.Second, 4*time.Second)
	}
}

// mayDrill sometimes tests clients on the copies, while those at the source go on. Their producers are
// killed with open transactions.
func (o *operator) mayDrill(s *site) {
	for n := 0; n < 2 && o.w.chance(0.3) && !o.a.faultsOver; n++ {
		o.drillCommand(s, mirrorstate.StartDrill)
		var tests []*topicClients
		for _, topic := range o.topics {
			if c := s.copies[topic]; c != nil && c.InDrill() && !o.ended {
				tests = append(tests, &topicClients{site: s, topic: topic, stay: 1, drill: true, started: map[incarnation]bool{}})
				o.run(tests[len(tests)-1])
			}
		}
		o.sleep(o.w.between(300*time.Millisecond, 2*time.Second))
		for _, c := range tests {
			// A commit without a response could still take effect after the drill.
			for slices.ContainsFunc(c.readers, func(r *groupReader) bool { return r.acked < r.attempted }) && o.retry() {
				o.doing = "waiting for the drill's last commit"
			}
			c.kill()
		}
		s.mayKeepMembers()
		o.drillCommand(s, mirrorstate.EndDrill)
		o.watch(s, o.w.between(0, time.Second))
	}
}

func (o *operator) drillCommand(s *site, verb mirrorstate.Verb) {
	for r := (*mirrorstate.Result)(nil); (r == nil || !r.Done) && len(s.copies) > 0 && o.retry(); {
		r = o.command(s, mirrorstate.Command{Verb: verb})
	}
}

// noteDrill is called when a drill starts or ends.
func (s *site) noteDrill(topic string, c *copyState) {
	if c.InDrill() {
		c.drillStarts = map[int32]int64{}
	}
	for _, in := range s.partitionsOf(topic) {
		if h := s.history(in); !c.InDrill() {
			s.allowRealignment(in, c.MinEpoch)
		} else if !h.realigning {
			c.drillStarts[in.tp.Partition] = h.end
		}
	}
	s.aimFault(topic, s.w.chance(0.2))
}

// checkDiscarded checks that a leader has none of a drill's batches, and all that was copied before (I29).
func (m *mirroring) checkDiscarded(l *partition.MirroredLeader) {
	in, discarded := m.incarnation(l.Log.TP()), l.Topic.Discarded
	c := m.copies[in.tp.Topic]
	if c == nil || c.ID != l.Topic.ID || discarded.To == 0 || l.Epoch < discarded.To {
		return
	}
	m.pair.done[discardedDrill] = true
	m.check(!slices.ContainsFunc(l.Log.Epochs(), func(e commitlog.EpochStart) bool { return discarded.Has(e.Epoch) }),
		"I29: node %d leads %s with the records of a drill", m.b.n.id, in.tp)
	if start := c.drillStarts[in.tp.Partition]; l.Epoch == c.MinEpoch && len(c.realigned) == 0 && !m.unclean && m.Done.Losses == 0 && !m.hasLost(m.history(in)) {
		m.check(l.Log.EndOffset() >= start, "I29: node %d truncates %s to %d, and the drill began at %d", m.b.n.id, in.tp, l.Log.EndOffset(), start)
	}
}
