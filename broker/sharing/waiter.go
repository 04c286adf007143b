package sharing

import (
	"time"

	"barnabas/internal/base/purgatory"
)

// noTimeout is a duration that never passes.
const noTimeout = 100 * 365 * 24 * time.Hour

// waiter turns a purgatory's wake-ups and its timeout into calls, which must not block.
type waiter struct {
	changed, ended func()
	wait           purgatory.Wait
	own            purgatory.List
}

// park registers the waiter in a purgatory. From then on, each wake-up of list calls changed. ended
// is called once: after the timeout, after stop, or when the list or the purgatory ends its waits.
func (w *waiter) park(in *purgatory.Purgatory, timeout time.Duration, list *purgatory.List) {
	in.Park(w, &w.wait, timeout, list, &w.own)
}

// stop ends the wait now, which calls ended, unless it has already ended. It does so by emptying a
// list that has only this waiter.
func (w *waiter) stop() { w.own.Trim(0) }

// TryComplete implements purgatory.Operation. It passes a wake-up on to changed, if that is set, and
// returns false so that the waiter stays registered.
func (w *waiter) TryComplete(int) bool {
	if w.changed != nil {
		w.changed()
	}
	return false
}

// Complete implements purgatory.Operation. It calls ended, whatever has ended the wait.
func (w *waiter) Complete(bool) { w.ended() }
