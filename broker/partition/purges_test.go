package partition_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/record"
)

func TestPurgedMarkersAloneCauseNoRecopy(t *testing.T) {
	for shortTag, recopies := range map[bool]int{false: 0, true: 1} {
		c := newTrio(t, "table", 0)
		c.shortTag = shortTag
		away := c.brokers[2]
		commit := func(key, value string) {
			c.write(1, key, value)
			c.endTxn(1, record.Commit)
		}
		commit("kept", "value")
		end := c.logOf(away).EndOffset()
		c.stop(away)
		commit("count", "1")
		commit("count", "2")
		c.now = c.now.Add(maxLag) // the leader no longer expects the follower
		c.purge()
		require.Greater(t, c.purgedBelow(c.leader), end)
		c.start(away)
		c.catchUp(away)
		c.requireServes(away, map[string]string{"kept": "value", "count": "2"})
		assert.Equal(t, recopies, c.recopies, "with a report that does not tell markers from tombstones: %t", shortTag)
	}
}
