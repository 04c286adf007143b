package mirror_test

import (
	"fmt"
	"maps"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/mirror"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

func TestWhatAPromotionWaitsFor(t *testing.T) {
	const unlisted = "the source does not list this topic; unless it confirms the deletion, only a failover makes it writable"
	deletion := &mirrorstate.Stop{Cause: mirrorstate.SourceDeletedRecords, Realignment: &mirrorstate.Realignment{End: 100, To: 200}}
	recreation := &mirrorstate.Stop{Cause: mirrorstate.SourceRecreated}
	for name, c := range map[string]struct {
		source func(*fakeSource)
		edit   func(*mirrorstate.PartitionStatus)
		want   string
		stuck  bool
	}{
		"fewer partitions at the source": {
			source: func(s *fakeSource) { s.change("orders", func(t *mirror.SourceTopic) { t.Partitions = 1 }) },
			want:   "it has 2 partitions here and 1 at the source", stuck: true},
		"unknown end offsets": {
			source: func(s *fakeSource) { s.endsErr = errLost },
			want:   "cannot read the source's end offsets: connection lost; it has 2 partitions, and the source has told the end offsets of 0"},
		"the source is down": {source: func(s *fakeSource) { s.down = true }, edit: absent, want: "connection refused;|"},
		"a stop that ends by itself": {
			edit: func(s *mirrorstate.PartitionStatus) { s.Stop = deletion; s.Resolving = true },
			want: "partition 0 has yet to go on: the source deleted offsets 100 to 199 before they were copied; partition 1"},
		"one leader has not seen the deletion": {source: deleteTopics, edit: onPartition(0, absent), want: unlisted},
		"an outdated report of the deletion":   {source: deleteTopics, edit: func(s *mirrorstate.PartitionStatus) { s.Absent = true; s.State = "" }, want: unlisted},
		"stopped, and then deleted":            {source: deleteTopics, edit: onPartition(0, func(s *mirrorstate.PartitionStatus) { s.Stop = recreation; s.Absent = true }), want: unlisted},
		"recreated": {
			source: func(s *fakeSource) { s.change("orders", func(t *mirror.SourceTopic) { t.ID = "another" }) },
			edit:   func(s *mirrorstate.PartitionStatus) { s.Stop = recreation }, want: "partition 0 has stopped (source_recreated)", stuck: true},
		"hidden from the account": {
			source: deleteTopics, edit: func(s *mirrorstate.PartitionStatus) { s.Error = kerr.TopicAuthorizationFailed.Error() },
			want: "may no longer describe it", stuck: true},
		"it exists again": {edit: func(s *mirrorstate.PartitionStatus) { s.Absent = true; s.End = 50 }, want: "is replicated up to"},
	} {
		cluster := following(t)
		if c.source != nil {
			c.source(cluster.source)
		}
		cluster.edit = c.edit
		r := cluster.must(promoteAll)
		assert.False(t, r.Done, name)
		assert.Contains(t, strings.Join(r.Topics[0].Waiting, "; ")+";|", c.want, name)
		assert.Equal(t, c.stuck, len(r.Stuck) > 0, name)
		assert.Empty(t, r.Warnings, name)
		assert.False(t, cluster.mirror().Finished, name)
	}
}

func deleteTopics(s *fakeSource) { clear(s.topics) }

func TestAGroupAtTheSourceHoldsUpOnlyTheTopicsThatItConsumes(t *testing.T) {
	c := followingBoth(t)
	member := groupAt("member", "users", 0, 0)
	member.HasMembers = true
	member.Subscribed = []string{"orders", "not mirrored"}
	c.source.groups = []mirror.SourceGroup{member, groupAt("elsewhere", "not mirrored", 0, 0)}
	c.source.offsets["spark"] = 1
	c.sync()
	c.source.offsets["spark"] = 2
	promote := mirrorstate.Command{Verb: mirrorstate.Promote, QuietMs: 1000}
	r := c.must(promote)
	assert.Equal(t, []string{
		`group "member" has members at the source; a stopped member counts until its session timeout`,
		`group "spark" has committed at the source within 1s`,
	}, r.Topics[0].Waiting)
	assert.Equal(t, []string{mirrorstate.WaitsForOthers}, r.Topics[1].Waiting)
	assert.Len(t, c.must(promote).Topics[0].Waiting, 1, "the commit was 1 s ago")
	assert.Empty(t, c.must(dryRun(promote)).Topics[1].Waiting)

	c.source.offsets["spark"] = 3
	r = c.must(only(promote, "users"))
	assert.True(t, r.Done)
	assert.Len(t, r.Topics, 1)
	assert.Empty(t, r.Topics[0].Waiting)
}

func TestAPromotionOfNamedTopicsWaitsOnlyForTheirFailuresAndTheMirrors(t *testing.T) {
	c := followingBoth(t)
	c.source.groupsErr = errLost
	c.waitsFor(only(promoteAll, "orders"), "cannot read the source's group offsets")
	c.source.groupsErr = nil
	c.source.configs.Err = errLost
	assert.Equal(t, []string{"topic orders: cannot read its configs at the source: connection lost"}, c.must(only(promoteAll, "orders")).Topics[0].Waiting)

	c.source.configs.Err = nil
	c.source.add("taken")
	c.addTopic("taken", 0)
	c.sync()
	assert.Len(t, c.must(promoteAll).Stuck, 1)
	r := c.must(only(promoteAll, "orders"))
	assert.True(t, r.Done)
	assert.Empty(t, r.Stuck)
	assert.Empty(t, c.must(only(failOverAll, "users")).Warnings)
}

func TestAPromotionCanBeRepeatedWithoutTheSource(t *testing.T) {
	c := followingBoth(t)
	for _, command := range []mirrorstate.Command{only(promoteAll, "orders"), promoteAll} {
		c.source.down = false
		require.True(t, c.must(command).Done)
		c.source.down = true
		c.multis = 0
		r := c.must(command)
		assert.True(t, r.Done)
		assert.Empty(t, r.Warnings)
		assert.Zero(t, c.multis)
	}
}

func TestAPausedMirrorCanOnlyFailOver(t *testing.T) {
	c := following(t)
	c.must(pause)
	assert.Contains(t, c.do(promoteAll).Message, "is paused; resume it, or fail over")
	assert.True(t, c.must(failOverAll).Done)
}

func TestAMirrorWithoutTopicsCanBePromoted(t *testing.T) {
	c := newFakeCluster(t)
	clear(c.source.topics)
	c.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: definitionOfAll()})
	assert.True(t, c.must(promoteAll).Done)
	assert.True(t, c.mirror().Finished)
}

