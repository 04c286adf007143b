package mirror_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/mirror"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

func TestATruncationMovesBackOnlyTheGroupsOfItsPartition(t *testing.T) {
	c := followingBoth(t)
	otherPartition, otherTopic := offsetKey{group: "g", topic: "orders", partition: 1}, offsetKey{group: "g", topic: "users"}
	c.others = map[offsetKey]mirrorstate.Offset{otherPartition: {Offset: 95}, otherTopic: {Offset: 95}}
	c.offsets = map[string]int64{"beyond": 95, "before": 70, "running": 95}
	c.members["running"] = true
	c.edit = func(s *mirrorstate.PartitionStatus) {
		if s.Topic == "orders" && s.Partition == 0 {
			s.Stop = &mirrorstate.Stop{Cause: mirrorstate.SourceTruncated, Realignment: &mirrorstate.Realignment{End: 100, To: 80}}
		}
	}
	c.must(only(acceptOrders, "orders", "users"))
	assert.Equal(t, map[string]int64{"beyond": 80, "before": 70, "running": 95}, c.offsets)
	assert.Equal(t, map[offsetKey]mirrorstate.Offset{otherPartition: {Offset: 95}, otherTopic: {Offset: 95}}, c.others)
	assert.Equal(t, 2, c.commits)
	assert.Len(t, c.topic("orders").Realignments, 1, "running consumers notice the truncation")
}

func TestOnlyATruncationWaitsForTheGroups(t *testing.T) {
	for name, prepare := range map[string]func(*fakeCluster){
		"a commit fails":     func(c *fakeCluster) { c.commitErr = kerr.NotCoordinator },
		"a broker is silent": func(c *fakeCluster) { c.editResponse = withoutResponse },
	} {
		c := following(t)
		c.offsets["beyond"] = 105
		prepare(c)
		c.stopPartition0(mirrorstate.SourceTruncated, mirrorstate.Realignment{End: 100, To: 80})
		assert.Contains(t, c.do(acceptOrders).Message, "cannot lower the group offsets before a truncation", name)
		assert.Empty(t, c.topic("orders").Realignments, name)

		c.stopPartition0(mirrorstate.SourceTruncated, mirrorstate.Realignment{End: 100, To: 100})
		c.must(acceptOrders)
		assert.Len(t, c.topic("orders").Realignments, 1, name)
	}
}

func TestAFailedCommitIsReportedWhileAFailbackWaitsForMembers(t *testing.T) {
	c, _ := failingBack(t, 9, func(*mirrorstate.Origin) {})
	c.offsets = map[string]int64{"running": 95, "racing": 95}
	c.members["running"] = true
	c.stopPartition0(mirrorstate.SourceTruncated, mirrorstate.Realignment{End: 100, Epoch: 9, To: 80})
	c.onAsk = func() { c.offsets["racing"] = 96 }
	s := c.sync()
	assert.Contains(t, fmt.Sprint(s.Errors), "UNSTABLE_OFFSET_COMMIT")
	assert.True(t, s.Skips("running"))
}

func TestAFailoverMovesGroupsBackToTheEndOfARealignedLog(t *testing.T) {
	for realigned, want := range map[bool]int64{true: 90, false: 101} {
		c := following(t)
		if realigned {
			c.editTopic("orders", func(t *mirrorstate.Topic) { t.Realignments = []mirrorstate.Realignment{{End: 150, To: 120}} })
		}
		unknown := offsetKey{group: "g", topic: "orders", partition: 1}
		c.others[unknown] = mirrorstate.Offset{Offset: 101}
		c.offsets["beyond"] = 101
		c.edit = func(s *mirrorstate.PartitionStatus) {
			s.HighWatermark = 90
			onPartition(1, unreported)(s)
		}
		c.must(failOverAll)
		assert.Equal(t, want, c.offsets["beyond"])
		assert.EqualValues(t, 101, c.others[unknown].Offset)
		assert.Empty(t, c.topic("orders").Realignments, "it would truncate what is written next")
	}
}

