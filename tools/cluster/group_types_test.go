package cluster_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/protocol/verdict"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/cluster/members"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/plan"
)

// This file crosses the rules about groups with the types of group. Each type is put into each
// situation, and a finding, verdict or warning that none of them gives for a type needs an excuse.

const classic, consumer, share = "classic", cluster.ConsumerType, queues.Type

// excuses says why a rule does not apply to a type, by "KIND RULE: TYPE".
var excuses = map[string]string{
	"verdict rebalancing: share":                 "members go on fetching while assignments change",
	"finding group_rebalancing: share":           "members go on fetching while assignments change",
	"finding group_stalled: share":               "queue_stuck reports it, with the cause",
	"finding group_stuck_at_offset: share":       "the delivery limit ends a record that always fails",
	"finding group_progress_unknown: share":      "the leader reports how long the oldest record is unfinished, so no commit is awaited",
	"finding client_removed_from_group: share":   "there are no commits; queue_stuck reports members that are slower than their locks",
	"finding group_never_commits: share":         "members acknowledge records; queue_stuck reports those that do not",
	"finding group_members_idle: share":          "members divide the records of a partition",
	"verdict lost_records: classic":              "no coordinator counts what a consumer skips; offsets_before_start and records_skipped report it",
	"verdict lost_records: consumer":             "no coordinator counts what a consumer skips; offsets_before_start and records_skipped report it",
	"finding group_protocol_missing: classic":    "every broker has the classic protocol",
	"finding consumer_protocol_groups: classic":  "Apache Kafka serves them",
	"finding consumer_protocol_groups: share":    "consumer_protocol_records and the rule share_groups_used of migrate check report them",
	"finding consumer_protocol_records: classic": "Apache Kafka loads their records",
	"warning new_consumer_group: share":          "new_share_group is its counterpart",
}

// onlyShareGroups matches the rules about locks, delivery state and dead letters, which other groups
// do not have. Their own packages test them.
var onlyShareGroups = regexp.MustCompile(`queue|share|dead|letter|redrive`)

const minutes = 60_000

// subject is a group with one member, which has consumed offsets 0 to 999 of one partition.
type subject struct {
	groupType string
	snapshot  *cluster.Snapshot
	state     string
	partition cluster.GroupPartition
	report    verdict.Report
	commits   verdict.Commits
	backlog   verdict.Backlog
	status    sharestate.Status
}

var orders = plan.Partition{Topic: "orders"}

func newSubject(groupType string) *subject {
	brokers := []cluster.Broker{{ID: 1}}
	return &subject{groupType: groupType, state: "Stable",
		snapshot: &cluster.Snapshot{Controller: 1, Brokers: brokers, Views: map[int32]cluster.View{1: {Controller: 1, Brokers: brokers}},
			Starts: map[plan.Partition]int64{orders: 0}},
		partition: cluster.GroupPartition{Partition: orders, Current: 1000, End: 1000, Member: &kadm.DescribedGroupMember{MemberID: "m"}},
		report:    verdict.Report{Rate: 10, JoinedMs: -1},
		commits:   verdict.Commits{Seen: true},
		backlog:   verdict.Backlog{End: 1000, Stable: 1000, First: 1000, Scanned: true, Exact: true, Rate: 10},
	}
}

// behind adds records, the first of which has waited that long.
func (s *subject) behind(waitedMs int64) {
	s.partition.End, s.backlog.End, s.backlog.Stable = 9000, 9000, 9000
	s.backlog.WaitedMs = waitedMs
}

func (s *subject) stall() {
	s.behind(60 * minutes)
	s.commits.ChangedMs, s.commits.LastMs, s.status.StalledMs = 60*minutes, 60*minutes, 60*minutes
	s.status.WindowFull = true
	s.status.Holder = "m"
}

func (s *subject) empty() {
	s.state = "Empty"
	s.partition.Member = nil
}

func (s *subject) refuse(cause extension.Cause) {
	refusal := extension.Refusal{Cause: cause, Name: "g", Seconds: 20, Episode: extension.Episode{Count: 20, First: minutes}}
	report := &extension.Clients{UptimeMs: new(int64(minutes)), Clients: []extension.Client{{Refusals: []extension.Refusal{refusal}}}}
	s.snapshot.Clients = clients.Merge(time.Time{}, map[int32]*extension.Clients{1: report}, nil)
}

