package netloop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// clockedPolicy is a policy on a machine with the given cores, whose time the test moves.
type clockedPolicy struct {
	policy
	now   time.Time
	cores int
}

func newClockedPolicy(cores int) *clockedPolicy {
	return &clockedPolicy{now: time.Unix(1e9, 0), cores: cores}
}

// serve passes a time at a rate of requests a second, which would keep that many cores busy.
func (p *clockedPolicy) serve(d time.Duration, rate int64, load float64) {
	const step = 20 * time.Millisecond
	for range d / step {
		p.now = p.now.Add(step)
		requests := rate * int64(step) / int64(time.Second)
		if p.loops == 0 {
			p.offer(p.now, requests, p.cores)
			continue
		}
		p.review(p.now, requests, time.Duration(min(load, float64(p.loops))*float64(step)), p.cores)
	}
}

func TestTheNumberOfLoopsFollowsTheLoad(t *testing.T) {
	p := newClockedPolicy(16)
	for _, phase := range []struct {
		name        string
		rate        int64
		load        float64
		least, most int
	}{
		{"quiet", 600, 0.01, 0, 0},
		{"busy", 5000, 0.3, 1, 1},
		{"less busy", 600, 0.01, 1, 1},
		{"more than one core", 100_000, 1.5, 2, 2},
		{"many cores", 500_000, 9, 11, 15},
		{"overloaded", 900_000, 30, 16, 16},
		{"busy again", 5000, 0.3, 1, 1},
		{"idle", 0, 0, 0, 0},
	} {
		p.serve(5*time.Second, phase.rate, phase.load)
		assert.GreaterOrEqual(t, p.loops, phase.least, phase.name)
		assert.LessOrEqual(t, p.loops, phase.most, phase.name)
	}
}

func TestLoopsFollowALoweredCPULimit(t *testing.T) {
	p := newClockedPolicy(8)
	p.serve(5*time.Second, 500_000, 8)
	require.Equal(t, 8, p.loops)
	p.cores = 2
	p.serve(time.Second, 500_000, 8)
	require.Equal(t, 2, p.loops)
	p.cores = 1
	p.serve(time.Second, 500_000, 8)
	require.Zero(t, p.loops)
}

func TestLoopsBlockForUnderOnePercentOfTheTime(t *testing.T) {
	for _, stall := range []struct{ takes, every time.Duration }{
		{200 * time.Microsecond, 20 * time.Millisecond},
		{5 * time.Millisecond, 100 * time.Millisecond},
		{watchInterval, 20 * time.Millisecond},
		{watchInterval, time.Second},
	} {
		p := newClockedPolicy(2)
		const lasts = 2 * time.Minute
		var blocked time.Duration
		for range lasts / stall.every {
			p.serve(stall.every, 5000, 0.3)
			if p.loops > 0 {
				blocked += stall.takes
				p.blocked(p.now, stall.takes)
			}
		}
		assert.Less(t, blocked, lasts/100, "%v", stall)
		assert.Positive(t, p.pauses, "%v", stall)
		p.serve(longestPause+time.Second, 5000, 0.3)
		assert.Equal(t, 1, p.loops, "they come back after %v", stall)
	}
}

func TestRareShortStallsPauseNothing(t *testing.T) {
	p := newClockedPolicy(2)
	for range 100 {
		p.serve(2*time.Second, 5000, 0.3)
		p.blocked(p.now, 5*time.Millisecond)
	}
	require.Zero(t, p.pauses)
}

func TestSeveralLoopsMayWaitForEachOtherButNotForADisk(t *testing.T) {
	p := newClockedPolicy(2)
	p.serve(time.Second, 50_000, 2)
	for range 100 {
		p.serve(100*time.Millisecond, 50_000, 2)
		p.blocked(p.now, 4*time.Millisecond)
	}
	require.Equal(t, 2, p.loops)
	require.Zero(t, p.pauses)
	for range 12 {
		p.now = p.now.Add(time.Millisecond)
		p.blocked(p.now, time.Millisecond)
	}
	require.Zero(t, p.loops)
}

func TestOnlyASleepWithoutPreemptionCounts(t *testing.T) {
	slice := busySlice{before: threadUsage{cpu: time.Second, sleeps: 10, preempted: 20}, busy: 5 * time.Millisecond, waits: 3}
	used := slice.before.cpu + time.Millisecond
	assert.Equal(t, 4*time.Millisecond, slice.slept(threadUsage{used, 14, 20}))
	assert.Zero(t, slice.slept(threadUsage{used, 13, 21}), "preempted")
	assert.Zero(t, slice.slept(threadUsage{used, 14, 21}), "both")
	assert.Zero(t, slice.slept(threadUsage{used, 13, 20}), "the virtual machine was stopped, and the thread slept only between passes")
	assert.Zero(t, slice.slept(threadUsage{slice.before.cpu + slice.busy/2, 14, 20}), "a busy loop's wait for a lock")
	assert.Zero(t, slice.slept(threadUsage{0, 14, 20}), "another thread")
}
