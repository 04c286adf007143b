package group

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	"barnabas/broker/group/consumergroup"
)

func (s *sim) checkOwners() {
	for i, c := range s.clients {
		for _, other := range s.clients[:i] {
			if c.leaseEndMs <= s.nowMs || other.leaseEndMs <= s.nowMs {
				continue
			}
			for _, p := range c.owned {
				if name := s.topics.Name(p.Topic); name != "" && slices.Contains(other.owned, p) {
					s.fail("two owners of %s-%d: %s and %s", name, p.Index, c.name, other.name)
				}
			}
		}
	}
}

func (s *sim) checkOffsets(core *Core) {
	var lost []string
	g := core.groups[simGroup]
	for tp, acked := range s.acked {
		if g == nil || g.committed.At(tp).offset < acked {
			lost = append(lost, fmt.Sprint(tp, acked))
		}
	}
	if len(lost) > 0 {
		s.fail("lost offset: %s", slices.Min(lost))
	}
}

func (s *sim) checkConverged() {
	wanted, owned, protocol := map[simPartition]bool{}, map[simPartition]bool{}, "classic"
	for _, c := range s.clients {
		if !c.classic {
			protocol = "consumer"
		}
		subscribed, re := map[simPartition]bool{}, regexp.MustCompile("^("+c.regex+")$")
		for name := range s.topics.Names() {
			id, count := s.topics.Topic(name)
			for index := range count {
				if slices.Contains(c.topics, name) || re.MatchString(name) {
					subscribed[simPartition{Topic: id, Index: index}] = true
				}
			}
		}
		maps.Copy(wanted, subscribed)
		for _, p := range c.owned {
			if owned[p] = true; !subscribed[p] || c.leaseEndMs <= s.nowMs {
				s.fail("no convergence: %s owns a partition without a subscription or a lease", c.name)
			}
		}
	}
	d := s.core.Describe(simGroup)
	if len(owned) != len(wanted) || d.State != Stable.String() || len(d.Members) != len(s.clients) || s.protocol() != protocol {
		s.fail("no convergence: %d of %d partitions are owned; the %s group is %s with %d members, and %d clients need a %s group",
			len(owned), len(wanted), s.protocol(), d.State, len(d.Members), len(s.clients), protocol)
	}
	for len(s.log.tail) > 0 && s.err == nil {
		s.pass(1)
	}
	if slices.Contains(slices.Collect(maps.Values(s.open)), s.core) {
		s.fail("a request got no response")
	}
}

func simState(core *Core) string {
	g := core.groups[simGroup]
	if g == nil {
		return "no group"
	}
	state := fmt.Sprintln(g.state, g.generation, core.Describe(simGroup).State)
	for _, m := range core.Describe(simGroup).Members {
		state += fmt.Sprintln(m.MemberID, m.InstanceID != nil, m.Assignment)
	}
	if g.consumer != nil {
		d := g.consumer.Describe()
		state += fmt.Sprintln(d.Epoch, d.TargetEpoch, d.Assignor)
		for _, m := range d.Members {
			state += fmt.Sprintln(m.ID, m.Epoch, m.Topics, m.Regex, m.Classic != nil, m.Target)
		}
	}
	return state
}

// checkReload requires that a move of the coordinator would not disturb the converged group.
func (s *sim) checkReload() {
	s.compareWithLog()
	s.log.compact(len(s.log.committed), true)
	s.compareWithLog()
}

func (s *sim) compareWithLog() {
	cfg := s.cfg
	cfg.Consumer = new(*cfg.Consumer)
	cfg.Consumer.Downgrade = false
	if loaded, live := simState(s.loadedCore(cfg)), simState(s.core); loaded != live {
		s.fail("reload differs:\n%s\ninstead of\n%s", loaded, live)
	}
}

func (s *sim) checkFencing() {
	for _, c := range s.retired {
		s.core.Commit(s.nowMs, commitOne(simGroup, c.epoch, c.id, "t0", 0), func(r CommitResult) {
			if r.Errs[0] == nil {
				s.fail("%s committed after it had been removed", c.name)
			}
		})
	}
	s.runEffects()
	s.pass(100)
}

// checkReturnToKafka loads the log with the consumer protocol disabled, as before handing the
// cluster back to Apache Kafka. After compaction, no record of that protocol may remain, and no
// offset may be lost.
func (s *sim) checkReturnToKafka() {
	cfg := s.cfg
	cfg.Consumer = nil
	for _, a := range s.loadedCore(cfg).Take().Appends {
		for _, r := range a.Records {
			s.log.committed = append(s.log.committed, simRecord{r, s.log.next, s.nowMs})
			s.log.next++
		}
	}
	s.log.compact(len(s.log.committed), true)
	for _, r := range s.log.committed {
		if _, key, ok := consumergroup.DecodeKey(r.Key); ok {
			s.fail("handback: record %v is left", key)
		}
	}
	s.checkOffsets(s.loadedCore(cfg))
}