var situations = map[string]func(*subject){
	"caught up":           func(*subject) {},
	"a small lag":         func(s *subject) { s.behind(1000) },
	"too slow":            func(s *subject) { s.behind(10 * minutes); s.backlog.Rate = 50 },
	"catching up":         func(s *subject) { s.behind(10 * minutes); s.report.Rate = 50 },
	"stalled":             (*subject).stall,
	"stopped":             func(s *subject) { s.stall(); s.empty() },
	"beyond the end":      func(s *subject) { s.partition.Current = 2000 },
	"expired":             func(s *subject) { s.stall(); s.empty(); s.snapshot.Starts[orders] = 5000 },
	"no commit yet":       func(s *subject) { s.behind(1000); s.partition.Current = -1 },
	"no commit ever":      func(s *subject) { s.behind(1000); s.partition.Current = -1; s.report.JoinedMs = 2 * minutes },
	"expired and counted": func(s *subject) { s.status.Losses = &sharestate.LossReport{Expired: 990} },
	"no leader":           func(s *subject) { s.partition.End, s.partition.Fault = -1, kerr.LeaderNotAvailable },
	"topic deleted":       func(s *subject) { s.partition.End, s.partition.Fault = -1, kerr.UnknownTopicOrPartition },
	"a transaction":       func(s *subject) { s.behind(10 * minutes); s.backlog.Stable = s.backlog.First },
	"members restart":     func(s *subject) { s.report.Rebalances = verdict.Rebalances{Count: 9, Episodes: 9} },
	"a record crashes the members": func(s *subject) {
		s.stall()
		s.report.Rebalances = verdict.Rebalances{Count: 9, Episodes: 9}
	},
	"a damaged record": func(s *subject) {
		s.stall()
		s.empty()
		damaged := extension.DamagedRange{Topic: orders.Topic, From: 1000, To: 1001, NoCopy: true}
		s.snapshot.Damage = map[int32]*extension.StorageStatus{1: {Ranges: []extension.DamagedRange{damaged}}}
	},
	"a member too many": func(s *subject) {
		if s.groupType == share {
			return
		}
		idle := members.Member{Subscription: members.Subscription{Topics: []string{orders.Topic}}}
		busy := members.Member{Subscription: idle.Subscription, Assigned: []plan.Partition{orders}}
		s.snapshot.Topics = []cluster.Topic{{Name: orders.Topic, Partitions: []cluster.Partition{{Leader: 1, LeaderAlive: true, Replicas: []int32{1}, ISR: []int32{1}}}}}
		s.snapshot.IdleMembers = map[string]members.Group{"g": {ConsumerProtocol: s.groupType == consumer, Members: []members.Member{busy, idle}}}
	},
	"the group is full": func(s *subject) { s.refuse(extension.GroupFull) },
	"a member was removed": func(s *subject) {
		if s.groupType != share {
			s.refuse(extension.NotAMember)
		}
	},
	"too few brokers": func(s *subject) {
		topic := extension.InternalTopic{Topic: cluster.GroupOffsetsTopic, Factor: 3, Wanted: true}
		if s.groupType == share {
			topic.Topic = sharestate.Topic
		}
		s.snapshot.Liveness = map[int32]*extension.Liveness{1: {Setup: extension.Setup{Uncreatable: []extension.InternalTopic{topic}}}}
	},
	"a broker lacks the protocol": func(s *subject) {
		lacking := []extension.LackingProtocol{{Protocol: consumer, Brokers: []int32{2}}, {Protocol: share, Brokers: []int32{2}}}
		s.snapshot.Liveness = map[int32]*extension.Liveness{1: {Setup: extension.Setup{Lacking: lacking}}}
	},
	"partitions were added to its coordinator's topic": func(s *subject) {
		s.snapshot.Placements = map[int32][]extension.Placement{1: {{Topic: cluster.GroupOffsetsTopic, Partitions: 7, InUse: 3, Misplaced: 1}}}
	},
	"deleted before a handback": func(s *subject) {
		if s.groupType != classic {
			s.snapshot.ConsumerRecords = []plan.Partition{{Topic: cluster.GroupOffsetsTopic}}
		}
	},
}

// results returns the verdict and the findings.
func (s *subject) results() (names []string) {
	p := s.partition.WithFacts(s.report, s.commits, s.backlog)
	switch s.groupType {
	case consumer:
		s.snapshot.ConsumerProtocolGroups = []string{"g"}
	case share:
		g := &queues.Group{Name: "g", ReadCommitted: true}
		if p.Member != nil {
			g.Clients = map[string]string{"m": "client"}
		}
		s.status.End = p.End
		s.status.LastStable = s.backlog.Stable
		p.Queue = &queues.Partition{Group: g, Lag: max(0, p.End-p.Current), Status: &s.status}
	}
	s.snapshot.Groups = map[string][]cluster.GroupPartition{"g": {p}}
	s.snapshot.GroupStates = map[string]string{"g": s.state}
	found, _ := health.Diagnose(s.snapshot, health.Connection{Bootstrap: "h:1"})
	for _, f := range found {
		names = append(names, "finding "+f.Rule)
	}
	return append(names, "verdict "+string(cluster.JudgeGroup(s.state, s.snapshot.Groups["g"], nil).Status))
}

