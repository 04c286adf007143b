package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/wait"
	"barnabas/tools/plan"
)

// A partition's writes are stuck when its leader has records above the high watermark, and the high
// watermark does not advance at all. This needs only ListOffsets, so it works with Apache Kafka. On
// a busy partition the high watermark advances within milliseconds, and the check ends there.

// StuckAfter is how long a high watermark must not advance before its partition counts as stuck.
const StuckAfter = 5 * time.Second

const (
	// These are special replica ids for ListOffsets. With consumerReplica, the leader returns its
	// high watermark; with a real broker id, it returns its log end offset. With debuggingReplica,
	// followers return their log end offset too.
	consumerReplica  = -1
	debuggingReplica = -2
	firstStuckPause  = 10 * time.Millisecond
)

// StuckPartition is a partition in which produce with acks=all does not complete.
type StuckPartition struct {
	Partition plan.Partition
	Leader    int32
	Behind    []int32 // ISR members that lack the next record, or do not respond
}

// watermark is a partition's high watermark, seen while it was below the log end offset. offset is
// -1 while a newly elected leader does not report its high watermark yet.
type watermark struct {
	offset int64
	leader Leadership
	since  time.Time
}

// stuckPartitionCache keeps the result of the check for stuck partitions from one snapshot to the
// next. A caller that takes snapshots repeatedly, such as the console or --watch, then waits for a
// stuck partition only once, and reads a healthy cluster's offsets only once per StuckAfter.
type stuckPartitionCache struct {
	mu          sync.Mutex
	stuck       map[plan.Partition]watermark // the map is replaced, never modified
	noneStuckAt time.Time                    // time of the last check, if it was complete and found nothing
}

func (c *Cluster) readStuckPartitions(ctx context.Context, s *Snapshot) {
	c.watermarks.mu.Lock()
	before, clean := c.watermarks.stuck, c.watermarks.noneStuckAt
	c.watermarks.mu.Unlock()
	if time.Since(clean) < StuckAfter {
		return
	}
	led, partitions := s.replicatedPartitions()
	all, failures := map[plan.Partition]watermark{}, map[int32]error{}
	var mu sync.Mutex
	var leaders sync.WaitGroup
	for leader, its := range led {
		leaders.Go(func() {
			stuck, err := watchWatermarks(ctx, its, before, func(p plan.Partition) Leadership { return Leadership{leader, partitions[p].LeaderEpoch} },
				func(some []plan.Partition, replica int32) (map[plan.Partition]int64, error) {
					return c.latestOffsets(ctx, leader, some, replica)
				})
			mu.Lock()
			defer mu.Unlock()
			if maps.Copy(all, stuck); err != nil {
				failures[leader] = err
			}
		})
	}
	leaders.Wait()
	for _, id := range slices.Sorted(maps.Keys(failures)) {
		s.recordFetchFailure(OtherCheck, fmt.Sprintf("high watermarks of broker %d", id), failures[id])
	}
	s.Stuck = c.findLaggingFollowers(ctx, all, partitions)

	c.watermarks.mu.Lock()
	defer c.watermarks.mu.Unlock()
	c.watermarks.stuck = all
	if len(all)+len(failures) == 0 {
		c.watermarks.noneStuckAt = time.Now()
	}
}

// replicatedPartitions lists, by leader, the partitions whose high watermark depends on followers.
// It leaves out partitions for which another health finding already says that writes fail or wait.
func (s *Snapshot) replicatedPartitions() (led map[int32][]plan.Partition, partitions map[plan.Partition]*Partition) {
	led, partitions = map[int32][]plan.Partition{}, map[plan.Partition]*Partition{}
	failed := func(id int32) bool { return s.Silent[id] != nil || s.hasStalledDisk(id) }
	for _, t := range s.Topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; len(p.ISR) > 1 && !p.Unavailable() && !p.UnderMinISR(min(t.MinISR, len(p.Replicas))) && !slices.ContainsFunc(p.ISR, failed) {
				name := plan.Partition{Topic: t.Name, ID: p.ID}
				led[p.Leader], partitions[name] = append(led[p.Leader], name), p
			}
		}
	}
	return led, partitions
}

