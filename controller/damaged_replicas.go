package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/logreport"
)

// A replica with damaged records stays in the ISR while it is repaired from the others (H47). So a
// reassignment must not delete those others on the strength of the ISR alone, and one of them should
// lead. Brokers name their damaged replicas in LeaderAndIsr responses, and ask for a request when
// those change. A broker that names none, such as Kafka's, is trusted.
//
// Damage only orders the candidates of an election, so it never leaves a partition without a leader.
// Leadership moves for damage only to a whole replica, so it stays where it is if all are damaged.

// storeDamageReports records which replicas in broker id's response are damaged. It returns the
// partitions whose reassignment may have waited for this response.
func (c *Core) storeDamageReports(id int32, resp *kmsg.LeaderAndISRResponse, codes []partitionCode) (due []topicref.TopicPartition) {
	b, damaged := c.cluster.brokers[id], logreport.NamedDamaged(resp)
	for _, result := range codes {
		p := c.cluster.partition(result.tp)
		if p == nil {
			continue
		}
		was, is := slices.Contains(p.damaged, id), damaged[result.tp]
		if was == is {
			continue
		}
		c.cluster.setDamaged(replica{result.tp, id}, is)
		if p.reassigning {
			due = append(due, result.tp)
		}
	}
	if !b.reportedDamage {
		// That includes partitions which were created after the request.
		b.reportedDamage = true
		return c.cluster.partitionsWhere(func(_ topicref.TopicPartition, _ *topic, p *partition) bool {
			return p.reassigning && slices.Contains(p.assignment.replicas, id)
		})
	}
	return due
}

func (c *cluster) setDamaged(r replica, damaged bool) {
	p := c.partition(r.TopicPartition)
	p.damaged = lists.Without(p.damaged, []int32{r.broker})
	if damaged {
		p.damaged = append(p.damaged, r.broker)
	}
	if len(p.damaged) > 0 {
		c.withDamage[r.TopicPartition] = true
	} else {
		p.resigned = nil
		delete(c.withDamage, r.TopicPartition)
	}
}

// noteResignation remembers a whole leader that goes offline on a running broker, as it does when
// its disk is full. It would do so again each time that it replaced a damaged leader.
func (c *cluster) noteResignation(r replica) {
	p := c.partition(r.TopicPartition)
	switch {
	case c.brokers[r.broker] == nil:
		p.resigned = lists.Without(p.resigned, []int32{r.broker})
	case len(p.damaged) > 0 && p.leadership != nil && p.leadership.leader == r.broker &&
		!slices.Contains(p.damaged, r.broker) && !slices.Contains(p.resigned, r.broker):
		p.resigned = append(p.resigned, r.broker)
	}
}

// isWhole reports whether a replica's broker has reported it to be without damage.
func (c *cluster) isWhole(p *partition, id int32) bool {
	return c.brokers[id] != nil && c.brokers[id].reportedDamage && !slices.Contains(p.damaged, id)
}

// damagedLast moves the damaged replicas to the end of an election's candidates, together with those
// that have resigned. Two full replicas would otherwise take turns beside a damaged one with space.
func (p *partition) damagedLast(ids []int32) []int32 {
	if len(p.damaged) == 0 {
		return ids
	}
	first := lists.Without(ids, slices.Concat(p.damaged, p.resigned))
	return slices.Concat(first, lists.Without(ids, first))
}

// wholeSuccessors returns the whole ISR members that could lead instead of a damaged replica. It
// leaves out those that have resigned, and those from which fencing might move the leadership back.
func (c *Core) wholeSuccessors(tp topicref.TopicPartition, now leadership) []int32 {
	p, in := c.cluster.partition(tp), c.candidate(tp, now)
	return lists.Filter(lists.Without(in.replicas, p.resigned), func(id int32) bool {
		return in.eligible(id) && c.cluster.isWhole(p, id) && c.mayTakeOver(id, now) && !c.cluster.fences.Stuck(id, now.isr)
	})
}

// yieldsToWholeReplica reports whether a replica is damaged, and a whole one leads or could lead.
func (c *Core) yieldsToWholeReplica(id int32, tp topicref.TopicPartition, now leadership) bool {
	p := c.cluster.partition(tp)
	if !slices.Contains(p.damaged, id) {
		return false
	}
	return c.cluster.online(now.leader, tp) && !slices.Contains(p.damaged, now.leader) || len(c.wholeSuccessors(tp, now)) > 0
}

// replaceDamagedLeaders elects a whole ISR member wherever a damaged one leads. It runs after every
// event, since damage reports, ISR changes, elections and fences can all make that possible.
func (c *Core) replaceDamagedLeaders() error {
	if c.cluster == nil {
		return nil
	}
	var due []topicref.TopicPartition
	//purecore:anyorder sorted below
	for tp := range c.cluster.withDamage {
		p := c.cluster.partition(tp)
		if p.state == onlinePartition && !c.cluster.beingDeleted(tp.Topic) && c.yieldsToWholeReplica(p.leadership.leader, tp, *p.leadership) {
			due = append(due, tp)
		}
	}
	if len(due) == 0 {
		return nil
	}
	slices.SortFunc(due, topicref.TopicPartition.Compare)
	_, err := c.bringOnline(due, forDamaged)
	return err
}

// hasWholeTarget reports whether a reassignment removes no replica, or has a target replica that its
// broker has reported to be without damage.
func (c *cluster) hasWholeTarget(p *partition, a assignment) bool {
	return len(a.removing) == 0 || slices.ContainsFunc(a.target(), func(id int32) bool { return c.isWhole(p, id) })
}

// keepsWholeReplica is hasWholeTarget, and logs damage that the reassignment waits for.
func (c *Core) keepsWholeReplica(tp topicref.TopicPartition, a assignment) bool {
	p := c.cluster.partition(tp)
	if c.cluster.hasWholeTarget(p, a) {
		return true
	}
	if lists.Subset(a.target(), p.damaged) {
		c.logf(LogWarn, "The reassignment of partition %s waits for a repair: target replicas %s are damaged, and replicas %s may have the only good copy",
			tp, lists.Join(a.target()), lists.Join(a.removing))
	}
	return false
}
