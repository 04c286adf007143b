package diskspace

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestGrowth(t *testing.T) {
	const total, start = int64(1e12), int64(5e11)
	for name, c := range map[string]struct {
		seconds       int64
		used          func(s int64) int64
		growth, delta float64
		window        time.Duration
	}{
		"too few samples":       {20, func(s int64) int64 { return s * 1e6 }, 0, 0, 0},
		"steady":                {7200, func(s int64) int64 { return s * 1e6 }, 1e6, 1, time.Hour},
		"retention keeps it up": {7190, func(s int64) int64 { return s % 300 * 1e6 }, 0, 1e4, time.Hour},
		"a sudden flood":        {7200, func(s int64) int64 { return max(s-6600, 0) * 2e8 }, 2e8, 1, 10 * time.Minute},
	} {
		var trend Trend
		for s := int64(0); s <= c.seconds; s += 10 {
			trend.Add(time.Unix(s, 0), Usage{Total: total, Headroom: start - c.used(s)})
		}
		d, known := trend.Disk(time.Unix(c.seconds, 0), "/d")
		require.True(t, known, name)
		assert.InDelta(t, c.growth, d.Growth, c.delta, name)
		assert.Equal(t, c.window.Milliseconds(), d.WindowMs, name)

		_, known = trend.Disk(time.Unix(c.seconds+120, 0), "/d")
		assert.False(t, known, "a stalled disk")
		trend.Add(time.Unix(c.seconds+10, 0), Usage{Total: 2 * total, Headroom: total})
		d, _ = trend.Disk(time.Unix(c.seconds+10, 0), "/d")
		assert.Zero(t, d.WindowMs, "a resized disk")
	}
}

func TestKeptLogsRaiseNoAlarmAndHideNoFlood(t *testing.T) {
	const total = 1000 * mb
	// Each broker appends 1 MB a second to topics that are deleted, and flood bytes to one that stays.
	firstAlarm := func(brokers, flood int64) (free int64) {
		var trend Trend
		for s := int64(0); s < hour; s += 10 {
			kept := max(min(brokers*s*mb, total/10*7-s*flood), 0)
			free = total - kept - s*flood
			trend.Add(time.Unix(s, 0), Usage{Total: total, Headroom: free, Kept: kept / brokers, Appended: s * (mb + flood)})
			if trend.disk.Filling != "" {
				return free
			}
		}
		return -1
	}
	assert.EqualValues(t, -1, firstAlarm(1, 0))
	assert.EqualValues(t, -1, firstAlarm(3, 0))
	assert.Greater(t, firstAlarm(1, mb), total/4)
}

func TestALogThatARecopyRefillsRaisesNoAlarmAndHidesNoFlood(t *testing.T) {
	const total = 1000 * mb
	alarms := func(flood int64) bool {
		var trend Trend
		for s := int64(0); s*(mb+flood) < total/2; s += 10 {
			trend.Add(time.Unix(s, 0), Usage{Total: total, Headroom: total/2 - s*(mb+flood), Appended: s * (mb + flood), Refilled: s * mb})
			if trend.disk.Filling != "" {
				return true
			}
		}
		return false
	}
	assert.False(t, alarms(0))
	assert.True(t, alarms(2*mb))
}
