package diskspace

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

const (
	mb, gb, tb = int64(1e6), int64(1e9), int64(1e12)
	hour       = int64(3600)
)

// load is the used space of a disk at each second.
type load func(s int64) int64

// levels returns the seconds at which each level was first and last reported, after the second from.
func levels(total, from, until int64, own bool, used load) (first, last map[string]int64) {
	first, last = map[string]int64{}, map[string]int64{}
	var trend Trend
	var appended int64
	for s := int64(0); s <= until && used(s) < total; s += 10 {
		if own && s > 0 {
			appended += max(used(s)-used(s-10), 0)
		}
		trend.Add(time.Unix(s, 0), Usage{Total: total, Headroom: total - used(s), Appended: appended})
		if d, _ := trend.Disk(time.Unix(s, 0), "/d"); d.Filling != "" && s >= from {
			if _, seen := first[string(d.Filling)]; !seen {
				first[string(d.Filling)] = s
			}
			last[string(d.Filling)] = s
		}
	}
	return first, last
}

// sawtooth grows by rate, and falls back every period to within a tenth of a tooth of base.
func sawtooth(base, rate, period int64) load {
	return func(s int64) int64 {
		return base + s%period*rate + rand.New(rand.NewPCG(1, uint64(s/period))).Int64N(rate*period/10)
	}
}

func TestAFillingDiskIsCriticalInTime(t *testing.T) {
	for name, c := range map[string]struct {
		total, fullAt int64
		own           bool
		used          load
		notice        int64 // the least seconds between the first critical level and the full disk
	}{
		"three minutes after the start": {100 * mb, 200, true, func(s int64) int64 { return s * mb / 2 }, 170},
		"another program":               {100 * mb, 200, false, func(s int64) int64 { return s * mb / 2 }, 110},
		"a flood of an hour":            {tb, 2 * hour, true, func(s int64) int64 { return 280*gb + max(s-hour, 0)*200*mb }, 20 * 60},
		"growth over days":              {tb, 20 * hour, false, func(s int64) int64 { return 856*gb + s*2*mb }, 2*hour - 60},
		"retention frees only a half":   {tb, 10000 - 300, true, func(s int64) int64 { return 500*gb + s*50*mb + s%300*50*mb }, hour},
		"a batch job every minute":      {tb, 5000, true, func(s int64) int64 { return 500*gb + s/60*6*gb }, 40 * 60},
		"a flood after a steady state": {tb, 2*hour + 1400, true, func(s int64) int64 {
			return sawtooth(700*gb, 50*mb, 300)(s) + max(s-2*hour, 0)*200*mb
		}, 15 * 60},
	} {
		first, _ := levels(c.total, 0, c.fullAt, c.own, c.used)
		if assert.Contains(t, first, "critical", name) {
			assert.GreaterOrEqual(t, c.fullAt-first["critical"], c.notice, name)
		}
	}
}

func TestGrowthThatEndsByItselfIsNotCritical(t *testing.T) {
	for name, c := range map[string]struct {
		from  int64 // a first tooth that is longer than a window cannot be told from a filling disk
		used  load
		quiet bool // no warning either
	}{
		"retention every 5 minutes":         {0, sawtooth(600*gb, 200*mb, 300), true},
		"the same on a disk at 85 %":        {0, sawtooth(835*gb, 50*mb, 300), true},
		"a tooth as large as what is left":  {300, sawtooth(800*gb, 300*mb, 300), true},
		"segments that all expire together": {2 * hour, sawtooth(700*gb, 20*mb, 2*hour), true},
		"a burst of 20 s":                   {0, func(s int64) int64 { return 800*gb + min(max(s-hour, 0), 20)*2*gb }, true},
		"a burst of 3 minutes":              {0, func(s int64) int64 { return 300*gb + min(max(s-hour, 0), 180)*500*mb }, true},
		"a backup of 2 minutes at start":    {0, func(s int64) int64 { return 500*gb + min(s, 120)*400*mb }, true},
		"a new broker copies its replicas":  {0, func(s int64) int64 { return min(s*400*mb, 700*gb) }, false},
	} {
		first, _ := levels(tb, c.from, 5*hour, true, c.used)
		assert.NotContains(t, first, "critical", name)
		if c.quiet {
			assert.Empty(t, first, name)
		}
	}
}

func TestFreedSpaceEndsTheLevelAndARefillRaisesItAgain(t *testing.T) {
	refill := func(s int64) int64 { return s % 190 * mb / 2 } // freed at 95 %
	_, last := levels(100*mb, 0, 200, true, refill)
	assert.EqualValues(t, 180, last["critical"])
	first, _ := levels(94*mb, 190, 380, true, refill)
	assert.EqualValues(t, 220, first["critical"])
}

func TestADiskIsNotFillingOnceHalfOfABurstIsDeleted(t *testing.T) {
	const burst, deletion = 30, 130
	_, last := levels(64*mb, 0, 300, true, func(s int64) int64 {
		switch {
		case s < burst:
			return 0
		case s < deletion:
			return 64*mb - 150_000 + s*600
		}
		return 36*mb + s*600
	})
	assert.Positive(t, last["critical"])
	assert.Less(t, last["critical"], int64(deletion))
}