// watchWatermarks returns those of one leader's partitions that are stuck. It reads the high
// watermarks until each has advanced or has stayed for StuckAfter.
func watchWatermarks(ctx context.Context, partitions []plan.Partition, before map[plan.Partition]watermark, leader func(plan.Partition) Leadership,
	latest func(partitions []plan.Partition, replica int32) (map[plan.Partition]int64, error)) (map[plan.Partition]watermark, error) {
	ends, err := latest(partitions, leader(partitions[0]).Leader)
	if err != nil {
		return nil, err
	}
	partitions = slices.DeleteFunc(slices.Clone(partitions), func(p plan.Partition) bool { return ends[p] <= 0 })
	waiting := map[plan.Partition]watermark{}
	for pause := firstStuckPause; len(partitions) > 0; pause = min(2*pause, time.Second) {
		sent := time.Now()
		highs, err := latest(partitions, consumerReplica)
		if err != nil {
			return nil, err
		}
		decided := true
		partitions = slices.DeleteFunc(partitions, func(p plan.Partition) bool {
			high, leads := highs[p]
			w, seen := waiting[p]
			if !seen {
				w = before[p]
				if w.since.IsZero() || w.offset != high || w.leader != leader(p) {
					w = watermark{high, leader(p), time.Now()}
				}
			}
			if !leads || high >= ends[p] || high != w.offset {
				delete(waiting, p)
				return true
			}
			waiting[p], decided = w, decided && sent.Sub(w.since) >= StuckAfter
			return false
		})
		if decided {
			break
		}
		if !wait.For(ctx, pause) {
			return nil, ctx.Err()
		}
	}
	return waiting, nil
}

// latestOffsets sends ListOffsets for the latest offsets with the given replica id. It omits
// partitions with an error, as after a leader change.
func (c *Cluster) latestOffsets(ctx context.Context, broker int32, partitions []plan.Partition, replica int32) (map[plan.Partition]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	req := listOffsetsRequest(partitions, Latest)
	req.ReplicaID = replica
	resp, err := req.RequestWith(ctx, retryOnceRequestor{c.client.Broker(int(broker))})
	if err != nil {
		return nil, err
	}
	found, refused := make(map[plan.Partition]int64, len(partitions)), map[plan.Partition]error{}
	addOffsets(resp, found, refused)
	for p, err := range refused {
		if errors.Is(err, kerr.OffsetNotAvailable) {
			found[p] = -1
		}
	}
	return found, nil
}

// findLaggingFollowers asks the followers of stuck partitions for their log end offsets.
func (c *Cluster) findLaggingFollowers(ctx context.Context, stuck map[plan.Partition]watermark, partitions map[plan.Partition]*Partition) (list []StuckPartition) {
	names, followed := slices.SortedFunc(maps.Keys(stuck), plan.Partition.Compare), map[int32][]plan.Partition{}
	for _, name := range names {
		for _, id := range partitions[name].ISR {
			followed[id] = append(followed[id], name)
		}
	}
	ends, _ := requestEachBroker(ctx, slices.Collect(maps.Keys(followed)), func(ctx context.Context, id int32) (map[plan.Partition]int64, error) {
		return c.latestOffsets(ctx, id, followed[id], debuggingReplica)
	})
	for _, name := range names {
		p := partitions[name]
		next := stuck[name].offset + 1
		if next == 0 { // the new leader does not report its high watermark yet
			next = ends[p.Leader][name]
		}
		behind := slices.DeleteFunc(slices.Sorted(slices.Values(p.ISR)), func(id int32) bool { return id == p.Leader || ends[id][name] >= next })
		list = append(list, StuckPartition{name, p.Leader, behind})
	}
	return list
}
