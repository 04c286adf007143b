package verdicts

import (
	"context"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
)

// groupCase is one test case: a consumer group, the topic of the same name, and the expected
// verdict.
type groupCase struct {
	name     string
	want     string // expected status; fine means caught_up or steady
	mentions string // text that the verdict's reason must contain
	long     bool   // the case needs a JVM, or more than a minute

	partitions int32
	every      time.Duration // interval between records to each partition; 0 means none after the start
	start      func(s *fixture, name string)
}

const fine = "fine"

func (k groupCase) healthy() bool {
	return k.want == fine || k.want == "caught_up" || k.want == "catching_up"
}

func groupCases() []groupCase {
	const second = time.Second
	run := func(c consumer, opts ...kgo.Opt) func(*fixture, string) {
		return func(s *fixture, name string) { s.consume(name, c, opts...) }
	}
	// idle is a member that heartbeats, and commits the same offset again and again.
	idle := func(offset int64, fill func(*fixture, string)) func(*fixture, string) {
		return func(s *fixture, name string) {
			fill(s, name)
			s.commit(name, name, offset)
			s.consume(name, consumer{stopsAt: func(*kgo.Record) bool { return true }, from: offset}, kgo.ConsumeResetOffset(kgo.NoResetOffset()))
		}
	}
	records := func(n int) func(*fixture, string) { return func(s *fixture, name string) { s.produce(name, n) } }
	return []groupCase{
		{name: "java-streams", want: fine, every: second, long: true},
		{name: "java-consumer", want: fine, every: second, long: true},
		{name: "java-assign", want: fine, every: second, long: true},
		{name: "rdkafka", want: fine, every: second},
		{name: "rdkafka-quiet", want: fine, every: 100 * second},
		{name: "rdkafka-assign", want: fine, every: second},
		{name: "rdkafka-transactional", want: fine, every: second},
		{name: "every-60s", want: fine, every: second, long: true, start: run(consumer{interval: 60 * second})},
		{name: "consumer-protocol", want: fine, every: second, long: true, start: run(consumer{}, kgo.ServerSideBalancer())},
		{name: "compacted", want: fine, every: second, start: run(consumer{})},
		{name: "old-timestamps", want: fine, every: 47 * second, start: run(consumer{interval: 20 * second})},
		{name: "after-long-transactions", want: fine, long: true, start: func(s *fixture, name string) {
			s.consume(name, consumer{})
			producer := s.openTransaction(name, name)
			s.repeat(40*second, func() {
				_ = producer.EndTransaction(s.ctx, kgo.TryCommit)
				_ = producer.BeginTransaction()
				producer.ProduceSync(s.ctx, &kgo.Record{Topic: name})
			})
		}},
		{name: "gave-up-a-topic", want: fine, mentions: "no longer consumes 1 partition", every: second, start: func(s *fixture, name string) {
			s.commit(name, "rdkafka", 0)
			s.consume(name, consumer{})
		}},
		{name: "finished", want: "caught_up", start: func(s *fixture, name string) {
			s.produce(name, 5)
			s.commit(name, name, 5)
		}},
		{name: "one-marker", want: "caught_up", start: idle(1, func(s *fixture, name string) { s.end(s.openTransaction(name, name), kgo.TryCommit) })},
		{name: "two-markers", want: "caught_up", start: idle(2, func(s *fixture, name string) {
			a, b := s.openTransaction(name+"-a", name), s.openTransaction(name+"-b", name)
			s.end(a, kgo.TryCommit)
			s.end(b, kgo.TryCommit)
		})},
		{name: "aborted", want: "caught_up", start: idle(1, func(s *fixture, name string) {
			s.produce(name, 1)
			s.end(s.openTransaction(name, name), kgo.TryAbort)
		})},
		{name: "deleted", want: "caught_up", start: idle(10, func(s *fixture, name string) {
			s.produce(name, 100)
			deleted, err := s.admin.DeleteRecords(s.ctx, offsets(name, 100))
			require.NoError(s, err)
			require.NoError(s, deleted.Error())
		})},
		{name: "catching-up", want: "catching_up", every: second, long: true, start: func(s *fixture, name string) {
			s.produce(name, 20_000)
			s.consume(name, consumer{pause: 200 * time.Millisecond})
		}},

		{name: "stuck", want: "stalled", mentions: "stuck-0", every: second, start: run(consumer{stopsAt: atOrAfterOffset(3)})},
		{name: "stuck-on-last", want: "stalled", start: func(s *fixture, name string) {
			s.produce(name, 3)
			s.consume(name, consumer{stopsAt: atOrAfterOffset(2)})
		}},
		{name: "stuck-assign", want: "stalled", every: second, start: run(consumer{stopsAt: atOrAfterOffset(3), assign: true})},
		{name: "stuck-on-one", want: "stalled", mentions: "on stuck-on-one-2 for", partitions: 4, every: second, long: true,
			start: run(consumer{stopsAt: func(r *kgo.Record) bool { return r.Partition == 2 && r.Offset >= 3 }})},
		{name: "open-transaction", want: "blocked", mentions: `transactional id "forgotten"`, long: true, start: func(s *fixture, name string) {
			s.produce(name, 1)
			s.openTransaction("forgotten", name)
			s.consume(name, consumer{})
		}},
		{name: "beyond-end", want: "wrong_offset", start: idle(5000, records(100))},
		{name: "slow", want: "growing", every: second, long: true, start: run(consumer{pause: 3 * second})},
		{name: "rdkafka-slow-on-24", want: "growing", partitions: 24, every: 2 * second, long: true},
		{name: "rdkafka-poll-timeout", want: "rebalancing", mentions: "client rdkafka-poll-timeout at 127.0.0.1", every: second, long: true},
		{name: "restarting", want: "rebalancing", mentions: "client restarts at 127.0.0.1", partitions: 2, every: second, start: withRestartingMember()},
		{name: "restarting-consumer-protocol", want: "rebalancing", mentions: "client restarts at 127.0.0.1", partitions: 2, every: second,
			long: true, start: withRestartingMember(kgo.ServerSideBalancer())},
		{name: "stopped", want: "no_members", every: second, long: true, start: func(s *fixture, name string) { s.commit(name, name, 0) }},
	}
}

