package logs

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// scenario is two brokers. Each step ends when its outcome is visible, so that the events do not
// depend on the speed of the machine.
type scenario struct {
	*testing.T
	cluster  *cluster.Cluster
	one, two *cluster.Broker
	zk       *zkstate.Client
}

// runScenario returns the log of each broker.
func runScenario(t *testing.T, program cluster.Program) []string {
	zookeeper := zktest.Embedded(t, "maxSessionTimeout=300000").Addr()
	c := cluster.StartMixed(t, zookeeper, []cluster.Program{program, program}, map[string]string{
		// The timeout is so long that a registration ends only when the test ends it.
		"zookeeper.session.timeout.ms": "300000",
		// Disable broker failure detection, whose log lines depend on how long each step takes.
		"barnabas.broker.failure.timeout.ms":   "0",
		"replica.lag.time.max.ms":              "15000",
		"controlled.shutdown.retry.backoff.ms": "100",
		"auto.leader.rebalance.enable":         "false",
		"group.initial.rebalance.delay.ms":     "0",
		"group.min.session.timeout.ms":         "1000",
		"offsets.topic.num.partitions":         "1",
		"log.retention.check.interval.ms":      "500",
	})
	s := scenario{t, c, c.Brokers[0], c.Brokers[1], cluster.ConnectZooKeeper(t, zookeeper)}

	s.create("orders", []int32{1, 2}, "unclean.leader.election.enable=true")
	s.create("clicks", []int32{1}, "segment.bytes=1024")
	s.create("__consumer_offsets", []int32{1}, "cleanup.policy=compact")
	s.produce("orders", 1)
	s.rollAndDeleteSegment()
	s.rebalance()
	s.shrinkAndExpandISR()
	s.electUncleanly()
	s.reassign()
	s.one.Stop(t)
	s.awaitLine(s.two, "Broker 1 is down after", "deleted brokers: 1")
	s.two.Stop(t)
	return []string{wholeLog(s.one), wholeLog(s.two)}
}

func wholeLog(b *cluster.Broker) string { return b.LogTail(1 << 30) }

const patience = 3 * time.Minute

// awaitLine waits until the broker has logged one of the phrases: Barnabas's or Kafka's.
func (s scenario) awaitLine(b *cluster.Broker, phrases ...string) {
	s.Helper()
	cluster.Eventually(s, patience, func() bool {
		log := wholeLog(b)
		for _, phrase := range phrases {
			if strings.Contains(log, phrase) {
				return true
			}
		}
		return false
	}, phrases[0])
}

func (s scenario) client(b *cluster.Broker, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.Addr), kgo.RequestTimeoutOverhead(time.Minute))...)
	require.NoError(s, err)
	return client
}

func (s scenario) request(b *cluster.Broker, req kmsg.Request) kmsg.Response {
	s.Helper()
	versions := kversion.Stable()
	// Up to version 3, a member joins with one request, without MEMBER_ID_REQUIRED.
	versions.SetMaxKeyVersion(kmsg.JoinGroup.Int16(), 3)
	client := s.client(b, kgo.MaxVersions(versions))
	defer client.Close()
	resp, err := client.SeedBrokers()[0].Request(lane.Patience(s), req)
	require.NoError(s, err)
	return resp
}

func (s scenario) create(name string, replicas []int32, config string) {
	client := s.client(s.one)
	defer client.Close()
	cluster.CreateTopicOn(s, client.SeedBrokers()[0], name, [][]int32{replicas}, config)
	s.cluster.WaitWhole(s, name, 1, len(replicas))
}

// produce writes batches of one record. Each batch is larger than half a segment of the topic
// "clicks".
func (s scenario) produce(topic string, batches int) {
	client := s.client(s.one, kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProduceRequestTimeout(time.Minute))
	defer client.Close()
	for range batches {
		cluster.Produce(s, client, &kgo.Record{Topic: topic, Value: make([]byte, 600)})
	}
}

func (s scenario) rollAndDeleteSegment() {
	s.produce("clicks", 2)
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "clicks", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}}}
	require.NoError(s, kerr.ErrorForCode(s.request(s.one, req).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode))
	s.awaitLine(s.one, "Deleting segment")
}

// rebalance lets a member join a group and send no heartbeat.
func (s scenario) rebalance() {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group, req.ProtocolType, req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = "billing", "example", 2000, 300000
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	cluster.Eventually(s, patience, func() bool { return s.request(s.one, req).(*kmsg.JoinGroupResponse).ErrorCode == 0 }, "the coordinator")
	s.awaitLine(s.one, "is now empty")
}

func (s scenario) awaitLeaderAndISRSize(leader int32, inSync int) {
	s.Helper()
	cluster.Eventually(s, patience, func() bool {
		node, err := s.zk.One(lane.Patience(s), zkstate.Get(zkstate.PartitionStatePath("orders", 0)))
		require.NoError(s, err)
		state, err := zkstate.DecodePartitionState(node.Data)
		require.NoError(s, err)
		return state.Leader == leader && len(state.ISR) == inSync
	}, "the leader and ISR of orders-0")
}

func (s scenario) shrinkAndExpandISR() {
	s.two.Pause(s)
	s.produce("orders", 1) // acknowledged when the ISR has shrunk
	s.awaitLeaderAndISRSize(1, 1)
	s.two.Resume(s)
	s.awaitLine(s.one, "ISR updated to 1,2")
	s.cluster.WaitWhole(s, "orders", 1, 2)
}

// electUncleanly makes broker 2 the leader without two records that broker 1 has.
func (s scenario) electUncleanly() {
	s.two.Kill(s)
	// Delete the registration, as session expiry would, to avoid the wait.
	if _, err := s.zk.One(lane.Patience(s), zkstate.Delete(zkstate.BrokerIDPath(2), -1)); err != nil {
		require.ErrorIs(s, err, zkstate.ErrNoNode)
	}
	s.awaitLine(s.one, "orders-0 (leader epoch 1 from", "starts at leader epoch 1")
	s.produce("orders", 2)
	s.one.Stop(s)

	s.two.Start(s)
	s.two.WaitReady(s)
	s.awaitLeaderAndISRSize(2, 1)
	s.one.Start(s)
	s.cluster.WaitTogether(s)
	s.awaitLine(s.two, "ISR updated to 2,1", "ISR updated to 1,2")
	s.cluster.WaitWhole(s, "orders", 1, 2)
	s.cluster.WaitWhole(s, "clicks", 1, 1)
	s.awaitLine(s.one, "loaded groups: 1", "group coordinator for partition 0 in epoch 2")
}

// reassign moves clicks-0 from broker 1 to broker 2.
func (s scenario) reassign() {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "clicks", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{2}}}}}
	resp := s.request(s.two, req).(*kmsg.AlterPartitionAssignmentsResponse)
	require.NoError(s, kerr.ErrorForCode(resp.ErrorCode))
	require.NoError(s, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
	cluster.Eventually(s, patience, func() bool {
		resp := s.request(s.two, kmsg.NewPtrListPartitionReassignmentsRequest()).(*kmsg.ListPartitionReassignmentsResponse)
		return resp.ErrorCode == 0 && len(resp.Topics) == 0
	}, "the reassignment")
	s.awaitLine(s.one, "Deleted the replica", "is scheduled for deletion")
}
