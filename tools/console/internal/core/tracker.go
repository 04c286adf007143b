package core

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/history"
)

// Tracker holds what is derived from several snapshots: events, rates, lag in time, and the
// history.
type Tracker struct {
	Store *history.Store // nil if it could not be opened; set before the first request

	mu             sync.Mutex
	fault          error // why nothing is being stored
	zooKeeperFault error // why the groups in ZooKeeper could not be read
	seen           *cluster.Snapshot
	outages        outages
	events         events
	pace           cluster.Pace // of the running reassignments
	latest         measurement
}

// measurement is the recorder's latest result. Its maps are never changed.
type measurement struct {
	expires time.Time
	rates   Rates
	Ages    map[string]map[string]time.Duration // lag in time, by group and topic
}

// observe compares a snapshot with the previous one.
func (k *Tracker) observe(s *cluster.Snapshot) {
	k.mu.Lock()
	found := k.outages.observe(s)
	if k.seen != nil {
		found = append(found, Changes(k.seen, s)...)
	}
	k.seen = s
	if len(s.Moves) == 0 {
		k.pace = cluster.Pace{}
	} else {
		stored := s.Stored()
		left := int64(0)
		for _, bytes := range cluster.BytesLeft(stored, s.Moves) {
			left += bytes
		}
		size := int64(0)
		for _, r := range stored {
			if slices.Contains(s.Moves[r.Partition].Adding, r.Broker) {
				size += r.Size
			}
		}
		if s.Throttles != nil { // they were read
			k.pace.SeeThrottle(len(s.Throttles) > 0, 0)
		}
		k.pace.SeeCopy(s.Taken, left, size)
	}
	k.mu.Unlock()
	k.record(found...)
}

func (k *Tracker) lastSnapshotHas(is func(*cluster.Snapshot) bool) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.seen != nil && is(k.seen)
}

// partitions counts those of the latest snapshot.
func (k *Tracker) partitions() (n int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.seen != nil {
		for _, t := range k.seen.Topics {
			n += len(t.Partitions)
		}
	}
	return n
}

// Progress returns the rate of the running reassignments in bytes per second, and their remaining
// time; 0 and "" if unknown.
func (k *Tracker) Progress() (rate int64, remaining string, stalled bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if left, known := k.pace.Remaining(); known {
		remaining = phrase.Estimate(left)
	}
	return int64(k.pace.Rate()), remaining, k.pace.Stalled()
}

// record records events. They are on disk when it returns, unless the history has a fault.
func (k *Tracker) record(list ...Event) {
	k.mu.Lock()
	for _, e := range list {
		k.events.add(e)
	}
	k.mu.Unlock()
	if k.Store != nil && len(list) > 0 {
		if err := k.Store.AddEvents(list...); err != nil {
			k.setFault(fmt.Errorf("cannot store events: %w", err))
		}
	}
}

// Recent returns the latest events, newest first.
func (k *Tracker) Recent(most int) []Event {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.events.recent(most)
}

// open takes over a store, and loads its latest events. Those of the audit log are shown only on
// the history page, so that they do not displace the failures on the overview.
func (k *Tracker) open(store *history.Store) error {
	stored, err := store.Events(0, time.Now().Unix(), MaxEvents, func(e Event) bool { return e.Audit == "" })
	slices.Reverse(stored)
	for i := range stored {
		stored[i].At = stored[i].At.Local()
	}
	k.Store, k.events.list = store, stored
	return err
}

func (k *Tracker) close() {
	if k.Store != nil {
		_ = k.Store.Close() // every transaction is already on disk
	}
}

// setFault reports whether the history was working until now.
func (k *Tracker) setFault(err error) (first bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	first, k.fault = k.fault == nil, err
	return first
}

func (k *Tracker) historyFault() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.fault
}

func (k *Tracker) measured(m measurement) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.latest = m
}

// Current is the latest measurement, or an empty one if the recorder has missed its samples.
func (k *Tracker) Current() measurement {
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Now().After(k.latest.expires) {
		return measurement{}
	}
	return k.latest
}

// Rates returns the current rates. A topic or broker that is missing has the unknown zero value.
func (c *Console) Rates() Rates { return c.Tracker.Current().rates }
