package api

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/protocol/wire"
	"barnabas/zkstate/admin"
)

// addTopics adds topics to the metadata of a broker with fake dependencies.
func (w *world) addTopics(t *testing.T, topics ...kmsg.UpdateMetadataRequestTopicState) {
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.Version, req.ControllerID, req.TopicStates = 8, 1, topics
	b := kmsg.NewUpdateMetadataRequestLiveBroker()
	e := kmsg.NewUpdateMetadataRequestLiveBrokerEndpoint()
	e.ListenerName, e.Host, e.Port = "PLAINTEXT", "h", 1
	b.ID, b.Endpoints = 1, append(b.Endpoints, e)
	req.LiveBrokers = append(req.LiveBrokers, b)
	require.NoError(t, w.d.applyMetadata(req))
}

func fakeWorld(t *testing.T) *world {
	w := newFakeWorld(t)
	w.t = t
	return w
}

func createTopicsRequestOf(timeout int32, topics ...kmsg.CreateTopicsRequestTopic) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis, req.Topics = 7, timeout, topics
	return req
}

func requireNoResponseYet(t *testing.T, done <-chan outcome) {
	t.Helper()
	select {
	case <-done:
		t.Fatal("responded too early")
	case <-time.After(20 * time.Millisecond):
	}
}

func TestCreateTopicsRespondsWhenEveryPartitionHasALeader(t *testing.T) {
	w := fakeWorld(t)
	done := w.start("PLAINTEXT", frame(createTopicsRequestOf(60_000, createTopic("a", 2, 1, nil), createTopic("b", 1, 1, nil), createTopic("one", 1, 1, nil))))
	w.addTopics(t, topicState("b", [16]byte{2}, [][]int32{{1}}))
	leaderless := topicState("a", [16]byte{3}, [][]int32{{1}, {1}})
	leaderless.PartitionStates[1].Leader = -1
	w.addTopics(t, leaderless)
	requireNoResponseYet(t, done)
	w.addTopics(t, topicState("a", [16]byte{3}, [][]int32{{1}, {1}}))
	resp := decodeResponse(t, 19, 7, await(t, done).response).(*kmsg.CreateTopicsResponse)
	require.Equal(t, []int16{0, 0, kerr.TopicAlreadyExists.Code}, []int16{resp.Topics[0].ErrorCode, resp.Topics[1].ErrorCode, resp.Topics[2].ErrorCode})
}

func TestCreationThatIsNotReadyInTimeIsATimeout(t *testing.T) {
	w := fakeWorld(t)
	resp := w.request(createTopicsRequestOf(1, createTopic("a", 1, 1, nil))).(*kmsg.CreateTopicsResponse)
	require.Equal(t, kerr.RequestTimedOut.Code, resp.Topics[0].ErrorCode)
	require.Equal(t, int32(-1), resp.Topics[0].NumPartitions)
}

func TestDeleteTopicsRespondsWhenTheTopicIsGone(t *testing.T) {
	w := fakeWorld(t)
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Version, req.TimeoutMillis, req.TopicNames = 5, 60_000, []string{"one"}
	done := w.start("PLAINTEXT", frame(req))
	requireNoResponseYet(t, done)
	w.addTopics(t, topicState("one", [16]byte{1}, [][]int32{nil}))
	require.Zero(t, decodeResponse(t, 20, 5, await(t, done).response).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode)
}

func TestDeleteTopicsFailsWhenDeletionIsDisabled(t *testing.T) {
	w := fakeWorld(t)
	w.d.cfg.DeleteTopics = false
	w.controller.do = func(req kmsg.Request) kmsg.Response {
		resp := kmsg.NewPtrDeleteTopicsResponse()
		for _, name := range req.(*kmsg.DeleteTopicsRequest).TopicNames {
			row := kmsg.DeleteTopicsResponseTopic{Topic: &name}
			if name != "without-znodes" {
				row.ErrorCode = kerr.UnknownTopicOrPartition.Code
			}
			resp.Topics = append(resp.Topics, row)
		}
		return resp
	}
	removed := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 1000, TopicNames: []string{"without-znodes"}}
	require.Zero(t, w.request(removed).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode, "that deletes no data")
	for version := int16(0); version <= 6; version++ {
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Version, req.TimeoutMillis, req.TopicNames = version, 1000, []string{"one"}
		topic := kmsg.NewDeleteTopicsRequestTopic()
		topic.TopicID = [16]byte{1}
		req.Topics = append(req.Topics, topic)
		want := kerr.TopicDeletionDisabled.Code
		if version < 3 {
			want = kerr.InvalidRequest.Code
		}
		require.Equal(t, want, w.request(req).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode, "version %d", version)
	}
}

