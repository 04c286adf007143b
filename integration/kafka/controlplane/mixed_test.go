package controlplane

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

const timeout = 3 * time.Minute

// mixedCluster is a cluster in which broker 1 is Barnabas and the others are Apache Kafka.
type mixedCluster struct {
	t            *testing.T
	c            *cluster.Cluster
	zk           *zkstate.Client
	admin        *kadm.Client
	recordClient *kgo.Client
}

func startMixed(t *testing.T, ibp string, versions ...string) *mixedCluster {
	for _, v := range versions {
		lane.KafkaJars(t, v)
	}
	zk := zktest.Embedded(t)
	c := cluster.Start(t, zk.Addr(), 1+len(versions), map[string]string{
		"inter.broker.protocol.version": ibp, "zookeeper.session.timeout.ms": "10000", "replica.lag.time.max.ms": "30000",
		"auto.leader.rebalance.enable": "false", "controlled.shutdown.retry.backoff.ms": "500", "file.delete.delay.ms": "500",
		"min.insync.replicas": "1", "log.message.format.version": ibp,
	})
	for i, v := range versions {
		b := c.Brokers[i+1]
		b.Stop(t)
		b.Become(cluster.Kafka(v))
		b.Launch(t)
	}
	for _, b := range c.Brokers {
		b.WaitReady(t)
	}
	return connectMixed(t, c)
}

func connectMixed(t *testing.T, c *cluster.Cluster) *mixedCluster {
	quiet := logrus.New()
	quiet.SetLevel(logrus.PanicLevel)
	client, err := zkstate.Connect(zkstate.Config{Servers: c.ZooKeeper, SessionTimeout: 10 * time.Second, Log: logrus.NewEntry(quiet)})
	require.NoError(t, err)
	t.Cleanup(client.Close)
	kc, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(200*time.Millisecond), kgo.RecordDeliveryTimeout(timeout))
	require.NoError(t, err)
	t.Cleanup(kc.Close)
	return &mixedCluster{t: t, c: c, zk: client, admin: kadm.NewClient(kc), recordClient: kc}
}

func (m *mixedCluster) controller() int32 {
	var id int32
	cluster.Eventually(m.t, timeout, func() (err error) {
		id, err = m.zk.ControllerID(lane.Patience(m.t))
		return err
	}, "a controller")
	return id
}

func (m *mixedCluster) state(topic string, p int32) (zkstate.PartitionState, error) {
	r, err := m.zk.One(lane.Patience(m.t), zkstate.Get(zkstate.PartitionStatePath(topic, p)))
	if err != nil {
		return zkstate.PartitionState{}, err
	}
	return zkstate.DecodePartitionState(r.Data)
}

