package simulation

import (
	"fmt"
	"slices"
	"time"

	"barnabas/internal/base/topicref"
)

// A run with failure detection ends with links that break one after the other and stay broken.
// Every partition that Kafka would serve must then take writes.

const (
	// linksBreakWithin spreads the cuts, so that the first are acted on before the last are reported.
	linksBreakWithin = 2 * failureTimeout
	// writesResumeWithin allows each probing write to time out twice.
	writesResumeWithin = 3 * clientTimeout
)

// drawBrokenLinks returns the links between two racks, or of one broker, or links at random.
func (s *Sim) drawBrokenLinks() (links [][2]int32) {
	racks, victim, shape := int32(2+s.w.rand.IntN(2)), pick(s.w, s.nodes).id, s.w.rand.IntN(3)
	for _, a := range s.nodes {
		for _, b := range s.nodes[a.id:] {
			betweenRacks := (a.id%racks == victim%racks) != (b.id%racks == victim%racks)
			ofVictim := a.id == victim || b.id == victim
			if shape == 0 && betweenRacks || shape == 1 && ofVictim && s.w.chance(0.7) || s.w.chance(0.15*float64(shape)) {
				links = append(links, [2]int32{a.id, b.id})
			}
		}
	}
	return links
}

// kafkaCommits tells whether Kafka takes acks=all writes for a partition with a full ISR once the
// links are broken. Its leader stays, and needs the controller to remove a follower.
func (s *Sim) kafkaCommits(tp topicref.TopicPartition, controllerID int32, broken [][2]int32) bool {
	state := s.facts.states[s.statePath(tp.Topic, tp.Partition)]
	cut := func(id int32) bool {
		return slices.Contains(broken, [2]int32{min(id, state.Leader), max(id, state.Leader)})
	}
	left := len(slices.DeleteFunc(slices.Clone(state.ISR), cut))
	return left == len(state.ISR) || left >= int(s.logConfig.MinInsync) && !cut(controllerID)
}

// checkBrokenLinks breaks links in a cluster that has converged, checks the writes, and heals them.
func (s *Sim) checkBrokenLinks() error {
	broken, probe := s.drawBrokenLinks(), &producer{s: s, id: len(s.producers), acks: -1, to: map[incarnation]*partitionProducer{}}
	var served []incarnation
	for _, name := range s.writableTopics() {
		a, _, _ := s.topicNode(name)
		for p := range int32(len(a.Partitions)) {
			if tp := (topicref.TopicPartition{Topic: name, Partition: p}); s.kafkaCommits(tp, s.activeController().id, broken) {
				served = append(served, s.incarnation(tp))
			}
		}
	}
	for _, link := range broken {
		s.w.schedule(s.w.between(0, linksBreakWithin), func() {
			s.w.tracef("nodes %d and %d: cannot reach each other until the writes are checked", link[0], link[1])
			s.cut[link] = true
		})
	}
	defer clear(s.cut)
	if err := s.w.runUntil(s.w.now+linksBreakWithin+3*failureTimeout/2, s.checkStep); err != nil {
		return err
	}
	for _, in := range served {
		probe.writeTo(in)
	}
	s.Done.ServedThroughCuts += len(served)
	for deadline := s.w.now + writesResumeWithin; len(served) > 0; {
		if s.w.now >= deadline {
			return fmt.Errorf("H58: with the links %v broken, %s takes no write, but would in Kafka", broken, served[0].tp)
		}
		if err := s.w.runUntil(s.w.now+100*time.Millisecond, s.checkStep); err != nil {
			return err
		}
		served = slices.DeleteFunc(served, func(in incarnation) bool { return probe.to[in] == nil || probe.to[in].values == nil })
	}
	return nil
}
