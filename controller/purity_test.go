package controller

import (
	"testing"

	"barnabas/integration/purecore"
)

func TestTheCoreHasNoIO(t *testing.T) {
	purecore.Check(t, ".", "assignment.go", "broker_change.go", "log_reports.go", "context.go", "controlled_shutdown.go", "controllership.go", "counts.go",
		"election.go", "eligible_replicas.go", "losses.go", "eventloop.go", "events.go", "failover.go", "features.go", "fencing.go", "ibp.go", "isr_change.go", "sorting.go", "outbox.go",
		"partition_states.go", "preferred.go", "producer_ids.go", "reassignment.go", "reassignment_requests.go", "replica_states.go",
		"requests.go", "topic_change.go", "topic_deletion.go", "zkio.go", "znodes.go",
		"deleted_topics.go", "reassignment_backlog.go", "reassignment_batch.go", "reassignment_znode.go", "removed_topics.go", "pending_deletions.go",
		"handover.go", "reassignment_handover.go")
	purecore.Check(t, ".", "short_topics.go", "short_topic_placement.go")
	purecore.Check(t, "../internal/base/lists", "lists.go")
	purecore.Check(t, "internal/zkio", "conn.go", "tree.go")
	purecore.Check(t, "internal/logcheck", "check.go", "compare.go", "elect.go", "result.go", "wait.go")
	purecore.Check(t, "internal/undeletion", "begin.go", "commands.go", "machine.go", "phases.go", "plan.go", "purge.go", "records.go", "run.go")
}
