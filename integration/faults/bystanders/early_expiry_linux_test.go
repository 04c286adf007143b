package bystanders

import (
	"encoding/json"
	"os/exec"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/tools/diagnose/finding"
)

// The one case in which another topic does notice: the alternative is a disk that stays full.
func TestHealthReportsReplayedRecordsThatAFullDiskHasDeleted(t *testing.T) {
	t.Parallel()
	c := start(t, 10, nil)
	c.disks[0].fillTo(t, 95) // a disk this small refuses writes when a sixteenth is left
	var found finding.Finding
	cluster.Eventually(t, patience, func() bool {
		out, _ := exec.Command(cluster.Binary(t), "health", "--bootstrap-server", c.Bootstrap(), "-o", "json").Output() // disk_full fails it
		var report struct{ Findings []finding.Finding }
		require.NoError(t, json.Unmarshal(out, &report), "%s", out)
		i := slices.IndexFunc(report.Findings, func(f finding.Finding) bool { return f.Rule == "records_expired_early" })
		if i >= 0 {
			found = report.Findings[i]
		}
		return i >= 0
	})
	assert.Contains(t, found.Summary, "of broker 2 lacked space, and deleted 1 offset of replayed-0")
}
