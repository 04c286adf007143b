package node_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/lane"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

const mirrorLogin = `org.apache.kafka.common.security.plain.PlainLoginModule required username="mirror" password="s3cret-word";`

func (s *site) command(c mirrorstate.Command) *mirrorstate.Result {
	r, err := extension.RunMirrorCommand(lane.Patience(s.t), s.brokers.Broker(1), c)
	require.NoError(s.t, err)
	return r
}

// repeat sends a command until its result passes a check.
func (s *site) repeat(c mirrorstate.Command, passes func(*mirrorstate.Result) bool) *mirrorstate.Result {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		r := s.command(c)
		if passes(r) {
			return r
		}
		require.True(s.t, time.Now().Before(deadline), "%+v", r)
	}
}

func succeeded(r *mirrorstate.Result) bool { return r.Code == 0 }
func isDone(r *mirrorstate.Result) bool    { return r.Done }

// awaitCopies waits until the first mirror's partitions, in order, have these high watermarks and have fetched.
func (s *site) awaitCopies(ends ...int64) {
	s.t.Helper()
	require.EventuallyWithT(s.t, func(t *assert.CollectT) {
		o, _, err := extension.MirrorsSubject.Call(s.t.Context(), s.brokers.Broker(1), extension.LogDirsQuery{Mirrors: &mirrorstate.Query{}})
		require.NoError(t, err)
		require.Len(t, o.Mirrors, 1)
		var got []int64
		for _, topic := range o.Mirrors[0].Copies {
			for _, p := range topic.Partitions {
				if p.Stop == nil && p.SourceEnd == p.HighWatermark {
					got = append(got, p.HighWatermark)
				}
			}
		}
		require.Equal(t, ends, got, "%+v %+v", o, o.Mirrors[0].Sync)
	}, time.Minute, 50*time.Millisecond)
}

func (s *site) write(with *kgo.Client, topic string, partition int32, value string) (int64, error) {
	r, err := with.ProduceSync(lane.Patience(s.t), &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)}).First()
	return r.Offset, err
}

func (s *site) producer(opts ...kgo.Opt) *kgo.Client {
	return s.client(append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))...)
}

func (s *site) mustWrite(topic string, partition int32, values ...string) {
	producer := s.producer()
	for _, value := range values {
		_, err := s.write(producer, topic, partition, value)
		require.NoError(s.t, err)
	}
}

// committed reads the first records of partition 0 as offset=value.
func (s *site) committed(topic string, count int) (records []string) {
	consumer := s.client(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(50*time.Millisecond),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	for ctx := lane.Patience(s.t); len(records) < count; {
		fetches := consumer.PollFetches(ctx)
		require.NoError(s.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { records = append(records, fmt.Sprintf("%d=%s", r.Offset, r.Value)) })
	}
	return records
}

func (s *site) commit(group, topic string, at int64) {
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: at, LeaderEpoch: -1, Metadata: "note"})
	s.eventually(func() bool { return s.admin.CommitAllOffsets(s.t.Context(), group, offsets) == nil })
}

func (s *site) offset(group, topic string) kadm.Offset {
	offsets, err := s.admin.FetchOffsets(lane.Patience(s.t), group)
	require.NoError(s.t, err)
	o, _ := offsets.Lookup(topic, 0)
	return o.Offset
}

