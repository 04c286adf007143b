package netloop

import "time"

const (
	// A loop keeps the runtime's monitor thread awake, which costs more than it saves at low rates. So
	// loops start at startRate requests a second, and stop below stopRate.
	startRate = 1000
	stopRate  = 400
	// rateWindow is the time over which requests and busy time are counted.
	rateWindow = 200 * time.Millisecond

	// While a loop is blocked, its other sockets wait. Loops may block for maxDebt at once, and for one
	// part in debtRecovery of the time. Beyond that they pause until the debt has gone.
	maxDebt      = 10 * time.Millisecond
	debtRecovery = 200
	longestPause = 10 * time.Second
	// Several loops also block on each other's locks, for milliseconds if the holder is preempted. They
	// pay their debt off this many times as fast.
	sharedRecovery = 20

	// Loops are added while they are busy for more than addAbove of the time. One is removed if the
	// others would then stay below removeBelow.
	addAbove    = 0.85
	removeBelow = 0.6
)

// policy decides how many loops serve sockets. It does no I/O and reads no clock.
type policy struct {
	loops int // 0: sockets stay on goroutines

	windowStart time.Time
	requests    int64
	busy        time.Duration

	debt        time.Duration // time for which loops have blocked, and which was not paid off at debtAt
	debtAt      time.Time
	pausedUntil time.Time
	pauses      int64
}

// offer counts quick requests that goroutines have handled, and starts a loop if they are frequent.
// With one core there is no loop, since every goroutine would wait for the core that the loop holds.
func (p *policy) offer(now time.Time, requests int64, cores int) {
	if p.loops > 0 || cores < 2 || now.Before(p.pausedUntil) {
		return
	}
	if now.Sub(p.windowStart) > rateWindow {
		p.beginWindow(now)
	}
	p.requests += requests
	if float64(p.requests) >= startRate*rateWindow.Seconds() {
		p.loops = 1
		p.beginWindow(now)
	}
}

// review counts the requests and the busy time of all loops, and fits their number to that.
func (p *policy) review(now time.Time, requests int64, busy time.Duration, cores int) {
	if p.loops == 0 {
		return
	}
	p.requests += requests
	p.busy += busy
	window := now.Sub(p.windowStart)
	if window < rateWindow {
		return
	}
	load := p.busy.Seconds() / window.Seconds()
	switch {
	case cores < 2 || float64(p.requests) < stopRate*window.Seconds():
		p.loops = 0
	case load > addAbove*float64(p.loops):
		p.loops += (p.loops + 1) / 2
	case load < removeBelow*float64(p.loops-1):
		p.loops--
	}
	p.loops = min(p.loops, cores)
	p.beginWindow(now)
}

// blocked counts time for which a loop has kept its sockets waiting without using a core.
func (p *policy) blocked(now time.Time, took time.Duration) {
	paid := now.Sub(p.debtAt) / debtRecovery
	if p.loops > 1 {
		paid *= sharedRecovery
	}
	p.debt = min(max(p.debt-paid, 0)+took, longestPause/debtRecovery)
	p.debtAt = now
	if p.debt <= maxDebt {
		return
	}
	if p.loops > 0 {
		p.pauses++
	}
	p.loops, p.pausedUntil = 0, now.Add(p.debt*debtRecovery)
}

func (p *policy) beginWindow(now time.Time) { p.windowStart, p.requests, p.busy = now, 0, 0 }
