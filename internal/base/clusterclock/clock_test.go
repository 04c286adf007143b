package clusterclock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

const (
	rightMs = int64(1_800_000_000_000)
	monthMs = int64(30 * 24 * 3600_000)
)

func withResponses(elapsed *time.Duration, ownMs int64, aheadMs ...int64) *Clock {
	c, responses := New(func() time.Duration { return *elapsed }), map[int32]Response{}
	for i, ms := range aheadMs {
		responses[int32(i)] = Response{Ms: rightMs + ms, HasTime: true}
	}
	c.Record(ownMs, responses)
	return c
}

func TestTheMajorityDecidesAndDoubtOnlyDelays(t *testing.T) {
	for name, c := range map[string]struct {
		own           int64
		others        []int64
		expiry, stamp int64
	}{
		"all agree":               {0, []int64{5, -5}, 0, 0},
		"a usual skew":            {toleranceMs, []int64{0, 0}, toleranceMs, toleranceMs},
		"ahead":                   {monthMs, []int64{0, 0}, 0, 0},
		"behind":                  {-monthMs, []int64{0, 0}, -monthMs, 0},
		"another is ahead":        {0, []int64{monthMs, 0}, 0, 0},
		"another is behind":       {0, []int64{-monthMs, 0}, 0, 0},
		"the faster of two":       {monthMs, []int64{0}, 0, monthMs},
		"the slower of two":       {-monthMs, []int64{0}, -monthMs, 0},
		"two of five are ahead":   {monthMs, []int64{monthMs, 0, 0, 0}, 0, 0},
		"both others are ahead":   {0, []int64{monthMs, monthMs}, 0, monthMs},
		"one of four is far back": {0, []int64{-monthMs, 0, 0}, 0, 0},
	} {
		ownMs := rightMs + c.own
		clock := withResponses(new(time.Duration), ownMs, c.others...)
		assert.Equal(t, c.expiry, clock.Expiry(ownMs)-rightMs, name)
		assert.Equal(t, c.stamp, clock.Stamp(ownMs)-rightMs, name)
	}
}

func TestARecordGetsTheBrokersOwnTimeInATie(t *testing.T) {
	for name, c := range map[string]struct {
		own    int64
		others []int64
		want   int64
	}{
		"alone":                       {monthMs, nil, monthMs},
		"the other of two is ahead":   {0, []int64{monthMs}, 0},
		"the other of two is behind":  {0, []int64{-monthMs}, 0},
		"two of four are ahead":       {0, []int64{0, monthMs, monthMs}, 0},
		"ahead of a majority":         {monthMs, []int64{0, 0}, 0},
		"behind a majority":           {-monthMs, []int64{0, 0}, 0},
		"behind both medians of four": {-monthMs, []int64{0, monthMs, monthMs}, 0},
	} {
		ownMs := rightMs + c.own
		assert.Equal(t, c.want, withResponses(new(time.Duration), ownMs, c.others...).Timestamp(ownMs)-rightMs, name)
	}
}

func TestNothingExpiresUntilABrokerHasResponded(t *testing.T) {
	for name, endWait := range map[string]func(*Clock, *time.Duration){
		"Kafka responds": func(c *Clock, _ *time.Duration) { c.Record(rightMs, map[int32]Response{2: {}}) },
		"it is alone":    func(c *Clock, _ *time.Duration) { c.StopWaiting() },
		"an hour passes": func(c *Clock, elapsed *time.Duration) {
			*elapsed = time.Hour
			c.Record(rightMs, nil)
		},
	} {
		elapsed := 59 * time.Minute
		c := withResponses(&elapsed, rightMs)
		assert.Zero(t, c.Expiry(rightMs), name)
		assert.False(t, c.Settled(rightMs), name)
		endWait(c, &elapsed)
		assert.Equal(t, rightMs+monthMs, c.Expiry(rightMs+monthMs), name)
	}
}

func TestAJumpDeletesNothingAndIsComparedAtOnce(t *testing.T) {
	var elapsed time.Duration
	c, live := withResponses(&elapsed, rightMs, 0, 0), []int32{0, 1}
	elapsed = time.Second
	assert.Empty(t, c.Due(rightMs+1000, live))
	assert.Equal(t, rightMs+1000, c.Stamp(rightMs-monthMs))

	wokenMs := rightMs + monthMs
	assert.Equal(t, rightMs+1000, c.Expiry(wokenMs))
	assert.Equal(t, wokenMs, c.Stamp(wokenMs), "all brokers may have slept")
	assert.False(t, c.Settled(wokenMs))
	assert.Equal(t, live, c.Due(wokenMs, live))
	c.Record(wokenMs, map[int32]Response{0: {wokenMs, true}, 1: {wokenMs, true}})
	assert.Equal(t, wokenMs, c.Expiry(wokenMs))
	assert.True(t, c.Settled(wokenMs))
}

func TestReadingsAreRenewedAndLapse(t *testing.T) {
	var elapsed time.Duration
	c := withResponses(&elapsed, rightMs, -monthMs)
	assert.Equal(t, []int32{7}, c.Due(rightMs, []int32{0, 7}), "a new broker")
	c.Due(rightMs, nil)
	assert.Equal(t, []int32{0}, c.Due(rightMs, []int32{0}), "a broker that has returned")
	c.Record(rightMs, map[int32]Response{0: {rightMs - monthMs, true}})
	elapsed = time.Minute
	assert.Equal(t, []int32{0}, c.Due(rightMs+60_000, []int32{0}))

	elapsed = time.Hour
	laterMs := rightMs + time.Hour.Milliseconds()
	assert.Equal(t, laterMs-monthMs, c.Expiry(laterMs))
	c.Record(laterMs, nil)
	assert.Equal(t, laterMs, c.Expiry(laterMs))
}
