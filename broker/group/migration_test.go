package group

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOnlineMigrationAndBack(t *testing.T) {
	d := newConsumerHarness(t)
	d.core.cfg.Consumer.Upgrade, d.core.cfg.Consumer.Downgrade = true, true
	assigned := func(partitions ...int32) []byte {
		return (&kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: partitions}}}).AppendTo(nil)
	}
	j := d.join(joinRequest("g", "", "t"))
	d.advanceClock(3000)
	old, generation := j.value.MemberID, j.value.Generation
	d.sync("g", generation, old, Assignment{old, assigned(0, 1)})

	d.fail = kerr.NotEnoughReplicas
	require.ErrorIs(t, d.consumerBeat("new", 0).value.Err, kerr.CoordinatorNotAvailable)
	d.fail = nil
	joined := d.consumerBeat("new", 0).value
	require.NoError(t, joined.Err)
	require.Empty(t, joined.Assignment, "the classic member owns both partitions")
	d.restart()
	require.ErrorIs(t, d.heartbeat("g", generation, old), kerr.RebalanceInProgress)
	commit := commitOne("g", generation, old, "t", 7)
	commit.BeforeV9 = true
	require.NoError(t, d.commit(commit).value.Errs[0])
	generation = d.join(joinRequest("g", old, "t")).value.Generation
	require.Equal(t, assigned(0), d.sync("g", generation, old).value.Assignment)
	require.Len(t, d.consumerBeat("new", joined.Epoch).value.Assignment, 1)
	require.NoError(t, d.heartbeat("g", generation, old))

	require.NoError(t, d.consumerBeat("new", -1).value.Err)
	require.ErrorIs(t, d.heartbeat("g", generation, old), kerr.RebalanceInProgress)
	generation = d.join(joinRequest("g", old, "t")).value.Generation
	require.Equal(t, []Listed{{Group: "g", ProtocolType: "consumer", State: PreparingRebalance}}, d.core.List())
	d.restart()
	require.Equal(t, assigned(0, 1), d.sync("g", generation, old).value.Assignment)
	require.False(t, d.core.List()[0].Consumer)
	require.EqualValues(t, 7, d.fetch("g", "t", false).Offset)
}

func newMigratingHarness(t *testing.T) *harness {
	d := newConsumerHarness(t)
	d.core.cfg.Consumer.Upgrade, d.core.cfg.Consumer.Downgrade = true, true
	return d
}

func TestAMemberThatWasPendingBeforeTheUpgradeIsDowngradedOnce(t *testing.T) {
	d := newMigratingHarness(t)
	first := joinRequest("g", "", "t")
	first.RequireMemberID = true
	id := d.join(first).value.MemberID
	require.NoError(t, d.consumerBeat("new", 0).value.Err)
	require.NoError(t, d.join(joinRequest("g", id, "t")).value.Err)
	require.NoError(t, d.consumerBeat("new", -1).value.Err)
	require.NoError(t, d.join(joinRequest("g", id, "t")).value.Err)
	require.False(t, d.core.List()[0].Consumer)

	joined := d.join(joinRequest("g", id, "t"))
	d.advanceClock(3000)
	require.NoError(t, joined.value.Err)
	require.Len(t, d.core.Describe("g").Members, 1)
}

func TestAnUpgradeThatIsTooLargeLeavesAClassicGroup(t *testing.T) {
	d := newMigratingHarness(t)
	j := d.join(joinRequest("g", "", "t"))
	d.advanceClock(3000)
	old, generation := j.value.MemberID, j.value.Generation
	all := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{0, 1}}}}
	d.sync("g", generation, old, Assignment{old, all.AppendTo(nil)})

	d.fail = kerr.MessageTooLarge
	require.Error(t, d.consumerBeat("new", 0).value.Err)
	require.False(t, d.core.List()[0].Consumer)
	require.ErrorIs(t, d.heartbeat("g", generation, old), kerr.RebalanceInProgress)
}

func TestOffsetsDoNotExpireWhileTheLastMemberLeaves(t *testing.T) {
	d := newConsumerHarness(t)
	epoch := d.consumerBeat("a", 0).value.Epoch
	require.NoError(t, d.commit(commitOne("g", epoch, "a", "t", 7)).value.Errs[0])
	d.hold = true
	d.consumerBeat("a", -1)
	require.Empty(t, d.core.groups["g"].aged(d.nowMs+2000, 1000))
}

func TestAnUpgradeRemovesTheRecordsThatAFailedDowngradeLeft(t *testing.T) {
	d := newMigratingHarness(t)
	require.NoError(t, d.consumerBeat("first", 0).value.Err)
	old := d.join(joinRequest("g", "", "t")).value.MemberID
	require.NoError(t, d.consumerBeat("first", -1).value.Err)
	d.hold = true
	d.join(joinRequest("g", old, "t"))
	d.release(nil)
	require.False(t, d.core.List()[0].Consumer)
	d.hold = false
	d.release(kerr.KafkaStorageError)
	require.NoError(t, d.leave("g", old))

	require.Len(t, d.consumerBeat("second", 0).value.Assignment, 2)
	d.restart()
	require.Len(t, d.core.Describe("g").Members, 1)
}
