package mirror_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/mirror"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

func TestAPurgeRightAfterACommitIsNoGap(t *testing.T) {
	c := following(t)
	c.source.offsets["app"] = 150
	c.onAsk = func() { c.source.offsets["app"] = 200 }
	c.stopPartition0(mirrorstate.SourceDeletedRecords, mirrorstate.Realignment{End: 100, To: 200})
	require.Empty(t, c.sync().Errors)
	assert.Equal(t, []mirrorstate.Realignment{{End: 100, To: 200, Discard: true}}, c.topic("orders").Realignments)
	assert.Empty(t, c.topic("orders").Gaps)
}

func TestTheHeadOfAFirstCopyIsNoGapForTheNextController(t *testing.T) {
	c := following(t)
	c.elect(2)
	c.stopPartition0(mirrorstate.SourceDeletedRecords, mirrorstate.Realignment{End: 10, To: 40})
	c.sync()
	assert.Len(t, c.topic("orders").Realignments, 1)
	assert.Empty(t, c.topic("orders").Gaps)
}

func TestACopyGoesOnAfterAGapWhichStaysUntilItIsAccepted(t *testing.T) {
	c, r := following(t), mirrorstate.Realignment{End: 100, To: 200}
	c.source.offsets["app"], c.source.down = 150, true
	c.stopPartition0(mirrorstate.SourceDeletedRecords, r)
	c.sync()
	require.Empty(t, c.topic("orders").Realignments, "a failover may need the copy")
	c.source.down = false
	c.sync()
	assert.Equal(t, []mirrorstate.Realignment{r}, c.topic("orders").Realignments)
	c.edit = func(s *mirrorstate.PartitionStatus) {
		if s.Partition == 0 {
			s.Missed = &mirrorstate.Missed{Start: 200, From: 200, To: 250}
		}
	}
	c.sync()
	assert.Contains(t, c.topic("orders").GapOf(0, c.now).String(), "offsets 100 to 249")
	assert.Nil(t, c.topic("orders").GapOf(0, c.now.Add(mirrorstate.GapLifetime)))
	c.must(mirrorstate.Command{Verb: mirrorstate.Resume, AcceptLoss: true, Topics: []string{"orders"}})
	c.sync()
	assert.Empty(t, c.topic("orders").Gaps)
}

func TestOneRealignmentIsEnoughWhileTheSourceGoesOnDeleting(t *testing.T) {
	inEachVersion(t, func(t *testing.T, b *twoBrokers) {
		b.copyOf("a")
		b.source.write("b", "c", "d", "e")
		b.source.deleteBelow(2)
		b.run()
		assert.Equal(t, mirrorstate.Connecting, b.status().Condition())
		for range 3 {
			b.run()
		}
		assert.Equal(t, mirrorstate.Stopped, b.status().Condition(), "no coordinator has acted")
		b.source.deleteBelow(4)
		b.realign()
		b.requireEqualLogs()
		assert.Equal(t, []int64{2, 4}, []int64{b.status().Missed.From, b.status().Missed.To})
	})
}

func TestADeletedTopicIsNoFailureAndADeniedOneIs(t *testing.T) {
	for code, want := range map[*kerr.Error]mirrorstate.Condition{kerr.UnknownTopicOrPartition: mirrorstate.SourceDeleted, kerr.TopicAuthorizationFailed: mirrorstate.Failing} {
		b := newTwoBrokers(t, 13)
		b.copyOf("a")
		b.alter = func(resp kmsg.Response) {
			if r, ok := resp.(*kmsg.MetadataResponse); ok {
				r.Topics[0] = kmsg.MetadataResponseTopic{Topic: r.Topics[0].Topic, ErrorCode: code.Code}
			}
		}
		b.sendZnode()
		b.run()
		assert.Equal(t, want, b.status().Condition())
		assert.Equal(t, want == mirrorstate.Failing, b.status().TopicDenied())
		b.alter = func(kmsg.Response) {}
		b.run()
		assert.Equal(t, mirrorstate.Copying, b.status().Condition())
	}
}

func TestACopyIsReplacedOnlyIfAllSeeAnotherTopicAndItIsKept(t *testing.T) {
	stop := &mirrorstate.Stop{Cause: mirrorstate.SourceRecreated}
	for name, edit := range map[string]func(*mirrorstate.PartitionStatus){
		"replaced":              func(s *mirrorstate.PartitionStatus) { s.Stop = stop },
		"leaders still copy it": nil,
		"the disk is too full":  func(s *mirrorstate.PartitionStatus) { s.Stop, s.NoSpaceToKeep = stop, s.Partition == 1 },
	} {
		c := following(t)
		c.source.change("orders", func(t *mirror.SourceTopic) { t.ID = "another" })
		c.edit = edit
		c.sync()
		require.Empty(t, c.children(zkstate.DeleteTopicsPath), "one response may be stale")
		require.Empty(t, c.sync().Errors)
		assert.Equal(t, name == "replaced", len(c.children(zkstate.DeleteTopicsPath)) == 1, name)
		assert.Equal(t, name == "replaced", c.topic("orders").Replaced, name)
	}
}

// The old source has begun a leader epoch without records, so the first response only says where it diverges.
func TestAnIdlePartitionIsConfirmedAfterAChangeOfDirection(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	b.copy.lead(b.copy.epoch+1, nil)
	b.source.lead(mirrorstate.PromotionMargin, nil)
	b.znode.FailbackEpoch, b.znode.MinEpoch = mirrorstate.PromotionMargin, mirrorstate.PromotionMargin+mirrorstate.EpochMargin
	b.copier.Remove(copiedTP)
	b.idleSessions = true
	b.sendZnode()
	b.run()
	assert.Equal(t, mirrorstate.Copying, b.status().Condition())
}

func TestAnUpdateWorksWhileABrokerIsDown(t *testing.T) {
	c, d := following(t), definitionOfAll()
	delete(c.znodes, zkstate.BrokerIDPath(2))
	d.ReplicationFactor = 2
	c.must(mirrorstate.Command{Verb: mirrorstate.Update, Definition: d})
	d.ReplicationFactor = 3
	assert.Contains(t, c.do(mirrorstate.Command{Verb: mirrorstate.Update, Definition: d}).Message, "the replication factor is 3")
}

func TestCreateWarnsOfWhatAFailoverWouldLack(t *testing.T) {
	c, d := newFakeCluster(t), definitionOfAll()
	d.Topics.Include = []string{"ord.*", "paymnets"}
	c.source.offsets, c.source.types = map[string]int64{"new": 1, "queue": 1}, map[string]string{"new": "consumer", "queue": "share"}
	assert.Regexp(t, `lists: paymnets .*share.*: queue .*consumer protocol.*: new`,
		c.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: d}).Warnings)
}
