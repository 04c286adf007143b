package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/plan"
)

// ResetMode selects the target of an offset reset.
type ResetMode int8

// The modes of a reset.
const (
	ToEarliest ResetMode = iota // the log start offset
	ToLatest                    // the log end offset
	ToCurrent                   // the committed offset, or else the log end offset
	// ToTime is the first offset at or after a timestamp, or the log end offset if all records are
	// older.
	ToTime
	ToOffset // the same given offset for all partitions
	ShiftBy  // relative to the committed offset
	ToGiven  // a separately given offset for each partition
)

// Reset is the target of a group's offset reset.
type Reset struct {
	Mode   ResetMode
	Number int64                    // ToTime: milliseconds; ToOffset: the offset; ShiftBy: the shift
	Given  map[plan.Partition]int64 // the target offsets for ToGiven
}

// Clamped is a requested offset outside its partition's range, with the offset used instead.
type Clamped struct {
	Partition  plan.Partition
	Asked, Set int64
}

func (c Clamped) String() string {
	if c.Asked > c.Set {
		return fmt.Sprintf("New offset (%d) is higher than latest offset for topic partition %v. Value will be set to %d", c.Asked, c.Partition, c.Set)
	}
	return fmt.Sprintf("New offset (%d) is lower than earliest offset for topic partition %v. Value will be set to %d", c.Asked, c.Partition, c.Set)
}

// ImpossibleResetError says why a reset's offsets cannot be computed.
type ImpossibleResetError struct {
	Reason string // as Kafka's tools print it
	// Cause is set if the cluster has not reported an offset, or lacks the partition.
	Cause error
}

func (e *ImpossibleResetError) Error() string {
	if e.Cause != nil {
		return e.Cause.Error()
	}
	return e.Reason
}

func (e *ImpossibleResetError) Unwrap() error { return e.Cause }

// NewOffsets computes the target offsets of a reset, given the committed ones. It commits nothing.
func (c *Cluster) NewOffsets(
	ctx context.Context, r Reset, partitions []plan.Partition, committed map[plan.Partition]int64,
) (map[plan.Partition]int64, []Clamped, error) {
	return c.NewResets().NewOffsets(ctx, r, partitions, committed)
}

// Resets computes the resets of several groups, and looks up each partition's offsets only once. It is
// for one goroutine, and for a short time, since the logs go on.
type Resets struct {
	*Cluster
	known map[int64]map[plan.Partition]int64 // by timestamp, Earliest or Latest
}

// NewResets returns a Resets that has looked up nothing yet.
func (c *Cluster) NewResets() Resets { return Resets{c, map[int64]map[plan.Partition]int64{}} }

// lookUp is resolveOffsets, but requests only the offsets that are not known yet.
func (c Resets) lookUp(ctx context.Context, partitions []plan.Partition, at int64) (map[plan.Partition]int64, error) {
	if c.known[at] == nil {
		c.known[at] = map[plan.Partition]int64{}
	}
	known := c.known[at]
	unknown := slices.DeleteFunc(slices.Clone(partitions), func(p plan.Partition) bool {
		_, there := known[p]
		return there
	})
	if len(unknown) > 0 {
		resolved, err := c.resolveOffsets(ctx, unknown, at)
		if err != nil {
			return nil, err
		}
		maps.Copy(known, resolved)
	}
	found := make(map[plan.Partition]int64, len(partitions))
	for _, p := range partitions {
		found[p] = known[p]
	}
	return found, nil
}

// NewOffsets is Cluster.NewOffsets for one of the groups.
func (c Resets) NewOffsets(
	ctx context.Context, r Reset, partitions []plan.Partition, committed map[plan.Partition]int64,
) (map[plan.Partition]int64, []Clamped, error) {
	switch r.Mode {
	case ToEarliest:
		to, err := c.lookUp(ctx, partitions, Earliest)
		return to, nil, err
	case ToLatest:
		to, err := c.lookUp(ctx, partitions, Latest)
		return to, nil, err
	case ToTime:
		to, err := c.lookUp(ctx, partitions, r.Number)
		return to, nil, err
	case ToCurrent:
		to, err := c.lookUp(ctx, partitions, Latest)
		for _, p := range partitions {
			if at, there := committed[p]; there && err == nil {
				to[p] = at
			}
		}
		return to, nil, err
	}
	asked, err := r.requestedOffsets(partitions, committed)
	if err != nil {
		return nil, nil, err
	}
	partitions = PartitionsOf(asked)
	first, err := c.lookUp(ctx, partitions, Earliest)
	if err != nil {
		return nil, nil, err
	}
	last, err := c.lookUp(ctx, partitions, Latest)
	if err != nil {
		return nil, nil, err
	}
	to, clamped := clampOffsets(asked, first, last)
	return to, clamped, nil
}

// requestedOffsets returns the unclamped offsets of ToGiven, ToOffset and ShiftBy.
func (r Reset) requestedOffsets(partitions []plan.Partition, committed map[plan.Partition]int64) (map[plan.Partition]int64, error) {
	if r.Mode == ToGiven {
		return r.Given, nil
	}
	asked := map[plan.Partition]int64{}
	for _, p := range partitions {
		if r.Mode == ToOffset {
			asked[p] = r.Number
			continue
		}
		at, there := committed[p]
		if !there {
			return nil, &ImpossibleResetError{Reason: fmt.Sprintf("Cannot shift offset for partition %v since there is no current committed offset", p)}
		}
		asked[p] = at + r.Number
	}
	return asked, nil
}

