package health

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/diagnose/finding"
)

func TestAnEarlyExpiryIsAFinding(t *testing.T) {
	s := healthyCluster()
	s.Liveness = map[int32]*extension.Liveness{1: {Process: &extension.Process{EarlyExpiries: []extension.EarlyExpiry{
		{Path: "/d", Partitions: []string{"orders-0", "orders-1", "orders-2", "orders-3"}, Count: 120, Offsets: 900, Last: 120_000},
	}}}}
	found, _ := diagnoseAt(s, "h:9092")
	found = slices.DeleteFunc(found, func(f finding.Finding) bool { return f.Rule != "records_expired_early" })
	require.Len(t, found, 1)
	require.Equal(t, finding.Warning, found[0].Severity)
	require.Contains(t, found[0].Summary, "/d of broker 1 lacked space, and deleted 900 offsets of orders-0, orders-1, orders-2 and 117 more by their timestamps")
	require.Contains(t, found[0].Summary, "2m ago")
	require.NotEmpty(t, found[0].Advice)
}
