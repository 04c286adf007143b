package producerids

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestAllocationGoesOnAboveEveryIDThatMayBeInUse(t *testing.T) {
	const now = 1_800_000_000_000_000
	for name, c := range map[string]struct {
		last    int64
		known   []int64
		suspect bool
		want    int64
	}{
		"a new cluster":                     {last: -1, want: 0},
		"the block covers the logs":         {last: 999, known: []int64{999, 3}, want: 1000},
		"other brokers may know higher ids": {last: 999, known: []int64{1000}, want: now},
		"a sign without ids":                {last: -1, suspect: true, want: now},
		"a made-up id uses up no ids":       {last: 999, known: []int64{math.MaxInt64}, want: now},
		"ids just above the clock":          {last: -1, known: []int64{now + clearance, now + 5, now + 9*clearance}, want: now + clearance + 1},
		"the block never moves back":        {last: 2 * now, suspect: true, want: 2*now + 1},
	} {
		assert.Equal(t, c.want, firstUnused(c.last, c.known, c.suspect, time.UnixMicro(now)), name)
	}
}
