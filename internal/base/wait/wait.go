// Package wait has the sleep that a context interrupts, and the signal that ends it early.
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

// For sleeps for d, or until ctx ends. It returns false if ctx has ended.
func For(ctx context.Context, d time.Duration) bool { return OrSignal(ctx, d, nil) }

// OrSignal is like For, but also returns when it receives from wake.
func OrSignal(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	if d > 0 {
		t := time.NewTimer(d)
		defer t.Stop()
		select {
		case <-t.C:
		case <-wake:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// Signal sends on wake unless that would block. With a buffer of one, a signal stays pending until
// it is received, and further signals merge with it.
func Signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
