package health

import (
	"fmt"
	"slices"
	"strconv"

	"barnabas/internal/base/topicref"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
	"barnabas/zkstate/brokerstate"
)

// fewReplicas finds the topics with fewer replicas than a new topic would get. It leaves those with one
// replica to singleReplicas.
func (d doctor) fewReplicas() []finding.Finding {
	usual := d.factorOfNewTopics()
	h := newSplitFinding(finding.Finding{Rule: "few_replicas",
		Summary: fmt.Sprintf("topics with fewer replicas than the %d that a new topic would get", usual)}, notReassignableAdvice)
	return d.eachTopic(h, func(t cluster.Topic) bool {
		wanted := usual
		if topicref.OfBrokers(t.Name) {
			wanted = min(usual, brokerstate.UsualFactor) // default.replication.factor does not apply to them
		}
		isSingle := slices.ContainsFunc(t.Partitions, func(p cluster.Partition) bool { return len(p.Replicas) == 1 })
		return !isSingle && slices.ContainsFunc(t.Partitions, func(p cluster.Partition) bool { return len(p.Replicas) < wanted })
	}, func(t cluster.Topic) string {
		if usual <= brokerstate.UsualFactor || topicref.OfBrokers(t.Name) {
			return d.addReplicasCommand(t)
		}
		blocked := func(p cluster.Partition) bool { return !d.reassignable(p, plan.Partition{Topic: t.Name, ID: p.ID}) }
		if slices.ContainsFunc(t.Partitions, blocked) {
			return ""
		}
		return d.alterTopic(t.Name, "--replication-factor", strconv.Itoa(usual))
	})
}

// factorOfNewTopics returns the replication factor of a topic that names none, as far as the running,
// undrained brokers can hold it. It is 0 if the controller's config is unknown.
func (d doctor) factorOfNewTopics() int {
	value, known := d.s.ComparedConfigs[d.s.Controller]["default.replication.factor"]
	if !known {
		return 0
	}
	factor, _ := strconv.Atoi(value.Text)
	if value.Default {
		factor = brokerstate.UsualFactor
	}
	staying := slices.DeleteFunc(slices.Clone(d.s.Brokers), func(b cluster.Broker) bool { return d.s.Records[b.ID].Drained })
	return min(factor, len(staying))
}
