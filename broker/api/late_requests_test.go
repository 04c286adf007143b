package api

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/txn"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/record"
)

// addNewestConnection adds a connection that is newer than all others, and returns its name.
func (w *world) addNewestConnection(name string) string {
	w.conns[name] = &wire.Conn{ID: uint64(len(w.conns)), Accepted: time.Now(), Listener: "PLAINTEXT", Remote: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	return name
}

// lastResponse receives a response, and the reason for closing the connection after it.
type lastResponse chan outcome

func (l lastResponse) Answered(_ *wire.Request, response wire.Response, failure error) {
	l <- outcome{response: append([]byte(nil), response.Parts[0].Bytes[4:]...), closed: failure}
	response.Sent()
}

// requestOn returns the response to a request, and whether its connection is closed as late.
func requestOn[R kmsg.Response](w *world, conn string, version int16, req kmsg.Request) (R, bool) {
	req.SetVersion(version)
	done := make(lastResponse, 1)
	w.d.Handle(wire.NewRequest(w.conns[conn], frame(req), time.Now(), done))
	o := await(w.t, done)
	return decodeResponse(w.t, req.Key(), version, o.response).(R), o.closed == wire.ErrLate
}

func TestAProduceRequestArrivingAfterItsTransactionAbortedIsRefused(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	w.becomeLeaderOf(transactionsTopic, 50)
	first, second := w.addNewestConnection("first"), w.addNewestConnection("second")
	initialized, _ := requestOn[*kmsg.InitProducerIDResponse](w, first, 4, initProducerIDOf("id", 600_000, nil))
	by := txn.Producer{ID: initialized.ProducerID, Epoch: initialized.ProducerEpoch}
	begin := func(conn string) {
		require.Eventually(t, func() bool {
			resp, _ := requestOn[*kmsg.AddPartitionsToTxnResponse](w, conn, 3, addPartitionsOf("id", by, "one", 0))
			return resp.Topics[0].Partitions[0].ErrorCode == 0
		}, time.Minute, time.Millisecond)
	}
	produce := func(conn string) (int16, bool) {
		b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: by.ID, Epoch: by.Epoch, Transactional: true}})
		b.Append(goldenTime, nil, []byte("v"))
		batch, err := b.Build()
		require.NoError(t, err)
		req := produceOne(-1, "one", 0, batch)
		req.TransactionID = new("id")
		resp, closed := requestOn[*kmsg.ProduceResponse](w, conn, 9, req)
		return resp.Topics[0].Partitions[0].ErrorCode, closed
	}
	begin(first)
	ended, _ := requestOn[*kmsg.EndTxnResponse](w, second, 3, endTxnOf("id", by, false))
	require.Zero(t, ended.ErrorCode)
	begin(second)

	code, closed := produce(first)
	assert.Equal(t, kerr.NotEnoughReplicas.Code, code)
	assert.True(t, closed)
	assert.EqualValues(t, 1, w.replicas.Partition("one", 0).Log().EndOffset(), "only the marker")
	code, closed = produce(second)
	assert.Zero(t, code)
	assert.False(t, closed)
}

func TestAMarkerOnAConnectionFromBeforeTheLeadershipIsRefused(t *testing.T) {
	cluster := readCluster(t)
	w := newWorld(t, 1, cluster)
	elect := func(leader, epoch int32) {
		req := kmsg.NewPtrLeaderAndISRRequest()
		req.Version, req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = 7, 1, 1, -1
		req.LiveLeaders = []kmsg.LeaderAndISRRequestLiveLeader{{BrokerID: leader}}
		req.TopicStates = []kmsg.LeaderAndISRRequestTopicState{{Topic: "two", TopicID: cluster.topicIDs["two"], PartitionStates: []kmsg.LeaderAndISRRequestTopicPartition{
			{Partition: 1, ControllerEpoch: 1, Leader: leader, LeaderEpoch: epoch, ZKVersion: epoch, ISR: []int32{leader}, Replicas: []int32{2, 1}}}}}
		require.Zero(t, w.request(req).(*kmsg.LeaderAndISRResponse).Topics[0].Partitions[0].ErrorCode)
	}
	mark := func(conn, topic string, partition int32) (int16, bool) {
		resp, closed := requestOn[*kmsg.WriteTxnMarkersResponse](w, conn, 1, markersOf(topic, partition, txn.Producer{ID: 7}, 0, true))
		return resp.Markers[0].Topics[0].Partitions[0].ErrorCode, closed
	}
	before := w.addNewestConnection("before")
	w.conns[before].Accepted = time.Now().Add(-time.Second)
	elect(2, 1)
	elect(1, 2)
	code, closed := mark(before, "one", 0)
	assert.True(t, code == 0 && !closed, "a partition that never had another leader")
	code, closed = mark(before, "two", 1)
	assert.Equal(t, kerr.NotLeaderForPartition.Code, code)
	assert.True(t, closed)

	after := w.addNewestConnection("after")
	elect(1, 3)
	code, closed = mark(after, "two", 1)
	assert.True(t, code == 0 && !closed, "a new epoch of the same leader")
}

