package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/plan"
)

// RemoteMetadataTopic records the remote segments of tiered topics. Brokers do not mark it as
// internal.
const RemoteMetadataTopic = topicref.RemoteMetadata

const tieredConfig = "remote.storage.enable"

// Tiered reports whether the topic uses tiered storage. It is false if the configs were not read.
// Brokers ignore the config of an internal topic.
func (t Topic) Tiered() bool {
	return !topicref.OfBrokers(t.Name) && strings.EqualFold(strings.TrimSpace(t.Settings[tieredConfig]), "true")
}

// Tier describes the remote part of a tiered partition, or the sum of several. An unknown number is
// -1. Apache Kafka reports only the two offsets.
type Tier struct {
	LocalStart  int64 // the leader's first local offset
	LastTiered  int64 // the last remote offset; also -1 if nothing is remote
	RemoteBytes int64 // before the store's compression
	Segments    int64

	// The upload lag is the leader's closed segments that have no remote copy yet.
	LagBytes, LagSegments int64
	LagAge                time.Duration // of the oldest; negative if it is unknown
	Blocked               string        // why the leader does not upload
}

// UnknownTier is the Tier of a partition that no broker has reported.
func UnknownTier() Tier { return Tier{-1, -1, -1, -1, -1, -1, -1, ""} }

// Plus sums the sizes and takes the higher lag age. A sum with an unknown part is unknown.
func (t Tier) Plus(o Tier) Tier {
	add := func(a, b int64) int64 {
		if a < 0 || b < 0 {
			return -1
		}
		return a + b
	}
	sum := UnknownTier()
	sum.RemoteBytes, sum.Segments = add(t.RemoteBytes, o.RemoteBytes), add(t.Segments, o.Segments)
	sum.LagBytes, sum.LagSegments = add(t.LagBytes, o.LagBytes), add(t.LagSegments, o.LagSegments)
	if sum.LagBytes >= 0 {
		sum.LagAge = max(t.LagAge, o.LagAge)
	}
	return sum
}

// RemoteText is the remote size for display.
func (t Tier) RemoteText() string {
	if t.RemoteBytes < 0 {
		return "unknown"
	}
	return ByteCount(t.RemoteBytes)
}

// LagText is the upload lag for display.
func (t Tier) LagText() string {
	switch {
	case t.LagBytes < 0:
		return "unknown"
	case t.LagSegments == 0:
		return "none"
	}
	return fmt.Sprintf("%s for %s", ByteCount(t.LagBytes), phrase.Span(t.LagAge))
}

// Tiers has an entry for each tiered partition.
type Tiers map[plan.Partition]Tier

// ByTopic sums the partitions of each topic.
func (all Tiers) ByTopic() map[string]Tier {
	sums := map[string]Tier{}
	for p, t := range all {
		sums[p.Topic] = sums[p.Topic].Plus(t)
	}
	return sums
}

// tiersOf merges the brokers' reports, and adds the partitions of tiered topics that no broker has
// reported. A follower knows the remote size too, but only the leader knows the lag.
func tiersOf(statuses map[int32]*extension.StorageStatus, topics []Topic) Tiers {
	all := Tiers{}
	for _, id := range slices.Sorted(maps.Keys(statuses)) {
		if statuses[id] == nil || statuses[id].Tiering == nil {
			continue
		}
		for _, r := range statuses[id].Tiering.Replicas {
			p := plan.Partition{Topic: r.Topic, ID: r.Partition}
			t, seen := all[p]
			if !seen {
				t = UnknownTier()
			}
			if r.Leader {
				t.LocalStart, t.Blocked = r.LocalStart, r.Blocked
			}
			if ofLeader := t.LagBytes >= 0; r.Known && (r.Leader || !ofLeader && r.RemoteEnd > t.LastTiered) {
				t.LastTiered, t.RemoteBytes, t.Segments = r.RemoteEnd-1, r.RemoteBytes, int64(r.RemoteSegments)
			}
			if r.Known && r.Leader {
				t.LagBytes, t.LagSegments, t.LagAge = r.LagBytes, int64(r.LagSegments), r.LagAge()
			}
			all[p] = t
		}
	}
	for _, p := range tieredPartitions(topics) {
		if _, reported := all[p]; !reported {
			all[p] = UnknownTier()
		}
	}
	return all
}

func tieredPartitions(topics []Topic) (list []plan.Partition) {
	for _, t := range topics {
		if t.Tiered() {
			for _, p := range t.Partitions {
				list = append(list, plan.Partition{Topic: t.Name, ID: p.ID})
			}
		}
	}
	return list
}

// Tiers returns the tiered partitions of the snapshot's topics.
func (s *Snapshot) Tiers() Tiers { return tiersOf(s.Damage, s.Topics) }

// Tiers describes the tiered partitions of topics whose configs have been read. It sends no request
// if there are none. What a broker refuses or fails to report stays unknown.
func (c *Cluster) Tiers(ctx context.Context, topics []Topic) Tiers {
	query, brokers := extension.LogDirsQuery{Tiering: true}, map[int32]bool{}
	if len(topics) == 1 {
		query.Topic = topics[0].Name
	}
	for _, t := range topics {
		if !t.Tiered() {
			continue
		}
		for _, p := range t.Partitions {
			for _, id := range plan.Without(p.ISR, p.Offline) {
				brokers[id] = true
			}
		}
	}
	statuses, _ := c.Damage(ctx, slices.Collect(maps.Keys(brokers)), query)
	reported, all := tiersOf(statuses, topics), Tiers{}
	var others []plan.Partition
	for _, p := range tieredPartitions(topics) {
		all[p] = reported[p]
		if all[p].LocalStart < 0 {
			others = append(others, p)
		}
	}
	// Kafka 3.5 added timestamp -4 with version 8, and 3.9 added -5 with version 9.
	for p, offset := range c.tierOffsets(ctx, others, -4, 8) {
		t := all[p]
		t.LocalStart = offset
		all[p] = t
	}
	for p, offset := range c.tierOffsets(ctx, others, -5, 9) {
		t := all[p]
		t.LastTiered = offset
		all[p] = t
	}
	return all
}

