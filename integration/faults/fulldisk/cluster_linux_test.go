package fulldisk

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/extension"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

const (
	patience  = 3 * time.Minute
	freeBytes = 32 << 20 // what a small volume has left at the start
)

var fileSystems = []string{"ext4", "xfs"}

// smallVolume mounts a volume that has about freeBytes left.
func smallVolume(t *testing.T, fileSystem string) string {
	if fileSystem == "ext4" {
		return lane.NewDisk(t, freeBytes+8<<20).Dir
	}
	dir := lane.NewXFSDisk(t, 300<<20).Dir
	var st unix.Statfs_t
	require.NoError(t, unix.Statfs(dir, &st))
	f, err := os.Create(filepath.Join(dir, "other"))
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, unix.Fallocate(int(f.Fd()), 0, 0, int64(st.Bavail)*int64(st.Frsize)-freeBytes))
	return dir
}

type testCluster struct {
	*testing.T
	*cluster.Cluster
	small  []*cluster.Broker // the brokers on small volumes
	client *kgo.Client
	store  string
	sent   uint64
	acked  map[string][]uint64 // the numbers of the acknowledged records, by topic
}

// start starts brokers, the first of them on small volumes. Partition i of topic "alone" is on broker
// i+1 only.
func start(t *testing.T, fileSystem string, brokers, small int, tiered bool) *testCluster {
	w := &testCluster{T: t, store: filepath.Join(t.TempDir(), "store"), acked: map[string][]uint64{}}
	// No remedy may wait for these three.
	configs := map[string]string{
		"log.retention.check.interval.ms": "3600000", "log.segment.delete.delay.ms": "3600000", "replica.lag.time.max.ms": "3600000",
		"log.segment.bytes": "2097152", "offsets.topic.num.partitions": "3", "zookeeper.session.timeout.ms": "30000",
		"auto.leader.rebalance.enable": "false", // it would give an idle partition back to a full broker
	}
	if tiered {
		require.NoError(t, os.Mkdir(w.store, 0o755))
		configs["remote.log.storage.system.enable"], configs["rsm.config.storage.root"] = "true", w.store
		configs["remote.log.metadata.manager.listener.name"] = "PLAINTEXT"
		configs["rlmm.config.remote.log.metadata.topic.num.partitions"] = "3"
	}
	var volumes []string
	var alone [][]int32
	for i := range small {
		volumes, alone = append(volumes, smallVolume(t, fileSystem)), append(alone, []int32{int32(i + 1)})
	}
	w.Cluster = cluster.StartEach(t, zktest.Embedded(t).Addr(), brokers, configs, func(id int) map[string]string {
		if id > small {
			return nil
		}
		return map[string]string{"log.dirs": filepath.Join(volumes[id-1], "logs")}
	})
	w.small = w.Brokers[:small]
	var err error
	w.client, err = kgo.NewClient(kgo.SeedBrokers(w.Seeds()...), kgo.DisableIdempotentWrite(), kgo.RecordRetries(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(50*time.Millisecond))
	require.NoError(t, err)
	t.Cleanup(w.client.Close)
	w.create("alone", alone)
	return w
}

func (w *testCluster) create(topic string, assignment [][]int32, configs ...string) {
	cluster.CreateTopicOn(w, w.Cluster, topic, assignment, configs...)
	w.WaitWhole(w, topic, len(assignment), len(assignment[0]))
}

// produce sends one record with acks=all.
func (w *testCluster) produce(topic string, partition int32, size int) error {
	ctx, cancel := context.WithTimeout(w.Context(), 2*time.Second)
	defer cancel()
	w.sent++
	value := append(history.Name{Producer: 1, Number: w.sent}.AppendTo(nil), make([]byte, size)...)
	err := w.client.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: value}).FirstErr()
	if err == nil {
		w.acked[topic] = append(w.acked[topic], w.sent)
	}
	return err
}

// flood writes to topic "flood" until all small volumes are full.
func (w *testCluster) flood(partitions int32) {
	for deadline := time.Now().Add(patience); slices.ContainsFunc(w.small, func(b *cluster.Broker) bool { return !w.isFull(b) }); {
		require.True(w, time.Now().Before(deadline), "the disks do not fill")
		for p := range partitions {
			_ = w.produce("flood", p, 200<<10) // a full leader refuses it
		}
	}
}

func (w *testCluster) describeDir(b *cluster.Broker) (*kmsg.DescribeLogDirsResponseDir, error) {
	resp, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(w.Context(), w.client.Broker(b.ID))
	if err != nil {
		return nil, err
	}
	return &resp.Dirs[0], kerr.ErrorForCode(resp.Dirs[0].ErrorCode)
}

func (w *testCluster) isFull(b *cluster.Broker) bool {
	dir, err := w.describeDir(b)
	return err == nil && extension.IsFull(dir)
}

// awaitWrites waits until each small volume takes a record again.
func (w *testCluster) awaitWrites() {
	for i := range w.small {
		cluster.Eventually(w, patience, func() error { return w.produce("alone", int32(i), 100<<10) }, "writes to broker %d", i+1)
	}
}

// awaitLeaders waits until every partition of a topic has a leader other than the given broker.
func (w *testCluster) awaitLeaders(topic string, not int32) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	cluster.Eventually(w, patience, func() error {
		resp, err := req.RequestWith(w.Context(), w.client)
		if err != nil {
			return err
		}
		for _, p := range resp.Topics[0].Partitions {
			if p.Leader < 0 || p.Leader == not {
				return fmt.Errorf("%s-%d has leader %d", topic, p.Partition, p.Leader)
			}
		}
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	})
}

// commitOffsets commits for enough groups to use every partition of __consumer_offsets.
func (w *testCluster) commitOffsets() {
	for _, group := range []string{"a", "b", "c"} {
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group, req.Generation = group, -1
		req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "alone", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}}
		cluster.Eventually(w, patience, func() error {
			resp, err := req.RequestWith(w.Context(), w.client)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}, "a commit of group %s", group)
	}
}

func (w *testCluster) requireAcknowledgedRecords(topic string) {
	found := map[uint64]bool{}
	for _, log := range history.ReadAll(w, w.Seeds(), topic) {
		for _, r := range log {
			found[r.Number] = true
		}
	}
	require.NotEmpty(w, w.acked[topic])
	require.Empty(w, slices.DeleteFunc(slices.Clone(w.acked[topic]), func(n uint64) bool { return found[n] }), "lost from %s", topic)
}
