package command

import (
	"sync"
	"time"

	"barnabas/internal/base/wait"
	"barnabas/tools/workflow/recovery"
)

// PollFor calls done with growing pauses, until it returns true or the time is over.
func (c *Call) PollFor(patience time.Duration, done func() bool) {
	for pause, end := 10*time.Millisecond, time.Now().Add(patience); !done() && time.Now().Before(end); pause = min(2*pause, time.Second/2) {
		if !wait.For(c.Ctx, pause) {
			return
		}
	}
}

const (
	ProgressPause = 500 * time.Millisecond // between polls
	ProgressEvery = 2 * time.Second        // between two lines
)

// Waits reports whether the command waits for its reassignment.
func (c *Call) Waits() bool { return c.Bool("wait") || c.IsSet("throttle") }

// StepProgress prints how far a step is, at most once in ProgressEvery.
func (c *Call) StepProgress() recovery.Progress {
	var mu sync.Mutex
	printed := time.Now()
	return func(step string, done, total int) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(printed) >= ProgressEvery {
			printed = time.Now()
			c.Note("%s: %d of %d", step, done, total)
		}
	}
}
