package day

import (
	"bytes"
	"fmt"
	"regexp"

	"barnabas/integration/cluster"
)

// slowTroubles matches the findings about faults that no chore causes. Being warnings, they do not show
// in the exit code of health.
var slowTroubles = regexp.MustCompile(`"rule": "(log_not_shrinking|broker_clock_wrong|coordinator_topic_enlarged)"`)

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
