package group

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group/consumergroup"
)

func (d *harness) staticBeat(member, instance string, epoch int32) *consumergroup.Response {
	var l futureResponse[consumergroup.Response]
	d.core.consumerHeartbeat(d.nowMs, &consumergroup.Request{
		Group: "g", MemberID: member, InstanceID: &instance, Epoch: epoch, RebalanceTimeoutMs: 1000, Topics: []string{"t"}, Owned: []consumergroup.Partition{},
	}, l.take)
	d.runEffects()
	return l.value
}

func assignmentOfT(userData []byte, partitions ...int32) []byte {
	return (&kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: partitions}}, UserData: userData}).AppendTo(nil)
}

// joinOwning sends a JoinGroup that reports owned partitions, as the cooperative protocol does. An
// empty instance makes the member dynamic.
func (d *harness) joinOwning(member, instance string, owned ...int32) *futureResponse[JoinResult] {
	req := joinRequest("g", member)
	req.Protocols[0].Metadata = (&kmsg.ConsumerMemberMetadata{
		Version: 1, Topics: []string{"t"}, OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: owned}},
	}).AppendTo(nil)
	if instance != "" {
		req.InstanceID = &instance
	}
	return d.join(req)
}

// stableStatic creates a stable classic group whose only member is static, with instance id i1.
func (d *harness) stableStatic(assignment []byte) (member string, generation int32) {
	j := d.joinOwning("", "i1")
	d.advanceClock(3000)
	require.NoError(d.t, d.sync("g", j.value.Generation, j.value.MemberID, Assignment{j.value.MemberID, assignment}).value.Err)
	return j.value.MemberID, j.value.Generation
}

func TestAStaticMemberRejoiningWithTheConsumerProtocolUpgradesARebalancingGroup(t *testing.T) {
	d := newMigratingHarness(t)
	d.stableStatic(assignmentOfT(nil, 0, 1))
	waiting := d.joinOwning("", "i2")
	require.Nil(t, waiting.value)

	returned := d.staticBeat("new", "i1", 0)
	require.NoError(t, returned.Err)
	require.Len(t, returned.Assignment, 2)
	require.ErrorIs(t, waiting.value.Err, kerr.RebalanceInProgress)

	d.restart()
	id := d.joinOwning("", "i2").value.MemberID
	require.Len(t, d.staticBeat("new", "i1", returned.Epoch).Assignment, 1)
	generation := d.joinOwning(id, "i2").value.Generation
	require.NotEqual(t, (&kmsg.ConsumerMemberAssignment{}).AppendTo(nil), d.sync("g", generation, id).value.Assignment)
	require.Equal(t, Stable, d.core.List()[0].State)
}

func TestAnUpgradeDuringARebalanceKeepsTheOwners(t *testing.T) {
	for name, disturb := range map[string]func(d *harness, old string){
		"the owner has not rejoined":   func(d *harness, _ string) { d.joinOwning("", "") },
		"the assignment is awaited":    func(d *harness, old string) { d.joinOwning(old, "i1", 0, 1) },
		"the assignment was discarded": func(d *harness, old string) { d.joinOwning(old, "i1", 0, 1); d.joinOwning("", "") },
		"the owner is revoking": func(d *harness, old string) {
			d.sync("g", d.joinOwning(old, "i1", 0, 1).value.Generation, old, Assignment{old, assignmentOfT(nil, 0)})
			d.restart()
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newMigratingHarness(t)
			old, _ := d.stableStatic(assignmentOfT(nil, 0, 1))
			disturb(d, old)
			joined := d.consumerBeat("new", 0).value
			require.NoError(t, joined.Err)
			require.Empty(t, joined.Assignment)

			d.restart()
			generation := d.joinOwning(old, "i1", 0, 1).value.Generation
			require.Equal(t, assignmentOfT(nil, 0), d.sync("g", generation, old).value.Assignment)
			require.Empty(t, d.consumerBeat("new", joined.Epoch).value.Assignment)
			d.joinOwning(old, "i1", 0)
			require.Len(t, d.consumerBeat("new", joined.Epoch).value.Assignment, 1)
		})
	}
}

