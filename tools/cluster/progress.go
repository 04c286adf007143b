package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/tools/plan"
)

// Replica names one replica.
type Replica struct {
	Partition plan.Partition
	Broker    int32
}

func (r Replica) String() string { return fmt.Sprintf("%v-%d", r.Partition, r.Broker) }

// Compare orders replicas by broker, then by partition.
func (r Replica) Compare(other Replica) int {
	return cmp.Or(cmp.Compare(r.Broker, other.Broker), r.Partition.Compare(other.Partition))
}

// StoredReplica is a replica's log in one log directory of its broker.
type StoredReplica struct {
	Replica
	Dir  string
	Size int64
	Lag  int64
	// Future marks a copy that will replace the replica in another directory of the same broker.
	Future bool
}

// Stored lists the replicas of some partitions on all registered brokers, except those in offline
// log directories.
func (c *Cluster) Stored(ctx context.Context, partitions []plan.Partition) ([]StoredReplica, error) {
	alive, _, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	byTopic := map[string][]int32{}
	for _, p := range partitions {
		byTopic[p.Topic] = append(byTopic[p.Topic], p.ID)
	}
	var ids []int32
	for _, b := range alive {
		ids = append(ids, b.ID)
	}
	all, failures := requestEachBroker(ctx, ids, func(ctx context.Context, id int32) ([]Dir, error) { return c.Dirs(ctx, id, byTopic) })
	for _, id := range slices.Sorted(maps.Keys(failures)) {
		return nil, fmt.Errorf("the log directories of broker %d: %w", id, failures[id])
	}
	var list []StoredReplica
	for _, id := range ids {
		for _, dir := range all[id] {
			if dir.Err != nil {
				continue
			}
			for _, r := range dir.Replicas {
				list = append(list, StoredReplica{Replica{r.Partition, id}, dir.Path, r.Size, r.OffsetLag, r.Future})
			}
		}
	}
	return list, nil
}

// BytesLeft returns, by partition, the bytes that the added replicas lack compared with the largest
// existing replica.
func BytesLeft(stored []StoredReplica, moves Moves) map[plan.Partition]int64 {
	current, full := map[Replica]int64{}, map[plan.Partition]int64{}
	for _, s := range stored {
		if s.Future {
			continue
		}
		current[s.Replica] = s.Size
		if !slices.Contains(moves[s.Partition].Adding, s.Broker) {
			full[s.Partition] = max(full[s.Partition], s.Size)
		}
	}
	left := map[plan.Partition]int64{}
	for p, m := range moves {
		left[p] = 0
		for _, id := range m.Adding {
			left[p] += max(0, full[p]-current[Replica{p, id}])
		}
	}
	return left
}

// DirBytesLeft returns the bytes that future replicas still have to copy from another log directory
// of their broker, and the number of such replicas.
func DirBytesLeft(stored []StoredReplica, of func(Replica) bool) (bytes int64, moves int) {
	current := map[Replica]int64{}
	for _, s := range stored {
		if !s.Future {
			current[s.Replica] = s.Size
		}
	}
	for _, s := range stored {
		if s.Future && of(s.Replica) {
			moves++
			bytes += max(0, current[s.Replica]-s.Size)
		}
	}
	return bytes, moves
}

// Pace measures a reassignment's copy rate from samples of the bytes left. The zero value is ready
// to use.
type Pace struct {
	seen      []paceSample
	throttled bool
	limit     int64 // of the throttle, in bytes per second; 0: not known
}

type paceSample struct {
	at   time.Time
	left int64
	size int64 // of the new replicas
}

// rateWindow is the period over which a rate is measured: long enough to smooth single fetches,
// short enough to follow a change of the throttle.
const rateWindow = 20 * time.Second

// See records a sample of the bytes left. A negative number means unknown, and is ignored.
func (p *Pace) See(at time.Time, left int64) { p.SeeCopy(at, left, 0) }