func TestWhichOfTheSourcesOffsetsAreNotSynced(t *testing.T) {
	for name, prepare := range map[string]func(*fakeCluster){
		"the source has none":    func(c *fakeCluster) { c.source.offsets["billing"] = -1 },
		"no leader has reported": func(c *fakeCluster) { c.edit = unreported },
		"the report is outdated": func(c *fakeCluster) { c.edit = func(s *mirrorstate.PartitionStatus) { s.State = "" } },
		"the topic has an error": func(c *fakeCluster) { c.source.change("orders", func(t *mirror.SourceTopic) { t.Err = errLost }) },
		"of a share group":       func(c *fakeCluster) { c.source.types = map[string]string{"billing": "share"} },
	} {
		c := following(t)
		c.source.offsets["billing"] = 40
		c.source.groups = []mirror.SourceGroup{groupAt("other", "not mirrored", 0, 40)}
		prepare(c)
		c.sync()
		assert.Zero(t, c.commits, name)
	}
}

func TestHowLongAnOffsetOfTheSourceIsRemembered(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*fakeCluster)
		want      int64
	}{
		"the group was deleted":  {func(c *fakeCluster) {}, 50},
		"its list is incomplete": {func(c *fakeCluster) { c.source.groupsErr = errLost }, 90},
		"the topic was deleted":  {func(c *fakeCluster) { clear(c.source.topics) }, 90},
		"the source is down":     {func(c *fakeCluster) { c.source.down = true }, 90},
		"the group was excluded": {excludeBillingAndLoseTheSource, 50},
		"the copy is another":    {func(c *fakeCluster) { c.source.down = true; replaceCopy(c) }, 50},
		"another and no groups":  {func(c *fakeCluster) { c.source.groupsErr = errLost; replaceCopy(c) }, 50},
		"another was controller": {func(c *fakeCluster) { c.source.down = true; c.put(zkstate.ControllerEpochPath, nil) }, 50},
	} {
		cluster := following(t)
		cluster.source.offsets["billing"] = 90
		cluster.edit = func(s *mirrorstate.PartitionStatus) { s.HighWatermark = 50 }
		cluster.sync()
		clear(cluster.source.offsets)
		cluster.edit = nil
		c.meanwhile(cluster)
		cluster.sync()
		assert.Equal(t, c.want, cluster.offsets["billing"], name)
	}
}

func excludeBillingAndLoseTheSource(c *fakeCluster) {
	c.update(func(d *mirrorstate.Definition) { d.Groups.Exclude = []string{"billing"} })
	c.source.down = true
}

// replaceCopy makes orders a new copy of the same topic.
func replaceCopy(c *fakeCluster) {
	id := c.addTopic("orders", 0)
	c.editTopic("orders", func(t *mirrorstate.Topic) { t.ID = id })
}

func TestOffsetZeroAndMetadataAreSynced(t *testing.T) {
	c := following(t)
	g := groupAt("g", "orders", 1, 0)
	g.Offsets[0].Metadata = "m"
	c.source.groups = []mirror.SourceGroup{g}
	c.sync()
	assert.Equal(t, map[offsetKey]mirrorstate.Offset{{group: "g", topic: "orders", partition: 1}: {Offset: 0, Metadata: "m"}}, c.others)
}

func TestAGroupKeepsItsProgressOnlyOnceItHadTheSourcesOffset(t *testing.T) {
	for highWatermark, want := range map[int64]int64{100: 95, 50: 90} {
		c := following(t)
		c.elect(1) // it cannot tell yet who commits
		c.source.offsets["billing"] = 90
		c.offsets["billing"] = min(90, highWatermark)
		c.edit = func(s *mirrorstate.PartitionStatus) { s.HighWatermark = highWatermark }
		c.sync()
		c.edit = nil
		c.offsets["billing"] = 95
		c.sync()
		assert.Equal(t, want, c.offsets["billing"], highWatermark)
	}
}

