package console

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"barnabas/admin/cluster"
	"barnabas/internal/history"
	"barnabas/internal/lag"
)

// keeper holds what a single snapshot does not tell: events, rates, lag in time, and the history.
type keeper struct {
	store *history.Store // nil if it could not be opened; set before the first request

	mu             sync.Mutex
	fault          error // why nothing is being stored
	zooKeeperFault error // why the groups in ZooKeeper could not be read
	seen           *cluster.Snapshot
	events         events
	pace           cluster.Pace // of the running reassignments
	latest         measurement
}

// measurement is the recorder's latest result. Its maps are never changed.
type measurement struct {
	expires time.Time
	rates   rates
	ages    map[string]map[string]time.Duration // lag in time, by group and topic
}

// saw compares a snapshot with the previous one.
func (k *keeper) saw(s *cluster.Snapshot) {
	k.mu.Lock()
	var found []event
	if k.seen != nil {
		found = changes(k.seen, s)
	}
	k.seen = s
	if len(s.Moves) == 0 {
		k.pace = cluster.Pace{}
	} else {
		left := int64(0)
		for _, bytes := range cluster.BytesLeft(s.Stored(), s.Moves) {
			left += bytes
		}
		k.pace.See(s.Taken, left)
	}
	k.mu.Unlock()
	k.did(found...)
}

// partitions counts those of the latest snapshot.
func (k *keeper) partitions() (n int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.seen != nil {
		for _, t := range k.seen.Topics {
			n += len(t.Partitions)
		}
	}
	return n
}

// progress is how fast moves go, by bytes a second, and how long they will take; 0 and "" where that cannot be said.
func (k *keeper) progress() (rate int64, remaining string, stalled bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if left, known := k.pace.Remaining(); known {
		remaining = lag.FormatDuration(left)
	}
	return int64(k.pace.Rate()), remaining, k.pace.Stalled()
}

// did records events. They are on disk when it returns, unless the history has a fault.
func (k *keeper) did(list ...event) {
	k.mu.Lock()
	for _, e := range list {
		k.events.add(e)
	}
	k.mu.Unlock()
	if k.store != nil && len(list) > 0 {
		if err := k.store.AddEvents(list...); err != nil {
			k.setFault(fmt.Errorf("cannot store events: %w", err))
		}
	}
}

// recent are the last events, the newest first.
func (k *keeper) recent(most int) []event {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.events.recent(most)
}

// open takes over a store, and loads its latest events.
func (k *keeper) open(store *history.Store) error {
	stored, err := store.Events(0, time.Now().Unix(), mostEvents, nil)
	slices.Reverse(stored)
	for i := range stored {
		stored[i].At = stored[i].At.Local()
	}
	k.store, k.events.list = store, stored
	return err
}

func (k *keeper) close() {
	if k.store != nil {
		_ = k.store.Close() // every transaction is already on disk
	}
}

// setFault tells whether the history was working until now.
func (k *keeper) setFault(err error) (first bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	first, k.fault = k.fault == nil, err
	return first
}

func (k *keeper) historyFault() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.fault
}

func (k *keeper) measured(m measurement) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.latest = m
}

// current is the latest measurement, or an empty one if the recorder has missed its samples.
func (k *keeper) current() measurement {
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Now().After(k.latest.expires) {
		return measurement{}
	}
	return k.latest
}

// rates returns the current rates. A topic or broker that is missing has the unknown zero value.
func (c *Console) rates() rates { return c.keeper.current().rates }
