package differential

import (
	"fmt"
	"net"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/internal/storage/record"
)

// stagedBroker is a broker for which the test acts as the controller of one topic. This holds the
// replica in states that last only moments in a real cluster. Broker 2 is a listener that never
// responds.
type stagedBroker struct {
	*side
	t            *testing.T
	silentBroker net.Listener
	topic        string
	topicID      [16]byte
	leaderEpoch  int32
	aloneInISR   bool
	lines        []string
}

// The epoch of the cluster's first controller, and the broker epoch that disables the epoch check.
const firstController, anyBrokerEpoch = 1, -1

func (s *stagedBroker) endpoints() (hosts [2]string, ports [2]int32) {
	for i, addr := range []string{s.Addr, s.silentBroker.Addr().String()} {
		host, port, _ := net.SplitHostPort(addr)
		n, err := strconv.ParseInt(port, 10, 32)
		require.NoError(s.t, err)
		hosts[i], ports[i] = host, int32(n)
	}
	return hosts, ports
}

func (s *stagedBroker) updateMetadata(leader int32, replicas, isr []int32) {
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.Version, req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = 7, 1, firstController, anyBrokerEpoch
	hosts, ports := s.endpoints()
	for i := range hosts {
		at := kmsg.UpdateMetadataRequestLiveBrokerEndpoint{Host: hosts[i], Port: ports[i], ListenerName: "PLAINTEXT"}
		req.LiveBrokers = append(req.LiveBrokers, kmsg.UpdateMetadataRequestLiveBroker{ID: int32(i + 1), Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{at}})
	}
	req.TopicStates = []kmsg.UpdateMetadataRequestTopicState{{Topic: s.topic, TopicID: s.topicID, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{
		ControllerEpoch: firstController, Leader: leader, LeaderEpoch: s.leaderEpoch, ISR: isr, ZKVersion: s.leaderEpoch, Replicas: replicas,
	}}}}
	require.Zero(s.t, do[*kmsg.UpdateMetadataResponse](s.t, s.side, req).ErrorCode)
}

// elect starts a new leader epoch for the partition, whose replicas are brokers 1 and 2.
func (s *stagedBroker) elect(leader int32, isr ...int32) {
	s.leaderEpoch, s.aloneInISR = s.leaderEpoch+1, leader == 1 && len(isr) == 1
	req := kmsg.NewPtrLeaderAndISRRequest()
	req.Version, req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = 6, 1, firstController, anyBrokerEpoch
	if hosts, ports := s.endpoints(); leader > 0 {
		req.LiveLeaders = []kmsg.LeaderAndISRRequestLiveLeader{{BrokerID: leader, Host: hosts[leader-1], Port: ports[leader-1]}}
	}
	req.TopicStates = []kmsg.LeaderAndISRRequestTopicState{{Topic: s.topic, TopicID: s.topicID, PartitionStates: []kmsg.LeaderAndISRRequestTopicPartition{{
		ControllerEpoch: firstController, Leader: leader, LeaderEpoch: s.leaderEpoch, ISR: isr, ZKVersion: s.leaderEpoch, Replicas: []int32{1, 2}, IsNew: s.leaderEpoch == 2,
	}}}}
	s.updateMetadata(leader, []int32{1, 2}, isr)
	resp := do[*kmsg.LeaderAndISRResponse](s.t, s.side, req)
	require.Zero(s.t, resp.ErrorCode)
	require.Zero(s.t, resp.Topics[0].Partitions[0].ErrorCode)
}

func (s *stagedBroker) stopReplica(remove bool) {
	req := kmsg.NewPtrStopReplicaRequest()
	req.Version, req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = 3, 1, firstController, anyBrokerEpoch
	s.leaderEpoch++
	req.Topics = []kmsg.StopReplicaRequestTopic{{Topic: s.topic, PartitionStates: []kmsg.StopReplicaRequestTopicPartitionState{{LeaderEpoch: s.leaderEpoch, Delete: remove}}}}
	resp := do[*kmsg.StopReplicaResponse](s.t, s.side, req)
	require.Zero(s.t, resp.ErrorCode)
	require.Zero(s.t, resp.Partitions[0].ErrorCode)
}

func (s *stagedBroker) note(format string, args ...any) {
	s.lines = append(s.lines, fmt.Sprintf(format, args...))
}

// noteProduce tries to append five records, which succeeds only in states where the broker is the
// leader.
func (s *stagedBroker) noteProduce(state string) {
	b := record.NewBuilder(record.BuilderOptions{})
	for range 5 {
		b.Append(1000, nil, []byte("v"))
	}
	batch, err := b.Build()
	require.NoError(s.t, err)
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis = 9, 1, int32(patience.Milliseconds())
	if s.aloneInISR {
		req.Acks = -1 // use acks=all, because Barnabas raises the high watermark only after a flush
	}
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: s.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	p := do[*kmsg.ProduceResponse](s.t, s.side, req).Topics[0].Partitions[0]
	s.note("%s: Produce: error %d, offset %d", state, p.ErrorCode, p.BaseOffset)
}

