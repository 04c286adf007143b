package barnabastest_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	bt "barnabas/barnabastest"
	"barnabas/broker/sharing/delivery"
	"barnabas/integration/lane"
)

func TestAFailedShareFetchLocksNothingAndKeepsItsSession(t *testing.T) {
	j := startJobs(t, 1)
	j.produce(0, "0")
	w := j.member("a", 1)
	require.Equal(t, "0-0×1", w.fetch())
	j.produce(0, "1")
	// A request in a session need not name its partitions.
	implied := func() kmsg.ShareFetchResponseTopicPartition {
		req := w.ShareFetchRequest
		w.ShareSessionEpoch++
		resp, err := req.RequestWith(t.Context(), w.client.Broker(1))
		require.NoError(t, err)
		require.Zero(t, resp.ErrorCode)
		require.Len(t, resp.Topics, 1)
		return resp.Topics[0].Partitions[0]
	}

	j.Inject(bt.Fault{API: "ShareFetch", Topic: "other", Error: "CORRUPT_MESSAGE"})
	fault := j.Inject(bt.Fault{API: "ShareFetch", Topic: "jobs", Error: "KAFKA_STORAGE_ERROR"})
	failed := w.send(acknowledge(0, 0, delivery.Accept)).Topics[0].Partitions[0]
	assert.Equal(t, kerr.KafkaStorageError.Code, failed.AcknowledgeErrorCode)
	assert.Equal(t, kerr.KafkaStorageError.Code, implied().ErrorCode)
	lag, _ := j.describe()
	assert.EqualValues(t, 2, lag, "the acknowledgement was not applied")

	fault.Remove()
	assert.Equal(t, []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{{FirstOffset: 1, LastOffset: 1, DeliveryCount: 1}}, implied().AcquiredRecords)
	assert.Empty(t, w.finish(acknowledge(0, 1, delivery.Accept)))
}

func TestAStockShareConsumerOutlastsTheFaultsOfItsAPIs(t *testing.T) {
	j := startJobs(t, 1)
	j.produce(0, "job")
	faults := []*bt.Injection{
		j.Inject(bt.Fault{API: "ShareGroupHeartbeat", Count: 1, Error: "NOT_COORDINATOR"}),
		j.Inject(bt.Fault{API: "ShareFetch", Count: 1, Error: "SHARE_SESSION_NOT_FOUND"}),
		j.Inject(bt.Fault{API: "ShareFetch", Topic: "jobs", Count: 1, Error: "NOT_LEADER_OR_FOLLOWER"}),
	}
	ctx := lane.Patience(t)
	member := j.connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	var records []*kgo.Record
	for len(records) == 0 {
		require.NoError(t, ctx.Err())
		records = member.PollFetches(ctx).Records()
	}
	assert.EqualValues(t, 1, records[0].DeliveryCount())
	for _, fault := range faults {
		assert.Equal(t, 1, fault.Hits())
	}
}
