package api

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/record"
)

// sequenced is a request with one record of producer 7 for partition 0 of a topic.
func sequenced(t *testing.T, topic string, epoch int16, sequence int32) *kmsg.ProduceRequest {
	b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: 7, Epoch: epoch, BaseSequence: sequence}})
	b.Append(goldenTime, nil, []byte("v"))
	batch, err := b.Build()
	require.NoError(t, err)
	return produceOne(-1, topic, 0, batch)
}

func (w *world) produceError(conn string, req *kmsg.ProduceRequest) error {
	resp, _ := requestOn[*kmsg.ProduceResponse](w, conn, 11, req)
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func TestAProducersFirstBatchIsNotOvertaken(t *testing.T) {
	cluster := readCluster(t)
	for name, c := range map[string]struct {
		prepare func(*world, *kmsg.ProduceRequest)
		refusal error
	}{
		"the topic is unknown": {func(*world, *kmsg.ProduceRequest) {}, kerr.UnknownTopicOrPartition},
		"the partition is not hosted yet": {func(w *world, _ *kmsg.ProduceRequest) {
			w.applyUpdate(cluster, topicState("new", [16]byte{3, 'n', 'w', 7}, [][]int32{{1}}))
		}, kerr.NotLeaderForPartition},
		"another batch of the request is corrupt": {func(_ *world, req *kmsg.ProduceRequest) {
			corrupt := oneBatch(t, "v")
			binary.BigEndian.PutUint32(corrupt[8:], 1)
			req.Topics = append(produceOne(-1, "one", 0, corrupt).Topics, req.Topics...)
		}, kerr.CorruptMessage},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, cluster)
			first := sequenced(t, "new", 0, 0)
			c.prepare(w, first)
			require.Equal(t, c.refusal, w.produceError("PLAINTEXT", first))
			w.becomeLeaderOf("new", 1)

			assert.Equal(t, kerr.OutOfOrderSequenceNumber, w.produceError("PLAINTEXT", sequenced(t, "new", 0, 1)))
			assert.Equal(t, kerr.OutOfOrderSequenceNumber, w.produceError("PLAINTEXT", sequenced(t, "new", 0, 2)))
			for sequence := range int32(3) {
				assert.NoError(t, w.produceError("PLAINTEXT", sequenced(t, "new", 0, sequence)))
			}
			assert.EqualValues(t, 3, w.replicas.Partition("new", 0).Log().EndOffset())
			assert.True(t, w.d.refusedBatches.Empty())
		})
	}
}

func TestAFirstBatchIsNotOvertakenWhileItsResponseWaitsForAnotherPartition(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	replicated := &kmsg.LeaderAndISRRequest{Version: 7, ControllerID: 1, ControllerEpoch: 1, BrokerEpoch: -1,
		TopicStates: []kmsg.LeaderAndISRRequestTopicState{{Topic: "slow", TopicID: [16]byte{9}, PartitionStates: []kmsg.LeaderAndISRRequestTopicPartition{
			{ControllerEpoch: 1, Leader: 1, ISR: []int32{1, 2}, Replicas: []int32{1, 2}, IsNew: true},
		}}}}
	require.Zero(t, w.request(replicated).(*kmsg.LeaderAndISRResponse).ErrorCode)
	w.applyUpdate(readCluster(t), topicState("slow", [16]byte{9}, [][]int32{{1, 2}}))

	first := sequenced(t, "new", 0, 0)
	first.Topics = append(first.Topics, sequenced(t, "slow", 0, 0).Topics...)
	first.TimeoutMillis = int32(time.Hour.Milliseconds())
	response := w.start("PLAINTEXT", frame(first))
	w.becomeLeaderOf("new", 1)
	assert.Equal(t, kerr.OutOfOrderSequenceNumber, w.produceError("PLAINTEXT", sequenced(t, "new", 0, 1)))
	assert.Empty(t, response)
}

func TestAProducerGoesOnAfterARefusedFirstBatch(t *testing.T) {
	for name, goOn := range map[string]func(*world) error{
		"in a new epoch": func(w *world) error { return w.produceError("PLAINTEXT", sequenced(w.t, "new", 1, 0)) },
		"on a new connection": func(w *world) error {
			return w.produceError(w.addNewestConnection("second"), sequenced(w.t, "new", 0, 1))
		},
		"once the batch was stored over another connection": func(w *world) error {
			require.NoError(w.t, w.produceError(w.addNewestConnection("second"), sequenced(w.t, "new", 0, 0)))
			return w.produceError("PLAINTEXT", sequenced(w.t, "new", 0, 1))
		},
		"once its retry has failed for good": func(w *world) error {
			retry := sequenced(w.t, "new", 0, 0)
			retry.Acks = 2
			require.Equal(w.t, kerr.InvalidRequiredAcks, w.produceError("PLAINTEXT", retry))
			return w.produceError("PLAINTEXT", sequenced(w.t, "new", 0, 1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, readCluster(t))
			require.Equal(t, kerr.UnknownTopicOrPartition, w.produceError("PLAINTEXT", sequenced(t, "new", 0, 0)))
			w.becomeLeaderOf("new", 1)
			assert.NoError(t, goOn(w))
		})
	}
}
