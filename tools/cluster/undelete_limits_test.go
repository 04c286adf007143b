package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyLogsAboveTheLimitOfTheirDirectoryAreTooLargeToKeep(t *testing.T) {
	logs := []DirReplica{{Size: 60}, {Size: 60}}
	dirs := []Dir{{Path: "/short", Replicas: logs}, {Path: "/enough", Replicas: logs}, {Path: "/unlimited", Replicas: logs}}
	reasons := tooLargeToKeep(1, dirs, map[string]int64{"/short": 119, "/enough": 120})
	require.Len(t, reasons, 1)
	require.Contains(t, reasons[0], "broker 1 keeps only 119 B in /short")
}
