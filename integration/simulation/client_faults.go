package simulation

import (
	"fmt"
	"slices"
	"time"

	"barnabas/internal/base/topicref"
)

// mustLoseNoRecords reports whether groups, transactions or a keyModel depend on a topic, which
// therefore must lose no records.
func mustLoseNoRecords(topic string) bool {
	switch topic {
	case offsetsTopic, transactionTopic, inputTopic, outputTopic, tableTopic, ledgerTopic:
		return true
	}
	return isShareGroupTopic(topic)
}

// writableTopics returns the topics that the plain producers write to.
func (s *Sim) writableTopics() []string {
	return slices.DeleteFunc(s.topicNames(), func(name string) bool {
		return mustLoseNoRecords(name) && name != inputTopic && name != tableTopic || name == eventsTopic
	})
}

// createGroups creates the consumer groups of this run and their topics.
func (s *Sim) createGroups() {
	plain, transforms := s.w.chance(0.6), s.w.chance(0.6)
	if s.only.groups != nil {
		plain, transforms = s.only.groups.plain, s.only.groups.transforms
	}
	if !plain && !transforms {
		return
	}
	for _, topic := range []string{offsetsTopic, transactionTopic, inputTopic, outputTopic} {
		if s.only.shortTopics && topicref.OfCoordinator(topic) {
			s.writeShortTopic(topic)
		} else {
			s.writeTopic(topic, durablePartitions)
		}
	}
	if plain {
		c := s.newGroup("readers")
		for i := range 3 {
			m := &member{s: s, group: c}
			if i == 0 {
				name := "static"
				m.instance = &name
			}
			c.members = append(c.members, m)
		}
	}
	if transforms {
		c := s.newGroup("transformers")
		for i := range 2 {
			m := &member{s: s, group: c}
			m.t = &transformer{m: m, id: fmt.Sprintf("id%d", i)}
			c.members = append(c.members, m)
		}
	}
	for _, c := range s.groups {
		for _, m := range c.members {
			m.begin()
		}
	}
}

func (s *Sim) newGroup(name string) *consumerGroup {
	c := &consumerGroup{s: s, name: name, topic: inputTopic, offsets: newOffsetHistory(s, name)}
	s.groups = append(s.groups, c)
	return c
}

// newMemberIDSuffix returns the unique part of a new member id.
func (s *Sim) newMemberIDSuffix() string {
	s.lastMemberID++
	return fmt.Sprint(s.lastMemberID)
}

// allocateProducerID allocates a producer id from a counter. The product allocates them through
// ZooKeeper.
func (s *Sim) allocateProducerID() int64 {
	if s.lastProducerID > 0 && s.hasPlantedBug("producer ids are given twice") {
		return s.lastProducerID
	}
	s.lastProducerID++
	return s.lastProducerID
}

// planClientFault schedules faults of group members until the fault phase ends.
func (s *Sim) planClientFault() {
	clientFaults := []faultKind{leaveGroup, killMember, pauseMember, replaceWithZombie}
	if len(s.groups) == 0 {
		return
	}
	s.w.schedule(s.w.between(500*time.Millisecond, 4*time.Second), func() {
		if !s.faultsOver {
			clientFault := pick(s.w, clientFaults)
			s.runUnlessDropped(func() { s.inject(clientFault, nil) })
			s.planClientFault()
		}
	})
}

// someMember returns a random member from all groups.
func (s *Sim) someMember() *member {
	var all []*member
	for _, c := range s.groups {
		all = append(all, c.members...)
	}
	return pick(s.w, all)
}

// leaveGroup makes a member leave and rejoin later.
func (s *Sim) leaveGroup(*node) restriction {
	m := s.someMember()
	if m.gone {
		return noTarget
	}
	s.w.tracef("%s leaves %s", m, m.group.name)
	m.end(true)
	return permitted
}

// killMember kills a client process. A transactional client may leave its transaction open.
func (s *Sim) killMember(*node) restriction {
	m := s.someMember()
	wasGone := m.gone
	m.end(false)
	if m.t != nil {
		m.t.forget()
	}
	if wasGone {
		return noTarget
	}
	s.w.tracef("%s of %s dies", m, m.group.name)
	s.tookEffectWhile(killMember, func() bool { return m.gone && !m.wasReplaced })
	return permitted
}

// pauseMember pauses a client process, usually for longer than its session timeout.
func (s *Sim) pauseMember(*node) restriction {
	m := s.someMember()
	if m.gone || !m.sleep(s.w.between(500*time.Millisecond, 4*time.Second)) {
		return noTarget
	}
	return permitted
}

// replaceWithZombie pauses a transactional client and starts a replacement. The old process resumes
// later and continues its open transaction as a zombie.
func (s *Sim) replaceWithZombie(*node) restriction {
	m := s.someMember()
	if m.gone || m.t == nil {
		return noTarget
	}
	m.wasReplaced = true
	m.sleep(s.w.between(200*time.Millisecond, 3*time.Second))
	s.w.schedule(4*time.Second, func() { m.end(true) })
	i := slices.Index(m.group.members, m)
	next := &member{s: s, group: m.group, instance: m.instance}
	next.t = &transformer{m: next, id: m.t.id}
	m.group.members[i] = next
	next.begin()
	return permitted
}

// clientsConverged returns an error if a group or a transaction has not converged.
func (s *Sim) clientsConverged() error {
	for _, c := range s.groups {
		if err := c.settled(); err != nil {
			return err
		}
	}
	if len(s.groups) > 0 && s.groups[len(s.groups)-1].members[0].t != nil {
		s.txns.read()
		return s.txns.settled()
	}
	return nil
}

// settled returns an error unless all members are in one generation and all partitions are
// assigned.
func (c *consumerGroup) settled() error {
	owned := map[topicref.TopicPartition]string{}
	for _, m := range c.members {
		if m.gone || m.coordinator == nil {
			return fmt.Errorf("%s is not in group %s", m, c.name)
		}
		if m.generation != c.members[0].generation {
			return fmt.Errorf("group %s has members in generations %d and %d", c.name, m.generation, c.members[0].generation)
		}
		for _, tp := range m.assigned {
			owned[tp] = m.id
		}
	}
	if len(owned) != durablePartitions {
		return fmt.Errorf("group %s works on %v alone", c.name, owned)
	}
	return nil
}
