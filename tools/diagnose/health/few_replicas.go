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
		return !hasSingleReplica(t) && !d.isShort(t) && slices.ContainsFunc(t.Partitions, func(p cluster.Partition) bool { return len(p.Replicas) < wanted })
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

func hasSingleReplica(t cluster.Topic) bool {
	return slices.ContainsFunc(t.Partitions, func(p cluster.Partition) bool { return len(p.Replicas) == 1 })
}

func (d doctor) isShort(t cluster.Topic) bool { return slices.Contains(d.s.ShortTopics, t.Name) }

// shortTopics finds the topics that wait for the controller to add replicas, although other brokers run. It
// suggests no command, since an operator's reassignment would end the controller's.
func (d doctor) shortTopics() []finding.Finding {
	const advice = "nothing, if three undrained brokers of this release run or are about to: the controller then adds the replicas. " +
		"If the cluster is to stay smaller, add replicas with 'barnabas topic rf'. The controller then leaves the topic to you, with min.insync.replicas=1"
	single := finding.Finding{Rule: "single_replica", Advice: advice, Summary: "internal topics with one replica, which wait for three brokers"}
	few := finding.Finding{Rule: "few_replicas", Advice: advice, Summary: "internal topics with two replicas, which wait for three brokers"}
	for _, t := range d.s.Topics {
		hasRoom := slices.ContainsFunc(t.Partitions, func(p cluster.Partition) bool {
			return len(p.Replicas) < min(len(d.s.Brokers), brokerstate.UsualFactor)
		})
		switch {
		case !d.isShort(t) || !hasRoom:
		case hasSingleReplica(t):
			single.Add(t.Name, finding.Topic(t.Name))
		default:
			few.Add(t.Name, finding.Topic(t.Name))
		}
	}
	return slices.Concat(findingIfAffected(single), findingIfAffected(few))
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
