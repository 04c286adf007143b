package peer

import (
	"context"
	"time"

	"barnabas/internal/base/wait"
)

// backoff is the wait between connection attempts. It doubles with each failure, from minWait to
// maxWait.
type backoff struct {
	minWait, maxWait time.Duration
	last             time.Duration
	until            time.Time // earliest time of the next attempt
}

// failed lengthens the backoff. A connection that ends before its first response counts as failed.
func (p *backoff) failed(now time.Time) {
	p.last = min(max(2*p.last, p.minWait), p.maxWait)
	p.until = now.Add(p.last)
}

// reset ends the backoff.
func (p *backoff) reset() { p.last, p.until = 0, time.Time{} }

// sleepUntil returns at until, or with the error of ctx.
func sleepUntil(ctx context.Context, until time.Time) error {
	if d := time.Until(until); d > 0 && !wait.For(ctx, d) {
		return ctx.Err()
	}
	return nil
}
