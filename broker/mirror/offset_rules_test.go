package mirror

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/group"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/mirrorstate"
)

// copyWithLag has the offsets 10 to 99, of which those below 90 are committed.
var copyWithLag = mirrorstate.PartitionStatus{Start: 10, HighWatermark: 90, End: 100}

func TestWhichOffsetAGroupGets(t *testing.T) {
	for name, c := range map[string]struct {
		source, here int64
		settled      bool
		want         int64
	}{
		"it has none here":                 {source: 50, here: -1, want: 50},
		"it is behind":                     {source: 50, here: 40, settled: true, want: 50},
		"the source is below the start":    {source: 5, here: -1, want: 10},
		"the source is beyond the commit":  {source: 95, here: 40, want: 90},
		"the high watermark lags":          {source: 95, here: 93, want: 93},
		"at the source's, which is beyond": {source: 95, here: 95, want: 95},
		"at the end":                       {source: 120, here: 100, want: 100},
		"beyond the end":                   {source: 120, here: 101, settled: true, want: 90},
		"it has moved here":                {source: 50, here: 60, settled: true, want: 60},
		"it was set back at the source":    {source: 50, here: 60, want: 50},
	} {
		o := &sourceOffset{offset: c.source, settled: c.settled}
		assert.Equal(t, c.want, o.target(c.here, copyWithLag), name)
	}
}

func TestWhenASyncCommits(t *testing.T) {
	for name, c := range map[string]struct {
		source sourceOffset
		here   mirrorstate.Offset
		want   bool
	}{
		"another offset":             {source: sourceOffset{offset: 50}, here: mirrorstate.Offset{Offset: 40}, want: true},
		"equal":                      {source: sourceOffset{offset: 50, metadata: "m"}, here: mirrorstate.Offset{Offset: 50, Metadata: "m"}},
		"other metadata":             {source: sourceOffset{offset: 50, metadata: "m"}, here: mirrorstate.Offset{Offset: 50}, want: true},
		"metadata of its own":        {source: sourceOffset{offset: 50, metadata: "m", settled: true}, here: mirrorstate.Offset{Offset: 50}},
		"metadata of a later offset": {source: sourceOffset{offset: 120, metadata: "m"}, here: mirrorstate.Offset{Offset: 90}},
	} {
		_, needed := c.source.decideSync(c.here, copyWithLag)
		assert.Equal(t, c.want, needed, name)
	}
	commit, _ := (&sourceOffset{offset: 50, metadata: "m"}).decideSync(mirrorstate.Offset{Offset: 40}, copyWithLag)
	assert.Equal(t, mirrorstate.Offset{Offset: 50, Metadata: "m", Expected: 40}, commit)
}

func TestWhenAHigherOffsetIsTheGroupsOwnProgress(t *testing.T) {
	for name, c := range map[string]struct {
		commit     mirrorstate.Offset
		result     error
		failedBack bool
		want       bool
	}{
		"it got the source's offset":     {commit: mirrorstate.Offset{Offset: 50}, want: true},
		"it got a clamped one":           {commit: mirrorstate.Offset{Offset: 40}},
		"the commit has failed":          {commit: mirrorstate.Offset{Offset: 50}, result: kerr.NotCoordinator},
		"it has members":                 {commit: mirrorstate.Offset{Expected: 60}, result: kerr.UnknownMemberID, want: true},
		"a share group has members":      {commit: mirrorstate.Offset{Expected: 60}, result: kerr.NonEmptyGroup, want: true},
		"members from before a failover": {commit: mirrorstate.Offset{Expected: 51}, result: kerr.UnknownMemberID, failedBack: true},
		"members after a failback":       {commit: mirrorstate.Offset{Expected: 50}, result: kerr.UnknownMemberID, failedBack: true, want: true},
	} {
		assert.Equal(t, c.want, (&sourceOffset{offset: 50}).settledAfter(c.commit, c.result, c.failedBack), name)
	}
}

func TestWhenTheSourcesOffsetsMeanTheSameRecords(t *testing.T) {
	stop := func(cause mirrorstate.StopCause) *mirrorstate.Stop { return &mirrorstate.Stop{Cause: cause} }
	for name, c := range map[string]struct {
		status     mirrorstate.PartitionStatus
		failedBack bool
		want       bool
	}{
		"the source is down":          {status: mirrorstate.PartitionStatus{SourceEnd: -1}, want: true},
		"it deleted records":          {status: mirrorstate.PartitionStatus{Stop: stop(mirrorstate.SourceDeletedRecords)}, want: true},
		"it was truncated":            {status: mirrorstate.PartitionStatus{Stop: stop(mirrorstate.SourceTruncated)}},
		"it was recreated":            {status: mirrorstate.PartitionStatus{Stop: stop(mirrorstate.SourceRecreated)}},
		"the copy was promoted":       {status: mirrorstate.PartitionStatus{LeaderEpoch: mirrorstate.PromotionMargin}},
		"a failback before its fetch": {status: mirrorstate.PartitionStatus{SourceEnd: -1}, failedBack: true},
		"a failback after its fetch":  {status: mirrorstate.PartitionStatus{SourceEnd: 0}, failedBack: true, want: true},
	} {
		topic := &mirrorstate.Topic{}
		if c.failedBack {
			topic.FailbackEpoch = mirrorstate.PromotionMargin
		}
		assert.Equal(t, c.want, sharesOffsets(topic, c.status), name)
	}
}