// clampOffsets limits each offset to its partition's range, from first to last. It also returns the
// offsets that it had to change, sorted by partition.
func clampOffsets(asked, first, last map[plan.Partition]int64) (map[plan.Partition]int64, []Clamped) {
	to, changed := map[plan.Partition]int64{}, []Clamped(nil)
	for _, p := range PartitionsOf(asked) {
		to[p] = max(min(asked[p], last[p]), first[p])
		if to[p] != asked[p] {
			changed = append(changed, Clamped{p, asked[p], to[p]})
		}
	}
	return to, changed
}

// PartitionsOf returns the keys of offsets, sorted.
func PartitionsOf(offsets map[plan.Partition]int64) []plan.Partition {
	list := plan.Assignment{}
	for p := range offsets {
		list[p] = nil
	}
	return list.Partitions()
}

// resolveOffsets returns each partition's first offset at or after a timestamp, or its log end
// offset if all records are older. It fails if a partition's offset is unknown.
func (c *Cluster) resolveOffsets(ctx context.Context, partitions []plan.Partition, at int64) (map[plan.Partition]int64, error) {
	found, failed, err := c.Offsets(ctx, partitions, at)
	if err != nil {
		return nil, err
	}
	var later []plan.Partition
	for _, p := range partitions {
		if _, there := found[p]; !there {
			later = append(later, p)
		}
	}
	if len(later) == 0 {
		return found, nil
	}
	if which := map[int64]string{Latest: "ending", Earliest: "starting"}[at]; which != "" {
		return nil, c.lookupError(ctx, which+" offset", later[0], failed[later[0]])
	}
	for _, p := range later {
		// The lookup failed, so do not fall back to the log end offset: that would skip any records
		// after the timestamp.
		if failed[p] != nil {
			return nil, c.lookupError(ctx, "offset by timestamp", p, failed[p])
		}
	}
	ends, err := c.resolveOffsets(ctx, later, Latest)
	maps.Copy(found, ends)
	return found, err
}

// lookupError returns the error for an offset that ListOffsets has not reported. what names the offset,
// and failure is the partition's error, if there is one.
func (c *Cluster) lookupError(ctx context.Context, what string, p plan.Partition, failure error) error {
	e := &ImpossibleResetError{Reason: fmt.Sprintf("Error getting %s of topic partition: %v", what, p)}
	if errors.Is(failure, kerr.UnknownTopicOrPartition) {
		e.Cause = &ResponseError{Code: kerr.UnknownTopicOrPartition, Message: fmt.Sprintf("partition %v does not exist", p)}
		return e
	}
	e.Cause = c.missingLeader(ctx, p)
	if e.Cause == nil {
		e.Cause = fmt.Errorf("looking up the %s in partition %v: %w", what, p, cmp.Or[error](failure, kerr.OffsetNotAvailable))
	}
	return e
}

// missingLeader returns an error that names the offline replicas if a partition is known to have no
// leader, and otherwise nil.
func (c *Cluster) missingLeader(ctx context.Context, at plan.Partition) error {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	resp, err := c.metadata(ctx, []kmsg.MetadataRequestTopic{{Topic: &at.Topic}})
	if err != nil {
		return nil
	}
	states := topicsOf(resp)
	if len(states) == 0 {
		return nil
	}
	i := slices.IndexFunc(states[0].Partitions, func(p Partition) bool { return p.ID == at.ID && p.Unavailable() })
	if i < 0 {
		return nil
	}
	p := states[0].Partitions[i]
	down := downBrokers(brokersOf(resp), []Topic{{Partitions: []Partition{p}}})
	var reasons []string
	for _, id := range down {
		reasons = append(reasons, fmt.Sprintf("broker %d is down", id))
	}
	for _, id := range plan.Without(p.Offline, down) {
		reasons = append(reasons, fmt.Sprintf("the replica on broker %d is offline", id))
	}
	text := fmt.Sprintf("partition %v has no leader, so its offsets are unknown", at)
	if len(reasons) > 0 {
		text += ": " + strings.Join(reasons, ", ")
	}
	return &ResponseError{Code: kerr.LeaderNotAvailable, Message: text}
}

// ParseScope parses arguments of the form TOPIC or TOPIC:0,1. It returns the topics that were named
// without partitions in whole, and the named partitions in some.
func ParseScope(args []string) (whole []string, some []plan.Partition, err error) {
	for _, arg := range args {
		topic, numbers, parts := strings.Cut(arg, ":")
		if !parts {
			whole = append(whole, topic)
			continue
		}
		for number := range strings.SplitSeq(numbers, ",") {
			id, err := strconv.ParseInt(strings.TrimSpace(number), 10, 32)
			if err != nil || id < 0 {
				return nil, nil, &ImpossibleResetError{Reason: fmt.Sprintf("Invalid topic arg '%s', expected: 'topic' or 'topic:partitions'", arg)}
			}
			some = append(some, plan.Partition{Topic: topic, ID: int32(id)})
		}
	}
	return whole, some, nil
}

// Scope lists the partitions that topic and topic:0,1 arguments name, in order.
func (c *Cluster) Scope(ctx context.Context, args []string) ([]plan.Partition, error) {
	whole, list, err := ParseScope(args)
	if err != nil {
		return nil, err
	}
	replicas, failed, err := c.Replicas(ctx, whole)
	if err != nil {
		return nil, err
	}
	for _, topic := range slices.Sorted(maps.Keys(failed)) {
		return nil, failed[topic]
	}
	list = append(list, replicas.Partitions()...)
	slices.SortFunc(list, plan.Partition.Compare)
	return slices.Compact(list), nil
}