func TestAPromotionRisesAboveTheLeaderEpochsOfBothClusters(t *testing.T) {
	for name, c := range map[string]struct {
		local, source int32
		recreated     bool
		want          int32
	}{
		"the znode's":         {local: 5, source: 7, want: 101_007},
		"a partition's":       {local: 3000, source: 7, want: 103_000},
		"the source's":        {local: 5, source: 5000, want: 106_000},
		"one that would wrap": {local: 5, source: math.MaxInt32, want: 101_007},
	} {
		cluster := following(t)
		cluster.put(zkstate.PartitionStatePath("orders", 0), zkstate.PartitionState{Leader: 1, LeaderEpoch: c.local, ISR: []int32{1}}.Encode())
		cluster.source.change("orders", func(t *mirror.SourceTopic) { t.Epoch = c.source })
		require.True(t, cluster.must(promoteAll).Done)
		assert.Equal(t, c.want, cluster.topic("orders").MinEpoch, name)
	}
}

func TestADryRunOfAPromotionComparesAsIfItHadSynced(t *testing.T) {
	c := following(t)
	c.inherit("billing", 40)
	c.source.offsets["billing"] = 60
	c.edit = func(s *mirrorstate.PartitionStatus) { s.BehindMs = 500 }
	r := c.must(dryRun(mirrorstate.Command{Verb: mirrorstate.Promote, QuietMs: 5000}))
	assert.Empty(t, r.Topics[0].Waiting)
	assert.NotNil(t, r.Differences)
	assert.Empty(t, r.Differences.Harmful())

	c.members["billing"] = true
	c.sync()
	r = c.must(dryRun(promoteAll))
	assert.Contains(t, r.Topics[0].Waiting[0], `group "billing" has members here`)
	assert.Nil(t, r.Differences)

	c.members["billing"] = false
	c.edit = nil
	r = c.must(promoteAll)
	assert.True(t, r.Done)
	assert.Nil(t, r.Differences, "they are in each topic's report")
}

