package partition

import (
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/base/purgatory"
)

// A follower has one fetch at a time at each leader. While that fetch waits on idle partitions, the
// follower cannot fetch a partition that this broker has just begun to lead. After an election or a
// topic creation, acks=all would then wait for up to replica.fetch.wait.max.ms (half a second). So
// a follower that has yet to fetch in a new leader epoch is "expected", and its fetches wait only
// briefly. This needs no support from the follower, which may be Apache Kafka.

const (
	// firstFetchWindow is how long after the start of a leader epoch the leader expects its
	// followers' first fetches. The followers get their LeaderAndIsr requests at about the same
	// time as the leader.
	firstFetchWindow = 2 * time.Second
	// newEpochMaxFetchWait is the longest that a fetch waits if its follower has yet to fetch in a
	// new leader epoch.
	newEpochMaxFetchWait = 10 * time.Millisecond
)

// newEpochTracker tracks the leader epochs that have just begun, whose followers are expected to
// fetch soon.
type newEpochTracker struct {
	// oldest first; the slice is replaced, not modified, under Manager.requests
	begun atomic.Pointer[[]newLeaderEpoch]
	wait  time.Duration // newEpochMaxFetchWait, or unlimited in the simulation
	// fetches holds the followers' fetches that wait for their full time. They are woken when a new
	// leader epoch begins.
	fetches purgatory.List
}

type newLeaderEpoch struct {
	p     *Partition
	until time.Time
}

// begin records that this broker leads some partitions from now on.
func (e *newEpochTracker) begin(now time.Time, led []transition) {
	begun := slices.Clone(e.current(now))
	for _, t := range led {
		begun = append(begun, newLeaderEpoch{t.p, now.Add(firstFetchWindow)})
	}
	e.begun.Store(&begun)
	e.fetches.Wake()
}

func (e *newEpochTracker) current(now time.Time) []newLeaderEpoch {
	begun := e.begun.Load()
	if begun == nil {
		return nil
	}
	over, _ := slices.BinarySearchFunc(*begun, now, func(b newLeaderEpoch, now time.Time) int { return b.until.Compare(now) })
	if over == len(*begun) {
		e.begun.CompareAndSwap(begun, nil) // frees the list
	}
	return (*begun)[over:]
}

// awaitsFollower reports whether a follower has yet to fetch in one of the new leader epochs.
func (e *newEpochTracker) awaitsFollower(now time.Time, follower int32) bool {
	return slices.ContainsFunc(e.current(now), func(b newLeaderEpoch) bool {
		b.p.state.Lock()
		defer b.p.state.Unlock()
		i := findRemote(b.p.state.remotes, follower)
		return i >= 0 && !b.p.state.remotes[i].hasFetched
	})
}
