package partition

import (
	"maps"
	"math"
	"slices"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

// Driven is a Manager without background goroutines, for simulations. The caller triggers ISR
// checks and flushes, so one goroutine can run many brokers deterministically. Waiting requests
// still expire by the real clock, so the caller gives them long timeouts.
type Driven struct{ *Manager }

// NewDriven is like NewManager, but for a Driven.
func NewDriven(cfg Config, logs *commitlog.Manager, isr ISRChanger, fetchers Fetchers) Driven {
	m := newManager(cfg, logs, isr, fetchers)
	m.driven = &drivenSteps{hangs: func(topicref.TopicPartition) bool { return false }}
	m.newEpochs.wait = math.MaxInt64
	m.removalWait = 24 * time.Hour // an overdue write fails when it is woken, by Config.Now
	close(m.stopped)               // Manager.housekeep does not run, so Close must not wait for it
	return Driven{m}
}

// PauseLimitsFor replaces the hour in which a partition stores no commit limit after a write with
// acks=0 or acks=1. It must be called before the first controller request.
func (d Driven) PauseLimitsFor(pause time.Duration) { d.lowAcksPause = pause }

// drivenSteps replaces the goroutines and the clock of Manager.runSteps.
type drivenSteps struct {
	hangs func(topicref.TopicPartition) bool
}

// HangRoleChanges makes the role changes of some partitions hang, as on a stalled disk, and lets
// those that have hung so far end. So does a request that has to wait for one.
func (d Driven) HangRoleChanges(hangs func(topicref.TopicPartition) bool) {
	d.requests.Lock()
	defer d.requests.Unlock()
	d.driven.hangs = hangs
	for _, tp := range slices.SortedFunc(maps.Keys(d.requests.delayed), topicref.TopicPartition.Compare) {
		d.awaitDelayed(tp)
	}
}

// ExpireHolds ends the holds whose time is over by Config.Now.
func (d Driven) ExpireHolds() { reviewHolds(d.All(), d.cfg.Now()) }

// ReviewISRs requests the removal of lagging followers from ISRs, and retries ISR changes whose
// outcome is unknown.
func (d Driven) ReviewISRs() {
	d.shrinkISRs()
	d.retries.Lock()
	due := d.retries.due
	d.retries.due = map[*Partition]bool{}
	d.retries.Unlock()
	for _, p := range d.All() {
		if due[p] {
			p.retryISR()
		}
	}
	d.leaveISRs()
	d.releaseIfUncleanAllowed()
	d.releaseRepaired()
	d.reportChangedDamage()
	d.repeatRequest()
}

// FollowDirs takes the replicas of failed log directories offline, and brings those of recovered
// directories back online.
func (d Driven) FollowDirs() { d.handleDirEvents() }

// Flushes returns the number of partitions that wait for a flush.
func (d Driven) Flushes() int {
	d.flusher.mu.Lock()
	defer d.flusher.mu.Unlock()
	return len(d.flusher.queue)
}

// Flush performs the oldest queued flush. It returns false if the queue is empty.
func (d Driven) Flush() bool {
	d.flusher.mu.Lock()
	if len(d.flusher.queue) == 0 {
		d.flusher.mu.Unlock()
		return false
	}
	p := d.flusher.queue[0]
	d.flusher.queue = d.flusher.queue[1:]
	d.flusher.mu.Unlock()
	p.flushNow()
	return true
}

// AdvanceRecopies does the next step of each log directory's recopier, and reports whether any had work.
func (d Driven) AdvanceRecopies() (worked bool) {
	for _, dir := range slices.Sorted(maps.Keys(d.recopiers.byDir)) {
		c := d.recopiers.byDir[dir]
		worked = c.plan() || c.resumeReplaced() || c.replacePrepared() || c.prepareComplete() || worked
	}
	return worked
}

// HasRecopies reports whether AdvanceRecopies may have work now or later.
func (d Driven) HasRecopies() bool {
	for _, c := range d.recopiers.byDir {
		if len(c.active()) > 0 {
			return true
		}
	}
	return false
}