func TestARefusedGroupIsReportedOnce(t *testing.T) {
	c := following(t)
	c.source.offsets["billing"] = 40
	c.source.groups = []mirror.SourceGroup{groupAt("billing", "orders", 1, 40)}
	c.commitErr = kerr.GroupIDNotFound
	s := c.sync()
	assert.Equal(t, []string{`group "billing" is a share group in only one of the clusters; delete it here, or exclude it`}, s.Errors)
	assert.Zero(t, s.Groups)
}

func TestAFailoverOfOneTopicCommitsNoOffsetOfAnother(t *testing.T) {
	c := followingBoth(t)
	c.source.offsets["billing"] = 40
	c.commitErr = kerr.NotCoordinator
	c.sync()
	c.commitErr = nil
	require.True(t, c.must(only(failOverAll, "users")).Done)
	assert.Empty(t, c.offsets)
}

func TestADeposedCoordinatorReportsThatItCommitsNothing(t *testing.T) {
	c := following(t)
	c.source.offsets["billing"] = 40
	c.onAsk = func() { c.put(zkstate.ControllerEpochPath, nil) }
	assert.Equal(t, []string{"broker 1 is no longer the active controller"}, c.sync().Errors)
}

func TestAFailoverKeepsAnOffsetAtTheEndOfARealignedLog(t *testing.T) {
	c := following(t)
	c.editTopic("orders", func(t *mirrorstate.Topic) { t.Realignments = []mirrorstate.Realignment{{End: 150, To: 120}} })
	c.offsets["at the end"] = 100
	c.edit = func(s *mirrorstate.PartitionStatus) { s.HighWatermark = 90 }
	c.must(failOverAll)
	assert.EqualValues(t, 100, c.offsets["at the end"])
}

func TestANewCopyGetsTheSourcesOffsetsAgain(t *testing.T) {
	c := following(t)
	c.source.offsets["billing"] = 40
	c.sync()
	replaceCopy(c)
	c.offsets["billing"] = 90
	c.sync()
	assert.EqualValues(t, 40, c.offsets["billing"], "its progress was on the earlier copy")

	delete(c.znodes, zkstate.TopicPath("orders"))
	clear(c.source.topics)
	assert.Empty(t, c.sync().Errors)
}

func TestAGroupThatASyncAndATruncationSkipIsListedOnce(t *testing.T) {
	c, _ := failingBack(t, 9, func(*mirrorstate.Origin) {})
	c.sync()
	c.source.groups = []mirror.SourceGroup{groupAt("running", "orders", 1, 40)}
	c.offsets["running"] = 95
	c.members["running"] = true
	c.stopPartition0(mirrorstate.SourceTruncated, mirrorstate.Realignment{End: 100, Epoch: 9, To: 80})
	assert.Len(t, c.sync().SkippedGroups, 1)
	clear(c.source.groups)
	c.waitsFor(promoteAll, `group "running" has members here`)
}

func TestATruncationNeedsTheGroupCoordinatorsOfTheLatestReports(t *testing.T) {
	c := following(t)
	c.editTopic("orders", func(t *mirrorstate.Topic) { t.SourceID = "" }) // so that each sync asks twice
	c.addTopic("__consumer_offsets", 0)
	c.editTopic("orders", func(t *mirrorstate.Topic) { t.FailbackEpoch = 101_000 })
	c.stopPartition0(mirrorstate.SourceTruncated, mirrorstate.Realignment{End: 100, Epoch: 9, To: 80})
	c.editResponse = func(r *mirrorstate.PeerResponse) {
		r.Coordinated = []int32{0}
		c.editResponse = nil
	}
	assert.Contains(t, fmt.Sprint(c.sync().Errors), "has no group coordinator")

	c.coordinated = []int32{0}
	c.editResponse = func(r *mirrorstate.PeerResponse) {
		withoutResponse(r)
		c.editResponse = nil
	}
	assert.Empty(t, c.sync().Errors)
	assert.Len(t, c.topic("orders").Realignments, 1)
}
