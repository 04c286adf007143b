package main

// Whether full clients of the consumer protocol keep consuming while another member joins.

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// busyPartitions is how many partitions get records; they are spread evenly over all.
const busyPartitions = 100

type topicPartition struct {
	topic string
	index int32
}

// delivery is a record on its way. Times count from the start of the process.
type delivery struct {
	at             topicPartition
	sent, received time.Duration
}

type consumingGroup struct {
	topics []string

	mu      sync.Mutex
	owners  map[topicPartition]int
	changed time.Duration
	records []delivery // by the number in the record's value
}

func (g *consumingGroup) consume(member int) {
	track := func(assigned bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(ctx context.Context, cl *kgo.Client, topics map[string][]int32) {
			if !assigned && len(topics) > 0 {
				check(cl.CommitUncommittedOffsets(ctx))
			}
			g.mu.Lock()
			defer g.mu.Unlock()
			for t, indexes := range topics {
				for _, index := range indexes {
					if g.owners[topicPartition{t, index}], g.changed = member, time.Since(start); !assigned {
						delete(g.owners, topicPartition{t, index})
					}
				}
			}
		}
	}
	cl := client(kgo.ConsumerGroup("consuming"), kgo.ConsumeTopics(g.topics...), kgo.ServerSideBalancer(), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.OnPartitionsAssigned(track(true)), kgo.OnPartitionsRevoked(track(false)),
		kgo.OnPartitionsLost(func(context.Context, *kgo.Client, map[string][]int32) { die("member %d lost its partitions", member) }))
	for {
		fetches := cl.PollFetches(context.Background())
		check(fetches.Err())
		now := time.Since(start)
		g.mu.Lock()
		fetches.EachRecord(func(r *kgo.Record) {
			if len(r.Value) != 8 { // from create's -probe
				return
			}
			if d := &g.records[binary.BigEndian.Uint64(r.Value)]; d.received == 0 {
				d.received = now
			}
		})
		g.mu.Unlock()
	}
}

func (g *consumingGroup) produce() {
	cl, total := producer(kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner())), len(g.topics)**parts
	pace(func(i int) {
		k := i % busyPartitions * total / busyPartitions
		at := topicPartition{g.topics[k / *parts], int32(k % *parts)}
		g.mu.Lock()
		g.records = append(g.records, delivery{at: at, sent: time.Since(start)})
		g.mu.Unlock()
		r := &kgo.Record{Topic: at.topic, Partition: at.index, Value: binary.BigEndian.AppendUint64(nil, uint64(i))}
		cl.Produce(context.Background(), r, func(_ *kgo.Record, err error) { check(err) })
	})
}

// await waits for a condition, which is called with the lock held.
func (g *consumingGroup) await(what string, done func() bool) {
	for ; time.Since(start) < *dur; time.Sleep(50 * time.Millisecond) {
		g.mu.Lock()
		ok := done()
		g.mu.Unlock()
		if ok {
			return
		}
	}
	die("%s not within %v", what, *dur)
}

// awaitStable waits until that many members have even shares, and returns the owners.
func (g *consumingGroup) awaitStable(members int) (owners map[topicPartition]int, at time.Duration) {
	g.await("group stable", func() bool {
		if len(g.owners) < len(g.topics)**parts {
			return false
		}
		shares := make([]int, members)
		for _, member := range g.owners {
			shares[member]++
		}
		owners, at = maps.Clone(g.owners), g.changed
		return slices.Max(shares)-slices.Min(shares) <= 1
	})
	return owners, at
}

// awaitDelivered waits for all records that have been sent.
func (g *consumingGroup) awaitDelivered() {
	now := time.Since(start)
	g.await("records delivered", func() bool {
		return !slices.ContainsFunc(g.records, func(d delivery) bool { return d.sent < now && d.received == 0 })
	})
}

// pauseOnJoin has -n consumers read -rate records per second while one more joins. A pause shows as
// the latency of the records sent meanwhile.
func pauseOnJoin() {
	g := &consumingGroup{topics: strings.Split(*topic, ","), owners: map[topicPartition]int{}}
	for member := range *n {
		go g.consume(member)
	}
	go g.produce()
	before, _ := g.awaitStable(*n)
	g.awaitDelivered()
	time.Sleep(time.Second) // for the last fetch sessions to be established
	calm := time.Since(start)
	time.Sleep(3 * time.Second)
	joined := time.Since(start)
	go g.consume(*n)
	after, stable := g.awaitStable(*n + 1)
	g.awaitDelivered()

	g.mu.Lock()
	var earlier, kept, moved []time.Duration
	for _, d := range g.records {
		switch latency := d.received - d.sent; {
		case d.sent < calm || d.sent > stable:
		case d.sent < joined:
			earlier = append(earlier, latency)
		case before[d.at] == after[d.at]:
			kept = append(kept, latency)
		default:
			moved = append(moved, latency)
		}
	}
	m := dists(kept)
	m["kept_max_ms"], m["before_max_ms"], m["moved_max_ms"] = m["max"], dists(earlier)["max"], dists(moved)["max"]
	m["stable_s"] = (stable - joined).Seconds()
	delete(m, "max")
	out(m)
}
