package health

import (
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
)

func TestMemoryFindings(t *testing.T) {
	report := &extension.Liveness{}
	s := healthyCluster()
	s.Liveness = map[int32]*extension.Liveness{1: report}
	require.Empty(t, memoryFindings(s))

	report.Memory = []extension.MemoryShortage{{Kind: "requests", Bound: 92 << 20, Seconds: 9, Waiting: 90, LongestMs: 7400}}
	found, _ := diagnoseAt(s, "h:1")
	require.Equal(t, []string{"warning memory_short"}, rules(found))
	require.Equal(t, "broker 1 slows clients for lack of memory: in the last minute, "+
		"up to 90 requests waited up to 7.4 s (large requests, queued.max.request.bytes: 92 MiB)", found[0].Summary)

	report.Current.Stalled = []string{"/data"}
	require.Empty(t, memoryFindings(s), "the disk is the cause")
}