func (s *stagedBroker) fetch(state string, version int16, replica, epoch, lastEpoch int32, offset int64) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.CurrentLeaderEpoch, p.LastFetchedEpoch, p.PartitionMaxBytes = offset, epoch, lastEpoch, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.MaxBytes, req.SessionEpoch = version, replica, 1<<20, -1
	if version >= 15 {
		req.ReplicaState.ID = replica
	}
	req.Topics = []kmsg.FetchRequestTopic{{Topic: s.topic, TopicID: s.topicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	got := do[*kmsg.FetchResponse](s.t, s.side, req).Topics[0].Partitions[0]
	s.note("%s: Fetch v%d by %d in epoch %d after epoch %d at %d: error %d, high watermark %d, %d bytes, diverging at %d",
		state, version, replica, epoch, lastEpoch, offset, got.ErrorCode, got.HighWatermark, len(got.RecordBatches), got.DivergingEpoch.EndOffset)
}

func (s *stagedBroker) listOffset(state string, version int16, replica, epoch int32, timestamp int64) {
	p := kmsg.ListOffsetsRequestTopicPartition{CurrentLeaderEpoch: epoch, Timestamp: timestamp}
	req := &kmsg.ListOffsetsRequest{Version: version, ReplicaID: replica, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: s.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}}
	got := do[*kmsg.ListOffsetsResponse](s.t, s.side, req).Topics[0].Partitions[0]
	s.note("%s: ListOffsets v%d by %d in epoch %d for %d: error %d, offset %d", state, version, replica, epoch, timestamp, got.ErrorCode, got.Offset)
}

// probe sends every request that reads a partition, in three roles: a consumer, the debugging
// consumer, and a broker that is not a replica. It then sends the requests that write.
func (s *stagedBroker) probe(state string) {
	for _, replica := range []int32{-1, -2, 3} {
		for _, version := range []int16{10, 11, 16} {
			// Offset 7 is above the high watermark while the ISR has two members.
			for _, offset := range []int64{-1, 0, 7, 1000} {
				s.fetch(state, version, replica, -1, -1, offset)
			}
		}
		s.fetch(state, 12, replica, s.leaderEpoch, 2, 1000)
		for _, timestamp := range []int64{-3, -2, -1, 1000, 2000} {
			s.listOffset(state, 7, replica, -1, timestamp)
		}
		s.listOffset(state, 4, replica, -1, -1)
	}
	for epoch := s.leaderEpoch - 1; epoch <= s.leaderEpoch+1; epoch++ {
		s.fetch(state, 10, -1, epoch, -1, 0)
		s.fetch(state, 12, -1, epoch, -1, 1000)
		s.listOffset(state, 7, -1, epoch, -1)
		p := kmsg.OffsetForLeaderEpochRequestTopicPartition{CurrentLeaderEpoch: epoch, LeaderEpoch: 2}
		got := do[*kmsg.OffsetForLeaderEpochResponse](s.t, s.side, &kmsg.OffsetForLeaderEpochRequest{
			Version: 4, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: s.topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p}}},
		}).Topics[0].Partitions[0]
		s.note("%s: OffsetForLeaderEpoch in epoch %d: error %d, end %d", state, epoch, got.ErrorCode, got.EndOffset)
	}
	s.note("%s: DescribeProducers: error %d", state, do[*kmsg.DescribeProducersResponse](s.t, s.side, &kmsg.DescribeProducersRequest{
		Topics: []kmsg.DescribeProducersRequestTopic{{Topic: s.topic, Partitions: []int32{0}}},
	}).Topics[0].Partitions[0].ErrorCode)
	s.note("%s: DeleteRecords: error %d", state, do[*kmsg.DeleteRecordsResponse](s.t, s.side, &kmsg.DeleteRecordsRequest{
		Version: 2, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: s.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1000}}}},
	}).Topics[0].Partitions[0].ErrorCode)
	s.noteProduce(state)
}

func playReplicaStates(t *testing.T, name string, program cluster.Program) []string {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer other.Close()
	patient := map[string]string{"barnabas.broker.failure.timeout.ms": "0", "replica.lag.time.max.ms": "3600000"}
	s := &stagedBroker{side: startSide(t, name, program, patient), t: t, silentBroker: other, topic: "staged", topicID: [16]byte{1, 2, 3}, leaderEpoch: 1}
	defer s.Kill(t)
	// Wait for the real controller's first UpdateMetadata. If it came later, it would replace the
	// list of brokers that the test sends.
	cluster.Eventually(t, patience, func() bool {
		return do[*kmsg.MetadataResponse](t, s.side, &kmsg.MetadataRequest{Version: 1}).ControllerID == 1
	}, name+" has no controller")
	s.probe("unknown")
	s.updateMetadata(2, []int32{2}, []int32{2})
	s.probe("no replica")
	s.updateMetadata(1, []int32{1, 2}, []int32{1, 2})
	s.probe("before LeaderAndIsr")
	s.elect(2, 2)
	s.probe("empty follower")
	s.elect(1, 1)
	s.probe("only ISR member")
	s.elect(1, 1, 2)
	s.noteProduce("leader")
	s.probe("leader with a lagging follower")
	s.elect(2, 1, 2)
	s.probe("follower")
	s.elect(1, 1, 2)
	s.probe("new leader with a lagging high watermark")
	s.elect(-1, 2)
	s.probe("no leader")
	s.stopReplica(false)
	s.probe("stopped")
	s.stopReplica(true)
	s.probe("removed")
	s.updateMetadata(-2, []int32{1, 2}, []int32{2})
	s.probe("deleted")
	return s.lines
}

func TestErrorCodesMatchKafkaInEveryReplicaState(t *testing.T) {
	want, got := playReplicaStates(t, "Kafka", cluster.Kafka("3.9.1")), playReplicaStates(t, "Barnabas", cluster.Barnabas)
	require.Len(t, got, len(want))
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("\nKafka:    %s\nBarnabas: %s", want[i], got[i])
		}
	}
	t.Logf("%d responses compared", len(want))
}