func TestCreateTopicsTimesOutAtOnceWhenTooManyRequestsWait(t *testing.T) {
	w := fakeWorld(t)
	w.d.waits.limit = 0
	resp := w.request(createTopicsRequestOf(60_000, createTopic("a", 1, 1, nil))).(*kmsg.CreateTopicsResponse)
	require.Equal(t, kerr.RequestTimedOut.Code, resp.Topics[0].ErrorCode)
}

func metadataRequestOf(version int16, allow bool, names ...string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.AllowAutoTopicCreation = version, allow
	for i := range names {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = &names[i]
		req.Topics = append(req.Topics, topic)
	}
	return req
}

func TestTopicsAreCreatedOnlyWhenBrokerAndClientAllowIt(t *testing.T) {
	for _, c := range []struct {
		version           int16
		broker, requested bool
		want              bool
	}{
		{0, true, false, true}, // before version 4 a client cannot disable auto-creation
		{3, true, false, true},
		{4, true, false, false},
		{4, true, true, true},
		{12, true, true, true},
		{12, false, true, false},
		{0, false, false, false},
	} {
		w := fakeWorld(t)
		w.d.cfg.AutoCreateTopics = c.broker
		created := false
		w.admin.createTopics = func(specs []admin.TopicSpec, _ bool) []admin.TopicResult {
			created = true
			return []admin.TopicResult{{Name: specs[0].Name}}
		}
		resp := w.request(metadataRequestOf(c.version, c.requested, "new")).(*kmsg.MetadataResponse)
		require.Equal(t, c.want, created, "%+v", c)
		want := kerr.UnknownTopicOrPartition.Code
		if c.want {
			want = kerr.LeaderNotAvailable.Code
		}
		require.Equal(t, want, resp.Topics[0].ErrorCode)
	}
}

func TestATopicBeingCreatedIsNotCreatedTwice(t *testing.T) {
	w := fakeWorld(t)
	entered, release := make(chan struct{}), make(chan struct{})
	w.admin.createTopics = func(specs []admin.TopicSpec, _ bool) []admin.TopicResult {
		close(entered)
		<-release
		return []admin.TopicResult{{Name: specs[0].Name}}
	}
	first := w.start("PLAINTEXT", frame(metadataRequestOf(4, true, "new")))
	<-entered
	resp := w.request(metadataRequestOf(4, true, "new")).(*kmsg.MetadataResponse)
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, resp.Topics[0].ErrorCode)
	close(release)
	await(t, first)
	require.Empty(t, w.d.creating.mu.names)
}

func TestAutoCreatedTopicsHaveTheBrokersDefaults(t *testing.T) {
	w := fakeWorld(t)
	w.d.cfg.AutoTopic = func(name string) AutoTopic {
		return AutoTopic{Partitions: 50, ReplicationFactor: 3, Configs: map[string]string{"segment.bytes": "1", "cleanup.policy": "compact"}}
	}
	var requested admin.TopicSpec
	w.admin.createTopics = func(specs []admin.TopicSpec, _ bool) []admin.TopicResult {
		requested = specs[0]
		return []admin.TopicResult{{Name: specs[0].Name, Err: kerr.InvalidReplicationFactor}}
	}
	resp := w.request(metadataRequestOf(4, true, offsetsTopic)).(*kmsg.MetadataResponse)
	require.Equal(t, kerr.InvalidReplicationFactor.Code, resp.Topics[0].ErrorCode)
	require.True(t, resp.Topics[0].IsInternal)
	require.Equal(t, int32(50), requested.Partitions)
	require.Equal(t, int16(3), requested.ReplicationFactor)
	require.Equal(t, "cleanup.policy", requested.Configs[0].Name)
}

