package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/extension/logreport"
)

// A replica with damaged records stays in the ISR while it is repaired from the others (H47). So a
// reassignment must not delete those others on the strength of the ISR alone. Brokers name their
// damaged replicas in LeaderAndIsr responses, and ask for a request when those change. A broker that
// names none, such as Kafka's, is trusted.

// storeDamageReports records which replicas in broker id's response are damaged. It returns the
// partitions whose reassignment may have waited for this response.
func (c *Core) storeDamageReports(id int32, resp *kmsg.LeaderAndISRResponse, codes []partitionCode) (due []TopicPartition) {
	b, damaged := c.cluster.brokers[id], logreport.NamedDamaged(resp)
	for _, result := range codes {
		p := c.cluster.partition(result.tp)
		if p == nil {
			continue
		}
		was, is := slices.Contains(p.damaged, id), damaged[logreport.Partition(result.tp)]
		switch {
		case is && !was:
			p.damaged = append(p.damaged, id)
		case was && !is:
			p.damaged = without(p.damaged, []int32{id})
		}
		if p.reassigning && was != is {
			due = append(due, result.tp)
		}
	}
	if !b.reportedDamage {
		// That includes partitions which were created after the request.
		b.reportedDamage = true
		return c.cluster.partitionsWhere(func(_ TopicPartition, _ *topic, p *partition) bool {
			return p.reassigning && slices.Contains(p.assignment.replicas, id)
		})
	}
	return due
}

// keepsWholeReplica reports whether a reassignment removes no replica, or has a target replica that
// its broker has reported to be without damage. It logs damage that the reassignment waits for.
func (c *Core) keepsWholeReplica(tp TopicPartition, a assignment) bool {
	undamaged := without(a.target(), c.cluster.partition(tp).damaged)
	reported := func(id int32) bool { return c.cluster.brokers[id] != nil && c.cluster.brokers[id].reportedDamage }
	if len(a.removing) == 0 || slices.ContainsFunc(undamaged, reported) {
		return true
	}
	if len(undamaged) == 0 {
		c.logf(LogWarn, "The reassignment of partition %s waits for a repair: target replicas %s are damaged, and replicas %s may have the only good copy",
			tp, joinIDs(a.target()), joinIDs(a.removing))
	}
	return false
}