// tierOffsets lists the offsets for a special timestamp. It ignores responses below version since,
// whose brokers would search for a record with that timestamp.
func (c *Cluster) tierOffsets(ctx context.Context, partitions []plan.Partition, at int64, since int16) map[plan.Partition]int64 {
	if len(partitions) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	found := map[plan.Partition]int64{}
	for _, shard := range c.client.RequestSharded(ctx, listOffsetsRequest(partitions, at)) {
		if shard.Err == nil && shard.Resp.GetVersion() >= since {
			addOffsets(shard.Resp.(*kmsg.ListOffsetsResponse), found, map[plan.Partition]error{})
		}
	}
	return found
}

// storage is what brokers report of their log directories. The status of Apache Kafka is nil.
type storage struct {
	dirs     map[int32][]Dir
	statuses map[int32]*extension.StorageStatus
}

// readStorage describes all replicas of brokers, with one request to each.
func (c *Cluster) readStorage(ctx context.Context, brokers []Broker) (storage, map[int32]error) {
	var ids []int32
	for _, b := range brokers {
		ids = append(ids, b.ID)
	}
	type reported struct {
		dirs   []Dir
		status *extension.StorageStatus
	}
	all, failures := requestEachBroker(ctx, ids, func(ctx context.Context, id int32) (reported, error) {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		status, resp, err := extension.TieringSubject.CallWith(ctx, retryOnceRequestor{c.client.Broker(int(id))}, req, extension.LogDirsQuery{Tiering: true})
		if resp == nil {
			return reported{}, err
		}
		status, _ = damageOf(status, resp, err) // without a status, the broker is treated like Apache Kafka
		return reported{dirsOf(resp), status}, ErrorOf(resp.ErrorCode, nil)
	})
	s := storage{map[int32][]Dir{}, map[int32]*extension.StorageStatus{}}
	for id, r := range all {
		s.dirs[id], s.statuses[id] = r.dirs, r.status
	}
	return s, failures
}

// tiersIn finds the tiered partitions among the stored replicas. Apache Kafka does not mark them,
// so their configs are read, but only in a cluster that has the metadata topic. A topic whose
// configs cannot be read may be tiered, and gets an unknown Tier.
func (c *Cluster) tiersIn(ctx context.Context, s storage) Tiers {
	all := tiersOf(s.statuses, nil)
	inUse, unmarked := false, map[string][]plan.Partition{}
	for id, dirs := range s.dirs {
		for _, dir := range dirs {
			for _, r := range dir.Replicas {
				if name := r.Partition.Topic; name == RemoteMetadataTopic {
					inUse = true
				} else if s.statuses[id] == nil && !IsInternal(name) {
					unmarked[name] = append(unmarked[name], r.Partition)
				}
			}
		}
	}
	if !inUse {
		return all
	}
	var topics []Topic
	for name := range unmarked {
		topics = append(topics, Topic{Name: name})
	}
	for some := range slices.Chunk(topics, topicsAtOnce) {
		_, _ = describeTopicConfigs(ctx, c.client, some, []string{tieredConfig}) // a failure leaves Settings nil
	}
	for _, t := range topics {
		for _, p := range unmarked[t.Name] {
			if _, reported := all[p]; !reported && (t.Settings == nil || t.Tiered()) {
				all[p] = UnknownTier()
			}
		}
	}
	return all
}

// DiskUsage returns the log directories of the brokers that respond, and the remote parts of tiered
// partitions. silent has the errors of the other registered brokers. It fails if none responds.
func (c *Cluster) DiskUsage(ctx context.Context) (dirs map[int32][]Dir, tiers Tiers, silent map[int32]error, err error) {
	brokers, _, err := c.Brokers(ctx)
	if err != nil {
		return nil, nil, nil, err
	}
	s, silent := c.readStorage(ctx, brokers)
	for _, id := range slices.Sorted(maps.Keys(silent)) {
		if len(s.dirs) == 0 || !IsUnreachable(silent[id]) {
			return nil, nil, nil, fmt.Errorf("the log directories of broker %d: %w", id, silent[id])
		}
	}
	return s.dirs, c.tiersIn(ctx, s), silent, nil
}

// TieringRemarks says what tiered storage means for a plan: a note about the records that are not
// copied, and a warning for each broker that would refuse its new replicas.
func (w *World) TieringRemarks(changes []plan.Change) (notes, warnings []string) {
	var sum Tier
	moved, refused := 0, map[int32][]plan.Partition{}
	for _, c := range changes {
		t, tiered := w.Tiers[c.Partition]
		if !tiered || len(c.Adds) == 0 {
			continue
		}
		moved, sum = moved+1, sum.Plus(t)
		for _, id := range c.Adds {
			if slices.Contains(w.WithoutTiering, id) {
				refused[id] = append(refused[id], c.Partition)
			}
		}
	}
	if moved > 0 {
		notes = append(notes, fmt.Sprintf("new replicas of tiered partitions (%d) copy only the local segments; "+
			"the remote ones (size: %s) stay where they are", moved, sum.RemoteText()))
	}
	for _, id := range slices.Sorted(maps.Keys(refused)) {
		warnings = append(warnings, fmt.Sprintf("broker %d has remote.log.storage.system.enable=false, "+
			"so its new replicas of tiered partitions such as %v would be offline", id, refused[id][0]))
	}
	return notes, warnings
}
