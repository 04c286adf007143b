package bystanders

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/storage/record"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

const (
	patience = 5 * time.Minute

	subject   = "subject"
	bystander = "bystander"
	replayed  = "replayed"

	batchBytes = 16 << 10 // of the values in the subject's batches
)

// testCluster has two brokers. The first is the controller, and leads all partitions unless a case
// says otherwise. The second is the worker, whose disk is small and whose writes are counted.
type testCluster struct {
	*testing.T
	*cluster.Cluster
	leader, worker *cluster.Broker
	client         *kgo.Client
	admin          *kadm.Client

	partitions int // of the subject
	disks      []disk
	writes     writeLog
	profiles   [2]string // the addresses of the brokers' profiles
	metrics    string    // the address of the worker's metrics
	keys       int       // how many keys fill has used
}

// diskBytes has space for the small files of a log directory, and 512 KiB for each partition.
func (c *testCluster) diskBytes() int { return 4<<20 + c.partitions*512<<10 }

func start(t *testing.T, partitions int, overrides map[string]string) *testCluster {
	c := &testCluster{
		T: t, partitions: partitions, writes: writeLog(filepath.Join(t.TempDir(), "writes")),
		profiles: [2]string{cluster.FreeAddr(t), cluster.FreeAddr(t)}, metrics: cluster.FreeAddr(t),
	}
	c.disks = []disk{newDisk(t, c.diskBytes())}
	const hour = "3600000"
	configs := map[string]string{
		"min.insync.replicas": "1", "auto.leader.rebalance.enable": "false", "log.cleaner.dedupe.buffer.size": "2097152",
		// A busy machine must change no role,
		"zookeeper.session.timeout.ms": "120000", "replica.lag.time.max.ms": hour, "barnabas.broker.failure.timeout.ms": "0",
		// and add no periodic writes to the counts.
		"replica.high.watermark.checkpoint.interval.ms": hour, "log.flush.offset.checkpoint.interval.ms": hour,
		"log.flush.start.offset.checkpoint.interval.ms": hour,
	}
	maps.Copy(configs, overrides)
	c.Cluster = cluster.Prepare(t, zktest.Embedded(t).Addr(), 2, configs, func(id int) map[string]string {
		return map[string]string{"barnabas.pprof.listener": c.profiles[id-1]}
	})
	c.leader, c.worker = c.Brokers[0], c.Brokers[1]
	c.worker.Set("log.dirs", c.disks[0].logDir())
	c.worker.Set("barnabas.metrics.listener", c.metrics)
	c.worker.Become(c.writes.program)
	c.leader.Start(t)
	c.leader.WaitReady(t)
	c.worker.Start(t)
	c.WaitTogether(t)

	c.client = c.newClient(c.leader)
	c.admin = kadm.NewClient(c.client)
	c.create(bystander, 1, []int32{1, 2})
	c.create(replayed, 1, []int32{1, 2})
	require.NoError(t, c.produce(1, bystander, 1, batchOf(0, "key", []byte("first"))))
	require.NoError(t, c.produce(1, replayed, 1, batchOf(30*24*time.Hour, "key", []byte("replayed"))))
	return c
}

func (c *testCluster) newClient(seed *cluster.Broker, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(seed.Addr), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.ProduceRequestTimeout(patience), kgo.RequestTimeoutOverhead(patience))...)
	require.NoError(c, err)
	c.Cleanup(client.Close)
	return client
}

// create returns when each replica has its log, and the leader knows its role.
func (c *testCluster) create(topic string, partitions int, replicas []int32, configs ...string) {
	cluster.CreateTopicOn(c, c.client, topic, slices.Repeat([][]int32{replicas}, partitions), configs...)
	c.WaitWhole(c, topic, partitions, len(replicas))
	cluster.Eventually(c, patience, func() bool {
		ends, err := c.admin.ListEndOffsets(c.Context(), topic)
		return err == nil && ends.Error() == nil && len(ends[topic]) == partitions
	})
	for _, broker := range replicas {
		cluster.Eventually(c, patience, func() bool {
			found, err := c.replicas(broker, topic)
			return err == nil && len(found) == partitions
		})
	}
}

// batchOf returns a batch of one record, whose timestamp has the given age.
func batchOf(age time.Duration, key string, value []byte) []byte {
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(time.Now().Add(-age).UnixMilli(), []byte(key), value)
	batch, err := b.Build()
	if err != nil {
		panic(err)
	}
	return batch
}

