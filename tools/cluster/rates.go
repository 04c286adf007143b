package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"barnabas/tools/plan"
)

// Throughput is computed from two readings of a cluster: offsets give messages, and replica sizes
// give bytes. The protocol does not report bytes consumed, so they are estimated from committed
// offsets and the mean message size on disk. What a reading lacks, for example because a broker
// does not respond, is unknown, never 0.

// Reading is a cluster's offsets and replica sizes at one time.
type Reading struct {
	CommittedAt, EndsAt, SizesAt time.Time
	Leaders                      map[plan.Partition]int32
	Starts, Ends                 map[plan.Partition]int64
	Sizes                        map[int32]map[plan.Partition]int64 // replica sizes in bytes, by broker
	Committed                    map[string]map[plan.Partition]int64

	// The fields below record what could not be read.
	Offline map[plan.Partition]bool
	Down    []int32 // brokers that have replicas and reported no sizes
	// Unsized holds the topics with a replica that is offline or on a broker in Down.
	Unsized map[string]bool
	// Uncommitted holds, by group, the assigned partitions that have no committed offset.
	Uncommitted   map[string][]plan.Partition
	GroupsMissing error // why some groups are missing from Committed
}

// Reading reads the cluster's offsets and replica sizes, with the function now as its clock. It
// reads committed offsets before log end offsets, so that no lag is negative.
func (c *Cluster) Reading(ctx context.Context, now func() time.Time) (*Reading, error) {
	r := &Reading{Leaders: map[plan.Partition]int32{}, Sizes: map[int32]map[plan.Partition]int64{}, Committed: map[string]map[plan.Partition]int64{}}
	resp, err := c.clusterMetadata(ctx)
	if err != nil {
		return nil, err
	}
	topics := topicsOf(resp)
	r.Offline, r.Unsized = map[plan.Partition]bool{}, map[string]bool{}
	var all []plan.Partition
	for _, t := range topics {
		for _, p := range t.Partitions {
			key := plan.Partition{Topic: t.Name, ID: p.ID}
			if !p.Unavailable() {
				all, r.Leaders[key] = append(all, key), p.Leader
				continue
			}
			r.Offline[key] = true
			if t.Name == offsetsTopic {
				r.GroupsMissing = ErrGroupsMissing
			}
		}
	}
	r.CommittedAt = now()
	if err := c.readCommits(ctx, r); err != nil {
		return nil, err
	}
	r.EndsAt = now()
	r.Ends, _, err = c.Offsets(ctx, all, Latest)
	if err != nil {
		return nil, err
	}
	r.Starts, _, err = c.Offsets(ctx, all, Earliest)
	if err != nil {
		return nil, err
	}
	var ids []int32
	for _, b := range brokersOf(resp) {
		ids = append(ids, b.ID)
	}
	r.SizesAt = now()
	dirs, _ := requestEachBroker(ctx, ids, func(ctx context.Context, id int32) ([]Dir, error) { return c.Dirs(ctx, id, nil) })
	for id, of := range dirs {
		r.Sizes[id] = map[plan.Partition]int64{}
		for _, d := range of {
			for _, replica := range d.Replicas {
				if !replica.Future {
					r.Sizes[id][replica.Partition] = replica.Size
				}
			}
		}
	}
	for _, t := range topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				if r.Sizes[id] == nil && !slices.Contains(r.Down, id) {
					r.Down = append(r.Down, id)
				}
				if r.Sizes[id] == nil || len(p.Offline) > 0 {
					r.Unsized[t.Name] = true
				}
			}
		}
	}
	return r, ctx.Err()
}

// readCommits reads the groups' committed offsets. A group that cannot be read is recorded without
// offsets.
func (c *Cluster) readCommits(ctx context.Context, r *Reading) error {
	groups, err := c.Groups(ctx)
	if err != nil || len(groups) == 0 {
		return err
	}
	for g, committed := range c.eachCommitted(ctx, groups) {
		if IsUnreachable(committed.err) {
			return committed.err
		}
		r.Committed[g.Name] = committed.offsets
	}
	described, err := c.Describe(ctx, groups)
	if IsUnreachable(err) {
		return err
	}
	r.Uncommitted = map[string][]plan.Partition{}
	for name, d := range described.Groups {
		if len(d.Members) == 0 {
			continue
		}
		for _, g := range described.mergeOffsetsAndAssignments(name, r.Committed[name]) {
			if g.Current < 0 {
				r.Uncommitted[name] = append(r.Uncommitted[name], g.Partition)
			}
		}
	}
	return nil
}