func TestOnlyAnAuthorizedHeartbeatSupersedesOneOnAnOlderConnection(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	w.d.deps.ConsumerGroups = &singleMemberCoordinator{}
	older, newer := w.addNewestConnection("older"), w.addNewestConnection("newer")
	heartbeat := func(conn string, allowed bool) (int16, bool) {
		w.d.deps.Authorizer = allowedNames{names: map[string]bool{"g": allowed}}
		resp, closed := requestOn[*kmsg.ConsumerGroupHeartbeatResponse](w, conn, 1, &kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m"})
		return resp.ErrorCode, closed
	}
	code, _ := heartbeat(newer, false)
	require.Equal(t, kerr.GroupAuthorizationFailed.Code, code)
	code, closed := heartbeat(older, true)
	assert.True(t, code == 0 && !closed)
	heartbeat(newer, true)
	code, closed = heartbeat(older, true)
	assert.Equal(t, kerr.NotCoordinator.Code, code)
	assert.True(t, closed)
}

func TestAMemberLeavesOnAConnectionFromBeforeTheCoordinatorChanged(t *testing.T) {
	cluster := readCluster(t)
	w := newWorld(t, 1, cluster)
	w.d.deps.ConsumerGroups = &singleMemberCoordinator{}
	before := w.addNewestConnection("before")
	w.conns[before].Accepted = time.Now().Add(-time.Second)
	for i, leader := range []int32{2, 1} {
		state := kmsg.LeaderAndISRRequestTopicPartition{Partition: w.d.deps.Groups.PartitionFor("g"), ControllerEpoch: 1, Leader: leader,
			LeaderEpoch: int32(i + 1), ZKVersion: int32(i + 1), ISR: []int32{leader}, Replicas: []int32{2, 1}}
		req := kmsg.NewPtrLeaderAndISRRequest()
		req.Version, req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = 7, 1, 1, -1
		req.LiveLeaders = []kmsg.LeaderAndISRRequestLiveLeader{{BrokerID: leader}}
		req.TopicStates = []kmsg.LeaderAndISRRequestTopicState{{Topic: offsetsTopic, TopicID: cluster.topicIDs[offsetsTopic],
			PartitionStates: []kmsg.LeaderAndISRRequestTopicPartition{state}}}
		require.Zero(t, w.request(req).(*kmsg.LeaderAndISRResponse).Topics[0].Partitions[0].ErrorCode)
	}
	refused := func(conn string, epoch int32) bool {
		_, closed := requestOn[*kmsg.ConsumerGroupHeartbeatResponse](w, conn, 1, &kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: epoch})
		return closed
	}
	assert.True(t, refused(before, 1))
	assert.False(t, refused(before, -1))
	assert.False(t, refused(before, -2))
	assert.False(t, refused(w.addNewestConnection("after"), 0))
	assert.True(t, refused(before, -1), "the member has joined again")
}

// commitOn commits an offset of group g, and reports whether the commit was applied. Otherwise it
// must have been refused as late.
func (w *world) commitOn(conn string, generation int32, member string, offset int64) bool {
	resp, closed := requestOn[*kmsg.OffsetCommitResponse](w, conn, 8, commitOf("g", generation, member, nil, "one", offset))
	want := int16(0)
	if closed {
		want = kerr.NotCoordinator.Code
	}
	require.Equal(w.t, want, resp.Topics[0].Partitions[0].ErrorCode)
	return !closed
}

func TestCommitsFromOutsideTheGroupAreNeverLate(t *testing.T) {
	// The coordinator does not check the member id of a commit without a generation.
	for _, member := range []string{"", "any"} {
		w := newWorld(t, 1, readCluster(t))
		w.addOffsetsTopic()
		older, newer := w.addNewestConnection("older"), w.addNewestConnection("newer")
		require.True(t, w.commitOn(newer, -1, member, 10))
		assert.True(t, w.commitOn(older, -1, member, 5), "a rewind")
		require.True(t, w.commitOn(newer, -1, member, 2))
		assert.True(t, w.commitOn(older, -1, member, 20), "after the other client's rewind")
	}
}

func TestAMembersCommitIsLateIfItUndoesItsCommitOnANewerConnection(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	w.addOffsetsTopic()
	p := newGroupRun(t, inProcess{w}, 0)
	member, generation := p.joinNewMember("a", "g", "one")
	p.request("a", 5, syncOf("g", generation, member, nil, nil))
	older, newer := w.addNewestConnection("older"), w.addNewestConnection("newer")
	require.True(t, w.commitOn(newer, generation, member, 10))
	assert.False(t, w.commitOn(older, generation, member, 5))
	require.True(t, w.commitOn(newer, generation, member, 2))
	assert.False(t, w.commitOn(older, generation, member, 20))
}

func TestInitProducerIDCanBeLateOnlyWithAProducerID(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	w.becomeLeaderOf(transactionsTopic, 50)
	older, newer := w.addNewestConnection("older"), w.addNewestConnection("newer")
	initOn := func(conn string, present *txn.Producer) (*kmsg.InitProducerIDResponse, bool) {
		return requestOn[*kmsg.InitProducerIDResponse](w, conn, 4, initProducerIDOf("id", 600_000, present))
	}
	first, _ := initOn(newer, nil)
	require.Zero(t, first.ErrorCode)
	fenced, closed := initOn(older, nil)
	require.True(t, fenced.ErrorCode == 0 && !closed, "fenceProducers")
	assert.Greater(t, fenced.ProducerEpoch, first.ProducerEpoch)

	present := &txn.Producer{ID: fenced.ProducerID, Epoch: fenced.ProducerEpoch}
	bumped, _ := initOn(newer, present)
	require.Zero(t, bumped.ErrorCode)
	late, closed := initOn(older, present)
	assert.Equal(t, kerr.NotCoordinator.Code, late.ErrorCode)
	assert.True(t, closed)
}
