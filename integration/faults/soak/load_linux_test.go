package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
)

const (
	steadyTopic     = "steady"
	recordsPerCycle = 12
)

var codecs = []kgo.CompressionCodec{
	kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
}

// load holds the clients of a soak run. One topic, one producer and one consumer last for the whole
// run. All other topics, groups and clients last for one cycle.
type load struct {
	cluster *cluster.Cluster
	metrics []string
	timed   bool // the run lasts long enough for state that takes minutes to expire
	cycles  int
	steady  *kgo.Client
	admin   *kadm.Client
}

func newLoad(t *testing.T, c *cluster.Cluster, metrics []string, timed bool) *load {
	l := &load{cluster: c, metrics: metrics, timed: timed}
	l.steady = l.connect(t, "steady", kgo.ConsumeTopics(steadyTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	t.Cleanup(l.steady.Close)
	l.admin = kadm.NewClient(l.steady)
	l.ensureTopic(t, steadyTopic, 3, map[string]*string{"retention.ms": new("5000"), "segment.ms": new("2000")})

	// With a default quota, the brokers keep a rate for each client id.
	retry(t, "setting a quota", func(ctx context.Context) error {
		altered, err := l.admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id"}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e9}, {Key: "consumer_byte_rate", Value: 1e9}},
		}})
		if err != nil {
			return err
		}
		return altered[0].Err
	})
	return l
}

func (l *load) connect(t *testing.T, clientID string, opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts,
		kgo.SeedBrokers(l.cluster.Seeds()...), kgo.ClientID(clientID), kgo.SoftwareNameAndVersion(clientID, "1"),
		kgo.MetadataMinAge(20*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
		kgo.RequestRetries(10_000), kgo.UnknownTopicRetries(-1), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.ProducerBatchCompression(codecs[l.cycles%len(codecs)]))...)
	require.NoError(t, err)
	return cl
}

// retry repeats a step until it succeeds. On a busy machine, metadata is stale and ids expire.
func retry(t *testing.T, what string, step func(ctx context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	for err := step(ctx); err != nil; err = step(ctx) {
		require.NoError(t, ctx.Err(), "%s: %v", what, err)
		time.Sleep(20 * time.Millisecond)
	}
}

func ignoring(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}

func (l *load) cycle(t *testing.T) {
	l.cycles++
	name := fmt.Sprintf("cycle-%06d", l.cycles)
	classic, consumer := name+"-classic", name+"-consumer"
	l.ensureTopic(t, name, 2, map[string]*string{"cleanup.policy": new([]string{"delete", "compact"}[l.cycles%2])})

	producer := l.connect(t, name)
	retry(t, "producing", func(ctx context.Context) error { return produce(ctx, producer, name) })
	producer.Close()
	l.consume(t, name, classic)
	l.consume(t, name, consumer, kgo.ServerSideBalancer())
	retry(t, "a transaction", func(ctx context.Context) error { return l.transact(ctx, t, name) })
	retry(t, "the steady clients", func(ctx context.Context) error {
		if err := produce(ctx, l.steady, steadyTopic); err != nil {
			return err
		}
		// The retention may have deleted the records already, so none are waited for.
		polled, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
		defer cancel()
		return ignoring(l.steady.PollFetches(polled).Err(), context.DeadlineExceeded)
	})
	l.abandonRequests(t, name)
	if l.timed {
		l.scrape(t)
	}

	// In a timed run, the groups of every second cycle are not deleted but left to expire.
	if !l.timed || l.cycles%2 == 0 {
		for _, group := range []string{classic, consumer} {
			retry(t, "deleting "+group, func(ctx context.Context) error {
				_, err := l.admin.DeleteGroup(ctx, group)
				return ignoring(err, kerr.GroupIDNotFound)
			})
		}
	}
	retry(t, "deleting "+name, func(ctx context.Context) error {
		_, err := l.admin.DeleteTopic(ctx, name)
		return ignoring(err, kerr.UnknownTopicOrPartition)
	})
}

func (l *load) ensureTopic(t *testing.T, name string, partitions int32, configs map[string]*string) {
	retry(t, "creating "+name, func(ctx context.Context) error {
		_, err := l.admin.CreateTopic(ctx, partitions, 3, configs, name)
		return ignoring(err, kerr.TopicAlreadyExists)
	})
}

func produce(ctx context.Context, cl *kgo.Client, topic string) error {
	var records []*kgo.Record
	for i := range recordsPerCycle {
		records = append(records, &kgo.Record{Topic: topic, Key: []byte{byte(i)}, Value: bytes.Repeat([]byte("value "), 30)})
	}
	return cl.ProduceSync(ctx, records...).FirstErr()
}

// consume joins a new group, reads the cycle's records, commits and leaves.
func (l *load) consume(t *testing.T, topic, group string, opts ...kgo.Opt) {
	cl := l.connect(t, group, append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())...)
	defer cl.Close()
	consumed := 0
	retry(t, "consuming in "+group, func(ctx context.Context) error {
		for consumed < recordsPerCycle {
			fetches := cl.PollFetches(ctx)
			consumed += fetches.NumRecords()
			if err := fetches.Err(); err != nil {
				return err
			}
		}
		return cl.CommitUncommittedOffsets(ctx)
	})
}

// transact writes to the cycle's topic and the steady one under a new transactional id. Every third
// transaction is aborted.
func (l *load) transact(ctx context.Context, t *testing.T, name string) error {
	cl := l.connect(t, name+"-transactional", kgo.TransactionalID(name))
	defer cl.Close()
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	if err := errors.Join(produce(ctx, cl, name), produce(ctx, cl, steadyTopic)); err != nil {
		return err
	}
	return cl.EndTransaction(ctx, l.cycles%3 != 0)
}

// abandonRequests closes a connection to each broker with a fetch waiting, a fetch session to be
// created, and half of another request sent.
func (l *load) abandonRequests(t *testing.T, clientID string) {
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version, fetch.SessionEpoch, fetch.MinBytes, fetch.MaxWaitMillis = 11, 0, 1<<20, 200
	for i, b := range l.cluster.Brokers {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.PartitionMaxBytes = int32((i+l.cycles)%2), 1<<20
		fetch.Topics = []kmsg.FetchRequestTopic{{Topic: clientID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, fetch, 1)
		conn, err := net.Dial("tcp", b.Addr)
		require.NoError(t, err)
		_, err = conn.Write(append(frame, frame[:len(frame)/2]...))
		require.NoError(t, err)
		require.NoError(t, conn.Close())
	}
}

// scrape reads the metrics of one broker, each in turn.
func (l *load) scrape(t *testing.T) {
	retry(t, "scraping", func(context.Context) error {
		client := http.Client{Timeout: waitTimeout, Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
		response, err := client.Get("http://" + l.metrics[l.cycles%len(l.metrics)] + "/metrics")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		_, err = io.Copy(io.Discard, response.Body)
		return err
	})
}
