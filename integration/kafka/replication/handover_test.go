package replication

import (
	"fmt"
	"testing"

	"barnabas/integration/cluster"
	"barnabas/integration/internal/handover"
	"barnabas/integration/lane"
)

func TestKafkaOpensALogWithAResumePoint(t *testing.T) {
	t.Parallel()
	for _, version := range lane.Sample(t, []string{"2.8.2", "3.9.1"}, 1) {
		t.Run(version, func(t *testing.T) {
			lane.KafkaJars(t, version)
			handover.RunAfterKill(t, handover.Case{Program: cluster.Kafka(version), Protocol: version[:3]})
		})
	}
}

func TestNoFalseAlarmAfterKafkaHasChangedTheSegments(t *testing.T) {
	t.Parallel()
	type run struct {
		version string
		killed  bool
	}
	var runs []run
	for _, version := range []string{"2.4.1", "2.8.2", "3.9.1"} {
		runs = append(runs, run{version, false}, run{version, true})
	}
	for _, r := range lane.Sample(t, runs, 1) {
		t.Run(fmt.Sprintf("%s killed=%t", r.version, r.killed), func(t *testing.T) {
			lane.KafkaJars(t, r.version)
			handover.Run(t, handover.Case{
				Program: cluster.Kafka(r.version), Protocol: r.version[:3], Marker: ".ledger.deleted", Killed: r.killed,
				SkipPlainRetention: r.version != "3.9.1" && !lane.All(),
			})
		})
	}
}
