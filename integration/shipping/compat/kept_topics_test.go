package compat

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

// One version deletes two topics. The next undeletes one and appends to it, and purges the other.
func TestAKeptTopicIsUndeletedOrPurgedAfterASwap(t *testing.T) {
	eachReleaseWith(t, []string{"barnabas.deleted.topic.retention.ms"}, func(t *testing.T, old *release, current tree) {
		c := startSmallCluster(t, old.tree, 2)
		for i, s := range old.swaps(current) {
			wanted, unwanted := fmt.Sprint("wanted", i), fmt.Sprint("unwanted", i)
			for _, topic := range []string{wanted, unwanted} {
				c.createOn(t, topic, []string{override}, c.Brokers...)
				c.produce(t, topic, 0, 5)
				c.commit(t, topic, 4)
				c.must(t, s.from, "topic", "delete", topic, "--yes")
				c.awaitDirectories(t, topic+"-0", 0)
			}
			c.swapBrokers(t, old, s.to, func() {})
			c.compareJSON(t, old, current, "topic", "deleted")
			_, err := c.admin().FetchOffsets(t.Context(), "billing") // waits until the coordinator has loaded
			require.NoError(t, err)

			c.must(t, s.to, "topic", "undelete", wanted)
			c.verifyCopy(t, wanted, 5)
			newMixedCluster(t, c.Cluster).produce(t, wanted, 5, 8)
			c.verifyRecords(t, wanted, 8)

			c.awaitDirectories(t, unwanted+"-0*", 1)
			c.must(t, s.to, "topic", "purge", unwanted, "--yes")
			c.awaitDirectories(t, unwanted+"-0*", 0)
		}
	})
}

// awaitDirectories waits until n names in each broker's log directory match a pattern.
func (c mixedCluster) awaitDirectories(t *testing.T, pattern string, n int) {
	t.Helper()
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		for _, b := range c.Brokers {
			found, err := filepath.Glob(filepath.Join(b.Dir, pattern))
			require.NoError(try, err)
			assert.Len(try, found, n)
		}
	}, pattern)
}
