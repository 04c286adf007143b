package accounting

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
)

const (
	testLimit  = 1000 << 20
	entryBytes = 100
	day        = 24 * time.Hour
)

// share returns a percentage of the limit at a time since the broker's start.
type share func(time.Duration) float64

func constant(percent float64) share { return func(time.Duration) float64 { return percent } }

// ramp goes from one percentage to another between two times.
func ramp(from, to float64, begin, end time.Duration) share {
	return func(at time.Duration) float64 {
		return from + (to-from)*min(max(float64(at-begin)/float64(end-begin), 0), 1)
	}
}

// sawtooth rises by height, and falls back at each check for expired entries.
func sawtooth(base, height float64) share {
	const check = 10 * time.Minute
	return func(at time.Duration) float64 { return base + height*float64(at%check)/float64(check) }
}

func sum(a, b share) share { return func(at time.Duration) float64 { return a(at) + b(at) } }

// daily swings around a mean, and is lowest at the start.
func daily(mean, swing float64) share {
	return func(at time.Duration) float64 { return mean - swing*math.Cos(2*math.Pi*float64(at)/float64(day)) }
}

// stepFor returns the time between readings. It is longer in long cases, which would be slow otherwise.
func stepFor(until time.Duration) time.Duration {
	return max(until/720, LimitInterval)
}

func TestTheVerdictOnMemory(t *testing.T) {
	const never = -1
	for name, c := range map[string]struct {
		kind         extension.StateKind
		state, other share // other is 5 % unless it is set
		loaded       bool  // no client of this broker creates the state
		noLimit      bool
		idle         bool // there is no garbage collection
		until        time.Duration
		ignoreBefore time.Duration // until the first check for expired entries, a sawtooth is a leak

		warnsBelow float64 // the percentage of live memory by which it has warned, or never
		atEnd      extension.LimitLevel
	}{
		"a leak of minutes":      {kind: extension.ProducerIDs, state: ramp(0, 75, 0, 2*time.Minute), until: 2 * time.Minute, warnsBelow: 65, atEnd: extension.LimitGrowing},
		"a leak of a day":        {kind: extension.ProducerIDs, state: sum(ramp(0, 75, 0, day), sawtooth(0, 0.3)), until: day, warnsBelow: 62, atEnd: extension.LimitGrowing},
		"a leak of a week":       {kind: extension.Groups, state: ramp(70, 84, 0, day), until: day, warnsBelow: 86, atEnd: extension.LimitNear},
		"a leak at a follower":   {kind: extension.ProducerIDs, loaded: true, state: ramp(0, 75, 0, time.Hour), until: time.Hour, warnsBelow: 62, atEnd: extension.LimitGrowing},
		"a leak of members":      {kind: extension.Members, state: ramp(0, 75, 0, time.Hour), until: time.Hour, warnsBelow: 62, atEnd: extension.LimitGrowing},
		"a leak that has ended":  {kind: extension.Groups, state: ramp(0, 65, 0, time.Minute), until: 3 * time.Minute, warnsBelow: 70, atEnd: extension.LimitLarge},
		"a leak that is removed": {kind: extension.Groups, state: sum(ramp(0, 65, 0, time.Minute), ramp(0, -60, time.Minute, 70*time.Second)), until: 70 * time.Second, warnsBelow: 70},
		"a restart at the limit": {kind: extension.ProducerIDs, state: constant(86), idle: true, until: LimitInterval, warnsBelow: 92, atEnd: extension.LimitNear},
		"not the clients' state": {kind: extension.Groups, state: constant(1), other: constant(90), until: time.Minute, warnsBelow: 92, atEnd: extension.LimitNear},

		"large and steady":           {kind: extension.ProducerIDs, state: sawtooth(70, 0.5), until: day, warnsBelow: never, atEnd: extension.LimitLarge},
		"a short expiration":         {kind: extension.ProducerIDs, state: sawtooth(60, 10), ignoreBefore: 10 * time.Minute, until: 3 * time.Hour, warnsBelow: never, atEnd: extension.LimitLarge},
		"slow growth":                {kind: extension.Groups, state: ramp(60, 66, 0, day), until: day, warnsBelow: never, atEnd: extension.LimitLarge},
		"groups are loaded":          {kind: extension.Groups, loaded: true, state: ramp(0, 70, 0, time.Minute), until: time.Hour, warnsBelow: never, atEnd: extension.LimitLarge},
		"one step":                   {kind: extension.ProducerIDs, state: ramp(40, 70, time.Hour, time.Hour+LimitInterval), until: 3 * time.Hour, warnsBelow: never, atEnd: extension.LimitLarge},
		"clients return after start": {kind: extension.Connections, state: ramp(0, 70, 0, 2*time.Minute), until: time.Hour, warnsBelow: never, atEnd: extension.LimitLarge},
		"an ordinary day":            {kind: extension.Connections, state: daily(50, 25), until: day, warnsBelow: never},
		"growth far from the limit":  {kind: extension.ProducerIDs, state: ramp(0, 50, 0, time.Minute), until: time.Minute, warnsBelow: never},
		"full caches, little state":  {kind: extension.ProducerIDs, state: ramp(0, 10, 0, time.Hour), other: constant(70), until: time.Hour, warnsBelow: never},
		"one huge request":           {kind: extension.Groups, state: constant(1), other: ramp(99, 5, 10*time.Second, 15*time.Second), until: time.Minute, warnsBelow: never},
		"an old measurement":         {kind: extension.Groups, state: constant(1), other: constant(95), idle: true, until: time.Minute, warnsBelow: never},
		"an unknown limit":           {kind: extension.ProducerIDs, state: ramp(0, 200, 0, time.Minute), noLimit: true, until: time.Minute, warnsBelow: never},
	} {
		if c.other == nil {
			c.other = constant(5)
		}
		var trend LimitTrend
		var use extension.MemoryUse
		warnedAt := float64(never)
		for at := time.Duration(0); at <= c.until; at += stepFor(c.until) {
			bytes := int64(c.state(at) / 100 * testLimit)
			amount := Amount{Count: bytes / entryBytes, Bytes: bytes}
			if !c.loaded {
				amount.Created = amount.Count
			}
			r := LimitReading{State: map[extension.StateKind]Amount{c.kind: amount}, Live: bytes + int64(c.other(at)/100*testLimit)}
			if !c.noLimit {
				r.Limit = testLimit
			}
			if !c.idle {
				r.Collections = uint64(at / LimitInterval)
			}
			trend.Add(time.Unix(1e9, 0).Add(at), r)
			use = trend.Memory()
			if use.Level.Warns() && warnedAt == never && at >= c.ignoreBefore {
				warnedAt = 100 * float64(use.Live) / testLimit
			}
		}
		if c.warnsBelow == never {
			assert.EqualValues(t, never, warnedAt, name)
		} else {
			assert.True(t, warnedAt >= memoryWatched && warnedAt <= c.warnsBelow, "%s: warned at %.1f %%", name, warnedAt)
		}
		assert.Equal(t, c.atEnd, use.Level, name)
		if c.atEnd != "" {
			assert.Equal(t, c.kind, use.Kind, name)
		}
		assert.Less(t, len(trend.series[c.kind]), 150, name)
	}
}