func TestADryRunDoesNotEndAPromotion(t *testing.T) {
	c := following(t)
	c.edit = unreported
	c.must(failOverAll)
	c.edit = nil
	assert.False(t, c.must(dryRun(failOverAll)).Done)
	assert.NotContains(t, fmt.Sprint(c.must(failOverAll).Topics[0].Report.Differences), "the controller changed")
}

func TestUnreadableOffsetsHoldUpAPromotionOnlyIfAGroupWasSkipped(t *testing.T) {
	c := following(t)
	c.source.offsets["billing"] = 40
	c.inherit("billing", 50)
	c.members["billing"] = true
	c.editResponse = withoutResponse
	c.waitsFor(promoteAll, "the group offsets here cannot be read: broker 2: timed out")
	clear(c.source.offsets)
	assert.True(t, c.must(promoteAll).Done)
}

func TestAFailoverWarnsOfWhatItCouldNotSync(t *testing.T) {
	c := following(t)
	c.source.offsets["billing"] = 40
	c.members["billing"] = true
	c.sync()
	c.source.down = true
	c.sync()
	clear(c.source.requests)
	r := c.must(failOverAll)
	assert.True(t, r.Done)
	assert.Equal(t, []string{`group "billing" keeps its own offsets: it has members here`}, r.Warnings)
	assert.Empty(t, c.source.requests, "the last sync has not reached the source")
}

func TestAFailoverReportsTheRecordsThatTheCopyLacks(t *testing.T) {
	c := following(t)
	c.source.ends["orders"] = 120
	c.edit = func(s *mirrorstate.PartitionStatus) {
		s.SourceEnd = 110
		s.End = 90
		if s.Promotion != nil {
			s.Promotion.Offset = 100
		}
	}
	report := c.must(failOverAll).Topics[0].Report
	assert.Equal(t, []int64{110, 110}, report.SourceEnds)
	assert.Equal(t, "orders-0 ends at offset 100 instead of 120", report.Differences[0].Text)
}

func TestAPromotionReportsALateWriteAsADifference(t *testing.T) {
	c := following(t)
	c.edit = func(s *mirrorstate.PartitionStatus) {
		if s.Promotion != nil {
			c.source.ends["orders"] = 103
		}
	}
	assert.Equal(t, "orders-0 ends at offset 100 instead of 103", c.must(promoteAll).Topics[0].Report.Differences[0].Text)
}

func TestAComparisonNamesWhatItCouldNotRead(t *testing.T) {
	for want, prepare := range map[string]func(*fakeCluster){
		"the source no longer has it":                       func(c *fakeCluster) { clear(c.source.topics) },
		"the configs of topic orders could not be compared": func(c *fakeCluster) { c.source.configs.Err = errLost },
		"configs of topic orders could not":                 func(c *fakeCluster) { c.put(zkstate.EntityPath(zkstate.TopicEntity, "orders"), []byte("{")) },
		"of topic orders could not be compared": func(c *fakeCluster) {
			c.readErr = map[string]error{zkstate.EntityPath(zkstate.TopicEntity, "orders"): errLost}
		},
		"not all group offsets could be read": func(c *fakeCluster) { c.source.groupsErr = errLost },
		"topic orders has segment.ms=5 instead of 7": func(c *fakeCluster) {
			c.reconfigure(func(cfg *mirror.CoordinatorConfig) {
				cfg.TopicDefaults = func() map[string]string { return map[string]string{"segment.ms": "5"} }
			})
			delete(c.znodes, zkstate.EntityPath(zkstate.TopicEntity, "orders"))
			c.source.configs.Values["segment.ms"] = "7"
		},
	} {
		c := following(t)
		prepare(c)
		assert.Contains(t, fmt.Sprint(c.must(failOverAll).Topics[0].Report.Differences), want)
	}
}

func TestTheSourceIsAskedForExpiredRecordsOnlyIfTheCopyStartsLater(t *testing.T) {
	c := following(t)
	require.True(t, c.must(promoteAll).Done)
	assert.Zero(t, c.source.requests["FirstSince"])

	c = following(t)
	c.source.configs.Values["retention.bytes"] = "1000"
	c.edit = func(s *mirrorstate.PartitionStatus) { s.Start = 50 }
	require.True(t, c.must(promoteAll).Done)
	assert.Zero(t, c.source.requests["FirstSince"], "a record of any age may be over the size")
}

