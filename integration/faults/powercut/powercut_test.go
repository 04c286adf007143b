package powercut

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) {
	if lane.IsLong() {
		goleak.VerifyTestMain(m)
	}
	lane.LongSuite(m)
}

const (
	topic          = "orders"
	kafka          = "3.9.1"
	diskBytes      = 512 << 20
	recordsPerStep = 200 // records produced at a time
)

var settings = map[string]string{
	"min.insync.replicas": "1", "auto.create.topics.enable": "false", "auto.leader.rebalance.enable": "false", "offsets.topic.num.partitions": "1",
	"replica.lag.time.max.ms": "120000", "controller.socket.timeout.ms": "120000", "replica.socket.timeout.ms": "120000",
	"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INSIDE:PLAINTEXT", "inter.broker.listener.name": "INSIDE",
}

// neverFlushes makes Barnabas rely on replication alone, as Kafka does.
var neverFlushes = map[string]string{"barnabas.flush.policy": "kafka"}

const patience = 5 * time.Minute

// testCluster is three brokers that reach each other through proxies, and the acknowledged records
// of one partition. One broker is on a disk whose power can be cut.
type testCluster struct {
	*cluster.Cluster
	t        *testing.T
	registry *cluster.Registry
	proxies  map[int]*requestHolder
	disk     *lane.Disk
	victim   *cluster.Broker // the broker whose disk loses power
	acked    []string
}

// newTestCluster starts the brokers, the first as the controller, and makes a topic of one
// partition.
func newTestCluster(t *testing.T, programs [3]cluster.Program, victim int, replicas []int32, more map[string]string) *testCluster {
	s := &testCluster{t: t, proxies: map[int]*requestHolder{}, disk: lane.NewDisk(t, diskBytes)}
	s.Cluster = cluster.Prepare(t, zktest.Embedded(t).Addr(), 3, settings, func(id int) map[string]string {
		inside := cluster.FreeAddr(t)
		s.proxies[id] = newRequestHolder()
		proxy := cluster.StartProxy(t, cluster.AnyPort, inside, s.proxies[id].serve)
		own := map[string]string{"listeners": "PLAINTEXT://${addr},INSIDE://" + inside, "advertised.listeners": "PLAINTEXT://${addr},INSIDE://" + proxy.Addr}
		if id == victim {
			own["log.dirs"] = filepath.Join(s.disk.Dir, "logs")
		}
		return own
	})
	s.victim, s.registry = s.broker(victim), cluster.OpenRegistry(t, s.ZooKeeper)
	for i, b := range s.Brokers {
		for name, value := range more {
			b.Set(name, value)
		}
		b.Become(programs[i])
		b.Launch(t)
		if i == 0 {
			b.WaitReady(t)
		}
	}
	s.WaitTogether(t)
	cluster.CreateTopicOn(t, s.Cluster, topic, [][]int32{replicas})
	s.WaitWhole(t, topic, 1, len(replicas))
	s.writeOrders(1)
	s.disk.Sync() // make the partition's files durable, as those of an old partition are
	return s
}

func (s *testCluster) broker(id int) *cluster.Broker { return s.Brokers[id-1] }

// awaitISR waits for an ISR in ZooKeeper, since the brokers' metadata may be stale.
func (s *testCluster) awaitISR(isr ...int32) {
	s.t.Helper()
	cluster.Eventually(s.t, patience, func() bool { return slices.Equal(s.registry.ISR(s.t, topic, 0), isr) }, "ISR %v", isr)
}

// writeOrders writes n records with acks=all.
func (s *testCluster) writeOrders(n int) {
	s.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Seeds()...), kgo.DefaultProduceTopic(topic), kgo.RequiredAcks(kgo.AllISRAcks()))
	require.NoError(s.t, err)
	defer client.Close()
	var batch []*kgo.Record
	for i := range n {
		batch = append(batch, kgo.StringRecord(fmt.Sprintf("order %d", len(s.acked)+i)))
	}
	cluster.Produce(s.t, client, batch...)
	for _, r := range batch {
		s.acked = append(s.acked, string(r.Value))
	}
}

// cutPower cuts the victim's power, remounts its disk and waits until its registration is gone. It
// does not restart the broker.
func (s *testCluster) cutPower() {
	s.t.Helper()
	s.victim.Pause(s.t)
	s.disk.CutPower()
	s.victim.Kill(s.t)
	s.disk.Restore()
	// Apache Kafka does not start while its old registration exists
	s.registry.AwaitGone(s.t, s.victim)
}

