// Package sharestate has the stored delivery state of share groups (KIP-932), its records in
// __share_group_state, and the messages about it between brokers. FORMAT.md has the encodings.
package sharestate

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"math"
	"slices"
	"strconv"

	"barnabas/internal/base/topicref"
)

// Topic is the internal topic that holds the state.
const Topic = topicref.ShareState

// Feature is in the registration of a broker that serves share groups, and BrokersPath is the znode
// that lists those brokers, as a zkstate.ConsumerProtocolBrokers.
const (
	Feature     = "barnabas.share.groups"
	BrokersPath = "/cluster/barnabas_share_groups"
)

// RedriveSuffix names the group whose start offsets say how far a group's dead letters were sent
// back. It is a share group too, since their offsets do not expire.
const RedriveSuffix = ".barnabas-redrive"

// None stands for an offset or an epoch that is not set.
const None = -1

// Key identifies a share partition: one partition as one group consumes it.
type Key struct {
	Group     string
	TopicID   [16]byte
	Partition int32
}

// String is the form whose hash selects the partition of Topic.
func (k Key) String() string {
	return k.Group + ":" + base64.RawURLEncoding.EncodeToString(k.TopicID[:]) + ":" + strconv.Itoa(int(k.Partition))
}

// Compare orders keys by group, topic id and partition.
func (k Key) Compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Group, o.Group), bytes.Compare(k.TopicID[:], o.TopicID[:]), cmp.Compare(k.Partition, o.Partition))
}

// RecordState is the delivery state of a record, by Kafka's numbers.
type RecordState int8

// The record states. Acquired is never stored.
const (
	Available RecordState = iota
	Acquired
	Acknowledged
	Archiving // its dead letter is being written
	Archived
)

// Finished reports whether the start offset may pass such a record.
func (s RecordState) Finished() bool { return s == Acknowledged || s == Archived }

// Range is a run of offsets with one state and delivery count.
type Range struct {
	First, Last int64
	State       RecordState
	Count       int16
}

// Len is the number of offsets.
func (r Range) Len() int64 { return r.Last - r.First + 1 }

// progress rises with every stored change of a record.
func (r Range) progress() int {
	switch {
	case r.State.Finished():
		return math.MaxInt16 + 2
	case r.State == Archiving:
		return math.MaxInt16 + 1
	}
	return int(r.Count)
}

// AppendRange appends r, and joins it with the last range if they differ only in their offsets.
func AppendRange(list []Range, r Range) []Range {
	if n := len(list) - 1; n >= 0 && list[n].Last+1 == r.First && list[n].State == r.State && list[n].Count == r.Count {
		list[n].Last = r.Last
		return list
	}
	return append(list, r)
}

// State is the stored state of a share partition, or an update of it.
type State struct {
	SnapshotEpoch     int32
	StateEpoch        int32   // rises with each reset
	LeaderEpoch       int32   // None until a leader has claimed the state
	Start             int64   // None until a leader has applied share.auto.offset.reset
	Ranges            []Range // sorted, disjoint and not modified in place; other offsets are undelivered
	CreateMs, WriteMs int64

	LogEpoch int32 // the leader epoch of the newest batch that was read, or None
	Dead     int64 // records that were rejected or reached the delivery limit since the last reset
	Unsent   int64 // those of them that the group's dead-letter topic did not accept
	Losses

	// Exhausted has the records that wait for a redrive. An update has only those that it adds.
	Exhausted Spans
	// LogStart is set in an update that adds some. The records below it are removed from Exhausted.
	LogStart int64
	// Redriven is only in snapshots, since the coordinator counts it.
	Redriven Redriven
}

// End is the offset after the last one that has a state.
func (s *State) End() int64 {
	if n := len(s.Ranges); n > 0 {
		return s.Ranges[n-1].Last + 1
	}
	return s.Start
}

// Count returns the number of offsets from Start on that have one of the states.
func (s *State) Count(states ...RecordState) (n int64) {
	for _, r := range s.Ranges {
		if slices.Contains(states, r.State) {
			n += r.Len()
		}
	}
	return n
}

// Finished returns the number of finished offsets from Start on.
func (s *State) Finished() int64 { return s.Count(Acknowledged, Archived) }

// Lag returns the number of unfinished offsets below end, or None without a start offset.
func (s *State) Lag(end int64) int64 {
	if s.Start == None {
		return None
	}
	return max(0, end-s.Start-s.Finished())
}

// Apply merges an update. Nothing moves back, so a repeated or late update does no harm.
func (s *State) Apply(u *State) {
	s.LeaderEpoch, s.Start, s.LogEpoch = max(s.LeaderEpoch, u.LeaderEpoch), max(s.Start, u.Start), max(s.LogEpoch, u.LogEpoch)
	s.Dead, s.Unsent = max(s.Dead, u.Dead), max(s.Unsent, u.Unsent)
	s.Losses.apply(u.Losses)
	s.Exhausted = s.Exhausted.Without(0, u.LogStart-1).With(u.Exhausted...)
	s.Ranges = merge(s.Start, s.Ranges, u.Ranges)
}

// merge returns, for each offset from at on, the range with more progress.
func merge(at int64, a, b []Range) (merged []Range) {
	head := func(list *[]Range) Range {
		for ; len(*list) > 0; *list = (*list)[1:] {
			if r := (*list)[0]; r.Last >= at {
				r.First = max(r.First, at)
				return r
			}
		}
		return Range{First: math.MaxInt64}
	}
	for {
		next, other := head(&a), head(&b)
		if other.First < next.First || other.First == next.First && other.progress() > next.progress() {
			next, other = other, next
		}
		switch {
		case next.First == math.MaxInt64:
			return merged
		case next.First == other.First:
			next.Last = min(next.Last, other.Last)
		default:
			next.Last = min(next.Last, other.First-1)
		}
		merged, at = AppendRange(merged, next), next.Last+1
	}
}

// StartOffsets are the offsets from which a group is to consume partitions of a topic.
type StartOffsets struct {
	Topic   string
	TopicID [16]byte
	Offsets map[int32]int64
}

// StartChange replaces a start offset on the condition that it is From. Either offset may be None.
type StartChange struct {
	Topic     string
	TopicID   [16]byte
	Partition int32
	From, To  int64
}