func (m *mixedCluster) waitISR(topic string, p int32, want ...int32) {
	m.t.Helper()
	cluster.Eventually(m.t, timeout, func() error {
		s, err := m.state(topic, p)
		if err != nil {
			return err
		}
		if got := slices.Sorted(slices.Values(s.ISR)); !slices.Equal(got, want) || !slices.Contains(want, s.Leader) {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}, fmt.Sprintf("ISR of %s-%d %v", topic, p, want))
}

func (m *mixedCluster) write(topic string, p int32, n int) {
	m.t.Helper()
	for i := range n {
		cluster.Produce(m.t, m.recordClient, &kgo.Record{Topic: topic, Partition: p, Value: fmt.Appendf(nil, "%d", i)})
	}
}

// endOffset returns a partition's end offset. It retries, because a Kafka broker that has just
// started may not know the topic yet, and the client caches that response for a while.
func (m *mixedCluster) endOffset(topic string, p int32) (end int64) {
	m.t.Helper()
	cluster.Eventually(m.t, timeout, func() error {
		offsets, err := m.admin.ListEndOffsets(lane.Patience(m.t), topic)
		if err != nil {
			return err
		}
		o, ok := offsets.Lookup(topic, p)
		if !ok {
			return errors.New("the response lacks the partition")
		}
		end = o.Offset
		return o.Err
	}, fmt.Sprintf("the end of %s-%d", topic, p))
	return end
}

func (m *mixedCluster) partitionDirs(broker int, topic string) []string {
	found, err := filepath.Glob(filepath.Join(m.c.Brokers[broker-1].Dir, topic+"-*"))
	require.NoError(m.t, err)
	return slices.DeleteFunc(found, func(dir string) bool {
		info, err := os.Stat(dir)
		return err != nil || !info.IsDir() || strings.HasSuffix(dir, "-delete")
	})
}

// runTopicLifecycle takes a topic from creation to deletion under the current controller.
func (m *mixedCluster) runTopicLifecycle(topic string) {
	t, ctx := m.t, lane.Patience(m.t)
	cluster.CreateTopicOn(t, m.recordClient, topic, [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}})
	for p := range int32(3) {
		m.waitISR(topic, p, 1, 2, 3)
		m.write(topic, p, 20)
	}
	// A broker that leads and follows does a controlled shutdown, and restarts.
	m.c.Brokers[1].Stop(t)
	for p := range int32(3) {
		m.waitISR(topic, p, 1, 3)
		m.write(topic, p, 20)
	}
	m.c.Brokers[1].Start(t)
	m.c.Brokers[1].WaitReady(t)
	for p := range int32(3) {
		m.waitISR(topic, p, 1, 2, 3)
	}
	// Another broker is killed.
	m.c.Brokers[2].Kill(t)
	for p := range int32(3) {
		m.waitISR(topic, p, 1, 2)
		m.write(topic, p, 20)
	}
	m.c.Brokers[2].Start(t)
	m.c.Brokers[2].WaitReady(t)
	for p := range int32(3) {
		m.waitISR(topic, p, 1, 2, 3)
		require.Equal(t, int64(60), m.endOffset(topic, p))
	}
	// Elect the preferred leaders again.
	_, err := m.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
	require.NoError(t, err)
	for p := range int32(3) {
		cluster.Eventually(m.t, timeout, func() error {
			if s, err := m.state(topic, p); err != nil || s.Leader != p+1 {
				return fmt.Errorf("%+v %w", s, err)
			}
			return nil
		}, "preferred leader")
	}
	// Reassign a partition away and back.
	for _, target := range [][]int32{{2, 3}, {3, 1}, {1, 2, 3}} {
		var req kadm.AlterPartitionAssignmentsReq
		req.Assign(topic, 0, target)
		responses, err := m.admin.AlterPartitionAssignments(ctx, req)
		require.NoError(t, err)
		require.NoError(t, responses.Error())
		m.waitISR(topic, 0, slices.Sorted(slices.Values(target))...)
		cluster.Eventually(m.t, timeout, func() error {
			list, err := m.admin.ListPartitionReassignments(ctx, nil)
			if err == nil && len(list) > 0 {
				err = errors.New("still running")
			}
			return err
		}, "reassignment ends")
		for id := 1; id <= 3; id++ {
			cluster.Eventually(m.t, timeout, func() error {
				has := slices.ContainsFunc(m.partitionDirs(id, topic), func(dir string) bool { return strings.HasSuffix(dir, topic+"-0") })
				if has != slices.Contains(target, int32(id)) {
					return fmt.Errorf("broker %d hosts %v", id, m.partitionDirs(id, topic))
				}
				return nil
			}, "replicas on disk")
		}
		m.write(topic, 0, 5)
	}
	// Delete the topic from all brokers.
	deleted, err := m.admin.DeleteTopics(ctx, topic)
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
	cluster.Eventually(m.t, timeout, func() error {
		if _, err := m.zk.One(ctx, zkstate.Exists(zkstate.TopicPath(topic))); !errors.Is(err, zkstate.ErrNoNode) {
			return fmt.Errorf("still there: %w", err)
		}
		return nil
	}, "nodes go")
	for id := 1; id <= 3; id++ {
		cluster.Eventually(m.t, timeout, func() error {
			if left := m.partitionDirs(id, topic); len(left) > 0 {
				return fmt.Errorf("broker %d: %v", id, left)
			}
			return nil
		}, "directories go")
	}
}

func TestMixedClustersWorkUnderEitherController(t *testing.T) {
	for _, c := range lane.Sample(t, []struct {
		ibp      string
		versions []string
	}{
		{"3.9", []string{"3.9.1", "3.9.1"}},
		{"2.8", []string{"3.9.1", "2.8.2"}},
		{"2.4", []string{"2.8.2", "2.4.1"}},
	}, 1) {
		t.Run(c.ibp, func(t *testing.T) {
			m := startMixed(t, c.ibp, c.versions...)
			require.Equal(t, int32(1), m.controller(), "the only broker that stayed up is the controller")
			m.runTopicLifecycle("under-ours")
			require.Equal(t, int32(1), m.controller())

			m.c.Brokers[0].Stop(t)
			require.NotEqual(t, int32(1), m.controller(), "a Kafka broker took over")
			// Start broker 1 only now, or it could win the controller election against a slow JVM.
			m.c.Brokers[0].Start(t)
			m.c.Brokers[0].WaitReady(t)
			m.runTopicLifecycle("under-theirs")
		})
	}
}