func TestOnlyAPlannedPromotionReportsADeletionAtTheSource(t *testing.T) {
	for verb, want := range map[mirrorstate.Verb]bool{mirrorstate.Promote: true, mirrorstate.Failover: false} {
		c := following(t)
		clear(c.source.topics)
		c.edit = absent
		assert.Equal(t, want, len(c.must(mirrorstate.Command{Verb: verb, DryRun: true}).Warnings) == 1, verb)
		r := c.must(mirrorstate.Command{Verb: verb})
		assert.Equal(t, want, r.Topics[0].Report.SourceDeleted, verb)
		assert.Equal(t, want, len(r.Warnings) == 1, verb)
		assert.Equal(t, want, len(r.Topics[0].Report.Differences) == 0, verb)
	}
}

func TestARestoreIsPromotedWithItsOpenTransactionsAndIsNotCompared(t *testing.T) {
	c := restoring(t)
	c.source.offsets["queue"] = 1
	c.source.types = map[string]string{"queue": "share"}
	assert.Nil(t, c.sync().Missing)
	c.edit = func(s *mirrorstate.PartitionStatus) { s.OpenTransactions = 1 }
	r := c.must(promoteAll)
	assert.True(t, r.Done)
	assert.Nil(t, r.Topics[0].Report.Differences)
	assert.Empty(t, r.Warnings)
	assert.Empty(t, c.must(resume).Warnings)
	assert.Zero(t, c.source.aclRequests)
}

func TestWhatAFailbackWaitsFor(t *testing.T) {
	ownRecords := &mirrorstate.Stop{Cause: mirrorstate.SourceTruncated, Realignment: &mirrorstate.Realignment{End: 100, Epoch: 9, To: 80}}
	for want, prepare := range map[string]func(*fakeCluster){
		"no leader has reported partition 0": func(c *fakeCluster) { c.edit = unreported },
		"partition 0 has yet to be compared": func(c *fakeCluster) { c.edit = func(s *mirrorstate.PartitionStatus) { s.SourceEnd = -1 } },
		"partition 0: refused": func(c *fakeCluster) {
			c.edit = func(s *mirrorstate.PartitionStatus) { s.SourceEnd = -1; s.Error = "refused" }
		},
		"partition 0 has yet to go on":          func(c *fakeCluster) { c.edit = func(s *mirrorstate.PartitionStatus) { s.Stop = ownRecords } },
		"the group offsets here cannot be read": func(c *fakeCluster) { c.editResponse = withoutResponse },
		"offset 70 instead of 50 for orders-0]": func(c *fakeCluster) { c.source.offsets["billing"] = 50; c.inherit("billing", 70) },
		"the last sync has failed: cannot commit the": func(c *fakeCluster) {
			c.source.offsets["billing"] = 50
			c.inherit("billing", 70)
			c.commitErr = kerr.NotCoordinator
			c.sync()
		},
	} {
		c, _ := failingBack(t, 9, func(*mirrorstate.Origin) {})
		c.sync()
		prepare(c)
		c.waitsFor(checkFailback, want)
	}
}

func TestWhatAFailbackDoesNotWaitFor(t *testing.T) {
	for name, prepare := range map[string]func(*fakeCluster){
		"a topic that the source has deleted": func(c *fakeCluster) {
			c.edit = func(s *mirrorstate.PartitionStatus) { s.SourceEnd = -1; s.Absent = true }
		},
		"an error after the first fetch": func(c *fakeCluster) {
			c.edit = func(s *mirrorstate.PartitionStatus) { s.SourceEnd = 0; s.Error = "refused" }
		},
		"a new topic":                   func(c *fakeCluster) { c.source.add("users") },
		"a group that the source lacks": func(c *fakeCluster) { c.offsets["local"] = 500 },
	} {
		c, _ := failingBack(t, 9, func(*mirrorstate.Origin) {})
		c.sync()
		prepare(c)
		before := maps.Clone(c.znodes)
		r := c.must(checkFailback)
		assert.True(t, r.Done, name)
		assert.Len(t, r.Topics, 1, name)
		assert.Equal(t, before, c.znodes, name)
	}
}

