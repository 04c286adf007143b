package interop

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// coordinatorCluster has brokers of two or three kinds, and internal topics of one partition each.
// The coordinators move from each broker to the next.
type coordinatorCluster struct {
	t     *testing.T
	c     *cluster.Cluster
	admin *kadm.Client
}

// startCoordinatorCluster starts one broker of each program, the first as controller.
func startCoordinatorCluster(t *testing.T, ibp string, programs ...cluster.Program) *coordinatorCluster {
	t.Helper()
	all := strconv.Itoa(len(programs))
	r := &coordinatorCluster{t: t}
	r.c = cluster.StartMixed(t, zktest.Real(t).Addr(), programs, map[string]string{
		"inter.broker.protocol.version": ibp, "min.insync.replicas": "1", "default.replication.factor": all, "replica.lag.time.max.ms": "30000",
		// On a busy machine a starting Kafka broker can stall for seconds, and exits if its session expires.
		"zookeeper.session.timeout.ms": "12000", "zookeeper.connection.timeout.ms": "60000",
		"transaction.state.log.num.partitions": "1", "transaction.state.log.replication.factor": all, "transaction.state.log.min.isr": "1",
		"offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": all, "group.initial.rebalance.delay.ms": "100",
		"auto.leader.rebalance.enable": "false", "controlled.shutdown.retry.backoff.ms": "500",
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(r.c.Seeds()...), kgo.MetadataMinAge(50*time.Millisecond), kgo.AlwaysRetryEOF())
	require.NoError(t, err)
	t.Cleanup(client.Close)
	r.admin = kadm.NewClient(client)
	return r
}

func (r *coordinatorCluster) nextBroker(b *cluster.Broker) *cluster.Broker {
	return r.c.Brokers[b.ID%len(r.c.Brokers)]
}

// FindCoordinator's key types.
const (
	groupKeyType       int8 = 0
	transactionKeyType int8 = 1
)

// coordinator returns the coordinator that every running broker names, or nil while they disagree.
// A broker names the previous coordinator until it learns of an election. A test that trusted one
// such broker would move the coordinator twice.
func (r *coordinatorCluster) coordinator(of int8, key string) *cluster.Broker {
	r.t.Helper()
	named := map[int]bool{}
	for _, b := range r.c.Brokers {
		if b.Running() {
			named[r.findCoordinatorAt(b, of, key)] = true
		}
	}
	if len(named) != 1 {
		return nil
	}
	for _, b := range r.c.Brokers {
		if named[b.ID] {
			return b
		}
	}
	return nil
}

// findCoordinatorAt asks one broker for a coordinator; 0 if it names none.
func (r *coordinatorCluster) findCoordinatorAt(b *cluster.Broker, of int8, key string) int {
	r.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	require.NoError(r.t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(r.t.Context(), 5*time.Second)
	defer cancel()
	req := kmsg.NewPtrFindCoordinatorRequest()
	// Set both fields: FindCoordinator has one key before version 4, and a list of keys from then
	// on.
	req.CoordinatorType, req.CoordinatorKey, req.CoordinatorKeys = of, key, []string{key}
	response, err := client.SeedBrokers()[0].Request(ctx, req)
	if err != nil {
		return 0
	}
	resp := response.(*kmsg.FindCoordinatorResponse)
	for _, found := range resp.Coordinators {
		resp.ErrorCode, resp.NodeID = found.ErrorCode, found.NodeID
	}
	if resp.ErrorCode != 0 {
		return 0
	}
	return int(resp.NodeID)
}

// awaitCoordinator waits until all brokers name the same coordinator.
func (r *coordinatorCluster) awaitCoordinator(of int8, key string) (b *cluster.Broker) {
	r.t.Helper()
	require.Eventually(r.t, func() bool {
		b = r.coordinator(of, key)
		return b != nil
	}, patience, 50*time.Millisecond, "there is a coordinator")
	return b
}

// awaitOtherCoordinator waits until all brokers name the same coordinator, other than the given
// one.
func (r *coordinatorCluster) awaitOtherCoordinator(of int8, key string, than *cluster.Broker) {
	r.t.Helper()
	require.Eventually(r.t, func() bool {
		b := r.coordinator(of, key)
		return b != nil && b != than
	}, patience, 50*time.Millisecond, "another than broker %d takes over", than.ID)
}

// makeCoordinator makes a broker the leader of an internal topic's only partition, and waits until
// all brokers name it as the coordinator.
func (r *coordinatorCluster) makeCoordinator(to *cluster.Broker, of int8, key string) {
	r.t.Helper()
	topic := "__consumer_offsets"
	if of == transactionKeyType {
		topic = "__transaction_state"
	}
	replicas := []int32{int32(to.ID)}
	for b := r.nextBroker(to); b != to; b = r.nextBroker(b) {
		replicas = append(replicas, int32(b.ID))
	}
	var order kadm.AlterPartitionAssignmentsReq
	order.Assign(topic, 0, replicas)
	_, err := r.admin.AlterPartitionAssignments(lane.Patience(r.t), order)
	require.NoError(r.t, err)
	var only kadm.TopicsSet
	only.Add(topic, 0)
	require.Eventually(r.t, func() bool {
		ctx, cancel := context.WithTimeout(r.t.Context(), 5*time.Second)
		defer cancel()
		_, _ = r.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, only)
		return r.coordinator(of, key) == to
	}, patience, 100*time.Millisecond, "broker %d becomes coordinator", to.ID)
}

// coordinatorMixes are clusters of two or three kinds of broker; the first broker is the
// controller. No broker may stop in a cluster marked calm (see mixes). Some run only with
// lane.All.
var coordinatorMixes = []struct {
	name     string
	versions []string
	ibp      string
	programs []cluster.Program
	calm     bool
	left     bool
}{
	{"3.9.1 leads barnabas", []string{"3.9.1"}, "3.9", []cluster.Program{cluster.Kafka("3.9.1"), cluster.Barnabas}, false, false},
	{"barnabas leads 3.9.1", []string{"3.9.1"}, "3.9", []cluster.Program{cluster.Barnabas, cluster.Kafka("3.9.1")}, false, false},
	{"2.8.2 leads barnabas", []string{"2.8.2"}, "2.8", []cluster.Program{cluster.Kafka("2.8.2"), cluster.Barnabas}, false, false},
	{"barnabas leads 2.8.2", []string{"2.8.2"}, "2.8", []cluster.Program{cluster.Barnabas, cluster.Kafka("2.8.2")}, false, false},
	{"2.4.1 leads barnabas", []string{"2.4.1"}, "2.4", []cluster.Program{cluster.Kafka("2.4.1"), cluster.Barnabas}, false, false},
	{"barnabas leads 2.4.1", []string{"2.4.1"}, "2.4", []cluster.Program{cluster.Barnabas, cluster.Kafka("2.4.1")}, false, false},

	{"2.8.2 leads barnabas and 3.9.1", []string{"2.8.2", "3.9.1"}, "2.8", []cluster.Program{cluster.Kafka("2.8.2"), cluster.Barnabas, cluster.Kafka("3.9.1")}, true, false},
	{"3.9.1 leads barnabas and 2.8.2", []string{"2.8.2", "3.9.1"}, "2.8", []cluster.Program{cluster.Kafka("3.9.1"), cluster.Barnabas, cluster.Kafka("2.8.2")}, true, true},
	{"barnabas leads 2.8.2 and 3.9.1", []string{"2.8.2", "3.9.1"}, "2.8", []cluster.Program{cluster.Barnabas, cluster.Kafka("2.8.2"), cluster.Kafka("3.9.1")}, true, true},
	{"2.4.1 leads barnabas and 3.9.1", []string{"2.4.1", "3.9.1"}, "2.4", []cluster.Program{cluster.Kafka("2.4.1"), cluster.Barnabas, cluster.Kafka("3.9.1")}, false, true},
	{"3.9.1 leads barnabas and 2.4.1", []string{"2.4.1", "3.9.1"}, "2.4", []cluster.Program{cluster.Kafka("3.9.1"), cluster.Barnabas, cluster.Kafka("2.4.1")}, false, true},
	{"barnabas leads 2.4.1 and 3.9.1", []string{"2.4.1", "3.9.1"}, "2.4", []cluster.Program{cluster.Barnabas, cluster.Kafka("2.4.1"), cluster.Kafka("3.9.1")}, false, true},
	{"2.4.1 leads barnabas and 2.8.2", []string{"2.4.1", "2.8.2"}, "2.4", []cluster.Program{cluster.Kafka("2.4.1"), cluster.Barnabas, cluster.Kafka("2.8.2")}, false, true},
	{"2.8.2 leads barnabas and 2.4.1", []string{"2.4.1", "2.8.2"}, "2.4", []cluster.Program{cluster.Kafka("2.8.2"), cluster.Barnabas, cluster.Kafka("2.4.1")}, false, true},
	{"barnabas leads 2.4.1 and 2.8.2", []string{"2.4.1", "2.8.2"}, "2.4", []cluster.Program{cluster.Barnabas, cluster.Kafka("2.4.1"), cluster.Kafka("2.8.2")}, false, true},
}

// Group and transaction coordinators move between Kafka and Barnabas, under either controller: by
// an election during open transactions, by a kill after a transaction is decided, and by a stop.
// Each new coordinator continues from the other's records. Members stay in the group and keep their
// commits, and no transaction is partial, left open, or ended by a zombie.
func TestCoordinatorsMoveBetweenKafkaAndBarnabas(t *testing.T) {
	t.Parallel()
	for i, mix := range coordinatorMixes {
		if !lane.Include(t, !mix.left && mixInTurn(i, 3)) {
			continue
		}
		t.Run(mix.name, func(t *testing.T) {
			t.Parallel()
			for _, v := range mix.versions {
				lane.KafkaJars(t, v)
			}
			r := startCoordinatorCluster(t, mix.ibp, mix.programs...)
			g := newMovingGroup(r)
			g.moveCoordinatorToEach()
			m := newMovingProducer(r)
			m.moveDuringOpenTransactions()
			m.checkFencedAfterMove()
			if !mix.calm {
				m.killCoordinatorsAfterEndTxn()
			}
			m.verify()
			g.requireSameMembers()
			if !mix.calm {
				g.stopEachCoordinator()
			}
			g.finish()
		})
	}
}