// SeeCopy is See with the size of the new replicas. While producers write, the bytes left alone do
// not show whether anything is copied.
func (p *Pace) SeeCopy(at time.Time, left, size int64) {
	if left < 0 {
		return
	}
	p.seen = append(p.seen, paceSample{at, left, size})
	window := rateWindow
	if p.throttled {
		window = throttledRateWindow
	}
	for len(p.seen) > 2 && at.Sub(p.seen[0].at) > window {
		p.seen = p.seen[1:]
	}
}

// SeeThrottle records whether a throttle applies, and its bytes per second, or 0 if they are unknown.
func (p *Pace) SeeThrottle(throttled bool, limit int64) {
	if p.throttled && (!throttled || limit != p.limit) {
		p.seen = nil // the samples say nothing about the new throttle
	}
	p.throttled = throttled
	p.limit = limit
}

// Rate returns the bytes copied per second; 0 if that is not known yet, or if copying is stalled.
func (p *Pace) Rate() float64 {
	if len(p.seen) < 2 || p.Stalled() {
		return 0
	}
	first, last := p.seen[0], p.seen[len(p.seen)-1]
	seconds := last.at.Sub(first.at).Seconds()
	if seconds <= 0 || first.left <= last.left {
		return 0
	}
	return float64(first.left-last.left) / seconds
}

// Remaining estimates the time left at the current rate; false if there is no rate.
func (p *Pace) Remaining() (time.Duration, bool) {
	rate := p.Rate()
	if rate <= 0 {
		return 0, false
	}
	return time.Duration(float64(p.seen[len(p.seen)-1].left) / rate * float64(time.Second)).Round(time.Second), true
}

// stalledAfter is how long a reassignment may copy nothing before it counts as stalled: several
// times a follower's longest fetch wait.
const stalledAfter = 10 * time.Second

// A throttle lets a burst through, and then nothing until the burst has left the quota window, by
// default after 11 s. The leader's pause and the follower's can add up.
const (
	throttledStalledAfter = 30 * time.Second
	throttledRateWindow   = 40 * time.Second
)

// Stalled reports that bytes are left and none was copied for 10 s, or for 30 s under a throttle.
func (p *Pace) Stalled() bool {
	if len(p.seen) == 0 {
		return false
	}
	last := p.seen[len(p.seen)-1]
	if last.left == 0 {
		return false
	}
	patience := stalledAfter
	if p.throttled {
		patience = throttledStalledAfter
	}
	for _, v := range slices.Backward(p.seen) {
		if v.left > last.left || v.size < last.size {
			return false
		}
		if last.at.Sub(v.at) >= patience {
			return true
		}
	}
	return false
}

// Outrun returns the bytes written per second if they make the bytes left grow under a throttle, and
// otherwise 0. limit is the throttle's; if it is 0, the throttle is not known to be the cause.
func (p *Pace) Outrun() (writes, limit int64) {
	if !p.throttled || !p.growing() {
		return 0, 0
	}
	var copied int64
	for i, s := range p.seen[1:] {
		copied += max(0, s.size-p.seen[i].size) // the size falls when a partition completes
	}
	first, last := p.seen[0], p.seen[len(p.seen)-1]
	seconds := last.at.Sub(first.at).Seconds()
	written := last.left - first.left + copied
	// What in-sync followers fetch counts against the leader's throttle too, so writes can use it up
	// while nothing is copied. Far below the limit, something else slows the copying.
	if float64(written+copied)/seconds < float64(p.limit)/2 {
		return 0, 0
	}
	return int64(float64(written) / seconds), p.limit
}

// growing reports that the bytes left grow from burst to burst. Between two bursts they grow with
// any writes, so it compares the lowest and highest values of two periods that are longer than a pause.
func (p *Pace) growing() bool {
	if len(p.seen) == 0 {
		return false
	}
	first, last := p.seen[0], p.seen[len(p.seen)-1]
	span := last.at.Sub(first.at)
	if span < throttledStalledAfter || last.left <= first.left {
		return false
	}
	var early, late []int64
	for _, s := range p.seen {
		if s.at.Sub(first.at) < span/2 {
			early = append(early, s.left)
		} else {
			late = append(late, s.left)
		}
	}
	return slices.Min(late) > slices.Min(early) && slices.Max(late) > slices.Max(early)
}