func TestWhichGroupsMoveBackBeforeATruncation(t *testing.T) {
	for name, c := range map[string]struct {
		here, want mirrorstate.Offset
		needed     bool
	}{
		"at the new end":      {here: mirrorstate.Offset{Offset: 80, Delivered: 80}, want: mirrorstate.Offset{Offset: 80, Expected: 80}},
		"beyond it":           {here: mirrorstate.Offset{Offset: 81, Metadata: "m"}, want: mirrorstate.Offset{Offset: 80, Metadata: "m", Expected: 81}, needed: true},
		"delivered beyond it": {here: mirrorstate.Offset{Offset: 70, Delivered: 81}, want: mirrorstate.Offset{Offset: 70, Expected: 70}, needed: true},
	} {
		commit, needed := decideLowering(c.here, 80)
		assert.Equal(t, c.want, commit, name)
		assert.Equal(t, c.needed, needed, name)
	}
}

func TestWhichOffsetAGroupGetsAfterADrill(t *testing.T) {
	at := func(offset int64) mirrorstate.Offset { return mirrorstate.Offset{Offset: offset} }
	for name, c := range map[string]struct {
		drillOffsets
		want   mirrorstate.Offset
		needed bool
	}{
		"the saved one": {drillOffsets{saved: at(40), here: at(95)}, mirrorstate.Offset{Offset: 40, Expected: 95}, true},
		"none":          {drillOffsets{saved: at(-1), here: at(95)}, mirrorstate.Offset{Offset: -1, Expected: 95}, true},
		"unchanged":     {drillOffsets{saved: at(40), here: at(40)}, mirrorstate.Offset{Offset: 40, Expected: 40}, false},
		"the drill's metadata": {
			drillOffsets{saved: at(40), here: mirrorstate.Offset{Offset: 40, Metadata: "test"}}, mirrorstate.Offset{Offset: 40, Expected: 40}, true},
		"the drill's delivery states": {
			drillOffsets{saved: at(40), here: mirrorstate.Offset{Offset: 40, Delivered: 45}}, mirrorstate.Offset{Offset: 40, Expected: 40}, true},
		"the source's": {
			drillOffsets{saved: at(40), here: at(80), status: &copyWithLag, source: &sourceOffset{offset: 50, metadata: "m", settled: true}},
			mirrorstate.Offset{Offset: 50, Metadata: "m", Expected: 80}, true},
		"saved beyond a realigned log": {
			drillOffsets{saved: at(120), here: at(95), status: &copyWithLag, realigned: true}, mirrorstate.Offset{Offset: 100, Expected: 95}, true},
		"saved beyond a log that will grow": {
			drillOffsets{saved: at(120), here: at(95), status: &copyWithLag}, mirrorstate.Offset{Offset: 120, Expected: 95}, true},
		"realigned, without a report": {drillOffsets{saved: at(120), here: at(95), realigned: true}, mirrorstate.Offset{Offset: 120, Expected: 95}, true},
	} {
		commit, needed := decideRewind(c.drillOffsets)
		assert.Equal(t, c.want, commit, name)
		assert.Equal(t, c.needed, needed, name)
	}
}

func TestOnlyTheCommitsOfConsumerGroupsAreSplit(t *testing.T) {
	wanted := map[groupPartition]mirrorstate.Offset{{group: "a"}: {}, {group: "c", share: true}: {}}
	for i := range int32(201) {
		wanted[groupPartition{group: "b", partition: i}] = mirrorstate.Offset{}
		wanted[groupPartition{group: "b", partition: i, share: true}] = mirrorstate.Offset{}
	}
	var got []string
	for _, c := range batchCommits(wanted) {
		got = append(got, fmt.Sprintf("%s share=%t: %d from partition %d", c.Group, c.Share != nil, len(c.Offsets), c.Offsets[0].Partition))
	}
	assert.Equal(t, []string{
		"a share=false: 1 from partition 0",
		"b share=false: 200 from partition 0",
		"b share=false: 1 from partition 200",
		"b share=true: 201 from partition 0",
		"c share=true: 1 from partition 0",
	}, got)
}

func TestACommitIsConditionalAndHasNoLeaderEpoch(t *testing.T) {
	req := CommitRequest(mirrorstate.GroupOffsets{Group: "g", Offsets: []mirrorstate.Offset{{Topic: "t", Partition: 1, Offset: 50, Metadata: "m", Expected: 40}}})
	assert.Equal(t, &group.CommitRequest{Group: "g", Generation: group.NoGeneration, Expected: []int64{40}, Offsets: []group.Commit{{
		TopicPartition: topicref.TopicPartition{Topic: "t", Partition: 1}, Offset: 50, LeaderEpoch: -1, Metadata: "m", TimeMs: group.NoTime, RetentionMs: group.NoTime,
	}}}, req)
}
