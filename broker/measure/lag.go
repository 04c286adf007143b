package measure

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/broker/peer"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/verdict"
	"barnabas/internal/protocol/wire"
)

// lagScrapeTimeout is how long a scrape waits for the committed offsets, and then for the end
// offsets.
const lagScrapeTimeout = 2 * time.Second

// lagScrapeTime is when a scrape begins no further batch of groups. Prometheus waits 10 s by default.
const lagScrapeTime = 6 * time.Second

const lagListOffsetsVersion = 5

// A scrape holds one batch of groups at a time. It reads groupsPerRead groups until the batch has
// partitionsPerBatch partitions.
const (
	groupsPerRead      = 32
	partitionsPerBatch = 8000
	partitionsPerGroup = 4 // a group itself takes about as much memory as these
)

// groupHistories is the part of *group.Coordinator that a lagCollector needs.
type groupHistories interface {
	History(name string, reply func(group.History))
	PartitionFor(name string) int32
}

// leaderLogs is the part of *partition.Manager that a lagCollector needs, besides the end offsets.
type leaderLogs interface {
	Backlog(topic string, partition int32, offset int64, read bool) *verdict.Backlog
}

// lagCollector measures the lag and the verdicts of the groups that this broker coordinates.
type lagCollector struct {
	brokerID        int32
	cluster         *metadata.Cache
	groups          groupHistories
	replicas        leaderLogs
	localEndOffsets func([]topicref.TopicPartition) map[topicref.TopicPartition]int64
	readingReplicas *atomic.Bool // the Collector's
	peers           *peer.Pool
	log             *logrus.Entry
	now             func() time.Time

	unhealthyGroups lastUnhealthyVerdicts
}

// lagScrape is the state of one scrape between its batches.
type lagScrape struct {
	*lagCollector
	selection *selection
	snapshot  *metadata.Snapshot
	began     time.Time

	// What has not responded in time is not asked again, or each batch would wait for it.
	silentShards   map[int32]bool // partitions of __consumer_offsets
	silentLeaders  map[int32]bool
	silentBacklogs map[int32]bool // leaders

	// Each batch reuses these.
	batch    []groupOffsets
	verdicts map[string]verdict.Verdict
}

// groupOffsets holds a group's committed offsets and description, as its coordinator reports them.
type groupOffsets struct {
	id      string
	name    string // the id as a label value
	members int
	offsets []group.FetchedOffset

	description group.Description
	report      *verdict.Report
	facts       verdict.Group
}

// measure offers kafka_exporter's series of some groups that this broker coordinates. Idle groups come
// last, since there may be too many for the limit or the time, and among them the longest idle.
func (l *lagCollector) measure(ctx context.Context, to *selection, listed []group.Listed) {
	s := &lagScrape{
		lagCollector: l, selection: to, snapshot: l.cluster.Load(), began: l.now(),
		silentShards: map[int32]bool{}, silentLeaders: map[int32]bool{}, silentBacklogs: map[int32]bool{},
		verdicts: map[string]verdict.Verdict{},
	}
	l.unhealthyGroups.forgetOld(s.began)
	withMembers, empty, idle := splitByActivity(listed)
	unread := s.measureInBatches(ctx, slices.Concat(withMembers, empty), alerting, func(g groupOffsets) bool {
		if g.facts.Idle() {
			idle = append(idle, idleGroup{g.id, g.lastCommitHour(l.now())})
		}
		return !g.facts.Idle()
	})
	for i, id := range unread {
		if i < len(unread)-len(empty) {
			to.omit(activeSummary, id)
		} else {
			to.unreadIdle++
		}
	}
	slices.SortStableFunc(idle, func(a, b idleGroup) int { return cmp.Compare(b.lastCommitHour, a.lastCommitHour) })
	ids := make([]string, len(idle))
	for i, g := range idle {
		ids[i] = g.id
	}
	to.unreadIdle += len(s.measureInBatches(ctx, ids, idleSummary, func(groupOffsets) bool { return true }))
}

type idleGroup struct {
	id             string
	lastCommitHour int64
}

// splitByActivity returns the consumer groups with members, those without members that may be in
// use, and those that are listed as idle.
func splitByActivity(listed []group.Listed) (withMembers, empty []string, idle []idleGroup) {
	// Group ids that differ only in invalid UTF-8 bytes get the same label value, so only the first
	// of them is reported. Such a value has a question mark.
	seen := map[string]bool{}
	idle = make([]idleGroup, 0, len(listed))
	for _, g := range listed {
		name := strings.ToValidUTF8(g.Group, "?")
		if g.Share || seen[name] {
			continue
		}
		if strings.Contains(name, "?") {
			seen[name] = true
		}
		switch {
		case g.Idle:
			idle = append(idle, idleGroup{g.Group, int64(g.LastCommitHour)})
		case g.State == group.Empty:
			empty = append(empty, g.Group)
		default:
			withMembers = append(withMembers, g.Group)
		}
	}
	return withMembers, empty, idle
}

// lastCommitHour returns the hour since 1970 of the group's last commit, or 0. A finer time would vary
// with the delay of the coordinator's response, and so each scrape would keep other groups.
func (g groupOffsets) lastCommitHour(now time.Time) (hour int64) {
	for _, c := range g.report.Partitions {
		hour = max(hour, (now.UnixMilli()-c.LastMs)/time.Hour.Milliseconds())
	}
	return hour
}

