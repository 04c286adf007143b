package phrase

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestListsAndCounts(t *testing.T) {
	assert.Equal(t, "", Join([]int32{}, ","))
	assert.Equal(t, "3,1", Join([]uint64{3, 1}, ","))
	assert.Equal(t, "broker 3", Brokers([]int32{3}))
	assert.Equal(t, "brokers 3, 1", Brokers([]int32{3, 1}))
	assert.Equal(t, "a, b", FirstFew([]string{"a", "b"}, 2))
	assert.Equal(t, "a, b and 1 more", FirstFew([]string{"a", "b", "c"}, 2))
	items := []string{"a", "b", "c"}
	assert.Equal(t, []string{"a", "and 2 more"}, Shorten(items, 1))
	assert.Equal(t, []string{"a", "b", "c"}, Shorten(items, 3))
	assert.Equal(t, "0 topics", Count(0, "topic"))
	assert.Equal(t, "1 topic", Count(1, "topic"))
	assert.Equal(t, "1 topic is", CountAs(1, "topic is", "topics are"))
	assert.Equal(t, "0 topics are", CountAs(int64(0), "topic is", "topics are"))
}

func TestDurations(t *testing.T) {
	for d, want := range map[time.Duration][4]string{
		0:                           {"0s", "0s", "0s", "0 s"},
		90 * time.Second:            {"1m30s", "1m30s", "1m", "90 s"},
		10 * time.Minute:            {"10m", "10m", "10m", "10 min"},
		3*time.Hour + 5*time.Minute: {"3h5m", "3h5m", "3h5m", "3 h 5 min"},
		48 * time.Hour:              {"48h", "2d", "2d", "2 d 0 h"},
		52 * time.Hour:              {"52h", "52h", "2d4h", "2 d 4 h"},
	} {
		assert.Equal(t, want, [4]string{Duration(d), Days(d), Span(d), Estimate(d)})
	}
	assert.Equal(t, "unknown", Estimate(-1))
}
