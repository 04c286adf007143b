// Package damage keeps track of the damage in one log, which goes through three states.
//
//  1. Suspected. A check or a read of one segment failed. Only that call fails.
//  2. Contained. The segment was examined and rewritten without its bad bytes, and the offsets that
//     it lacks are listed in the file "damage". From then on the log is a valid one with gaps, so no
//     other code has to step over bad bytes. Reads of a listed range fail.
//  3. Repaired. A source has supplied the range, or the operator skipped it.
//
// Some findings, such as a gap between two segments, may be harmless, which only another replica
// can confirm. They are listed too, but reported only once they turn out to be damage.
package damage

import (
	"cmp"
	"slices"
	"sync/atomic"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/invariants"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/commitlog/internal/replica"
)

// trackedLog is what a Tracker needs of its log.
type trackedLog interface {
	replica.View
	DamageChanged()
}

// Counters counts the damage in all logs of a broker.
type Counters struct{ Found, Repaired, Rebuilt atomic.Int64 }

// Tracker keeps a log's damage list and suspected segments, and the file "damage".
type Tracker struct {
	l        trackedLog
	counters *Counters
	state    atomic.Pointer[damageState] // nil until damage is suspected
	// The damage file was lost, so every gap has to be checked.
	ListLost atomic.Bool
}

// damageState is allocated only once damage is suspected.
type damageState struct {
	list  atomic.Pointer[damagelist.List]
	saved atomic.Pointer[damagelist.List] // the content of the damage file; nil if that file is corrupt

	// mu guards the fields below and changes of list. No other lock is taken while it is held.
	mu            invariants.Mutex[invariants.Damage]
	suspects      map[int64]bool
	foundIntactMs map[int64]int64 // by base offset: when a suspected segment was last found intact, in ms
	handedOver    bool
}

var noDamage damagelist.List

// Init must be called before any other method.
func (dt *Tracker) Init(l trackedLog, counters *Counters) {
	dt.l, dt.counters = l, counters
}

// List returns the damage list, which must not be modified.
func (dt *Tracker) List() *damagelist.List {
	if d := dt.state.Load(); d != nil {
		return d.list.Load()
	}
	return &noDamage
}

// with calls change with the log's damage state locked, and then signals the channel that
// RepairSignal returns.
func (dt *Tracker) with(change func(*damageState)) {
	if dt.state.Load() == nil {
		d := &damageState{suspects: map[int64]bool{}, foundIntactMs: map[int64]int64{}}
		d.list.Store(&noDamage)
		d.saved.Store(&noDamage)
		dt.state.CompareAndSwap(nil, d)
	}
	d := dt.state.Load()
	d.mu.Lock()
	change(d)
	d.mu.Unlock()
	dt.l.DamageChanged()
}

// Change applies change to a copy of the damage list and publishes the copy. save makes
// it durable.
func (dt *Tracker) Change(change func(*damagelist.List)) {
	dt.with(func(d *damageState) {
		next := *d.list.Load()
		next.Ranges, next.Accepted = slices.Clone(next.Ranges), slices.Clone(next.Accepted)
		next.Unverified = slices.Clone(next.Unverified)
		change(&next)
		slices.SortFunc(next.Ranges, func(a, b damagelist.Range) int { return cmp.Compare(a.From, b.From) })
		d.list.Store(&next)
	})
}

// Clip removes the offsets outside the log from the damage list, after the log's start or end
// has moved.
func (dt *Tracker) Clip(start, end int64) {
	d := dt.List()
	outside := func(a damagelist.Span) bool { return a.To <= start || a.To > end }
	if d.First(0, start) == nil && d.First(end, millis.Never) == nil && !slices.ContainsFunc(slices.Concat(d.Accepted, d.Unverified), outside) {
		return
	}
	dt.Change(func(d *damagelist.List) {
		d.Remove(0, start)
		d.Remove(end, millis.Never)
		d.Accepted, d.Unverified = slices.DeleteFunc(d.Accepted, outside), slices.DeleteFunc(d.Unverified, outside)
	})
}

// NeedsRepair reports whether there is anything to examine, repair or store.
func (dt *Tracker) NeedsRepair() bool {
	d := dt.state.Load()
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	list := d.list.Load()
	return len(list.Ranges) > 0 || list.Stale || list != d.saved.Load() || len(d.suspects) > 0
}

// BlocksCleaning reports whether compaction has to wait for a repair. Compaction would make a
// damaged range look like an ordinary gap, or drop a tombstone or marker whose records are missing.
func (dt *Tracker) BlocksCleaning() bool {
	d := dt.state.Load()
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.suspects)+len(d.list.Load().Ranges) > 0 || d.list.Load().Stale
}

// TakeHandover returns true once after each finding.
func (dt *Tracker) TakeHandover() (due bool) {
	d := dt.state.Load()
	d.mu.Lock()
	defer d.mu.Unlock()
	due, d.handedOver = !d.handedOver, true
	return due
}