func TestASyncAfterTheUpgradeGetsTheProtocolOfItsGeneration(t *testing.T) {
	d := newMigratingHarness(t)
	req := joinRequest("g", "", "t")
	req.Protocols = append([]Protocol{{Name: "other", Metadata: encodeSubscription("t")}}, req.Protocols...)
	j := d.join(req)
	d.join(joinRequest("g", "", "t"))
	d.advanceClock(6000)
	require.NoError(t, d.consumerBeat("new", 0).value.Err)

	var l futureResponse[SyncResult]
	d.core.Sync(d.nowMs, &SyncRequest{Group: "g", Generation: j.value.Generation, MemberID: j.value.MemberID, Protocol: j.value.Protocol}, l.take)
	d.runEffects()
	require.Equal(t, "range", *l.value.Protocol)
	require.ErrorIs(t, d.heartbeat("g", j.value.Generation, j.value.MemberID), kerr.RebalanceInProgress)
}

// Regression test for KAFKA-18687.
func TestAStaticUpgradeRebalancesOnlyIfPartitionsAreUnassigned(t *testing.T) {
	for raised, assignment := range [][]byte{assignmentOfT(nil, 0, 1), assignmentOfT(nil, 0)} {
		d := newMigratingHarness(t)
		_, generation := d.stableStatic(assignment)
		returned := d.staticBeat("new", "i1", 0)
		require.Equal(t, generation+int32(raised), returned.Epoch)
		require.Len(t, returned.Assignment, 2)
	}
}

func TestARefusedUpgradeIsLoggedOnce(t *testing.T) {
	d := newMigratingHarness(t)
	d.stableStatic(assignmentOfT([]byte("as librdkafka's cooperative-sticky"), 0, 1))
	var l futureResponse[consumergroup.Response]
	for range 3 {
		d.core.consumerHeartbeat(d.nowMs, &consumergroup.Request{Group: "g", MemberID: "new"}, func(r consumergroup.Response) { l.value = &r })
	}
	logged := d.core.out.Remarks
	d.runEffects()
	require.ErrorIs(t, l.value.Err, kerr.GroupIDNotFound)
	require.Len(t, logged, 1)
	require.True(t, strings.HasSuffix(logged[0], l.value.Err.Error()))
	require.Contains(t, logged[0], "its assignor range puts user data into assignments; stop all members first")
}

func TestAFailedStaticRejoinKeepsTheSession(t *testing.T) {
	d := newConsumerHarness(t)
	require.NoError(t, d.staticBeat("a", "i1", 0).Err)
	require.NoError(t, d.staticBeat("a", "i1", -2).Err)
	d.advanceClock(5000)
	d.fail = kerr.NotEnoughReplicas
	require.ErrorIs(t, d.staticBeat("b", "i1", 0).Err, kerr.CoordinatorNotAvailable)
	d.fail = nil
	d.advanceClock(39_999)
	require.Len(t, d.core.Describe("g").Members, 1)
	d.advanceClock(1)
	require.Empty(t, d.core.Describe("g").Members)
}

// Regression test for KAFKA-21684.
func TestAPartitionWithTwoOwnersOnlyDelaysAnUpgrade(t *testing.T) {
	d := newMigratingHarness(t)
	first, second := d.joinOwning("", "i1"), d.joinOwning("", "i2")
	d.advanceClock(6000)
	a, b := first.value.MemberID, second.value.MemberID
	require.NoError(t, d.sync("g", first.value.Generation, a, Assignment{a, assignmentOfT(nil, 0, 1)}, Assignment{b, assignmentOfT(nil, 1)}).value.Err)
	require.ErrorIs(t, d.consumerBeat("new", 0).value.Err, kerr.CoordinatorLoadInProgress)
	require.NoError(t, d.heartbeat("g", first.value.Generation, a), "the classic group goes on")

	require.NoError(t, d.leave("g", b))
	require.NoError(t, d.consumerBeat("new", 0).value.Err)
}
