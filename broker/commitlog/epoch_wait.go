package commitlog

import (
	"time"

	"barnabas/broker/commitlog/internal/damagelist"
)

// A leader epoch cache that was derived while batches were missing lacks the epochs that start among
// them. A follower that truncates by it may keep uncommitted records in the place of those batches,
// so the leader's response waits for the repair.

// minEpochWait gives replicas that start together the time to offer their copies. The first repair
// that fails after it ends the wait, since the follower may be needed for min.insync.replicas.
const minEpochWait = 5 * time.Second

// epochWait is the state of that wait, until the cache is derived again.
type epochWait struct {
	since    time.Time // of the first refused request
	givenUp  bool
	repaired bool // the batches are back
}

// markEpochsUnknown records that the cache was derived without the missing batches below end.
func (dt *damageTracker) markEpochsUnknown(end int64) {
	if !dt.list().Lacks(0, end) {
		return
	}
	dt.change(func(d *damagelist.List) {
		for i, r := range d.Ranges {
			d.Ranges[i].EpochsUnknown = r.EpochsUnknown || r.From < end
		}
	})
}

// awaitsEpochBefore reports whether a request for an epoch that ends at offset has to wait.
func (dt *damageTracker) awaitsEpochBefore(offset int64) bool {
	d := dt.state.Load()
	if d == nil {
		return false
	}
	now := dt.l.env.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	list, w := d.list.Load(), &d.epochWait
	stale := list.Stale && list.StaleFrom < offset
	if !list.Lacks(offset-1, offset) { // if it was repaired, the cache is about to be derived again
		return w.repaired || stale && !list.Lacks(list.StaleFrom, never)
	}
	r := list.First(offset-1, offset)
	_, known := dt.l.EpochAt(offset - 1)
	// A withheld copy is served only after its replica has truncated and fetched.
	if known && !stale && !r.EpochsUnknown || r.NoCopy || r.Withheld || w.givenUp {
		return false
	}
	if w.since.IsZero() {
		w.since = now
	}
	return true
}

// endEpochWaitIfDue is called when no replica that responds has a copy of a range.
func (dt *damageTracker) endEpochWaitIfDue() {
	d, now := dt.state.Load(), dt.l.env.now()
	d.mu.Lock()
	w := &d.epochWait
	due := !w.givenUp && !w.since.IsZero() && now.Sub(w.since) >= minEpochWait
	w.givenUp = w.givenUp || due
	d.mu.Unlock()
	if due {
		dt.l.warnf("No replica that responds has the damaged offsets, and their leader epochs are unknown; " +
			"followers keep their own records there, even uncommitted ones")
	}
}
