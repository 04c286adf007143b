package measure

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/broker/metadata"
	"barnabas/broker/metrics"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/verdict"
)

const (
	testPartitions = 10
	testEndOffset  = 100
)

// fakeGroups coordinates groups of the topic t, whose names tell their state, and leads that topic.
type fakeGroups struct {
	backlogs  int           // how many were asked for
	now       time.Time     // the scrape's clock
	readTime  time.Duration // of one group
	listsIdle bool          // abandoned groups are listed as idle
	histories int           // how many were asked for
}

func (*fakeGroups) PartitionFor(string) int32 { return 0 }

func (f *fakeGroups) History(name string, reply func(group.History)) {
	f.now = f.now.Add(f.readTime)
	f.histories++
	h := group.History{Report: &verdict.Report{Rate: -1, JoinedMs: -1}, Description: group.Description{State: stateOf(name).String()}}
	offset, agoMs := int64(1), 5*time.Hour.Milliseconds()
	switch name {
	case "stable-caught-up":
		offset, agoMs = testEndOffset, 0
	case "recently-stopped":
		agoMs = time.Hour.Milliseconds()
	case "standalone":
		h.Report.Rounds, agoMs = 3, 0
	}
	assigned := kmsg.ConsumerMemberAssignmentTopic{Topic: "t"}
	for p := range int32(testPartitions) {
		assigned.Partitions = append(assigned.Partitions, p)
		h.Offsets = append(h.Offsets, group.FetchedOffset{TopicPartition: topicref.TopicPartition{Topic: "t", Partition: p}, Offset: offset})
		h.Report.Partitions = append(h.Report.Partitions, verdict.Commits{Key: verdict.Key{Topic: "t", ID: p}, Seen: true, LastMs: agoMs, ChangedMs: agoMs})
	}
	if stateOf(name) == group.Stable {
		assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{assigned}}
		h.Description.ProtocolType = "consumer"
		h.Description.Members = []group.DescribedMember{{MemberID: "m", Assignment: assignment.AppendTo(nil)}}
	}
	reply(h)
}

func stateOf(name string) group.State {
	if strings.HasPrefix(name, "stable") {
		return group.Stable
	}
	return group.Empty
}

func (f *fakeGroups) Backlog(_ string, _ int32, offset int64, _ bool) *verdict.Backlog {
	f.backlogs++
	return &verdict.Backlog{End: testEndOffset, Stable: testEndOffset, First: offset, Scanned: true, WaitedMs: time.Hour.Milliseconds(), Exact: true}
}

// scrape measures four groups of interest, which are listed after many abandoned ones.
func (f *fakeGroups) scrape(t *testing.T, abandoned, limit int) *selection {
	t.Helper()
	topic := kmsg.UpdateMetadataRequestTopicState{Topic: "t"}
	ends := map[topicref.TopicPartition]int64{}
	for p := range int32(testPartitions) {
		topic.PartitionStates = append(topic.PartitionStates, kmsg.UpdateMetadataRequestTopicPartition{Partition: p, Leader: 1, Replicas: []int32{1}, ISR: []int32{1}})
		ends[topicref.TopicPartition{Topic: "t", Partition: p}] = testEndOffset
	}
	cluster := metadata.NewCache()
	_, err := cluster.Apply(&kmsg.UpdateMetadataRequest{Version: 7, TopicStates: []kmsg.UpdateMetadataRequestTopicState{topic}})
	require.NoError(t, err)
	var listed []group.Listed
	for i := range abandoned {
		listed = append(listed, group.Listed{Group: fmt.Sprint("abandoned-", i), State: group.Empty, Idle: f.listsIdle})
	}
	for _, name := range []string{"recently-stopped", "stable-caught-up", "stable-stalled", "standalone"} {
		listed = append(listed, group.Listed{Group: name, State: stateOf(name)})
	}
	f.now = time.Unix(1_700_000_000, 0)
	l := &lagCollector{
		brokerID: 1, cluster: cluster, groups: f, replicas: f, readingReplicas: new(atomic.Bool), now: func() time.Time { return f.now },
		localEndOffsets: func([]topicref.TopicPartition) map[topicref.TopicPartition]int64 { return ends },
	}
	selected := newSelection(limit)
	l.measure(t.Context(), selected, listed)
	return selected
}

// seriesOf counts a group's kept series of a family.
func (s *selection) seriesOf(name string, f *metrics.Family) (n int) {
	for _, sets := range s.kept {
		for _, set := range sets {
			for _, one := range set.series {
				if set.group == name && one.family == f {
					n++
				}
			}
		}
	}
	return n
}

