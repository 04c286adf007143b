package scrub

import "time"

// Config is the barnabas.scrub.* configs.
type Config struct {
	Enabled bool
	Period  time.Duration
	MaxRate int64 // bytes per second, for each log directory
}

const (
	// segmentOverheadBytes is added to a segment's size to give the cost of checking it, in bytes.
	// This spreads the checks over the scrub period even if there are many empty logs.
	segmentOverheadBytes = 4 << 10

	// minRate is the lowest read rate, in bytes per second. Without it, a segment on a small disk
	// would stay open for hours. An open file keeps its disk space after retention has deleted it,
	// and after a restart the whole segment is checked again. On such a disk, pauses between
	// segments spread the pass over the scrub period instead.
	minRate = 1 << 20
)

// roundInterval is the time between two rounds of a pass: 10 minutes by default.
func (c Config) roundInterval() time.Duration {
	return min(max(c.Period/1000, 100*time.Millisecond), 10*time.Minute)
}

// plannedPassDuration is the time that a pass is planned to take: 90 % of the scrub period. The
// rest is a reserve for delays.
func (c Config) plannedPassDuration() time.Duration { return c.Period / 10 * 9 }

// progress is the scrubber's stored state for one log directory. A pass visits the directory's logs
// in the order of topic and partition.
type progress struct {
	Started   int64   `json:"started"`   // when the current or last pass began, in ms; 0: never
	Completed int64   `json:"completed"` // time of the last scrub that checked every log
	Unchecked int     `json:"unchecked"` // logs that the last pass could not check
	Pass      *cursor `json:"pass"`      // nil between passes
}

// cursor is the position that a pass has reached. Its costs are in bytes (see
// segmentOverheadBytes).
type cursor struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`    // where the log's next segment starts
	Until     int64  `json:"until"`     // the log's end offset when the pass reached it
	LogCost   int64  `json:"log_cost"`  // cost checked so far in this log; 0: not begun
	Cost      int64  `json:"cost"`      // cost checked so far in this pass
	Unchecked int    `json:"unchecked"` // logs that failed in this pass
}

// due reports whether a new pass should start now. A recorded start time in the future means that
// the clock was wrong, and also starts a new pass.
func (p progress) due(c Config, now time.Time) bool {
	since := now.Sub(time.UnixMilli(p.Started))
	return p.Started == 0 || since < 0 || p.Pass == nil && since >= c.Period
}

func (p progress) begin(now time.Time) progress {
	p.Started, p.Pass = now.UnixMilli(), &cursor{}
	return p
}

// finish ends the pass. If the pass could not check some log, it does not count as completed.
func (p progress) finish(now time.Time) progress {
	p.Unchecked = p.Pass.Unchecked
	if p.Unchecked == 0 {
		p.Completed = now.UnixMilli()
	}
	p.Pass = nil
	return p
}

// planRound returns how much the next round should check, and at which rate. left is the cost of
// the data that this pass has not checked yet. The plan is recomputed for each round, so it adapts
// to logs that grow or are deleted, and catches up after broker downtime.
func (p progress) planRound(c Config, now time.Time, left int64) (quota, rate int64) {
	elapsed := now.Sub(time.UnixMilli(p.Started))
	if elapsed >= c.plannedPassDuration()-c.roundInterval() {
		return max(left, 1), c.MaxRate
	}
	share := float64(elapsed+c.roundInterval()) / float64(c.plannedPassDuration())
	quota = int64(share*float64(p.Pass.Cost+left)) + 1 - p.Pass.Cost
	// Read 25 % faster than needed, so that a late pass catches up.
	needed := 1.25 * float64(left) / (c.plannedPassDuration() - elapsed).Seconds()
	return max(quota, 0), int64(min(max(needed, minRate), float64(c.MaxRate)))
}

// limiter computes the pauses that keep reads below a byte rate.
type limiter struct{ next time.Time }

// shortestPause is the minimum pause, so that small reads do not each set a timer. It also caps the
// unused time that the limiter carries over, so no burst follows a slow read.
const shortestPause = 20 * time.Millisecond

// pause returns how long to wait after a read.
func (l *limiter) pause(now time.Time, bytes, rate int64) time.Duration {
	takes := time.Duration(float64(bytes) / float64(rate) * float64(time.Second))
	// Deduct the time that the read itself took from the pause. Otherwise a slow disk would never
	// reach the rate.
	if earliest := now.Add(-max(takes, shortestPause)); l.next.IsZero() {
		l.next = now
	} else if l.next.Before(earliest) {
		l.next = earliest
	}
	l.next = l.next.Add(takes)
	if wait := l.next.Sub(now); wait >= shortestPause {
		return wait
	}
	return 0
}
