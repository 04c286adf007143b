package tiering

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/broker/tiering/tier"
	"barnabas/internal/storage/record"
	"barnabas/internal/storage/remotesegment"
)

var orders = tier.Partition{Topic: "orders", TopicID: tier.ID{7}}

// fixture is a Manager with a metadata topic of one partition in memory. Each batch has one record.
type fixture struct {
	*Manager
	batches      []record.Batch
	start, local int64 // the log start offset and the first offset that a fetch gets
	epoch        int32
	refuse       *kerr.Error
	topics       map[string]tier.ID // as ZooKeeper has them
	root         string
	logged       *test.Hook
}

func newFixture(t *testing.T) *fixture {
	root := t.TempDir()
	c, err := remotesegment.ParseConfig(map[string]string{"rsm.config.storage.root": root}, "rsm.config.")
	require.NoError(t, err)
	logger, logged := test.NewNullLogger()
	f := &fixture{topics: map[string]tier.ID{tier.MetadataTopic: {1}}, root: root, logged: logged}
	f.Manager = New(Config{ClusterID: "ours", Storage: remotesegment.New(c), Cluster: metadata.NewCache(), Read: f.serve, Write: f.serve, Deleters: 1,
		Log: logrus.NewEntry(logger), LookupTopic: func(_ context.Context, name string) (Topic, error) {
			if id, ok := f.topics[name]; ok {
				return Topic{id, 1}, nil
			}
			return Topic{}, nil
		}})
	f.elect(t)
	return f
}

func (f *fixture) elect(t *testing.T) {
	f.epoch++
	_, err := f.cfg.Cluster.Apply(&kmsg.UpdateMetadataRequest{Version: 7, LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{ID: 4}},
		TopicStates: []kmsg.UpdateMetadataRequestTopicState{{Topic: tier.MetadataTopic, TopicID: f.topics[tier.MetadataTopic],
			PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{LeaderEpoch: f.epoch, Replicas: []int32{0}}}}}})
	require.NoError(t, err)
}

func (f *fixture) serve(_ context.Context, _ int32, req kmsg.Request, _ int16) (kmsg.Response, error) {
	if f.refuse != nil {
		return nil, f.refuse
	}
	switch req := req.(type) {
	case *kmsg.ListOffsetsRequest:
		p := kmsg.ListOffsetsResponseTopicPartition{Offset: f.start}
		if req.Topics[0].Partitions[0].Timestamp == -1 {
			p.Offset = int64(len(f.batches))
		}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}}}}, nil
	case *kmsg.FetchRequest: // The response ends within the second batch.
		if req.Topics[0].Partitions[0].FetchOffset < f.local {
			return nil, kerr.OffsetOutOfRange
		}
		batch := f.batches[req.Topics[0].Partitions[0].FetchOffset]
		p := kmsg.FetchResponseTopicPartition{RecordBatches: append(batch[:len(batch):len(batch)], batch[:20]...)}
		return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{p}}}}, nil
	}
	f.append(req.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records)
	return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Partitions: make([]kmsg.ProduceResponseTopicPartition, 1)}}}, nil
}

func (f *fixture) append(batch record.Batch) {
	batch.SetBaseOffset(int64(len(f.batches)))
	f.batches = append(f.batches, batch)
}

func (f *fixture) appendValue(t *testing.T, value []byte) {
	builder := record.NewBuilder(record.BuilderOptions{})
	builder.Append(0, nil, value)
	batch, err := builder.Build()
	require.NoError(t, err)
	f.append(batch)
}

func started(id byte) []byte {
	return tier.Record{Partition: orders, Segment: tier.Segment{ID: tier.ID{id}, End: 10, Epochs: tier.Epochs{{}}}}.Encode()
}

func (f *fixture) segments(t *testing.T) (ids []byte) {
	require.NoError(t, f.catchUp(t.Context(), orders))
	require.NoError(t, f.view(orders, func(s *tier.Segments) {
		for segment := range s.All() {
			ids = append(ids, segment.ID[0])
		}
	}))
	return ids
}

func TestSegmentsAreUnknownUntilTheTopicIsRead(t *testing.T) {
	f := newFixture(t)
	f.appendValue(t, started(1))
	f.appendValue(t, []byte("typed into a console producer"))
	f.appendValue(t, started(2))
	f.refuse = kerr.OffsetNotAvailable
	require.ErrorIs(t, f.catchUp(t.Context(), orders), f.refuse)
	assert.ErrorIs(t, f.view(orders, nil), errUnknown)
	assert.Contains(t, f.metadataHealth.status().Error, "OFFSET_NOT_AVAILABLE")
	f.refuse = nil
	assert.Equal(t, []byte{1, 2}, f.segments(t))
	assert.Nil(t, f.metadataHealth.status())
	assert.Contains(t, f.logged.LastEntry().Message, "Skipping the record at offset 1")
}

func TestATopicThatLostRecordsIsReadAgain(t *testing.T) {
	f := newFixture(t)
	f.appendValue(t, started(1))
	f.appendValue(t, started(2))
	assert.Equal(t, []byte{1, 2}, f.segments(t))
	f.elect(t)
	assert.Equal(t, []byte{1, 2}, f.segments(t), "a clean election")

	f.batches = f.batches[:1]
	f.appendValue(t, started(3))
	f.elect(t)
	require.ErrorIs(t, f.catchUp(t.Context(), orders), errDiverged)
	assert.ErrorIs(t, f.view(orders, nil), errUnknown)
	assert.Equal(t, []byte{1, 3}, f.segments(t))

	f.batches, f.topics[tier.MetadataTopic] = nil, tier.ID{2}
	f.elect(t)
	assert.ErrorIs(t, f.view(orders, nil), errUnknown)
	assert.Empty(t, f.segments(t))
}

func TestAMissingACLIsNamed(t *testing.T) {
	f := newFixture(t)
	f.refuse = kerr.TopicAuthorizationFailed
	assert.ErrorContains(t, f.catchUp(t.Context(), orders), "ACLs that allow Read and Write")
}

func TestAFailureIsLoggedOnceAndEndsWithItsOwnOperation(t *testing.T) {
	f := newFixture(t)
	h, upload := &f.storeHealth, operation{orders, tier.Store}
	for range 3 {
		assert.Error(t, h.note(t.Context(), upload, errors.New("access denied")))
		assert.NoError(t, h.note(t.Context(), reads, nil))
	}
	assert.Len(t, f.logged.AllEntries(), 1)
	assert.Equal(t, "access denied", h.status().Error)
	f.forget(orders)
	assert.Nil(t, h.status())
}

func TestUploadsWaitForTheQuota(t *testing.T) {
	f := newFixture(t)
	f.SetCopyRate(1)
	require.NoError(t, f.awaitQuota(t.Context(), 1<<20))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	assert.ErrorIs(t, f.awaitQuota(ctx, 1), context.DeadlineExceeded)
	f.SetCopyRate(1 << 40)
	assert.NoError(t, f.awaitQuota(t.Context(), 1))
}