func TestWhenTheCheckOfAFailbackFails(t *testing.T) {
	for want, prepare := range map[string]func(*fakeCluster){
		"is paused":                              func(c *fakeCluster) { c.must(pause) },
		"was promoted or failed over":            func(c *fakeCluster) { c.must(failOverAll) },
		"cannot read the source's group offsets": func(c *fakeCluster) { c.source.groupsErr = errLost },
	} {
		c, _ := failingBack(t, 9, func(*mirrorstate.Origin) {})
		c.sync()
		prepare(c)
		assert.Contains(t, c.do(checkFailback).Message, want)
	}
	c, _ := failingBack(t, 9, func(*mirrorstate.Origin) {})
	c.source.originsErr = errLost
	assert.Contains(t, c.sync().Errors[0], "cannot ask the source what it has promoted")
	assert.Nil(t, c.topic("orders"))
}

func TestAPromotionIsLoggedAndStoredOnceForEachTopic(t *testing.T) {
	c := followingBoth(t)
	c.logged = nil
	c.writeErr = map[string]error{mirrorstate.TopicPath("users"): errLost}
	r := c.do(only(failOverAll, "users"))
	assert.False(t, r.Done)
	assert.Nil(t, r.Differences)
	c.writeErr = nil
	c.must(only(failOverAll, "users"))
	c.must(only(promoteAll, "orders"))
	assert.Equal(t, []string{
		"Topic users: failing over; it accepts writes from leader epoch 101000 on",
		"Topic users: promoted; 0 transactions were aborted",
		"Topic orders: promoting; it accepts writes from leader epoch 101007 on",
		"Topic orders: promoted; 0 transactions were aborted",
	}, c.logged)
	assert.ElementsMatch(t, []string{mirrorstate.Digest("orders"), mirrorstate.Digest("users")}, c.mirror().Promoted)
	assert.False(t, c.mirror().Finished)
}

func TestAFailoverGoesOnAfterAFailedCommit(t *testing.T) {
	c := following(t)
	c.source.offsets["billing"] = 40
	c.commitErr = kerr.NotCoordinator
	c.sync()
	r := c.must(failOverAll)
	assert.True(t, r.Done)
	assert.Contains(t, r.Warnings[0], `cannot commit the offsets of group "billing"`)
}

func TestAPromotionDoesNotEndWithoutReadingAnEarlierOne(t *testing.T) {
	c := following(t)
	c.beforeMulti = func() { c.readErr = map[string]error{mirrorstate.PromotedPath("orders"): errLost} }
	assert.Contains(t, c.do(failOverAll).Message, "connection lost")
	assert.Equal(t, mirrorstate.Promoting, c.topic("orders").State)
}

func TestAPromotionWaitsForARecordThatArrivesDuringTheComparison(t *testing.T) {
	c := following(t)
	c.reconfigure(func(cfg *mirror.CoordinatorConfig) {
		// The coordinator reads the defaults after its proof, and before the source's side.
		cfg.TopicDefaults = func() map[string]string {
			c.source.ends["orders"] = 101
			return nil
		}
	})
	c.waitsFor(promoteAll, "orders-0 ends at offset 100 instead of 101")
}

func TestOneAttemptIsEnoughIfTheLeadersFetchDuringItsSync(t *testing.T) {
	c := following(t)
	c.source.onConfigs = func() { c.now = c.now.Add(time.Second) }
	c.edit = func(s *mirrorstate.PartitionStatus) { s.BehindMs = 1000 }
	assert.True(t, c.must(mirrorstate.Command{Verb: mirrorstate.Promote, QuietMs: 1000}).Done)
}

func TestWhatAGroupHasReadHereIsHarmlessOnlyIfItHadMoved(t *testing.T) {
	c := following(t)
	c.source.offsets["billing"] = 40
	c.source.groups = []mirror.SourceGroup{groupAt("billing", "orders", 1, 40)}
	c.sync()
	c.elect(1) // it cannot tell who has committed the next offset
	c.others[offsetKey{group: "billing", topic: "orders", partition: 1}] = mirrorstate.Offset{Offset: 90}
	c.source.groups = []mirror.SourceGroup{groupAt("billing", "orders", 1, 30)}
	c.commitErr = kerr.NotCoordinator
	c.sync()
	harmful := c.must(failOverAll).Topics[0].Report.Differences.Harmful()
	assert.Equal(t, []string{"group billing has offset 90 instead of 30 for orders-1"}, textsOf(harmful))
}

