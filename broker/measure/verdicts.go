package measure

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/verdict"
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

// judge returns each consumer group's health status (its verdict), by name. The command-line tools
// show the same status.
func (s *lagScrape) judge(ctx context.Context, groups []groupOffsets, ends map[topicref.TopicPartition]int64) map[string]verdict.Verdict {
	byLeader := map[int32][]*verdict.Partition{}
	for _, g := range groups {
		for i, p := range g.facts.Partitions {
			if end, known := ends[topicref.TopicPartition{Topic: p.Topic, Partition: p.ID}]; known {
				g.facts.Partitions[i].End = end
			}
		}
		for _, p := range g.facts.Lagging() {
			if leader := s.snapshot.Partition(p.Topic, p.ID).Leader; !s.silentBacklogs[leader] {
				byLeader[leader] = append(byLeader[leader], p)
			}
		}
	}
	s.addBacklogs(ctx, byLeader)
	clear(s.verdicts)
	for _, g := range groups {
		s.verdicts[g.name] = groupVerdict(g.facts)
	}
	s.unhealthyGroups.keepUnhealthy(s.verdicts, s.now())
	return s.verdicts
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

const unhealthyVerdictAge = time.Minute

// keepUnhealthy replaces a group's unknown verdict with its last unhealthy one, if that is younger
// than unhealthyVerdictAge.
func (t *lastUnhealthyVerdicts) keepUnhealthy(verdicts map[string]verdict.Verdict, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last == nil {
		t.last = map[string]datedVerdict{}
	}
	for name, v := range verdicts {
		switch was, found := t.last[name]; {
		case v.Status != verdict.Unknown && v.Bad:
			t.last[name] = datedVerdict{v, now}
		case v.Status == verdict.Unknown && found && now.Sub(was.at) < unhealthyVerdictAge:
			verdicts[name] = was.Verdict
		default:
			delete(t.last, name)
		}
	}
}

// forgetOld forgets the groups that are no longer measured.
func (t *lastUnhealthyVerdicts) forgetOld(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.last, func(_ string, was datedVerdict) bool { return now.Sub(was.at) >= unhealthyVerdictAge })
}

// verdictInput returns the data from which a group's health is judged. It omits partitions that do
// not exist.
func (g groupOffsets) verdictInput(snapshot *metadata.Snapshot) verdict.Group {
	state := g.description.State
	facts := verdict.Group{Empty: state == group.Empty.String(), History: verdict.History{Report: g.report}}
	facts.Rebalancing = state == group.PreparingRebalance.String() || state == group.CompletingRebalance.String()
	facts.Partitions = make([]verdict.Partition, 0, len(g.offsets))
	index := make(map[verdict.Key]int, len(g.offsets))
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
func (s *lagScrape) addBacklogs(ctx context.Context, byLeader map[int32][]*verdict.Partition) {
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
		s.silentBacklogs[leader] = true
		go func() { responses <- response{leader, s.backlogs(ctx, leader, positions)} }()
	}
	for range byLeader {
		r, _ := receive(ctx, responses)
		if len(r.backlogs) > 0 {
			delete(s.silentBacklogs, r.leader)
		}
		for i, backlog := range r.backlogs {
			byLeader[r.leader][i].Backlog = backlog
		}
	}
}

func (s *lagScrape) backlogs(ctx context.Context, leader int32, positions []extension.Position) (all []*verdict.Backlog) {
	if leader == s.brokerID {
		all, _ = readReplicasWithTimeout(s.readingReplicas, func() (own []*verdict.Backlog) {
			for _, p := range positions {
				own = append(own, s.replicas.Backlog(p.Topic, p.ID, p.Offset, p.Scan && s.now().Sub(s.began) < replicasScrapeTimeout/2))
			}
			return own
		})
		return all
	}
	via := extension.RequestorFunc(func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		return s.peers.Request(ctx, leader, req, extension.ListOffsets.MinVersion)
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