// produce sends a batch to each partition of a topic, in one request with acks=all. It does not retry.
func (c *testCluster) produce(broker int, topic string, partitions int, batch []byte) error {
	return produce(c.Context(), c.client.Broker(broker), topic, partitions, batch)
}

func produce(ctx context.Context, broker *kgo.Broker, topic string, partitions int, batch []byte) error {
	req := kmsg.NewPtrProduceRequest() // the client sets its acks and timeout
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic}}
	for p := range int32(partitions) {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	for _, p := range resp.Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return fmt.Errorf("%s-%d: %w", topic, p.Partition, err)
		}
	}
	return nil
}

// fill writes about so many bytes to each partition of the subject, under keys of their own.
func (c *testCluster) fill(leader, bytes int) {
	for range bytes / batchBytes {
		c.keys++
		require.NoError(c, c.produce(leader, subject, c.partitions, batchOf(0, fmt.Sprint(c.keys), make([]byte, batchBytes))))
	}
}

// replicas returns what a broker's log directories have of a topic.
func (c *testCluster) replicas(broker int32, topic string) (found []kadm.DescribedLogDirPartition, err error) {
	dirs, err := c.admin.DescribeBrokerLogDirs(c.Context(), broker, nil)
	dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
		if p.Topic == topic {
			found = append(found, p)
		}
	})
	return found, err
}

func logged(b *cluster.Broker, text string) int { return strings.Count(b.LogTail(1<<30), text) }

// counts is the result of a case.
type counts struct {
	serialSyncs
	written
	peakPercent int64 // of the worker's fullest disk
}

// measure counts what happens from the start of work until it returns. If the worker is not running, it
// is started, and gets no request before its syncs are counted.
func (c *testCluster) measure(work func()) (n counts) {
	for _, d := range c.disks {
		d.fillTo(c.T, 60)
	}
	before := len(c.writes.text(c.T))
	endLeader := traceSyncs(c.T, c.profiles[0])
	restarts := !c.worker.Running()
	if restarts {
		c.leader.Pause(c)
		c.worker.Launch(c)
	}
	endWorker := traceSyncs(c.T, c.profiles[1])
	if restarts {
		c.leader.Resume(c)
	}

	ctx, stop := context.WithCancel(c.Context())
	var beside sync.WaitGroup
	defer beside.Wait()
	defer stop()
	producer := c.newClient(c.leader).SeedBrokers()[0]
	beside.Go(func() { c.writeBystander(ctx, producer) })
	peak := make(chan int64, 1)
	beside.Go(func() { peak <- c.peakUse(ctx) })
	work()
	c.WaitWhole(c, bystander, 1, 2)
	// The worker fetches this only after the work of its earlier rounds.
	require.NoError(c, c.produce(1, bystander, 1, batchOf(0, "key", []byte("last"))))
	leader, worker := endLeader(), endWorker()
	stop()

	require.True(c, worker.sawFetcher, "the trace shows no fetcher: has its function another name?")
	n.written = sumWrites(c.T, c.writes.text(c.T)[before:])
	n.serialSyncs = serialSyncs{max(leader.most.fetcher, worker.most.fetcher), max(leader.most.request, worker.most.request)}
	n.peakPercent = <-peak
	return n
}

// writeBystander writes with acks=all until ctx ends.
func (c *testCluster) writeBystander(ctx context.Context, leader *kgo.Broker) {
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if err := produce(ctx, leader, bystander, 1, batchOf(0, "key", []byte("value"))); ctx.Err() == nil {
			assert.NoError(c, err, "a write of the bystander")
		}
	}
}

// peakUse samples the worker's disks until ctx ends, and returns the highest use in percent.
func (c *testCluster) peakUse(ctx context.Context) (peak int64) {
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		for _, d := range c.disks {
			if used, total, err := d.space(); assert.NoError(c, err) {
				peak = max(peak, (used*100+total/2)/total)
			}
		}
	}
	return peak
}

// assertUnharmed checks what must hold in every case.
func (c *testCluster) assertUnharmed() {
	assert.Zero(c, logged(c.worker, " is full: "), "how often the worker began to refuse writes")
	for broker := range int32(2) {
		found, err := c.replicas(broker+1, replayed)
		require.NoError(c, err)
		require.Len(c, found, 1)
		assert.Positive(c, found[0].Size, "the bytes of replayed records on broker %d", broker+1)
	}
}
