package clocks

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestWhichClockIsBlamed(t *testing.T) {
	const off = time.Hour
	type offsets = []time.Duration
	wrong := func(ahead time.Duration, others int) Verdict { return Verdict{true, true, ahead, others} }
	for name, c := range map[string]struct {
		brokers, producers offsets
		want               Verdict // on the first broker
	}{
		"all agree":                        {brokers: offsets{time.Second, -time.Second}},
		"it reports no time":               {},
		"the tool and a broker against it": {brokers: offsets{off, 0}, want: wrong(off, 2)},
		"two brokers against it":           {brokers: offsets{-off, off, off}, want: wrong(-2*off, 2)},
		"the tool and a producer":          {brokers: offsets{-off}, producers: offsets{0, time.Second}, want: wrong(-off, 2)},
		"only the tool":                    {brokers: offsets{off}, want: Verdict{false, true, off, 1}},
		"the tool is wrong":                {brokers: offsets{off, off, off}, producers: offsets{0}, want: Verdict{false, false, off, 2}},
		"two against two":                  {brokers: offsets{off, off, 0}, want: Verdict{false, true, off, 2}},
		"producers alone":                  {brokers: offsets{0}, producers: offsets{off, off, math.MaxInt64, math.MinInt64}},
	} {
		r := Readings{Brokers: map[int32]time.Duration{}, Producers: c.producers}
		for id, offset := range c.brokers {
			r.Brokers[int32(id)] = offset
		}
		assert.Equal(t, c.want, r.Of(0), name)
	}
}