// oneGroup is a cluster with the group g, for the warnings.
type oneGroup struct {
	warning.Source
	groupType string
}

func (c oneGroup) Groups(context.Context) ([]cluster.ListedGroup, error) {
	return []cluster.ListedGroup{{Name: "g", Type: c.groupType}}, nil
}

func (oneGroup) Offsets(context.Context, []plan.Partition, int64) (map[plan.Partition]int64, map[plan.Partition]error, error) {
	return nil, nil, nil
}

func warningsFor(ctx context.Context, groupType string) (names []string) {
	src, created := oneGroup{groupType: groupType}, consumer
	if groupType == share {
		created = share
	}
	at := func(offset int64) map[plan.Partition]int64 { return map[plan.Partition]int64{orders: offset} }
	for _, w := range slices.Concat(warning.ResetOffsets(ctx, src, "g", at(1), at(9)), warning.ResetOffsets(ctx, src, "new", nil, at(9)), warning.NewGroupType("new", created)) {
		names = append(names, "warning "+w.Rule)
	}
	return names
}

// testedElsewhere has the rules that need a broker, with the test that runs them for each type.
var testedElsewhere = map[string]string{"warning unconsumed_records": "integration/tools/native/group_types_test.go"}

func rulesAboutGroups(t *testing.T) (rules []string) {
	aboutGroups := regexp.MustCompile(`(?i)\bgroup|_group|coordinator_`)
	for _, section := range finding.Table {
		for _, r := range section.Rules {
			inSection := strings.Contains(section.Title, "groups") && r.Name != "hanging_transactions"
			if r.Remedy != "" && (inSection || aboutGroups.MatchString(r.Name)) {
				rules = append(rules, "finding "+r.Name)
			}
		}
	}
	for _, source := range []struct{ kind, path, block, name string }{
		{"verdict", "../../internal/protocol/verdict/verdict.go", `(?s)// The statuses\..*?\n\)`, `Status = "(\w+)"`},
		{"warning", "../diagnose/warning/rules.go", `(?s)// Groups\..*?\n\n`, `rule\{"(\w+)"`},
	} {
		text, err := os.ReadFile(source.path)
		require.NoError(t, err)
		names := regexp.MustCompile(source.name).FindAllSubmatch(regexp.MustCompile(source.block).Find(text), -1)
		require.NotEmpty(t, names, source.path)
		for _, m := range names {
			rules = append(rules, source.kind+" "+string(m[1]))
		}
	}
	return rules
}

func uncovered(ctx context.Context, rules []string) (gaps []string) {
	for _, groupType := range []string{classic, consumer, share} {
		given := warningsFor(ctx, groupType)
		for _, arrange := range situations {
			s := newSubject(groupType)
			arrange(s)
			given = append(given, s.results()...)
		}
		for _, rule := range rules {
			excused := excuses[rule+": "+groupType] != ""
			switch covered := slices.Contains(given, rule); {
			case onlyShareGroups.MatchString(rule), testedElsewhere[rule] != "":
			case covered && excused:
				gaps = append(gaps, fmt.Sprintf("the %s covers %s groups: remove its excuse", rule, groupType))
			case !covered && !excused:
				gaps = append(gaps, fmt.Sprintf("no situation gives the %s for a %s group: add one, or an excuse", rule, groupType))
			}
		}
	}
	return gaps
}

func TestEveryRuleAboutGroupsCoversEveryType(t *testing.T) {
	rules := rulesAboutGroups(t)
	assert.Empty(t, strings.Join(uncovered(t.Context(), rules), "\n"))
	for _, path := range testedElsewhere {
		assert.FileExists(t, "../../"+path)
	}
	for key := range excuses {
		rule, _, _ := strings.Cut(key, ":")
		assert.Contains(t, rules, rule, "an excuse is left over")
	}
}

func TestAMadeUpRuleAboutGroupsIsToldWhatItLacks(t *testing.T) {
	gaps := uncovered(t.Context(), []string{"finding group_asleep"})
	require.Len(t, gaps, 3)
	assert.Contains(t, gaps[2], "no situation gives the finding group_asleep for a share group")
}

func TestASlowRecordIsNoGrowingLag(t *testing.T) {
	s := newSubject(share)
	situations["too slow"](s)
	assert.Contains(t, s.results(), "verdict growing")
	s.status.InFlight = s.partition.End - s.partition.Current - 10
	assert.Contains(t, s.results(), "verdict steady")
}