func TestTheLimitKeepsTheSeriesOfActiveGroups(t *testing.T) {
	var backlogs []int
	for _, abandoned := range []int{1000, 10000} {
		f := &fakeGroups{}
		s := f.scrape(t, abandoned, 200)
		assert.InDelta(t, 198, s.cost, 2)
		assert.Equal(t, testPartitions, s.seriesOf("stable-stalled", &metrics.GroupPartitionStatus))
		for _, name := range []string{"stable-caught-up", "stable-stalled", "standalone"} {
			assert.Equal(t, testPartitions, s.seriesOf(name, &metrics.GroupLag), name)
		}
		assert.Equal(t, 1, s.seriesOf("recently-stopped", &metrics.GroupLagSum))
		active, idle := s.omittedGroups()
		assert.Equal(t, []int{0, abandoned + 1}, []int{active, idle})
		backlogs = append(backlogs, f.backlogs)
	}
	assert.Equal(t, backlogs[0], backlogs[1], "leaders are not asked about groups for which there is no space")
}

func TestTheSmallestLimitKeepsWhatTheStallAlertNeeds(t *testing.T) {
	s := new(fakeGroups).scrape(t, 10, 3)
	assert.Equal(t, 1, s.seriesOf("stable-stalled", &metrics.GroupPartitionStatus))
	assert.Equal(t, 1, s.seriesOf("stable-stalled", &metrics.GroupStatus))
	active, _ := s.omittedGroups()
	assert.Equal(t, 3, active)
}

func TestNothingIsOmittedBelowTheLimit(t *testing.T) {
	s := new(fakeGroups).scrape(t, 1000, 100000)
	assert.Empty(t, s.omitted)
	assert.Zero(t, s.unreadIdle)
	assert.Equal(t, 1004*(4+2*testPartitions)+testPartitions, s.cost)
}

func TestASlowScrapeOmitsIdleGroupsAndSaysSo(t *testing.T) {
	s := (&fakeGroups{readTime: 10 * time.Millisecond}).scrape(t, 1000, 100000)
	assert.Equal(t, testPartitions, s.seriesOf("stable-stalled", &metrics.GroupLag))
	active, idle := s.omittedGroups()
	assert.Equal(t, []int{0, 1002}, []int{active, idle})

	logger, lines := test.NewNullLogger()
	var log omissionLog
	for _, minute := range []int64{1, 2, 61} {
		log.report(logrus.NewEntry(logger), s, time.Unix(60*minute, 0))
	}
	require.Len(t, lines.Entries, 2)
	assert.Contains(t, lines.LastEntry().Message, "0 active and 1002 idle groups")
}

func TestLongGroupIDsCountAsSeveralSeries(t *testing.T) {
	s := newSelection(100)
	for _, name := range []string{"a", strings.Repeat("x", 32000), "b"} {
		set := &seriesSet{group: name}
		set.With(metrics.Label{Name: "group", Value: name}).Set(&metrics.ShareLag, 1)
		s.offer(activeSummary, set)
	}
	assert.Equal(t, 2, s.cost)
	assert.Len(t, s.omitted, 1)
}

func TestTheGroupFilterMatchesWholeIDs(t *testing.T) {
	for _, c := range []struct {
		include, exclude, group string
		want                    bool
	}{
		{group: "any", want: true},
		{include: "a|ab", group: "ab", want: true},
		{include: "a|b", group: "ab", want: false},
		{exclude: "console-consumer-.*", group: "console-consumer-1", want: false},
		{exclude: "console-consumer-.*", group: "my-console-consumer-1", want: true},
		{include: "app-.*", exclude: ".*-test", group: "app-test", want: false},
	} {
		assert.Equal(t, c.want, LagLimits{Include: c.include, Exclude: c.exclude}.filter()(c.group), "%+v", c)
	}
}

func TestIdleGroupsForWhichThereIsNoSpaceAreNotRead(t *testing.T) {
	const abandoned = 20_000
	f := &fakeGroups{listsIdle: true}
	s := f.scrape(t, abandoned, 200)
	assert.Less(t, f.histories, 1000)
	assert.Equal(t, testPartitions, s.seriesOf("standalone", &metrics.GroupLag))
	assert.Equal(t, 1, s.seriesOf("recently-stopped", &metrics.GroupLagSum))
	active, idle := s.omittedGroups()
	assert.Equal(t, []int{0, abandoned + 1}, []int{active, idle})
}
