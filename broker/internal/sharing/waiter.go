package sharing

import (
	"time"

	"barnabas/broker/purgatory"
)

const forever = 100 * 365 * 24 * time.Hour

// waiter turns a purgatory's wake-ups and its timeout into calls, which must not block.
type waiter struct {
	changed, ended func()
	wait           purgatory.Wait
	own            purgatory.List
}

func (w *waiter) park(in *purgatory.Purgatory, timeout time.Duration, list *purgatory.List) {
	in.Park(w, &w.wait, timeout, list, &w.own)
}

func (w *waiter) stop() { w.own.Trim(0) }

// TryComplete implements purgatory.Operation.
func (w *waiter) TryComplete(int) bool {
	if w.changed != nil {
		w.changed()
	}
	return false
}

// Complete implements purgatory.Operation.
func (w *waiter) Complete(bool) { w.ended() }