// measureInBatches measures the wanted ones among some groups, whose series have at best a given
// priority. It returns the groups that it had no time or space for.
func (s *lagScrape) measureInBatches(ctx context.Context, ids []string, best priority, wanted func(groupOffsets) bool) (unread []string) {
	for len(ids) > 0 && s.selection.takes(best) && s.hasTime() {
		s.batch = s.batch[:0]
		for size := 0; len(ids) > 0 && size < partitionsPerBatch && s.hasTime(); {
			n := min(len(ids), groupsPerRead)
			for g := range s.committedOffsets(ctx, ids[:n]) {
				if wanted(g) {
					s.batch = append(s.batch, g)
					size += partitionsPerGroup + len(g.facts.Partitions)
				}
			}
			ids = ids[n:]
		}
		s.measureBatch(ctx, s.batch)
	}
	return ids
}

func (s *lagScrape) hasTime() bool { return s.now().Sub(s.began) < lagScrapeTime }

// measureBatch reads the end offsets after the commits, so a commit in between cannot hide lag.
func (s *lagScrape) measureBatch(ctx context.Context, groups []groupOffsets) {
	if len(groups) == 0 {
		return
	}
	ends := s.endOffsets(ctx, groups)
	verdicts := s.judge(ctx, groups, ends)
	for _, g := range groups {
		offerGroup(s.selection, g, ends, verdicts[g.name])
	}
}

// committedOffsets yields the groups' committed offsets. It omits groups that have moved to
// another coordinator, or whose coordinator does not respond in time.
func (s *lagScrape) committedOffsets(ctx context.Context, ids []string) iter.Seq[groupOffsets] {
	if len(s.silentShards) > 0 {
		ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return s.silentShards[s.groups.PartitionFor(id)] })
	}
	histories := make([]chan group.History, len(ids))
	for i, id := range ids {
		histories[i] = make(chan group.History, 1)
		s.groups.History(id, func(h group.History) { histories[i] <- h })
	}
	return func(yield func(groupOffsets) bool) {
		ctx, cancel := context.WithTimeout(ctx, lagScrapeTimeout)
		defer cancel()
		for i, id := range ids {
			h, responded := receive(ctx, histories[i])
			if !responded {
				s.silentShards[s.groups.PartitionFor(id)] = true
			}
			if h.Report == nil {
				continue
			}
			g := groupOffsets{
				id: id, name: strings.ToValidUTF8(id, "?"), members: len(h.Description.Members), offsets: h.Offsets,
				description: h.Description, report: h.Report,
			}
			g.facts = g.verdictInput(s.snapshot)
			if !yield(g) {
				return
			}
		}
	}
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
func (s *lagScrape) endOffsets(ctx context.Context, groups []groupOffsets) map[topicref.TopicPartition]int64 {
	ends, requested := map[topicref.TopicPartition]int64{}, map[topicref.TopicPartition]bool{}
	byLeader := map[int32][]wire.Target{}
	var local []topicref.TopicPartition
	for _, g := range groups {
		for _, of := range g.facts.Partitions {
			o := topicref.TopicPartition{Topic: of.Topic, Partition: of.ID}
			p := s.snapshot.Partition(o.Topic, o.Partition)
			if p == nil || p.Leader == metadata.NoLeader || requested[o] || s.silentLeaders[p.Leader] {
				continue
			}
			requested[o] = true
			if p.Leader == s.brokerID {
				local = append(local, o)
				continue
			}
			byLeader[p.Leader] = append(byLeader[p.Leader], wire.Target{TopicPartition: o, LeaderEpoch: wire.AnyLeaderEpoch})
		}
	}
	if own, ok := readReplicasWithTimeout(s.readingReplicas, func() map[topicref.TopicPartition]int64 { return s.localEndOffsets(local) }); ok {
		ends = own
	}
	ctx, cancel := context.WithTimeout(ctx, lagScrapeTimeout)
	defer cancel()
	responses := map[int32]chan []kmsg.ListOffsetsResponseTopic{}
	for leader, targets := range byLeader {
		response := make(chan []kmsg.ListOffsetsResponseTopic, 1)
		responses[leader] = response
		go func() { response <- s.listEndOffsets(ctx, leader, targets) }()
	}
	for leader, response := range responses {
		topics, _ := receive(ctx, response)
		s.silentLeaders[leader] = topics == nil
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

func localEndOffsets(replicas *partition.Manager, partitions []topicref.TopicPartition) map[topicref.TopicPartition]int64 {
	ends := map[topicref.TopicPartition]int64{}
	for _, p := range partitions {
		if _, end, _, err := replicas.ListOffset(p.Topic, p.Partition, -1, false, partition.None, partition.None, lagListOffsetsVersion); err == nil && end >= 0 {
			ends[p] = end
		}
	}
	return ends
}

func (l *lagCollector) listEndOffsets(ctx context.Context, leader int32, targets []wire.Target) []kmsg.ListOffsetsResponseTopic {
	slices.SortStableFunc(targets, func(a, b wire.Target) int { return cmp.Compare(a.Topic, b.Topic) })
	req := wire.NewListOffsets(wire.ConsumerReplicaID, wire.LatestTimestamp, targets...)
	resp, err := l.peers.Request(ctx, leader, req, lagListOffsetsVersion)
	if err != nil {
		l.log.WithError(err).Debugf("Could not get end offsets from broker %d for the consumer lag metrics", leader)
		return nil
	}
	return resp.(*kmsg.ListOffsetsResponse).Topics
}
