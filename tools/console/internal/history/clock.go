package history

import (
	"cmp"
	"slices"
	"time"

	bolt "go.etcd.io/bbolt"
)

// A clock may be wrong by any amount in either direction, and nothing shows which of two readings
// was the right one. So no jump deletes data: ages count only the time that was recorded, and a
// sample is stored wherever the history has none.

const (
	longestFrame = hour // a longer period spans a jump of the clock
	longestPause = hour // a longer time without samples and events does not count towards ages
)

// span is the period (from, to].
type span struct{ from, to int64 }

// startOf is where a frame begins. Older releases stored frames that span a jump of the clock.
func startOf(from, to int64) int64 { return max(from, to-longestFrame) }

// freeFrom returns the earliest start, not before from, of a period that ends at to and overlaps
// no frame. It is to if there is none.
func freeFrom(tx *bolt.Tx, from, to int64) int64 {
	for _, t := range tiers {
		c := tx.Bucket(t.bucket).Cursor()
		for k, v := c.Seek(headerKey(from + 1)); k != nil && startOf(timeOf(v), timeOf(k)) < to; k, v = c.Seek(headerKey(from + 1)) {
			from = timeOf(k)
		}
	}
	return min(from, to)
}

// findPauses lists the long times without samples and events, oldest first.
func (s *Store) findPauses(tx *bolt.Tx) (pauses []span) {
	var recorded []span
	for _, name := range dataBuckets()[1:] {
		c := tx.Bucket(name).Cursor()
		for k, v := c.First(); k != nil; k, v = c.Seek(headerKey(timeOf(k) + 1)) {
			one := span{timeOf(k), timeOf(k)}
			if !slices.Equal(name, eventsBucket) {
				one.from = startOf(timeOf(v), one.to)
			}
			recorded = append(recorded, one)
		}
	}
	slices.SortFunc(recorded, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	longest, reached := min(longestPause, int64(s.options.Retention/time.Second)/10), int64(0)
	for i, one := range recorded {
		if i > 0 && one.from-reached > longest {
			pauses = append(pauses, span{reached, one.from})
		}
		reached = max(reached, one.to)
	}
	return pauses
}

// ago returns the time since which the given number of seconds was recorded.
func (s *Store) ago(now, seconds int64) int64 {
	at := now - seconds
	for _, p := range slices.Backward(s.pauses) {
		if p.to <= now && p.to > at {
			at -= p.to - p.from
		}
	}
	return at
}