// endUnknown reports whether a partition exists but its log end offset could not be read.
func (r *Reading) endUnknown(p plan.Partition) bool {
	_, online := r.Leaders[p]
	_, known := r.Ends[p]
	return r.Offline[p] || online && !known
}

// unknownLags counts the partitions that a group's lag leaves out.
func (r *Reading) unknownLags(group string) (n int) {
	for p := range r.Committed[group] {
		if r.endUnknown(p) {
			n++
		}
	}
	for _, p := range r.Uncommitted[group] {
		if r.endUnknown(p) || r.Ends[p] > r.Starts[p] {
			n++
		}
	}
	return n
}

// Rate is an amount per second, which may be unknown.
type Rate struct {
	PerSecond float64
	Known     bool
}

func (r *Rate) add(amount float64) { r.PerSecond, r.Known = r.PerSecond+amount, true }

// Traffic is the throughput of a broker, a topic or a group.
type Traffic struct {
	Name     string
	Broker   int32 // set only for a broker's traffic
	Messages Rate  // messages produced; for a group, messages consumed
	BytesIn  Rate  // written to disk; for a broker, by all its replicas
	BytesOut Rate  // estimated bytes read by consumer groups
	Size     int64 // bytes of all replicas together; -1 if unknown
	Lag      int64 // the lag, if this is a group's traffic; -1 if unknown
	LagRate  Rate  // growth of the group's lag

	Unknown int  // the number of partitions left out of the rates and the lag
	Unsized bool // the size of some replicas is unknown and missing from Size
}

// markPartialZerosUnknown changes totals of 0 to unknown if some partitions could not be read,
// since those partitions may have had traffic or lag.
func (t *Traffic) markPartialZerosUnknown() {
	if t.Unknown > 0 {
		for _, r := range []*Rate{&t.Messages, &t.BytesIn, &t.BytesOut} {
			r.Known = r.Known && r.PerSecond > 0
		}
		if t.Lag == 0 {
			t.Lag = -1
		}
	}
	if t.Unsized && t.Size == 0 {
		t.Size = -1
	}
}

// partitionDeltas holds the per-partition rates between two readings.
type partitionDeltas struct {
	before, after *Reading
	messages      map[plan.Partition]float64 // messages per second
	bytes         map[plan.Partition]float64 // bytes per second, in the leader's log
	mean          map[plan.Partition]float64 // mean message size in bytes
}

func ratePerSecond(amount int64, from, to time.Time) (float64, bool) {
	passed := to.Sub(from).Seconds()
	if passed <= 0 {
		return 0, false
	}
	return float64(amount) / passed, true
}

func deltasBetween(before, after *Reading) partitionDeltas {
	b := partitionDeltas{before, after, map[plan.Partition]float64{}, map[plan.Partition]float64{}, map[plan.Partition]float64{}}
	for p, leader := range after.Leaders {
		end, known := after.Ends[p]
		size, reported := after.Sizes[leader][p]
		if held := end - after.Starts[p]; known && reported && held > 0 {
			b.mean[p] = float64(size) / float64(held)
		}
		was, knew := before.Ends[p]
		if rate, ok := ratePerSecond(max(end-was, 0), before.EndsAt, after.EndsAt); known && knew && ok {
			b.messages[p] = rate
		}
		wasSize, hadSize := before.Sizes[leader][p]
		switch rate, ok := ratePerSecond(size-wasSize, before.SizesAt, after.SizesAt); {
		case !reported || !hadSize || !ok:
		case rate >= 0:
			b.bytes[p] = rate
		default:
			// The log shrank because segments were deleted, so estimate the bytes from the message
			// rate.
			if messages, known := b.messages[p]; known {
				b.bytes[p] = messages * b.mean[p]
			}
		}
	}
	return b
}

