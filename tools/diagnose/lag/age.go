package lag

import (
	"context"
	"maps"
	"slices"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// Fetcher reads records; *cluster.Cluster is one.
type Fetcher interface {
	Read(ctx context.Context, leader int32, p plan.Partition, from int64, maxBytes int32) (cluster.Piece, error)
}

// Ages measures lag in time: the age of the oldest record that a group has not consumed. The zero
// value is ready for Begin. It is not safe for concurrent use.
type Ages struct {
	fetcher          Fetcher
	topics           map[string][]cluster.Partition
	fetches          int
	cached, previous map[position]time.Time
}

type position struct {
	partition plan.Partition
	offset    int64
}

// Begin starts a round of measurements that sends at most the given number of Fetch requests.
// Timestamps of the round before are reused, so a group that does not move costs no request.
func (a *Ages) Begin(f Fetcher, topics []cluster.Topic, fetches int) {
	a.fetcher, a.fetches, a.topics = f, fetches, make(map[string][]cluster.Partition, len(topics))
	a.previous, a.cached = a.cached, map[position]time.Time{}
	for _, t := range topics {
		a.topics[t.Name] = t.Partitions
	}
}

func (a *Ages) leader(of plan.Partition) (id int32, online bool) {
	for _, p := range a.topics[of.Topic] {
		if p.ID == of.ID {
			return p.Leader, !p.Unavailable()
		}
	}
	return -1, false
}

// Of returns the age by topic, and under "" the highest. A negative age is unknown.
func (a *Ages) Of(ctx context.Context, list []cluster.GroupPartition, now time.Time) map[string]time.Duration {
	ages := map[string]time.Duration{}
	for topic, some := range ByTopic(list) {
		ages[topic] = a.ofTopic(ctx, some, now)
	}
	all := slices.Collect(maps.Values(ages))
	ages[""] = -1
	if len(all) > 0 && slices.Min(all) >= 0 {
		ages[""] = slices.Max(all)
	}
	return ages
}

// ByTopic groups partitions that are sorted by topic. The results share list's array.
func ByTopic(list []cluster.GroupPartition) map[string][]cluster.GroupPartition {
	topics := map[string][]cluster.GroupPartition{}
	for len(list) > 0 {
		n := 1
		for n < len(list) && list[n].Partition.Topic == list[0].Partition.Topic {
			n++
		}
		topics[list[0].Partition.Topic], list = list[:n:n], list[n:]
	}
	return topics
}

// ofTopic interpolates where the window covers the committed offset. Of the other partitions it
// fetches from the one with the most lag and the one without a commit for the longest time.
func (a *Ages) ofTopic(ctx context.Context, list []cluster.GroupPartition, now time.Time) (age time.Duration) {
	if cluster.UnknownLags(list) > 0 || UnknownEnds(list) > 0 {
		return -1
	}
	var largest, idlest *cluster.GroupPartition
	for i := range list {
		p := &list[i]
		switch lag, known := p.Lag(); {
		case !known || p.Drained():
		case p.Window > 0 && p.Current >= p.EndBefore:
			age = max(age, time.Duration(float64(p.Window)*float64(lag)/float64(p.End-p.EndBefore)))
		default:
			if largest == nil || lag > largest.End-largest.Current {
				largest = p
			}
			if idlest == nil || p.Idle > idlest.Idle {
				idlest = p
			}
		}
	}
	if largest == nil {
		return age
	}
	for _, p := range []*cluster.GroupPartition{largest, idlest} {
		written, known := a.timestamp(ctx, position{p.Partition, p.Current})
		if !known {
			return -1
		}
		if !written.IsZero() {
			age = max(age, now.Sub(written))
		}
	}
	return age
}

// timestamp is that of the first record from a position on. It is zero if only transaction markers
// follow.
func (a *Ages) timestamp(ctx context.Context, at position) (time.Time, bool) {
	for _, cache := range []map[position]time.Time{a.cached, a.previous} {
		if written, known := cache[at]; known {
			a.cached[at] = written
			return written, true
		}
	}
	leader, online := a.leader(at.partition)
	for offset := at.offset; online && a.fetches > 0; {
		a.fetches--
		piece, err := a.fetcher.Read(ctx, leader, at.partition, offset, 1) // brokers return one whole batch
		if err != nil || piece.Next <= offset {
			break
		}
		for _, r := range piece.Records {
			if r.Attrs.IsControl() {
				continue
			}
			if r.Timestamp.UnixMilli() <= 0 { // message format 0 has no timestamps
				return time.Time{}, false
			}
			a.cached[at] = r.Timestamp
			return r.Timestamp, true
		}
		offset = piece.Next
		if offset >= piece.End {
			return time.Time{}, true
		}
	}
	return time.Time{}, false
}