func atOrAfterOffset(offset int64) func(*kgo.Record) bool {
	return func(r *kgo.Record) bool { return r.Offset >= offset }
}

// withRestartingMember runs one steady member, and one that is replaced every 6 s.
func withRestartingMember(opts ...kgo.Opt) func(*fixture, string) {
	return func(s *fixture, name string) {
		s.consume(name, consumer{}, opts...)
		member := append([]kgo.Opt{kgo.SeedBrokers(s.seeds...), kgo.ClientID("restarts"), kgo.ConsumerGroup(name), kgo.ConsumeTopics(name)}, opts...)
		s.running.Go(func() {
			for s.ctx.Err() == nil {
				if client, err := kgo.NewClient(member...); err == nil {
					s.sleep(6 * time.Second)
					client.Close()
				}
			}
		})
	}
}

// fixture runs clients until its test ends.
type fixture struct {
	*testing.T
	ctx     context.Context
	seeds   []string
	writer  *kgo.Client
	admin   *kadm.Client
	running sync.WaitGroup
}

func (s *fixture) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(200*time.Millisecond), kgo.UnknownTopicRetries(-1))...)
	require.NoError(s, err)
	s.Cleanup(client.Close)
	return client
}

func (s *fixture) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-s.ctx.Done():
	}
}

func (s *fixture) repeat(every time.Duration, f func()) {
	s.running.Go(func() {
		for s.sleep(every); s.ctx.Err() == nil; s.sleep(every) {
			f()
		}
	})
}

func (s *fixture) produce(topic string, n int) {
	require.NoError(s, s.writer.ProduceSync(s.ctx, cluster.Records(topic, 0, n, []byte("v"))...).FirstErr())
}

func offsets(topic string, at int64) (list kadm.Offsets) {
	list.AddOffset(topic, 0, at, -1)
	return list
}

func (s *fixture) commit(group, topic string, at int64) {
	require.Eventually(s, func() bool { return s.admin.CommitAllOffsets(s.ctx, group, offsets(topic, at)) == nil }, patience, 200*time.Millisecond)
}

// openTransaction returns a producer with an open transaction of one record.
func (s *fixture) openTransaction(id, topic string) *kgo.Client {
	producer := s.client(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
	require.NoError(s, producer.BeginTransaction())
	require.NoError(s, producer.ProduceSync(s.ctx, &kgo.Record{Topic: topic}).FirstErr())
	return producer
}

func (s *fixture) end(producer *kgo.Client, how kgo.TransactionEndTry) {
	require.NoError(s, producer.EndTransaction(s.ctx, how))
}

// consumer commits its positions at an interval, whether or not they changed, as Java's does.
type consumer struct {
	interval time.Duration // default 2 s
	pause    time.Duration // processing time per record
	stopsAt  func(*kgo.Record) bool
	from     int64
	assign   bool
}

func (s *fixture) consume(name string, c consumer, opts ...kgo.Opt) {
	opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeTopics(name))
	if !c.assign {
		opts = append(opts, kgo.ConsumerGroup(name), kgo.DisableAutoCommit(), kgo.HeartbeatInterval(time.Second))
	}
	client, positions := s.client(opts...), map[int32]kgo.EpochOffset{}
	if c.from > 0 {
		positions[0] = kgo.EpochOffset{Epoch: -1, Offset: c.from}
	}
	var mu sync.Mutex
	s.running.Go(func() {
		for s.ctx.Err() == nil {
			fetches := client.PollRecords(s.ctx, 100)
			if fetches.Err() != nil {
				s.sleep(time.Second)
			}
			for _, r := range fetches.Records() {
				if c.stopsAt == nil || !c.stopsAt(r) {
					s.sleep(c.pause)
					mu.Lock()
					positions[r.Partition] = kgo.EpochOffset{Epoch: -1, Offset: r.Offset + 1}
					mu.Unlock()
				}
			}
		}
	})
	s.repeat(max(c.interval, 2*time.Second), func() {
		mu.Lock()
		now := maps.Clone(positions)
		mu.Unlock()
		switch { // a failed commit is retried in a later iteration
		case len(now) == 0:
		case c.assign:
			_ = s.admin.CommitAllOffsets(s.ctx, name, offsets(name, now[0].Offset))
		default:
			client.CommitOffsetsSync(s.ctx, map[string]map[int32]kgo.EpochOffset{name: now}, nil)
		}
	})
}
