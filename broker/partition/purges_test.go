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

func TestALeaderThatHasNoBatchOfACompactedEpochTruncatesNoFollower(t *testing.T) {
	for _, maxBytes := range []int32{1, 1 << 20} {
		c := newTrio(t, "table", 0)
		first, fresh, away := c.brokers[0], c.brokers[1], c.brokers[2]
		c.write(0, "kept", "value")
		c.elect(first)
		for range 10 {
			c.write(0, "hot", "old")
		}
		c.clean(away, 1<<12)
		away.logs.CheckpointHighWatermarks()
		last, _ := c.logOf(away).LatestEpoch()
		end := c.logOf(away).EndOffset()
		c.stop(away)
		c.write(0, "hot", "new")
		c.purge()
		require.False(t, c.logOf(first).HasBatchOfEpoch(end-1, last))

		c.replaceDisk(fresh)
		for !c.inISR(fresh) {
			require.NoError(t, c.fetch(fresh, maxBytes))
		}
		c.stop(fresh) // the epochs outlast a restart
		c.start(fresh)
		c.catchUp(fresh)
		c.elect(fresh)
		c.start(away)
		require.NoError(t, c.fetch(away, 1))
		assert.Greater(t, c.logOf(away).EndOffset(), end)
		c.catchUp(away)
		c.requireServes(away, map[string]string{"kept": "value", "hot": "new"})
		assert.Empty(t, c.logOf(away).LastCopies())
		assert.Zero(t, c.recopies)
		assert.Zero(t, fresh.logs.DamageCounts())
	}
}

// Without the leader's epochs, this case would look like the one above.
func TestALeaderThatHasCopiedACompactedLogStillTruncatesALostEpoch(t *testing.T) {
	c := newTrio(t, "table", 0)
	first, fresh, behind := c.brokers[0], c.brokers[1], c.brokers[2]
	c.write(0, "key", "old")
	c.stop(behind)
	c.write(0, "key", "lost")
	c.purge()
	first.logs.CheckpointHighWatermarks()
	c.start(behind)
	c.leader = behind
	c.stop(first)
	c.replaceDisk(fresh)
	c.catchUp(fresh)
	c.purge()
	c.purge()
	c.replaceDisk(fresh)
	c.catchUp(fresh)
	c.elect(fresh)
	c.start(first)
	c.catchUp(first)
	c.requireServes(first, map[string]string{"key": "old"})
	assert.NotEmpty(t, c.logOf(first).LastCopies())
}
