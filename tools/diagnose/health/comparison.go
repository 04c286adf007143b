package health

import (
	"maps"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// electionsAwaitingReplicas finds the partitions whose leader election waits for replicas to come
// back, because the controller has to compare their logs first. That is the only case in which a
// controller leaves a partition without a leader while an ISR member is online.
func (d doctor) electionsAwaitingReplicas() []finding.Finding {
	byBrokers, causes := map[string][]string{}, map[string][]finding.Subject{}
	d.eachPartition(func(_ cluster.Topic, p cluster.Partition, name plan.Partition) {
		if p.Leader >= 0 || !slices.ContainsFunc(p.ISR, func(id int32) bool { return d.online(p, id) }) {
			return
		}
		var awaited []string
		var cause []finding.Subject
		for _, id := range slices.Sorted(slices.Values(p.Replicas)) {
			if !d.online(p, id) {
				awaited, cause = append(awaited, brokerText(id)), append(cause, finding.Broker(id))
			}
		}
		if len(awaited) > 0 {
			brokers := strings.Join(awaited, ", ")
			byBrokers[brokers], causes[brokers] = append(byBrokers[brokers], name.String()), cause
		}
	})
	var found []finding.Finding
	for _, brokers := range slices.Sorted(maps.Keys(byBrokers)) {
		found = append(found, finding.Finding{
			Rule: "election_waits_for_replicas", Subjects: byBrokers[brokers], About: partitionSubjects(byBrokers[brokers]), Cause: causes[brokers],
			Summary: "the online ISR members may have lost committed records, so the controller has to compare the replicas' logs: " +
				partitionCountText(len(byBrokers[brokers])) + " without a leader, waiting for " + brokers + ": " + phrase.FirstFew(byBrokers[brokers], 3),
			Inspect: []string{d.command("kafka-topics", "--describe", "--unavailable-partitions")},
		})
	}
	return found
}