func TestTopicNameValidation(t *testing.T) {
	for _, good := range []string{"a", "A.b_c-9", strings.Repeat("x", 249), "..."} {
		require.True(t, validTopicName(good), good)
	}
	for _, bad := range []string{"", ".", "..", "a b", "a/b", "ä", "a\x00", strings.Repeat("x", 250)} {
		require.False(t, validTopicName(bad), bad)
	}
}

// controllerRequests records the controller's requests.
type controllerRequests struct {
	fakeReplicas
	lead partition.LeaderAndISR
	stop partition.StopReplicas
}

//lint:ignore ST1008 the order is that of the interface
func (o *controllerRequests) ApplyLeaderAndISR(req partition.LeaderAndISR) (error, []partition.PartitionError) {
	o.lead = req
	return o.fakeReplicas.ApplyLeaderAndISR(req)
}

//lint:ignore ST1008 the order is that of the interface
func (o *controllerRequests) StopReplicas(req partition.StopReplicas) (error, []partition.PartitionError) {
	o.stop = req
	return o.fakeReplicas.StopReplicas(req)
}

func TestControllerRequestsAreDecodedInEachVersion(t *testing.T) {
	w := fakeWorld(t)
	o := &controllerRequests{}
	w.d.deps.Replicas = o
	for version := int16(0); version <= 7; version++ {
		req := kmsg.NewPtrLeaderAndISRRequest()
		req.Version, req.ControllerID, req.ControllerEpoch, req.BrokerEpoch, req.Type = version, 3, 4, 5, 1
		live := kmsg.NewLeaderAndISRRequestLiveLeader()
		live.BrokerID, live.Host, live.Port = 1, "h", 2
		req.LiveLeaders = append(req.LiveLeaders, live)
		p := kmsg.NewLeaderAndISRRequestTopicPartition()
		p.Topic, p.Partition, p.Leader, p.LeaderEpoch, p.ISR, p.Replicas, p.ZKVersion, p.IsNew = "t", 6, 1, 7, []int32{1}, []int32{1, 2}, 8, true
		p.AddingReplicas, p.RemovingReplicas, p.LeaderRecoveryState = []int32{2}, []int32{9}, 1
		topic := kmsg.NewLeaderAndISRRequestTopicState()
		topic.Topic, topic.TopicID, topic.PartitionStates = "t", [16]byte{1}, append(topic.PartitionStates, p)
		req.PartitionStates, req.TopicStates = append(req.PartitionStates, p), append(req.TopicStates, topic)
		resp := w.request(req).(*kmsg.LeaderAndISRResponse)
		require.Len(t, o.lead.Partitions, 1, "version %d", version)
		got := o.lead.Partitions[0]
		require.Equal(t, "t", got.Topic)
		require.Equal(t, []int32{6, 1, 7, 8}, []int32{got.Partition, got.Leader, got.LeaderEpoch, got.PartitionEpoch})
		require.Equal(t, version >= 1, got.IsNew)
		require.Equal(t, version >= 3, len(got.Adding) == 1 && len(got.Removing) == 1)
		require.Equal(t, version >= 5, got.TopicID != [16]byte{})
		require.Equal(t, version >= 6, got.LeaderRecovery == 1)
		wantEpoch := int64(-1)
		if version >= 2 {
			wantEpoch = 5
		}
		require.Equal(t, wantEpoch, o.lead.BrokerEpoch)
		require.Equal(t, partition.Endpoint{ID: 1, Host: "h", Port: 2}, o.lead.LiveLeaders[1])
		if version < 5 {
			require.Equal(t, "t", resp.Partitions[0].Topic)
		} else {
			require.Equal(t, [16]byte{1}, resp.Topics[0].TopicID)
		}
	}
	for version := int16(0); version <= 4; version++ {
		req := kmsg.NewPtrStopReplicaRequest()
		req.Version, req.DeletePartitions = version, true
		topic := kmsg.NewStopReplicaRequestTopic()
		topic.Topic, topic.Partition, topic.Partitions = "t", 6, []int32{6, 7}
		p := kmsg.NewStopReplicaRequestTopicPartitionState()
		p.Partition, p.LeaderEpoch, p.Delete = 6, 11, true
		topic.PartitionStates = append(topic.PartitionStates, p)
		req.Topics = append(req.Topics, topic)
		w.request(req)
		want := []partition.StopReplica{{Topic: "t", Partition: 6, LeaderEpoch: partition.EpochNotGiven, Delete: true}}
		switch {
		case version >= 3:
			want[0].LeaderEpoch = 11
		case version >= 1:
			want = append(want, partition.StopReplica{Topic: "t", Partition: 7, LeaderEpoch: partition.EpochNotGiven, Delete: true})
		}
		require.Equal(t, want, o.stop.Partitions, "version %d", version)
	}
}

