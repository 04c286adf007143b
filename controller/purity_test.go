package controller

import (
	"testing"

	"barnabas/integration/purecore"
)

func TestTheCoreHasNoIO(t *testing.T) {
	purecore.Check(t, ".", "assignment.go", "broker_change.go", "comparison.go", "log_reports.go", "context.go", "controlled_shutdown.go", "controllership.go", "counts.go",
		"election.go", "election_wait.go", "losses.go", "eventloop.go", "events.go", "failover.go", "features.go", "fencing.go", "ibp.go", "isr_change.go", "sorting.go", "outbox.go",
		"partition_states.go", "preferred.go", "producer_ids.go", "reassignment.go", "reassignment_requests.go", "replica_states.go",
		"requests.go", "topic_change.go", "topic_deletion.go", "zkio.go", "znodes.go",
		"deleted_topics.go", "purge.go", "undeletion.go", "undeletion_begin.go", "undeletion_commands.go", "undeletion_phases.go", "undeletion_plan.go")
}
