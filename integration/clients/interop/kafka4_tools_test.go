package interop

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// These options need request versions that Kafka 3.9 lacks.
func TestOptionsOfKafka4ToolsWork(t *testing.T) {
	lane.Java(t)
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 2, map[string]string{"transaction.partition.verification.enable": "false",
		"transaction.state.log.num.partitions": "1", "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1"})
	client := newFranzClient(t, c)
	cluster.CreateTopic(t, client, "orders", 1, 1)
	c.WaitWhole(t, "orders", 1, 1)
	for _, id := range []string{"pay-1", "repay-1"} {
		_, _, err := newFranzClient(t, c, kgo.TransactionalID(id)).ProducerID(t.Context())
		require.NoError(t, err)
	}
	plan := filepath.Join(t.TempDir(), "plan.json")
	require.NoError(t, os.WriteFile(plan, []byte(`{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2]}]}`), 0o600))

	kafka := startToolJVM(t, "4.4.0")
	run := func(command, class, args string, exit int) (theirs, ours toolResult) {
		words := strings.Fields(strings.ReplaceAll(args, "BROKER", c.Brokers[0].Addr))
		theirs, ours = kafka.run(t, "org.apache.kafka.tools."+class, words), runBarnabasTool(t, "3.9.1", command, words)
		require.Equal(t, exit, theirs.exit, "Kafka's %s: %v", command, theirs)
		require.Equal(t, exit, ours.exit, "%s: %v", command, ours)
		return theirs, ours
	}
	sameLines := func(theirs, ours toolResult) string {
		assert.ElementsMatch(t, strings.Split(theirs.out, "\n"), strings.Split(ours.out, "\n"))
		return theirs.out
	}

	out := sameLines(run("kafka-cluster", "ClusterTool", "list-endpoints --bootstrap-server BROKER --include-fenced-brokers", 0))
	assert.Equal(t, 2, strings.Count(out, "fenced "), out)

	out = sameLines(run("kafka-transactions", "TransactionsCommand", "--bootstrap-server BROKER list --transactional-id-pattern pay.*", 0))
	assert.Contains(t, out, "pay-1")
	assert.NotContains(t, out, "repay-1")
	run("kafka-transactions", "TransactionsCommand", "--bootstrap-server BROKER list --transactional-id-pattern (", 1)

	// A topic that is not tiered has no such offset, which is no error.
	theirs, ours := run("kafka-get-offsets", "GetOffsetShell", "--bootstrap-server BROKER --topic orders --time earliest-pending-upload", 0)
	assert.Empty(t, sameLines(theirs, ours))
	assert.NotContains(t, theirs.err+ours.err, "Skip getting offsets")

	theirs, ours = run("kafka-reassign-partitions", "reassign.ReassignPartitionsCommand",
		"--bootstrap-server BROKER --execute --disallow-replication-factor-change --reassignment-json-file "+plan, 1)
	for _, r := range []toolResult{theirs, ours} {
		assert.Contains(t, r.out, "orders-0: The replication factor is changed from 1 to 2")
	}
}
