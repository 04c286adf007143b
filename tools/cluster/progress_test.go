package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/plan"
)

func TestThrottleCoversSourcesAndNewReplicasOfAllReassignments(t *testing.T) {
	a, b, other := plan.Partition{Topic: "t", ID: 0}, plan.Partition{Topic: "t", ID: 10}, plan.Partition{Topic: "u", ID: 2}
	got := ThrottlingOf(
		Moves{other: {Replicas: []int32{5, 4}, Adding: []int32{5}, Removing: []int32{4}}},
		plan.Assignment{a: {3, 2}, b: {2, 1}},
		plan.Assignment{a: {2, 3}, b: {1, 3}})
	assert.Equal(t, map[string]ThrottledReplicas{"t": {"0:2,0:3,10:1,10:3", "10:2"}, "u": {"2:4", "2:5"}}, got.Topics)
	assert.Equal(t, []int32{1, 2, 3, 4, 5}, got.Brokers)

	// When a running reassignment gets a new target, its original replicas are still the ones
	// throttled as leaders.
	got = ThrottlingOf(Moves{a: {Replicas: []int32{2, 1, 3}, Adding: []int32{2}}}, plan.Assignment{a: {4, 3}}, plan.Assignment{a: {2, 1, 3}})
	assert.Equal(t, map[string]ThrottledReplicas{"t": {"0:1,0:3", "0:4"}}, got.Topics)
}

func TestBytesLeftAreWhatNewReplicasLack(t *testing.T) {
	p, q := plan.Partition{Topic: "t", ID: 0}, plan.Partition{Topic: "t", ID: 1}
	stored := []StoredReplica{
		{Replica{p, 1}, "/a", 1000, 0, false}, {Replica{p, 2}, "/a", 900, 0, false}, {Replica{p, 3}, "/a", 400, 0, false},
		{Replica{q, 1}, "/a", 700, 0, false}, {Replica{q, 1}, "/b", 200, 0, true},
	}
	left := BytesLeft(stored, Moves{p: {Replicas: []int32{3, 4, 1, 2}, Adding: []int32{3, 4}}, q: {}})
	assert.Equal(t, map[plan.Partition]int64{p: 600 + 1000, q: 0}, left)
	bytes, moves := DirBytesLeft(stored, func(r Replica) bool { return r == Replica{q, 1} })
	assert.Equal(t, []any{int64(500), 1}, []any{bytes, moves})
	_, moves = DirBytesLeft(stored, func(r Replica) bool { return r == Replica{p, 1} })
	assert.Zero(t, moves, "a future replica that the filter excludes is not counted")
}

func TestPaceComputesRateAndRemainingTime(t *testing.T) {
	at := time.Unix(1000, 0)
	var p Pace
	p.See(at, -1)
	assert.Zero(t, p.Rate())
	for i := range 60 {
		p.See(at.Add(time.Duration(i)*time.Second), int64(100_000_000-i*1_000_000))
	}
	assert.LessOrEqual(t, len(p.seen), 22)
	assert.InDelta(t, 1e6, p.Rate(), 1)
	end, known := p.Remaining()
	assert.Equal(t, []any{41 * time.Second, true}, []any{end, known})
	assert.False(t, p.Stalled())
}

func TestAReassignmentThatCopiesNothingIsStalled(t *testing.T) {
	at := time.Unix(1000, 0)
	var p Pace
	for i := range 10 {
		p.See(at.Add(time.Duration(i)*time.Second), 500)
		assert.False(t, p.Stalled(), "after %d s", i)
	}
	p.See(at.Add(10*time.Second), 500)
	assert.True(t, p.Stalled())
	p.See(at.Add(11*time.Second), 499)
	assert.False(t, p.Stalled(), "copying has resumed")
	var done Pace
	done.See(at, 0)
	done.See(at.Add(time.Minute), 0)
	assert.False(t, done.Stalled(), "nothing is left")
}

// bursts describes a reassignment that copies burst bytes every 12 s while producers write.
type bursts struct {
	burst, writes int64
	throttled     bool
	limit         int64
}

func (b bursts) see(p *Pace, second int64) {
	size := second / 12 * b.burst
	p.SeeThrottle(b.throttled, b.limit)
	p.SeeCopy(time.Unix(second, 0), 90_000_000+second*b.writes-size, size)
}

func TestThePausesOfAThrottleAreNoStall(t *testing.T) {
	for _, writes := range []int64{0, 100_000, 290_000} {
		var p Pace
		for second := range int64(120) {
			bursts{burst: 3_600_000, writes: writes, throttled: true, limit: 300_000}.see(&p, second)
			outrun, _ := p.Outrun()
			assert.Zero(t, outrun, "%d B/s, after %d s", writes, second)
			assert.False(t, p.Stalled(), "%d B/s, after %d s", writes, second)
		}
	}
}

func TestWritesOutrunAThrottleOnlyWithEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		bursts
		outrun  int64
		stalled bool
	}{
		"copying at the limit":          {bursts: bursts{burst: 3_600_000, writes: 500_000, throttled: true, limit: 300_000}, outrun: 500_000},
		"the ISR uses up the throttle":  {bursts: bursts{writes: 500_000, throttled: true, limit: 300_000}, outrun: 500_000, stalled: true},
		"the limit is hidden":           {bursts: bursts{burst: 3_600_000, writes: 500_000, throttled: true}, outrun: 500_000},
		"far below the limit":           {bursts: bursts{burst: 3_600_000, writes: 500_000, throttled: true, limit: 50_000_000}},
		"nothing is written nor copied": {bursts: bursts{throttled: true, limit: 300_000}, stalled: true},
		"no throttle":                   {bursts: bursts{writes: 500_000}, stalled: true},
	} {
		var p Pace
		for second := range int64(120) {
			c.see(&p, second)
			outrun, _ := p.Outrun()
			if second < 30 {
				assert.Zero(t, outrun, "%s, after %d s", name, second)
			} else {
				assert.Equal(t, c.outrun, outrun, "%s, after %d s", name, second)
				assert.Equal(t, c.stalled, p.Stalled(), "%s, after %d s", name, second)
			}
		}
		p.SeeThrottle(true, 400_000)
		outrun, _ := p.Outrun()
		if c.throttled {
			assert.Zero(t, outrun, "%s, after a change of the throttle", name)
		}
	}
}

func TestAThrottleAppliesToListedTopicsOnTheBrokersOfAReassignment(t *testing.T) {
	rates := map[int32][]Setting{
		1: {{Name: LeaderThrottleRate, Value: "500"}, {Name: LogDirThrottleRate, Value: "1"}},
		2: {{Name: FollowerThrottleRate, Value: "300"}, {Name: LeaderThrottleRate}},
		3: {{Name: LeaderThrottleRate, Value: "2"}},
	}
	for list, want := range map[ThrottledReplicas]int64{{}: 0, {Leaders: "0:1"}: 500, {Leaders: "0:1", Followers: "0:2"}: 300} {
		assert.Equal(t, want, lowestRate(throttlesOfMove(Move{Replicas: []int32{2, 1}}, list, rates)), list)
	}
}
