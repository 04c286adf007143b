package pages

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// awaitPage returns a page once it has text. The checks of groups may end after the first request.
func awaitPage(t *testing.T, s *consoletest.Served, path, text string) (body string) {
	t.Helper()
	require.Eventually(t, func() bool {
		body = s.Get(path).Body
		return strings.Contains(body, text)
	}, time.Minute, 20*time.Millisecond, "%s lacks %s", path, text)
	return body
}

func withDamage(s *cluster.Snapshot) {
	s.Damage = map[int32]*extension.StorageStatus{1: {Enabled: true, PeriodMs: 1000, MaxRate: 1000}}
	s.Damage[1].Unrepaired = 1
	s.Damage[1].Ranges = []extension.DamagedRange{{Topic: "orders", From: 10, To: 12, File: "0.log", Cause: "CRC mismatch", NoCopy: true}}
}

func TestThePagesOfDamagedRecordsNameThemAndAreNotGreen(t *testing.T) {
	f := consoletest.NewFake()
	withDamage(f.State)
	other := f.State.Topics[0]
	other.Name = "other"
	f.State.Topics = append(f.State.Topics, other)
	stalled := cluster.GroupPartition{Partition: plan.Partition{Topic: "orders"}, Current: 10, End: 15, Progress: cluster.Stalled, Idle: time.Minute}
	stalled.Member = &kadm.DescribedGroupMember{MemberID: "m"}
	f.State.Groups, f.State.GroupStates = map[string][]cluster.GroupPartition{"billing": {stalled}}, map[string]string{"billing": "Stable"}
	s := consoletest.Serve(t, f, nil)
	const named = `data-testid="finding-damaged_records_no_copy"`
	for _, path := range []string{
		"/topic?name=orders", "/topic/config?name=orders", "/topic/groups?name=orders", "/topic/clients?name=orders", "/topic/messages?name=orders",
		"/broker?id=1", "/group?name=billing", "/groups",
	} {
		body := awaitPage(t, s, path, named)
		assert.NotContains(t, body, green, path)
		assert.NotContains(t, body, "tag good", path)
	}
	const tag = `✕ damaged records no copy`
	for path, row := range map[string]string{
		"/topics": "topic-orders", "/brokers": "broker-1", "/groups": "group-billing", "/topic?name=orders": "p-0", "/broker?id=2": "p-orders-0",
	} {
		body := awaitPage(t, s, path, tag)
		assert.Regexp(t, `<tr id="`+row+`".*`+tag, body, path)
		assert.NotRegexp(t, `<tr id="`+row+`".*tag good`, body, path)
	}
	assert.Regexp(t, `<tr id="topic-other".*✓ in sync`, awaitPage(t, s, "/topics", named))
	for _, path := range []string{"/topic?name=other", "/broker?id=2"} {
		assert.NotContains(t, awaitPage(t, s, path, green), named, path)
	}
}

func TestADeadBrokerIsOneRowWithItsEffects(t *testing.T) {
	f := consoletest.NewFake()
	f.State = consoletest.WithoutBroker(3)
	body := consoletest.Serve(t, f, nil).Page("/")
	assert.Equal(t, 1, strings.Count(body, `<li class="critical"`)+strings.Count(body, `<li class="warning"`))
	assert.Equal(t, 1, strings.Count(body, "broker 3 is down"))
	assert.Equal(t, 1, strings.Count(body, `<a href="/topic?name=orders#p-0">orders-0</a>`))
	assert.Equal(t, 1, strings.Count(body, "orders-0"))
	assert.Contains(t, body, ">3 partitions under-replicated")
	assert.Regexp(t, `finding-broker_missing.*<ul class="effects".*finding-under_replicated_partitions.*finding-leaders_not_preferred`, body)
	assert.NotContains(t, body, "more finding")
}

func TestTheBannerHasTheMostUrgentFault(t *testing.T) {
	f := consoletest.NewFake()
	withDamage(f.State)
	f.State.Dirs[2][0].Usable, f.State.Dirs[2][0].Full = 0, true
	assert.Regexp(t, `Degraded: the disk of log directory /data of broker 2 is full.*\(and 1 more finding\)`, consoletest.Serve(t, f, nil).Page("/"))
}