// lost returns the acknowledged records that a consumer of the whole partition does not receive.
func (s *testCluster) lost() (lost []string) {
	s.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Seeds()...), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	require.NoError(s.t, err)
	defer client.Close()
	ctx := lane.Patience(s.t)
	end, _ := history.Offsets(s.t, kadm.NewClient(client).ListEndOffsets, topic).Lookup(topic, 0)
	there := map[string]bool{}
	for n := int64(0); n < end.Offset; {
		fetched := client.PollFetches(ctx)
		require.NoError(s.t, fetched.Err0())
		fetched.EachRecord(func(r *kgo.Record) { there[string(r.Value)], n = true, r.Offset+1 })
	}
	for _, r := range s.acked {
		if !there[r] {
			lost = append(lost, r)
		}
	}
	s.t.Logf("%d records acknowledged, %d lost", len(s.acked), len(lost))
	return lost
}

// All followers stop, and the last in-sync replica acknowledges more records and loses power. After
// its restart it leads and the others follow. KIP-966 calls this the last replica standing.
func TestPowerLossOfTheLastISRMember(t *testing.T) {
	for _, tc := range []struct {
		name    string
		program cluster.Program
		more    map[string]string
		loses   bool
	}{{"Barnabas", cluster.Barnabas, nil, false}, {"Barnabas that never flushes", cluster.Barnabas, neverFlushes,
		true}, {kafka, cluster.Kafka(kafka), nil, true}} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newTestCluster(t, [3]cluster.Program{tc.program, tc.program, tc.program}, 1, []int32{1, 2, 3}, tc.more)
			s.writeOrders(recordsPerStep) // these records reach all three replicas
			s.broker(2).Stop(t)
			s.broker(3).Stop(t)
			s.awaitISR(1)
			s.writeOrders(recordsPerStep) // these records reach only the last in-sync replica
			s.cutPower()
			for _, b := range s.Brokers {
				b.Start(t)
				b.WaitReady(t)
			}
			s.WaitWhole(t, topic, 1, 3)
			assert.Equal(t, tc.loses, len(s.lost()) > 0)
		})
	}
}

// A follower has caught up, and the leader's AlterPartition that adds it to the ISR is delayed.
// Meanwhile the follower loses power and restarts without its records, and the leader dies before
// the follower has fetched them again. If the stale request were applied, the follower would lead
// without them. KIP-903 describes this for KRaft.
func TestDelayedISRExpansionOfAFollowerThatLostPowerLosesNoRecords(t *testing.T) {
	for _, tc := range []struct {
		name                         string
		controller, leader, follower cluster.Program
		more                         map[string]string
		isr                          []int32 // the expected ISR just before the leader dies
	}{
		{"Barnabas", cluster.Barnabas, cluster.Barnabas, cluster.Barnabas, nil, []int32{2}},
		{"Barnabas that never flushes", cluster.Barnabas, cluster.Barnabas, cluster.Barnabas, neverFlushes, []int32{2}},
		{"Barnabas with a follower of " + kafka, cluster.Barnabas, cluster.Barnabas, cluster.Kafka(kafka), nil, []int32{2}},
		// Kafka's controller adds the follower, and the leader removes it again at once.
		{"Barnabas under " + kafka, cluster.Kafka(kafka), cluster.Barnabas, cluster.Barnabas, neverFlushes, []int32{2}},
		{kafka, cluster.Kafka(kafka), cluster.Kafka(kafka), cluster.Kafka(kafka), nil, []int32{2, 3}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newTestCluster(t, [3]cluster.Program{tc.controller, tc.leader, tc.follower}, 3, []int32{2, 3}, tc.more)
			leader, follower := s.broker(2), s.victim
			follower.Stop(t)
			s.awaitISR(2)
			s.writeOrders(recordsPerStep)
			s.proxies[1].hold(kmsg.AlterPartition)
			follower.Launch(t)
			s.proxies[1].await(t, kmsg.AlterPartition)
			s.proxies[2].hold(kmsg.Fetch)
			s.cutPower()
			follower.Start(t)
			follower.WaitReady(t)
			s.proxies[2].await(t, kmsg.Fetch)
			s.proxies[1].release(kmsg.AlterPartition)
			s.proxies[1].awaitResponse(t, kmsg.AlterPartition)
			s.awaitISR(tc.isr...)
			leader.Kill(t)
			s.registry.AwaitGone(t, leader)
			leader.Start(t)
			leader.WaitReady(t)
			s.proxies[2].release(kmsg.Fetch)
			s.WaitWhole(t, topic, 1, 2)
			assert.Equal(t, len(tc.isr) > 1, len(s.lost()) > 0)
		})
	}
}
