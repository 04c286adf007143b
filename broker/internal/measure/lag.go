package measure

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/broker/metadata"
	"barnabas/broker/metrics"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/base/verdict"
	"barnabas/internal/engine/peerclient"
)

// lagScrapeTimeout is how long a scrape waits for the committed offsets, and then for the end
// offsets.
const lagScrapeTimeout = 2 * time.Second

const lagListOffsetsVersion = 5

// lagCollector measures the lag and the verdicts of the groups that this broker coordinates.
type lagCollector struct {
	brokerID        int32
	cluster         *metadata.Cache
	groups          *group.Coordinator
	replicas        *partition.Manager
	readingReplicas *atomic.Bool // the Collector's
	peers           *peerclient.Pool
	log             *logrus.Entry

	unhealthyGroups lastUnhealthyVerdicts
}

// groupOffsets holds a group's committed offsets and description, as its coordinator reports them.
type groupOffsets struct {
	name    string
	members int
	offsets []group.FetchedOffset

	description group.Description
	report      *verdict.Report
}

// measure adds kafka_exporter's series of the groups that this broker coordinates. The end
// offsets are read after the commits, so a commit in between cannot hide lag.
func (l *lagCollector) measure(ctx context.Context, s *metrics.Scrape, listed []group.Listed) {
	groups := l.committedOffsets(ctx, listed)
	snapshot, facts := l.cluster.Load(), make([]verdict.Group, len(groups))
	for i, g := range groups {
		facts[i] = g.verdictInput(snapshot)
	}
	ends := l.endOffsets(ctx, snapshot, facts)
	for _, g := range groups {
		setGroupLag(s, g, ends)
	}
	l.measureVerdicts(ctx, s, snapshot, groups, facts, ends)
}

// setGroupLag reports a group's lag. If a partition's end offset is unknown, it omits that
// partition's lag and its topic's total.
func setGroupLag(s *metrics.Scrape, g groupOffsets, ends map[topicref.TopicPartition]int64) {
	type sums struct {
		offsets, lag int64
		incomplete   bool
	}
	name := metrics.Label{Name: "consumergroup", Value: g.name}
	s.With(name).Set(&metrics.GroupMembers, float64(g.members))
	topics := map[string]sums{}
	for _, o := range g.offsets {
		if o.Err != nil || o.Offset < 0 {
			continue
		}
		at := s.With(name, metrics.Label{Name: "topic", Value: o.Topic}, metrics.Label{Name: "partition", Value: strconv.Itoa(int(o.Partition))})
		at.Set(&metrics.GroupOffset, float64(o.Offset))
		sum := topics[o.Topic]
		sum.offsets += o.Offset
		if end, known := ends[topicref.TopicPartition(o.TopicPartition)]; known {
			at.Set(&metrics.GroupLag, float64(max(0, end-o.Offset)))
			sum.lag += max(0, end-o.Offset)
		} else {
			sum.incomplete = true
		}
		topics[o.Topic] = sum
	}
	for topic, sum := range topics {
		at := s.With(name, metrics.Label{Name: "topic", Value: topic})
		at.Set(&metrics.GroupOffsetSum, float64(sum.offsets))
		if !sum.incomplete {
			at.Set(&metrics.GroupLagSum, float64(sum.lag))
		}
	}
}

// committedOffsets returns the groups' committed offsets. It omits groups that have moved to
// another coordinator, or whose coordinator does not respond in time.
func (l *lagCollector) committedOffsets(ctx context.Context, listed []group.Listed) []groupOffsets {
	histories := make([]chan group.History, len(listed))
	for i, g := range listed {
		histories[i] = make(chan group.History, 1)
		l.groups.History(g.Group, func(h group.History) { histories[i] <- h })
	}
	ctx, cancel := context.WithTimeout(ctx, lagScrapeTimeout)
	defer cancel()
	var groups []groupOffsets
	// Group ids that differ only in invalid UTF-8 bytes get the same label value, so only the first
	// of them is reported.
	seen := map[string]bool{}
	for i, g := range listed {
		h, _ := receive(ctx, histories[i])
		if name := strings.ToValidUTF8(g.Group, "?"); h.Report != nil && !seen[name] {
			seen[name] = true
			groups = append(groups, groupOffsets{name, len(h.Description.Members), h.Offsets, h.Description, h.Report})
		}
	}
	return groups
}

// receive waits for a value until ctx ends. A value that is already available is returned even
// after that.
func receive[T any](ctx context.Context, from <-chan T) (value T, ok bool) {
	select {
	case value = <-from:
		return value, true
	case <-ctx.Done():
	}
	select {
	case value = <-from:
		return value, true
	default:
		return value, false
	}
}

// endOffsets gets the high watermarks of the groups' partitions, with one request to each leader.
func (l *lagCollector) endOffsets(ctx context.Context, snapshot *metadata.Snapshot, groups []verdict.Group) map[topicref.TopicPartition]int64 {
	ends, requested := map[topicref.TopicPartition]int64{}, map[topicref.TopicPartition]bool{}
	byLeader := map[int32][]peerclient.Target{}
	var local []topicref.TopicPartition
	for _, g := range groups {
		for _, of := range g.Partitions {
			o := topicref.TopicPartition{Topic: of.Topic, Partition: of.ID}
			p := snapshot.Partition(o.Topic, o.Partition)
			if p == nil || p.Leader == metadata.NoLeader || requested[o] {
				continue
			}
			requested[o] = true
			if p.Leader == l.brokerID {
				local = append(local, o)
				continue
			}
			byLeader[p.Leader] = append(byLeader[p.Leader], peerclient.Target{TopicPartition: o, LeaderEpoch: peerclient.AnyEpoch})
		}
	}
	if own, ok := readReplicasWithTimeout(l.readingReplicas, func() map[topicref.TopicPartition]int64 { return l.localEndOffsets(local) }); ok {
		ends = own
	}
	ctx, cancel := context.WithTimeout(ctx, lagScrapeTimeout)
	defer cancel()
	responses := make(chan []kmsg.ListOffsetsResponseTopic, len(byLeader))
	for leader, targets := range byLeader {
		go func() { responses <- l.listEndOffsets(ctx, leader, targets) }()
	}
	for range byLeader {
		topics, _ := receive(ctx, responses)
		for _, t := range topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.Offset >= 0 {
					ends[topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Offset
				}
			}
		}
	}
	return ends
}

func (l *lagCollector) localEndOffsets(partitions []topicref.TopicPartition) map[topicref.TopicPartition]int64 {
	ends := map[topicref.TopicPartition]int64{}
	for _, p := range partitions {
		if _, end, _, err := l.replicas.ListOffset(p.Topic, p.Partition, -1, false, partition.None, partition.None, lagListOffsetsVersion); err == nil && end >= 0 {
			ends[p] = end
		}
	}
	return ends
}

func (l *lagCollector) listEndOffsets(ctx context.Context, leader int32, targets []peerclient.Target) []kmsg.ListOffsetsResponseTopic {
	slices.SortStableFunc(targets, func(a, b peerclient.Target) int { return cmp.Compare(a.Topic, b.Topic) })
	req := peerclient.ListOffsets(peerclient.Consumer, peerclient.Latest, targets...)
	resp, err := l.peers.Request(ctx, leader, req, lagListOffsetsVersion)
	if err != nil {
		l.log.WithError(err).Debugf("Could not get end offsets from broker %d for the consumer lag metrics", leader)
		return nil
	}
	return resp.(*kmsg.ListOffsetsResponse).Topics
}
