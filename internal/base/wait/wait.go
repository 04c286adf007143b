// Package wait has the sleep of the broker's background loops, which a shutdown interrupts.
package wait

import (
	"context"
	"time"
)

var started = time.Now()

// Next sleeps until the next multiple of period since the process started. Loops whose periods divide
// each other thus wake together, and each wake-up of an idle process costs more than their work.
func Next(ctx context.Context, period time.Duration) bool { return For(ctx, UntilNext(period)) }

// UntilNext returns how long Next would sleep.
func UntilNext(period time.Duration) time.Duration {
	return period - (time.Since(started)%period+period)%period // a test's clock may be before started
}

// For sleeps for d. It returns false if ctx ends first.
func For(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
