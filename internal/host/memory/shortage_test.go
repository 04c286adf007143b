package memory

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhenMemoryIsWhatSlowsClients(t *testing.T) {
	for name, row := range map[string]struct {
		seconds     int
		wait, since time.Duration
		cpu         float64
		short       bool
	}{
		"slow producers":     {seconds: 7, wait: 3 * time.Second, cpu: 0.1, short: true},
		"a burst":            {seconds: 3, wait: 3 * time.Second, cpu: 0.1},
		"brief waits":        {seconds: 60, wait: 50 * time.Millisecond, cpu: 0.1},
		"the cores are busy": {seconds: 60, wait: 3 * time.Second, cpu: 0.95},
		"a minute later":     {seconds: 7, wait: 3 * time.Second, cpu: 0.1, since: time.Minute},
	} {
		var s Shortages
		now := time.Unix(1000, 0)
		for range row.seconds {
			now = now.Add(time.Second)
			s.Observe(now, Requests, Reading{Bound: 100, Waiting: 9, Longest: row.wait}, row.cpu)
		}
		var want []Shortage
		if row.short {
			want = []Shortage{{Kind: Requests, Bound: 100, Seconds: row.seconds, Waiting: 9, Longest: row.wait}}
		}
		require.Equal(t, want, s.Current(now.Add(row.since)), name)
	}
}
