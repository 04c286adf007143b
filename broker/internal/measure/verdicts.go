package measure

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/broker/metadata"
	"barnabas/broker/metrics"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/base/verdict"
	"barnabas/internal/extension"
)

const endOffsetSampleInterval = verdict.SampleMs * time.Millisecond

// SampleEndOffsets periodically samples the logs' end offsets, from which leaders estimate consumer
// lag in time. It returns when ctx ends.
func SampleEndOffsets(ctx context.Context, replicas *partition.Manager) {
	tick := time.NewTicker(endOffsetSampleInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			replicas.SampleArrivals()
		case <-ctx.Done():
			return
		}
	}
}

// measureVerdicts adds each consumer group's health status (its verdict) to the scrape. The
// command-line tools show the same status.
func (l *lagCollector) measureVerdicts(ctx context.Context, s *metrics.Scrape, snapshot *metadata.Snapshot, groups []groupOffsets,
	groupFacts []verdict.Group, ends map[topicref.TopicPartition]int64,
) {
	byLeader := map[int32][]*verdict.Partition{}
	for i := range groupFacts {
		for j, p := range groupFacts[i].Partitions {
			if end, known := ends[topicref.TopicPartition{Topic: p.Topic, Partition: p.ID}]; known {
				groupFacts[i].Partitions[j].End = end
			}
		}
		for _, p := range groupFacts[i].Lagging() {
			leader := snapshot.Partition(p.Topic, p.ID).Leader
			byLeader[leader] = append(byLeader[leader], p)
		}
	}
	l.addBacklogs(ctx, byLeader)
	verdicts := make(map[string]verdict.Verdict, len(groupFacts))
	for i, g := range groupFacts {
		verdicts[groups[i].name] = groupVerdict(g)
	}
	l.unhealthyGroups.keepUnhealthy(verdicts, time.Now())
	for _, g := range groups {
		setGroupVerdict(s, g.name, verdicts[g.name])
	}
}

// lastUnhealthyVerdicts remembers each group's last unhealthy verdict. Without it, one late
// response from a partition leader would resolve an alert and restart the alert's timer.
type lastUnhealthyVerdicts struct {
	mu   sync.Mutex
	last map[string]datedVerdict
}

type datedVerdict struct {
	verdict.Verdict
	at time.Time
}

// keepUnhealthy replaces a group's unknown verdict with its last unhealthy one, if that is less
// than a minute old.
func (t *lastUnhealthyVerdicts) keepUnhealthy(verdicts map[string]verdict.Verdict, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := map[string]datedVerdict{}
	for name, v := range verdicts {
		switch was, found := t.last[name]; {
		case v.Status != verdict.Unknown && v.Bad:
			next[name] = datedVerdict{v, now}
		case v.Status == verdict.Unknown && found && now.Sub(was.at) < time.Minute:
			next[name], verdicts[name] = was, was.Verdict
		}
	}
	t.last = next
}

// verdictInput returns the data from which a group's health is judged. It omits partitions that do
// not exist.
func (g groupOffsets) verdictInput(snapshot *metadata.Snapshot) verdict.Group {
	state := g.description.State
	facts := verdict.Group{Empty: state == group.Empty.String(), History: verdict.History{Report: g.report}}
	facts.Rebalancing = state == group.PreparingRebalance.String() || state == group.CompletingRebalance.String()
	index := map[verdict.Key]int{}
	at := func(topic string, id int32) *verdict.Partition {
		k := verdict.Key{Topic: topic, ID: id}
		if _, known := index[k]; !known {
			index[k] = len(facts.Partitions)
			facts.Partitions = append(facts.Partitions, verdict.Partition{Key: k, Committed: -1, End: -1})
		}
		return &facts.Partitions[index[k]]
	}
	for _, o := range g.offsets {
		at(o.Topic, o.Partition).Committed = o.Offset
	}
	for _, c := range g.report.Partitions {
		at(c.Topic, c.ID).Commits = c
	}
	for _, m := range g.description.Members {
		var assigned kmsg.ConsumerMemberAssignment
		if g.description.ProtocolType != "consumer" || assigned.ReadFrom(m.Assignment) != nil {
			continue
		}
		for _, t := range assigned.Topics {
			for _, id := range t.Partitions {
				at(t.Topic, id).Owner = m.MemberID
			}
		}
	}
	facts.Partitions = slices.DeleteFunc(facts.Partitions, func(p verdict.Partition) bool { return snapshot.Partition(p.Topic, p.ID) == nil })
	return facts
}

// addBacklogs requests each partition's backlog from its leader. It skips leaders that are Apache
// Kafka or do not respond in time.
func (l *lagCollector) addBacklogs(ctx context.Context, byLeader map[int32][]*verdict.Partition) {
	ctx, cancel := context.WithTimeout(ctx, lagScrapeTimeout)
	defer cancel()
	type response struct {
		leader   int32
		backlogs []*verdict.Backlog
	}
	responses := make(chan response, len(byLeader))
	for leader, partitions := range byLeader {
		positions := make([]extension.Position, len(partitions))
		for i, p := range partitions {
			positions[i] = extension.PositionOf(p)
		}
		go func() { responses <- response{leader, l.backlogs(ctx, leader, positions)} }()
	}
	for range byLeader {
		r, _ := receive(ctx, responses)
		for i, backlog := range r.backlogs {
			byLeader[r.leader][i].Backlog = backlog
		}
	}
}

func (l *lagCollector) backlogs(ctx context.Context, leader int32, positions []extension.Position) (all []*verdict.Backlog) {
	if leader == l.brokerID {
		all, _ = readReplicasWithTimeout(l.readingReplicas, func() (own []*verdict.Backlog) {
			began := time.Now()
			for _, p := range positions {
				own = append(own, l.replicas.Backlog(p.Topic, p.ID, p.Offset, p.Scan && time.Since(began) < replicasScrapeTimeout/2))
			}
			return own
		})
		return all
	}
	via := extension.RequestorFunc(func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		return l.peers.Request(ctx, leader, req, extension.ListOffsets.MinVersion)
	})
	for some := range slices.Chunk(positions, extension.MaxPositions) {
		found, _, _ := extension.BacklogsSubject.Call(ctx, via, extension.BacklogsQuery{Positions: some})
		if found == nil {
			break
		}
		all = append(all, found.Backlogs...)
	}
	return all
}

func groupVerdict(g verdict.Group) verdict.Verdict {
	v := verdict.Judge(g)
	// Without the leader's backlog report, lag cannot be assessed: it may be only transaction
	// markers, or records that have been unconsumed for hours.
	if slices.ContainsFunc(g.Lagging(), func(p *verdict.Partition) bool { return p.Backlog == nil && p.End > p.Committed }) && !v.Bad {
		v.Status = verdict.Unknown
	}
	return v
}

func setGroupVerdict(s *metrics.Scrape, name string, v verdict.Verdict) {
	label := metrics.Label{Name: "consumergroup", Value: name}
	status := metrics.Label{Name: "status", Value: string(v.Status)}
	s.With(label, status, metrics.Label{Name: "attention", Value: strconv.FormatBool(v.Bad)}).Set(&metrics.GroupStatus, 1)
	for _, k := range v.Partitions {
		s.With(label, metrics.Label{Name: "topic", Value: k.Topic}, metrics.Label{Name: "partition", Value: strconv.Itoa(int(k.ID))}, status).
			Set(&metrics.GroupPartitionStatus, 1)
	}
}
