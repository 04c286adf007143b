package core

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/cluster"
)

func TestGroupsThatFallBehindAndRecoverBecomeEvents(t *testing.T) {
	var r Recorder
	now := time.Unix(1_800_000_000, 0)
	at := func(end int64) []string {
		now = now.Add(time.Minute)
		return texts(r.groupEvents(&GroupsSnapshot{
			taken:      now,
			Listed:     []cluster.ListedGroup{{Name: "g", State: "Empty"}},
			Partitions: map[string][]cluster.GroupPartition{"g": {{End: end}}},
		}))
	}
	assert.Empty(t, at(0))
	assert.Equal(t, []string{"group: lag and no members: g"}, at(5))
	assert.Empty(t, at(-1))
	assert.Empty(t, at(9))
	for _, end := range []int64{0, 9, 0, 0, 9, 0, 0} {
		assert.Empty(t, at(end), "a group that alternates")
	}
	assert.Equal(t, []string{"group: recovered: g"}, at(0))
	assert.Empty(t, at(0))
}

func TestHistoryConfigRanges(t *testing.T) {
	assert.NoError(t, HistoryConfig{}.Check())
	assert.ErrorContains(t, HistoryConfig{Interval: time.Hour}.Check(), "interval")
	assert.ErrorContains(t, HistoryConfig{Retention: -time.Hour}.Check(), "retention")
	assert.ErrorContains(t, HistoryConfig{MaxBytes: 500}.Check(), "size limit")
}
