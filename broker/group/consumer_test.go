package group

import (
	"iter"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/broker/group/consumergroup"
	"barnabas/internal/base/topicref"
)

// oneTopic is a cluster with the topic "t" of two partitions.
type oneTopic struct{}

func (oneTopic) Name([16]byte) string    { return "t" }
func (oneTopic) Names() iter.Seq[string] { return slices.Values([]string{"t"}) }
func (oneTopic) Topic(name string) ([16]byte, int32) {
	if name != "t" {
		return [16]byte{}, 0
	}
	return [16]byte{1}, 2
}

func newConsumerHarness(t *testing.T) *harness {
	cfg := harnessConfig()
	cfg.Consumer = &consumergroup.Environment{
		Config:   consumergroup.Config{SessionTimeoutMs: 45_000, HeartbeatIntervalMs: 5000, MaxSize: 10, Assignors: []string{consumergroup.Uniform}},
		Metadata: func() consumergroup.Metadata { return oneTopic{} },
		MayWrite: func() error { return nil },
	}
	return newHarness(t, cfg)
}

func (d *harness) consumerBeat(member string, epoch int32) *futureResponse[consumergroup.Response] {
	var l futureResponse[consumergroup.Response]
	req := &consumergroup.Request{Group: "g", MemberID: member, Epoch: epoch, RebalanceTimeoutMs: 1000, Topics: []string{"t"}, Owned: []consumergroup.Partition{}}
	d.core.consumerHeartbeat(d.nowMs, req, l.take)
	d.runEffects()
	return &l
}

func TestAConsumerLearnsOnlyCommittedAssignments(t *testing.T) {
	d := newConsumerHarness(t)
	d.hold = true
	first, second := d.consumerBeat("a", 0), d.consumerBeat("b", 0)
	require.Nil(t, first.value)
	require.Len(t, d.held, 1)
	d.hold = false
	d.release(kerr.NotEnoughReplicas)
	require.ErrorIs(t, first.value.Err, kerr.CoordinatorNotAvailable)
	require.Len(t, second.value.Assignment, 2)
	d.restart()
	require.Len(t, d.core.Describe("g").Members, 1)

	d.hold = true
	first, second = d.consumerBeat("a", 0), d.consumerBeat("c", 0)
	d.core.Unload(d.nowMs)
	d.release(nil)
	require.ErrorIs(t, first.value.Err, kerr.NotCoordinator)
	require.ErrorIs(t, second.value.Err, kerr.NotCoordinator)
}

func TestNoConsumerRecordIsWrittenWhileABrokerLacksTheProtocol(t *testing.T) {
	d := newConsumerHarness(t)
	var refusal error = kerr.InvalidRequest
	d.core.cfg.Consumer.MayWrite = func() error { return refusal }
	require.ErrorIs(t, d.consumerBeat("a", 0).value.Err, kerr.InvalidRequest)
	require.Empty(t, d.core.List())

	refusal = nil
	epoch := d.consumerBeat("a", 0).value.Epoch
	refusal = kerr.InvalidRequest
	require.NoError(t, d.consumerBeat("a", epoch).value.Err)
	require.ErrorIs(t, d.consumerBeat("b", 0).value.Err, kerr.CoordinatorNotAvailable)
	d.advanceClock(50_000)
	require.Len(t, d.log, 1)
	refusal = nil
	d.advanceClock(tickRetryMs)
	require.Equal(t, Empty, d.core.List()[0].State)
}

func TestOffsetsOfAConsumerGroup(t *testing.T) {
	d := newConsumerHarness(t)
	epoch := d.consumerBeat("a", 0).value.Epoch
	commit := func(epoch int32, member, topic string) error {
		return d.commit(commitOne("g", epoch, member, topic, 7)).value.Errs[0]
	}
	require.NoError(t, commit(epoch, "a", "t"))
	require.NoError(t, commit(epoch, "a", "other"))
	require.ErrorIs(t, commit(epoch+1, "a", "t"), kerr.StaleMemberEpoch)
	require.ErrorIs(t, commit(NoGeneration, "", "t"), kerr.UnknownMemberID)
	require.ErrorIs(t, d.deleteGroup("g"), kerr.NonEmptyGroup)
	require.ErrorIs(t, d.deleteOffsets("g", []topicref.TopicPartition{{Topic: "t", Partition: 0}}).Errs[0], kerr.GroupSubscribedToTopic)
	d.core.Expire(d.nowMs + 120_000)
	require.EqualValues(t, 7, d.fetch("g", "t", false).Offset)
	require.Equal(t, NoOffset, d.fetch("g", "other", false).Offset)

	require.NoError(t, d.consumerBeat("a", -1).value.Err)
	require.NoError(t, d.deleteGroup("g"))
	d.runEffects()
	d.restart()
	require.Empty(t, d.core.List())
}

func TestAnEmptyGroupChangesItsProtocol(t *testing.T) {
	d := newConsumerHarness(t)
	member, generation := d.makeStableGroup("g", "t")
	d.commit(commitOne("g", generation, member, "t", 7))
	require.ErrorIs(t, d.consumerBeat("a", 0).value.Err, kerr.GroupIDNotFound)
	require.NoError(t, d.leave("g", member))

	require.NoError(t, d.consumerBeat("a", 0).value.Err)
	d.restart()
	require.True(t, d.core.List()[0].Consumer)
	require.ErrorIs(t, d.join(joinRequest("g", "", "t")).value.Err, kerr.InconsistentGroupProtocol)
	d.advanceClock(45_000)

	d.makeStableGroup("g", "t")
	d.restart()
	require.Equal(t, []Listed{{Group: "g", ProtocolType: "consumer", State: Stable}}, d.core.List())
	require.EqualValues(t, 7, d.fetch("g", "t", false).Offset)
}

func TestDisablingTheConsumerProtocolKeepsOldOffsets(t *testing.T) {
	d := newConsumerHarness(t)
	d.commit(commitOne("g", d.consumerBeat("a", 0).value.Epoch, "a", "t", 7))
	d.nowMs += 10 * d.core.cfg.OffsetsRetentionMs
	d.core.cfg.Consumer = nil
	d.restart()
	written := len(d.log)
	d.restart()
	d.core.Expire(d.nowMs)
	require.EqualValues(t, 7, d.fetch("g", "t", false).Offset)
	require.Len(t, d.log, written, "no live record of the consumer protocol is left to remove")
}

// Regression test for KAFKA-19164.
func TestDeletedOffsetsOfAnOpenTransactionStayDeleted(t *testing.T) {
	for name, remove := range map[string]func(d *harness){
		"topic": func(d *harness) { d.core.TopicsDeleted(d.nowMs, []topicref.TopicPartition{{Topic: "t", Partition: 0}}) },
		"offsets": func(d *harness) {
			d.deleteOffsets("g", []topicref.TopicPartition{{Topic: "t", Partition: 0}})
		},
		"group": func(d *harness) { require.NoError(t, d.deleteGroup("g")) },
	} {
		d := newConsumerHarness(t)
		req := commitOne("g", NoGeneration, "", "t", 7)
		req.Producer = &coordinator.Producer{ID: 5}
		require.NoError(t, d.commit(req).value.Errs[0])
		remove(d)
		d.runEffects()
		d.restart()
		require.NoError(t, d.fetch("g", "t", true).Err, name)
		d.marker(5, true)
		d.restart()
		require.Equal(t, NoOffset, d.fetch("g", "t", true).Offset, name)
	}
}