func TestTheKindThatGrowsIsBlamedBeforeALargerOne(t *testing.T) {
	var trend LimitTrend
	for i := range int64(13) {
		trend.Add(time.Unix(1e9, 0).Add(time.Duration(i)*LimitInterval), LimitReading{Limit: 1000, Live: 600 + 10*i, State: map[extension.StateKind]Amount{
			extension.ProducerIDs: {Count: 500, Bytes: 500},
			extension.Groups:      {Count: 10 * i, Bytes: 10 * i, Created: 10 * i},
		}})
	}
	want := extension.MemoryUse{Live: 720, Limit: 1000, Level: extension.LimitGrowing, Kind: extension.Groups, FullInMs: 140_000}
	assert.Equal(t, want, trend.Memory())
}

func TestTheVerdictOnConnections(t *testing.T) {
	const limit = 1000
	for name, c := range map[string]struct {
		open  share
		until time.Duration
		worst extension.LimitLevel
	}{
		"a fast leak":                  {ramp(0, 95, 0, LimitInterval), LimitInterval, extension.LimitNear},
		"a leak of an hour":            {ramp(0, 75, 0, time.Hour), time.Hour, extension.LimitGrowing},
		"many and steady":              {constant(85), time.Hour, ""},
		"clients return after a start": {ramp(0, 85, 0, 2*time.Minute), time.Hour, ""},
		"an ordinary morning":          {daily(60, 25), day / 2, ""},
	} {
		var trend LimitTrend
		var worst extension.LimitLevel
		for at := time.Duration(0); at <= c.until; at += stepFor(c.until) {
			open := int64(c.open(at) / 100 * limit)
			trend.Add(time.Unix(1e9, 0).Add(at), LimitReading{State: map[extension.StateKind]Amount{extension.Connections: {Count: open}}})
			worst = max(worst, trend.Connections(int(open), limit))
		}
		assert.Equal(t, c.worst, worst, name)
	}
	assert.Empty(t, new(LimitTrend).Connections(5000, 0), "there is no limit")
}