func TestAGroupThatHasMovedHereDoesNotHoldUpAPromotionAfterItsMembersLeft(t *testing.T) {
	c := following(t)
	c.source.offsets["billing"] = 40
	c.offsets["billing"] = 90
	c.members["billing"] = true
	assert.True(t, c.must(promoteAll).Done)
}

func TestOnlyAfterAFailbackMayAnApplicationHaveDeletedRecordsHere(t *testing.T) {
	failedBack, _ := failingBack(t, 9, func(*mirrorstate.Origin) {})
	for c, wantHarmful := range map[*fakeCluster]bool{failedBack: false, following(t): true} {
		c.sync()
		c.edit = func(s *mirrorstate.PartitionStatus) { s.Start = 50 * int64(1-s.Partition) }
		c.source.offsets["app"] = 60
		c.sync()
		harmful := c.must(failOverAll).Topics[0].Report.Differences.Harmful()
		assert.Equal(t, wantHarmful, len(harmful) > 0, harmful)
	}
}

func TestAFailbackNamesAStopThatNeedsAnOperatorAndComparesNothing(t *testing.T) {
	c, _ := failingBack(t, 9, func(*mirrorstate.Origin) {})
	c.sync()
	c.stopPartition0(mirrorstate.SourceTruncated, mirrorstate.Realignment{End: 100, Epoch: 101_001, To: 80})
	r := c.must(checkFailback)
	assert.Len(t, r.Stuck, 1)
	assert.Nil(t, r.Differences)
}

func TestAMirrorWithoutAFailbackHasNothingToWaitFor(t *testing.T) {
	c := following(t)
	c.editResponse = withoutResponse
	c.addTopic("deleted", 0)
	gone := mirrorstate.Topic{Version: 1, Mirror: "dr", ID: "earlier", State: mirrorstate.Following}
	c.put(mirrorstate.TopicPath("deleted"), gone.Encode())
	assert.True(t, c.must(checkFailback).Done)
	assert.NotNil(t, c.topic("deleted"), "the check changes nothing")
}

func TestAPromotionComparesNothingWhileRecordsAreMissing(t *testing.T) {
	c := following(t)
	c.edit = onPartition(0, func(s *mirrorstate.PartitionStatus) { s.End, s.HighWatermark = 90, 90 })
	r := c.must(promoteAll)
	assert.Equal(t, []string{"partition 0 is replicated up to offset 90, and the source ends at 100"}, r.Topics[0].Waiting)
}

func TestAFailoverReportsOnlyInItsTopics(t *testing.T) {
	r := standby(t).must(failOverAll)
	assert.Nil(t, r.Differences)
	assert.NotEmpty(t, r.Topics[0].Report.Differences)
}

func TestAPromotionReportsTheOffsetOfAGroupThatItCouldNotSync(t *testing.T) {
	c := following(t)
	c.source.offsets["billing"] = 60
	c.inherit("billing", 40)
	c.members["billing"] = true
	c.sync()
	// Its members leave, and the znode is that of a promoted topic, which gets no offsets.
	c.members["billing"] = false
	c.edit = func(s *mirrorstate.PartitionStatus) { s.LeaderEpoch += mirrorstate.PromotionMargin }
	r := c.must(promoteAll)
	require.True(t, r.Done)
	assert.Equal(t, []string{"group billing has offset 40 instead of 60 for orders-0"}, textsOf(r.Topics[0].Report.Differences.Harmful()))
}

func TestTheEndOffsetsOfATopicThatTheSourceLacksAreNotRead(t *testing.T) {
	c := following(t)
	clear(c.source.topics)
	clear(c.source.requests)
	c.must(promoteAll)
	assert.Zero(t, c.source.requests["Ends"])
}

func TestAFailoverDoesNotReadWhatItHasWritten(t *testing.T) {
	c := following(t)
	c.reads = map[string]int{}
	r := c.must(failOverAll)
	require.True(t, r.Done)
	assert.Equal(t, 1, c.reads[mirrorstate.TopicPath("orders")])
	assert.Equal(t, 1, c.reads[zkstate.TopicPath("orders")])

	repeated := c.must(failOverAll)
	assert.Equal(t, repeated.Topics[0].State, r.Topics[0].State)
	assert.Equal(t, repeated.Topics[0].Report, r.Topics[0].Report)
}