func TestLinksComeFromTypedSubjects(t *testing.T) {
	f := finding.Finding{Summary: "broker 9", Cause: finding.Brokers(2), About: []finding.Subject{
		finding.Cluster(), finding.Partition("__consumer_offsets", 0), finding.Broker(2), finding.Topic("orders-1"), finding.Group("broker 7"), finding.Partition("wide", 250),
	}}
	links, more := linksOf(f, 4, []finding.Subject{finding.Topic("wide")})
	assert.Equal(t, []subjectLink{
		{"wide-250", "/topic?name=wide&page=3#p-250"}, {"broker 2", "/broker?id=2"}, {"orders-1", "/topic?name=orders-1"}, {"broker 7", "/group?name=broker+7"},
	}, links)
	assert.Equal(t, 1, more)
}

func TestPagesStaySmallWhen20000PartitionsHaveFindings(t *testing.T) {
	f := consoletest.NewFake()
	f.State = consoletest.WithoutBroker(3)
	for i := range 2000 {
		topic := f.State.Topics[0]
		topic.Name, topic.Partitions = fmt.Sprintf("topic-%04d", i), nil
		for id := range int32(10) {
			p := f.State.Topics[0].Partitions[id%3]
			p.ID = id
			topic.Partitions = append(topic.Partitions, p)
		}
		f.State.Topics = append(f.State.Topics, topic)
	}
	s := consoletest.Serve(t, f, nil)
	for _, path := range []string{"/", "/doctor", "/topics", "/topic?name=topic-1999", "/brokers", "/broker?id=3"} {
		began := time.Now()
		assert.Less(t, len(awaitPage(t, s, path, "finding-broker_missing")), 128<<10, path)
		t.Log(path, time.Since(began))
	}
}

func TestAGroupsPageHasItsLagOnce(t *testing.T) {
	member := &kadm.DescribedGroupMember{MemberID: "m", ClientID: "worker", ClientHost: "/10.0.0.7"}
	for rule, c := range map[string]struct {
		partition cluster.GroupPartition
		kept      string
	}{
		"group_stalled": {
			partition: cluster.GroupPartition{Progress: cluster.Stalled, Idle: time.Minute},
			kept:      "the group is stalled; its members heartbeat: worker at 10.0.0.7",
		},
		"group_lag_growing": {
			partition: cluster.GroupPartition{Progress: cluster.Advancing, Current: 100, EndBefore: 500, Window: cluster.DefaultStallTime},
			kept:      "lag is growing. Nearly all of it is in orders-0",
		},
	} {
		// The findings are from an earlier reading than the page's verdict.
		withLag := func(lag int64) []cluster.GroupPartition {
			p := c.partition
			p.Partition, p.Member, p.End = plan.Partition{Topic: "orders"}, member, p.Current+lag
			return []cluster.GroupPartition{p, {Partition: plan.Partition{Topic: "orders", ID: 1}, Member: member, Window: p.Window}}
		}
		f := consoletest.NewFake()
		g := consoletest.Group3()
		g.State, g.Members = "Stable", []kadm.DescribedGroupMember{*member}
		f.GroupsByName["billing"], f.GroupOffsets["billing"] = g, withLag(777)
		f.State.Groups, f.State.GroupStates = map[string][]cluster.GroupPartition{"billing": withLag(666)}, map[string]string{"billing": "Stable"}
		body := awaitPage(t, consoletest.Serve(t, f, nil), "/group?name=billing", "finding-"+rule)
		_, body, _ = strings.Cut(body, "<main")
		aboveCharts, _, _ := strings.Cut(body, `data-testid="charts"`)
		aboveCharts, _, _ = strings.Cut(aboveCharts, "<h2>Partitions")
		assert.Contains(t, aboveCharts, c.kept)
		assert.NotContains(t, aboveCharts, "666", rule)
		assert.Equal(t, 1, strings.Count(aboveCharts, "777"), rule)
		assert.LessOrEqual(t, strings.Count(aboveCharts, "records/s"), 1, rule)
	}
}
