package day

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

// slowTroubles matches the findings about faults that no chore causes. Being warnings, they do not show
// in the exit code of health.
var slowTroubles = regexp.MustCompile(`"rule": "(log_not_shrinking|broker_clock_wrong|coordinator_topic_enlarged)"`)

var copiedAgain = regexp.MustCompile(`Copying the log again.*`)

// expectNoSlowTroubles runs doctor, which takes too long to run after each chore.
func (d *day) expectNoSlowTroubles() {
	d.await("doctor to warn of no slow trouble", func() error {
		out, err := d.output(cluster.Binary(d.t), "doctor", "-o", "json")
		if !bytes.Contains(out, []byte(`"findings":`)) {
			return fmt.Errorf("doctor has made no report: %w", err)
		}
		if slowTroubles.Match(out) {
			return fmt.Errorf("doctor reports %s:\n%s", slowTroubles.Find(out), out)
		}
		return nil
	})
}

// expectNoLogCopiedAgain checks that no chore has made a replica copy a compacted log again.
func (d *day) expectNoLogCopiedAgain() {
	paths, err := filepath.Glob(filepath.Join(d.logs, "*.log"))
	require.NoError(d.t, err)
	require.NotEmpty(d.t, paths)
	for _, path := range paths {
		log, err := os.ReadFile(path)
		require.NoError(d.t, err)
		if line := copiedAgain.Find(log); line != nil {
			d.expect(fmt.Errorf("%s has the line: %s", filepath.Base(path), line))
		}
	}
}
