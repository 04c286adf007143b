package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/plan"
)

// UnknownLags counts the partitions whose lag is unknown, and which TotalLag therefore leaves out.
// Deleted and empty partitions are not counted, since they cannot have lag.
func UnknownLags(list []GroupPartition) (n int) {
	for _, g := range list {
		if why := g.Unknown(); why != "" && why != "no_such_partition" && !g.Empty {
			n++
		}
	}
	return n
}

// currentOffsets is like Offsets, but does not wait for a partition that is offline or whose leader
// does not respond. Such a partition is listed in failed, and the other offsets are still returned.
func (c *Cluster) currentOffsets(
	ctx context.Context, partitions []plan.Partition, at int64,
) (found map[plan.Partition]int64, failed map[plan.Partition]error, err error) {
	leaders, err := c.leadersOf(ctx, partitions)
	if err != nil {
		return nil, nil, err
	}
	found, failed = c.offsetsAt(ctx, partitions, leaders, at)
	return found, failed, ctx.Err()
}

// leadersOf returns each partition's leader, or -1 if the partition does not exist. It omits
// offline partitions.
func (c *Cluster) leadersOf(ctx context.Context, partitions []plan.Partition) (map[plan.Partition]int32, error) {
	if len(partitions) == 0 {
		return nil, nil
	}
	topics, err := c.partitionsByTopic(ctx, partitions)
	if err != nil {
		return nil, err
	}
	leaders := make(map[plan.Partition]int32, len(partitions))
	for _, p := range partitions {
		switch list := topics[p.Topic]; {
		case p.ID < 0 || int(p.ID) >= len(list) || list[p.ID].ID != p.ID:
			leaders[p] = -1
		case !list[p.ID].Unavailable():
			leaders[p] = list[p.ID].Leader
		}
	}
	return leaders, nil
}

func (c *Cluster) offsetsAt(ctx context.Context, partitions []plan.Partition, leaders map[plan.Partition]int32, at int64,
) (found map[plan.Partition]int64, failed map[plan.Partition]error) {
	byLeader := map[int32][]plan.Partition{}
	var offline []plan.Partition
	for _, p := range partitions {
		if leader, online := leaders[p]; online {
			byLeader[leader] = append(byLeader[leader], p)
		} else {
			offline = append(offline, p)
		}
	}
	limited, cancel := context.WithTimeout(ctx, brokerTimeout+settleTime)
	defer cancel()
	found, failed = c.offsetsByLeader(limited, byLeader, at)
	for _, p := range offline {
		failed[p] = kerr.LeaderNotAvailable
	}
	return found, failed
}

// partitionsByTopic returns all partitions of the given partitions' topics. A topic with an error
// has none.
func (c *Cluster) partitionsByTopic(ctx context.Context, partitions []plan.Partition) (map[string][]Partition, error) {
	topics := map[string][]Partition{}
	var requested []kmsg.MetadataRequestTopic
	for i, p := range partitions {
		if _, seen := topics[p.Topic]; !seen {
			topics[p.Topic], requested = nil, append(requested, kmsg.MetadataRequestTopic{Topic: &partitions[i].Topic})
		}
	}
	found, err := c.bulkMetadata(ctx, requested)
	if err != nil {
		return nil, err
	}
	for _, t := range topicsOf(found.resp) {
		topics[t.Name] = t.Partitions
	}
	return topics, nil
}

const offsetsTopic = "__consumer_offsets"

// OfflineCoordinators counts the offline partitions of __consumer_offsets. No broker lists their
// groups, so Groups is incomplete unless this is 0.
func (c *Cluster) OfflineCoordinators(ctx context.Context) (int, error) {
	resp, err := c.clusterMetadata(ctx) // request all topics: naming this one makes old brokers create it
	if err != nil {
		return 0, err
	}
	return (&Snapshot{Topics: topicsOf(resp)}).OfflineCoordinators(), nil
}

// OfflineCoordinators counts the partitions of __consumer_offsets that were offline when the
// snapshot was taken. No broker lists the groups of these partitions.
func (s *Snapshot) OfflineCoordinators() (n int) {
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if t.Name == offsetsTopic && p.Unavailable() {
				n++
			}
		}
	}
	return n
}

// ErrGroupsMissing is why a list of groups is incomplete; see OfflineCoordinators.
var ErrGroupsMissing = errors.New("partitions of __consumer_offsets are offline, and their groups are not listed")

// markEmpty sets Empty on the partitions that have neither a commit nor records.
func (c *Cluster) markEmpty(ctx context.Context, groups map[string][]GroupPartition) error {
	uncommitted := plan.Assignment{}
	for _, list := range groups {
		for _, g := range list {
			if g.Current < 0 && g.End > 0 {
				uncommitted[g.Partition] = nil
			}
		}
	}
	starts, _, err := c.currentOffsets(ctx, uncommitted.Partitions(), Earliest)
	for _, list := range groups {
		for i, g := range list {
			list[i].Empty = g.Current < 0 && g.End >= 0 && starts[g.Partition] >= g.End
		}
	}
	return err
}

// DefaultStallTime is how long a reassignment may copy nothing before it counts as stalled. It is
// also how long a thorough snapshot keeps rereading groups whose status one reading cannot
// determine.
const DefaultStallTime = 10 * time.Second

// CommitProgress tells whether a group's committed offset advances.
type CommitProgress int8

// The kinds of CommitProgress.
const (
	ProgressUnknown CommitProgress = iota
	Advancing                      // the group has nothing to consume, or commits as often as usual
	Stalled                        // the group has records to consume and has made no progress for too long
)

// offsetRateWindow holds two earlier readings of a partition's offsets. Rates are measured from the
// older one.
type offsetRateWindow struct {
	older, newer offsetsAt
	begun        bool
}

type offsetsAt struct {
	current, end int64
	at           time.Duration // since the client's first reading
}

const (
	// windowStep is the time between the two readings that a window keeps. Rates are therefore
	// measured over one to two steps.
	windowStep = 90 * time.Second
	maxWindow  = 15 * time.Minute
)

// advance adds the partition's current offsets to the window, and copies the older reading into g.
// The window starts over after an offset reset, a log truncation, or maxWindow without a reading.
func (w *offsetRateWindow) advance(g *GroupPartition, at time.Duration) {
	switch now, was := (offsetsAt{g.Current, g.End, at}), w.newer; {
	case !w.begun || was.current < 0 || now.current < was.current || now.end < was.end || at-was.at > maxWindow:
		*w = offsetRateWindow{older: now, newer: now, begun: true}
	case at-was.at >= windowStep:
		w.older, w.newer = was, now
	}
	if span := at - w.older.at; span > 0 {
		g.Window, g.CurrentBefore, g.EndBefore = span, w.older.current, w.older.end
	}
}

// Rebalancing reports whether a group in this state is rebalancing, so that its reported
// assignments may be incomplete.
func Rebalancing(state string) bool {
	return state == "PreparingRebalance" || state == "CompletingRebalance" || state == "AwaitingSync" || state == "Assigning" || state == "Reconciling"
}
