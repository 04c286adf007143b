package compat

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// After each swap, the new version restores the other's point, adds its own to the same place, and
// restores that, which needs the data objects of both.
func TestABackupIsRestoredAndContinuedAfterASwap(t *testing.T) {
	eachReleaseWith(t, []string{"barnabas_backup_"}, func(t *testing.T, old *release, current tree) {
		c, place, end := startSmallCluster(t, old.tree, 1), t.TempDir(), 0
		c.createOn(t, "orders", []string{override}, c.Brokers...)
		backUp := func(version tree, options ...string) {
			c.produce(t, "orders", end, end+5)
			end += 5
			c.commit(t, "orders", end-1)
			c.must(t, version, append([]string{"backup", "run", place, "--once", "--topic", "orders"}, options...)...)
		}
		restored := map[string]int{} // the end offset of each topic
		restore := func(tools tree) {
			name := fmt.Sprint("restored-", len(restored))
			c.must(t, tools, "backup", "restore", place, "--topic", "orders", "--as", name, "--yes")
			restored[name] = end
		}

		backUp(old.tree, "--retention", "30d")
		for _, s := range old.swaps(current) {
			c.restartAs(t, c.Brokers[0], s.to)
			c.verifyCopy(t, "orders", end)
			restore(s.to)
			backUp(s.to)
			if s.to == current {
				require.Contains(t, current.run(t, nil, "", "backup", "status", place).stdout, "--retention 30d", "the release's retention is kept")
			}
			tools := s.to
			if old.isNewest() {
				tools = s.from
			}
			restore(tools)
			for name, end := range restored {
				c.verifyCopy(t, name, end)
			}
			for _, command := range []string{"list", "status", "verify"} {
				c.compareJSON(t, old, current, "backup", command, place)
			}
		}
	})
}