func TestOtherBrokersAreReachedByTheInterBrokerListener(t *testing.T) {
	cluster := readCluster(t)
	w := newWorld(t, 1, cluster)
	alive := w.d.aliveBrokers(w.cache.Load())
	require.Len(t, alive, 2)
	require.Equal(t, "rack2", alive[2].Rack)
	require.Equal(t, int32(2), alive[2].Endpoint.ID)
	w.d.cfg.InterBrokerListener = "OUT"
	require.Equal(t, partition.Endpoint{ID: 1, Host: "out.example", Port: 19201}, w.d.aliveBrokers(w.cache.Load())[1].Endpoint)
}

// Below inter.broker.protocol.version 3.5 a fetch does not carry its follower's broker epoch, and
// the controller sends a broker only its own. So a leader reads the epochs from ZooKeeper (KIP-903,
// hazard H17).
func TestLeadersLearnTheBrokerEpochsOfRestartedFollowers(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	returned := &aliveBrokersRecorder{}
	w.d.deps.Replicas = returned
	w.applyUpdate(readCluster(t))
	require.Equal(t, int64(partition.None), returned.alive[2].Epoch)
	w.registered[2] = 200
	w.d.RegistrationsChanged()
	require.Equal(t, int64(200), returned.alive[2].Epoch)
	require.Equal(t, "rack2", returned.alive[2].Rack)
	require.Equal(t, int64(partition.None), returned.alive[1].Epoch)
	w.registered[2] = 300
	w.applyUpdate(readCluster(t))
	require.Equal(t, int64(300), returned.alive[2].Epoch)
}

// aliveBrokersRecorder records the calls of SetAliveBrokers.
type aliveBrokersRecorder struct {
	fakeReplicas
	alive map[int32]partition.BrokerInfo
}

func (a *aliveBrokersRecorder) SetAliveBrokers(alive map[int32]partition.BrokerInfo) { a.alive = alive }

func TestASecondResponseToOneRequestIsDropped(t *testing.T) {
	sink := &outcomeSink{t: t, done: make(chan outcome, 2)}
	r := wire.NewRequest(nil, nil, time.Time{}, sink)
	c := &call{Request: r, header: wire.Header{Key: 18}}
	c.respond(kmsg.NewPtrApiVersionsResponse())
	c.respond(kmsg.NewPtrApiVersionsResponse())
	require.Len(t, sink.done, 1)
}

func TestDeleteTopicsLeavesATopicWithoutZnodesToTheController(t *testing.T) {
	w := fakeWorld(t)
	w.admin.deleteTopics = func(names []string) []admin.DeleteResult {
		return []admin.DeleteResult{{Name: names[0], Err: kerr.UnknownTopicOrPartition}}
	}
	w.controller.do = func(req kmsg.Request) kmsg.Response {
		require.Equal(t, []string{"one", "elsewhere", "never"}, req.(*kmsg.DeleteTopicsRequest).TopicNames)
		return &kmsg.DeleteTopicsResponse{Topics: []kmsg.DeleteTopicsResponseTopic{
			{Topic: new("one")}, {Topic: new("elsewhere")}, {Topic: new("never"), ErrorCode: kerr.UnknownTopicOrPartition.Code}}}
	}
	req := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 1, TopicNames: []string{"one", "elsewhere", "never"}}
	var codes []int16
	for _, row := range w.request(req).(*kmsg.DeleteTopicsResponse).Topics {
		codes = append(codes, row.ErrorCode)
	}
	require.Equal(t, []int16{kerr.RequestTimedOut.Code, 0, kerr.UnknownTopicOrPartition.Code}, codes, "this broker still has topic one")
}