func TestTopicsAreMirroredPromotedAndFailedBack(t *testing.T) {
	t.Parallel()
	ctx := lane.Patience(t)
	a, b := newSite(t, 1, "mirror", "log.retention.ms=-1"), newSite(t, 2, "", "log.retention.hours=168", "password.encoder.secret=of both brokers")
	for _, topic := range []string{"moved", "orders"} {
		_, err := a.admin.CreateTopic(ctx, 2, 1, nil, topic)
		require.NoError(t, err)
		a.mustWrite(topic, 0, "a", "b", "c")
	}
	open := a.producer(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	require.NoError(t, open.BeginTransaction())
	_, err := a.write(open, "orders", 0, "uncommitted")
	require.NoError(t, err)
	a.commit("billing", "moved", 1)

	definition := func(name string, from *site) *mirrorstate.Definition {
		return &mirrorstate.Definition{Name: name, Topics: mirrorstate.Selection{Include: []string{".*"}}, Source: mirrorstate.Source{BootstrapServers: []string{from.addr},
			Properties: map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": mirrorLogin}}}
	}
	create := mirrorstate.Command{Verb: mirrorstate.Create, Name: "dr", Definition: definition("dr", a)}
	create.Definition.ReplicationFactor = 2
	assert.Equal(t, []string{"billing"}, b.repeat(create, succeeded).Groups)
	stored := string(b.run(zkstate.Get(mirrorstate.Path("dr")))[0].Data)
	assert.Contains(t, stored, "encryptedPassword")
	assert.NotContains(t, stored, "s3cret-word")
	block, err := zkstate.DecodeProducerIDBlock(b.run(zkstate.Get(zkstate.ProducerIDBlockPath))[0].Data)
	require.NoError(t, err)
	assert.Greater(t, block.First, int64(1e15), "no later block has an id of the source")
	b.awaitCopies(3, 0, 4, 0)

	_, err = b.write(b.producer(), "orders", 0, "refused")
	require.ErrorIs(t, err, kerr.InvalidTopicException)
	added, err := b.admin.UpdatePartitions(ctx, 3, "orders")
	require.NoError(t, err)
	require.ErrorIs(t, added["orders"].Err, kerr.InvalidTopicException)
	assert.Contains(t, string(b.run(zkstate.Get(zkstate.EntityPath(zkstate.TopicEntity, "orders")))[0].Data), `"retention.ms":"-1"`)

	// A planned move of one topic.
	a.commit("billing", "moved", 2)
	report := b.repeat(mirrorstate.Command{Verb: mirrorstate.Promote, Name: "dr", Topics: []string{"moved"}}, isDone).Topics[0].Report
	assert.Equal(t, [][]int64{{3, 0}, {3, 0}}, [][]int64{report.Offsets, report.SourceEnds})
	synced := b.offset("billing", "moved")
	assert.Equal(t, []any{int64(2), "note"}, []any{synced.At, synced.Metadata})
	b.mustWrite("moved", 0, "d")
	assert.Equal(t, []string{"0=a", "1=b", "2=c", "4=d"}, b.committed("moved", 4))

	// The open transaction holds up a promotion, and a failover aborts it.
	b.repeat(mirrorstate.Command{Verb: mirrorstate.Promote, Name: "dr"}, func(r *mirrorstate.Result) bool {
		return len(r.Topics) == 2 && slices.Contains(r.Topics[1].Waiting, "partition 0 has 1 open transaction")
	})
	report = b.repeat(mirrorstate.Command{Verb: mirrorstate.Failover, Name: "dr"}, isDone).Topics[1].Report
	require.Len(t, report.Aborted, 1)
	assert.EqualValues(t, 3, report.Aborted[0].FirstOffset)
	b.mustWrite("orders", 0, "new")
	b.repeat(mirrorstate.Command{Verb: mirrorstate.Delete, Name: "dr"}, succeeded)

	// The old site went on, and a group there has read beyond the failover.
	a.mustWrite("orders", 0, "lost 1", "lost 2", "lost 3", "lost 4")
	a.commit("audit", "orders", 6)
	back := mirrorstate.Command{Verb: mirrorstate.Create, Name: "back", Definition: definition("back", b)}
	assert.Contains(t, a.command(back).Message, "password.encoder.secret is not set")
	back.Definition.Source = mirrorstate.Source{BootstrapServers: []string{b.addr}}
	a.repeat(back, func(r *mirrorstate.Result) bool { return r.Code != 0 && len(r.Conflicts) == 2 })
	back.Definition.Failback = true
	a.repeat(back, succeeded)
	a.awaitCopies(5, 0, 7, 0)
	a.repeat(mirrorstate.Command{Verb: mirrorstate.Promote, Name: "back"}, isDone)
	assert.EqualValues(t, 4, a.offset("audit", "orders").At)
	a.mustWrite("orders", 0, "home")
	assert.Equal(t, []string{"0=a", "1=b", "2=c", "6=new", "8=home"}, a.committed("orders", 5))

	_, err = b.admin.DeleteTopic(ctx, "moved")
	require.NoError(t, err)
	b.eventually(func() bool {
		return slices.Equal(b.run(zkstate.Children(mirrorstate.PromotedRoot))[0].Children, []string{"orders"})
	})
}
