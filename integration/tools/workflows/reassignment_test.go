package workflows

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
)

func TestReassignmentByJSONPlan(t *testing.T) {
	h := start(t, "1:2,2:1,1:2", 2)
	load := h.load()

	plan := filepath.Join(t.TempDir(), "plan.json")
	require.NoError(t, os.WriteFile(plan, []byte(`{"version": 1, "partitions": [
		{"topic": "orders", "partition": 0, "replicas": [3, 2]},
		{"topic": "orders", "partition": 1, "replicas": [2, 3]},
		{"topic": "orders", "partition": 2, "replicas": [3, 2]}]}`), 0o600))
	out := h.tool("kafka-reassign-partitions", "--execute", "--reassignment-json-file", plan)
	assert.Contains(t, out, "Successfully started partition reassignments for orders-0,orders-1,orders-2")
	cluster.Eventually(h.t, waitLimit, func(c *assert.CollectT) {
		out, err := h.tryTool("kafka-reassign-partitions", "--verify", "--reassignment-json-file", plan)
		require.NoError(c, err, out)
		assert.Equal(c, partitions, strings.Count(out, "is complete"), out)
	})
	for p, leader := range []int32{3, 2, 3} {
		h.waitForState(int32(p), leader, 2, 3)
	}
	load.Progress(t, 200, "after the reassignment")

	assert.Empty(t, load.Finish(t, history.Promise{Idempotent: true}))
	for p := range int32(partitions) {
		h.waitForEqualReplicas(p, 2, 3)
	}
	cluster.Eventually(h.t, waitLimit, func(c *assert.CollectT) {
		left, err := filepath.Glob(filepath.Join(h.Brokers[0].Dir, topic+"-?"))
		require.NoError(c, err)
		assert.Empty(c, left, "replicas on the drained broker")
	})
}
