package mirror

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/comparison"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

func TestWhenACopyIsProvenComplete(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*partitionProof)
		want string
	}{
		"complete":                 {func(*partitionProof) {}, ""},
		"both are empty":           {func(p *partitionProof) { *p = partitionProof{fetchedSince: true} }, ""},
		"the leader fails":         {func(p *partitionProof) { p.status.Error = "refused" }, "partition 1: refused"},
		"the end is unknown":       {func(p *partitionProof) { p.sourceEnd = -1 }, "the source has not told the end offset of partition 1"},
		"a follower lags":          {func(p *partitionProof) { p.status.HighWatermark = 99 }, "partition 1 is replicated up to offset 99, and the source ends at 100"},
		"the copy is longer":       {func(p *partitionProof) { p.status.End = 101 }, "partition 1 is replicated up to offset 100, and the source ends at 100"},
		"an open transaction":      {func(p *partitionProof) { p.status.OpenTransactions = 1 }, "partition 1 has 1 open transaction"},
		"one in a restore point":   {func(p *partitionProof) { p.status.OpenTransactions = 1; p.ofBackup = true }, ""},
		"the leader saw other end": {func(p *partitionProof) { p.status.SourceEnd = 99 }, "partition 1 has yet to be confirmed by a fetch"},
		"no fetch since":           {func(p *partitionProof) { p.fetchedSince = false }, "partition 1 has yet to be confirmed by a fetch"},
	} {
		p := partitionProof{sourceEnd: 100, fetchedSince: true, status: mirrorstate.PartitionStatus{Partition: 1, HighWatermark: 100, End: 100, SourceEnd: 100}}
		c.edit(&p)
		assert.Equal(t, c.want, whyIncomplete(p), name)
	}
}

func TestWhenAPartitionIsPromoted(t *testing.T) {
	const noLeader = "partition 1 has no leader that accepts writes yet"
	replicated := &mirrorstate.Promotion{Replicated: true}
	for name, c := range map[string]struct {
		status   mirrorstate.PartitionStatus
		outdated bool
		want     string
	}{
		"replicated":              {status: mirrorstate.PartitionStatus{Promotion: replicated}},
		"with a later error":      {status: mirrorstate.PartitionStatus{Promotion: replicated, Error: "disk full"}},
		"an outdated report":      {status: mirrorstate.PartitionStatus{Promotion: replicated}, outdated: true, want: noLeader},
		"an outdated error":       {status: mirrorstate.PartitionStatus{Error: "disk full"}, outdated: true, want: noLeader},
		"no markers yet":          {want: noLeader},
		"the markers have failed": {status: mirrorstate.PartitionStatus{Error: "disk full"}, want: "partition 1: disk full"},
		"not replicated": {status: mirrorstate.PartitionStatus{Promotion: &mirrorstate.Promotion{}},
			want: "partition 1 accepts writes, and waits for its ISR, which needs min.insync.replicas members"},
	} {
		assert.Equal(t, c.want, whyUnpromoted(1, c.status, !c.outdated), name)
	}
}

func TestWhichTopicsAGroupConsumes(t *testing.T) {
	g := SourceGroup{GroupOffsets: mirrorstate.GroupOffsets{Offsets: []mirrorstate.Offset{{Topic: "b"}, {Topic: "a"}, {Topic: "b"}}}}
	assert.Equal(t, []string{"a", "b"}, subscribedTopics(g), "the source does not tell its subscriptions")
	g.Subscribed = []string{"c"}
	assert.Equal(t, []string{"c"}, subscribedTopics(g))
}

func TestTheSourcesEndInAFinalReport(t *testing.T) {
	for name, c := range map[string]struct {
		atStart, afterwards []int64
		want                int64
	}{
		"unknown":                  {want: -1},
		"the source was ahead":     {atStart: []int64{120}, want: 120},
		"the copy has grown since": {atStart: []int64{0}, want: 100},
		"a late write":             {atStart: []int64{100}, afterwards: []int64{103}, want: 103},
		"the last read has failed": {atStart: []int64{120}, afterwards: []int64{-1}, want: 120},
	} {
		r := finalReport(&mirrorstate.Report{SourceEnds: c.atStart}, []mirrorstate.Promotion{{Offset: 100}}, c.afterwards)
		assert.Equal(t, &mirrorstate.Report{SourceEnds: []int64{c.want}, Offsets: []int64{100}}, r, name)
	}
}

func TestTheAbortedTransactionsInAFinalReport(t *testing.T) {
	promotions := []mirrorstate.Promotion{{Aborted: make([]mirrorstate.AbortedTxn, 1002)}, {AbortedUnknown: true}}
	r := finalReport(nil, promotions, nil)
	assert.Len(t, r.Aborted, 1000)
	assert.Equal(t, 2, r.MoreAborted)
	assert.Equal(t, []int32{1}, r.AbortedUnknown)
	assert.Equal(t, "promoted; 1002 transactions were aborted, and an unknown number in partitions [1]",
		moveToPromoted(&topicCopy{Topic: mirrorstate.Topic{Report: r}}, zkstate.Result{}).what)

	r = finalReport(&mirrorstate.Report{Planned: true}, promotions[1:], nil)
	assert.Equal(t, "promoted; 0 transactions were aborted", moveToPromoted(&topicCopy{Topic: mirrorstate.Topic{Report: r}}, zkstate.Result{}).what)
}

func TestAReportKeepsTheWorstDifferences(t *testing.T) {
	harmless := func(n int) map[string]comparison.Differences {
		var all comparison.Differences
		for i := range n {
			all = append(all, comparison.Difference{Topic: "t", Effect: comparison.Harmless, Text: fmt.Sprint("difference ", i)})
		}
		return byTopic(append(all, comparison.Difference{Effect: comparison.Unknown}, comparison.Difference{Topic: "other", Effect: comparison.Skips, Text: "a loss"}))
	}
	kept := worstDifferences("t", harmless(20))
	require.Len(t, kept, 21)
	assert.Equal(t, comparison.Unknown, kept[0].Effect)
	assert.NotContains(t, kept[20].Text, "more differences", "a summary would be no shorter")
	kept = worstDifferences("t", harmless(21))
	require.Len(t, kept, 21)
	assert.Equal(t, comparison.Skips, worstDifferences("other", harmless(0))[0].Effect)
	assert.Equal(t, "topic t has 2 more differences, none of them worse", kept[20].Text)
}

func TestATopicHasAtMostTenDifferentReasonsToWait(t *testing.T) {
	w, topic := waitReasons{}, &topicCopy{name: "t"}
	for i := range 30 {
		w.add(topic, "%d", i/2)
	}
	assert.Equal(t, []string{"0", "1", "2", "3", "4", "5", "6", "7", "8", "9"}, w["t"])
}

func TestTheLeaderEpochOfAPromotion(t *testing.T) {
	assert.EqualValues(t, 101_000, promotionEpoch(1000, -1))
	assert.EqualValues(t, 105_000, promotionEpoch(1000, 5000))
	assert.EqualValues(t, maxSourceEpoch+100_000, promotionEpoch(1000, maxSourceEpoch))
	assert.EqualValues(t, 101_000, promotionEpoch(1000, maxSourceEpoch+1))
}