// consumeRates returns a group's consume rate for each partition, in messages per second.
func (b partitionDeltas) consumeRates(group string) map[plan.Partition]float64 {
	read := map[plan.Partition]float64{}
	for p, now := range b.after.Committed[group] {
		if was, knew := b.before.Committed[group][p]; knew {
			if rate, ok := ratePerSecond(max(now-was, 0), b.before.CommittedAt, b.after.CommittedAt); ok {
				read[p] = rate
			}
		}
	}
	return read
}

// lag is how far a group was behind at a reading; -1 when no partition's lag is known.
func (r *Reading) lag(group string) int64 {
	sum, any := int64(0), false
	for p, at := range r.Committed[group] {
		if end, known := r.Ends[p]; known {
			sum, any = sum+max(end-at, 0), true
		}
	}
	if !any {
		return -1
	}
	return sum
}

// Rates computes the throughput of brokers, sorted by id, and of topics and groups, by name.
func Rates(before, after *Reading) (brokers, topics, groups []Traffic) {
	b := deltasBetween(before, after)
	byTopic, byBroker := map[string]*Traffic{}, map[int32]*Traffic{}
	topic := func(name string) *Traffic { return trafficEntry(byTopic, name, Traffic{Name: name, Lag: -1, Size: -1}) }
	broker := func(id int32) *Traffic { return trafficEntry(byBroker, id, Traffic{Broker: id, Lag: -1, Size: -1}) }
	for p, leader := range after.Leaders {
		if rate, known := b.messages[p]; known {
			topic(p.Topic).Messages.add(rate)
			broker(leader).Messages.add(rate)
		}
		if rate, known := b.bytes[p]; known {
			topic(p.Topic).BytesIn.add(rate)
		}
		if t := topic(p.Topic); after.endUnknown(p) {
			t.Unknown++
			broker(leader).Unknown++
		}
	}
	for p := range after.Offline {
		topic(p.Topic).Unknown++
	}
	for name := range after.Unsized {
		topic(name).Unsized = true
	}
	for _, id := range after.Down {
		broker(id).Unsized = true
	}
	for id, sizes := range after.Sizes {
		t := broker(id)
		t.Size = 0
		for p, size := range sizes {
			t.Size += size
			whole := topic(p.Topic)
			whole.Size = max(whole.Size, 0) + size
			if was, knew := before.Sizes[id][p]; knew {
				if rate, ok := ratePerSecond(max(size-was, 0), before.SizesAt, after.SizesAt); ok {
					t.BytesIn.add(rate)
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(after.Committed)) {
		g := Traffic{Name: name, Lag: after.lag(name), Size: -1, Unknown: after.unknownLags(name)}
		for p, rate := range b.consumeRates(name) {
			g.Messages.add(rate)
			if mean, known := b.mean[p]; known {
				g.BytesOut.add(rate * mean)
				topic(p.Topic).BytesOut.add(rate * mean)
				if leader, led := after.Leaders[p]; led {
					broker(leader).BytesOut.add(rate * mean)
				}
			}
		}
		if was := before.lag(name); was >= 0 && g.Lag >= 0 && g.Unknown+before.unknownLags(name) == 0 {
			if rate, ok := ratePerSecond(g.Lag-was, before.EndsAt, after.EndsAt); ok {
				g.LagRate.add(rate)
			}
		}
		g.markPartialZerosUnknown()
		groups = append(groups, g)
	}
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		byBroker[id].markPartialZerosUnknown()
		brokers = append(brokers, *byBroker[id])
	}
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		byTopic[name].markPartialZerosUnknown()
		topics = append(topics, *byTopic[name])
	}
	slices.SortStableFunc(groups, func(a, b Traffic) int { return cmp.Compare(a.Name, b.Name) })
	return brokers, topics, groups
}

func trafficEntry[K comparable](all map[K]*Traffic, key K, fresh Traffic) *Traffic {
	if all[key] == nil {
		all[key] = &fresh
	}
	return all[key]
}
