package sharegroups

import (
	"fmt"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/storage/record"
)

// createQueue creates the script's topic, and its group, which is empty and starts at offset 0.
func (s *script) createQueue(partitions int, configs ...string) {
	s.createTopic(s.name, partitions)
	s.configure(append([]string{"share.auto.offset.reset=earliest"}, configs...)...)
	s.initialize(s.name, partitions, s.name)
}

func (s *script) createTopic(name string, partitions int, configs ...string) {
	for _, p := range s.peers {
		cluster.CreateTopic(s.t, p.client, name, partitions, 1, configs...)
	}
	s.awaitLeaders(name, partitions)
	for _, p := range s.peers {
		req := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
		cluster.Eventually(s.t, patience, func() error {
			t := send[*kmsg.MetadataResponse](s.t, p.conn, req).Topics[0]
			p.ids[name], p.names[t.TopicID] = t.TopicID, name
			return kerr.ErrorForCode(t.ErrorCode)
		})
	}
}

func (s *script) awaitLeaders(topic string, partitions int) {
	for i := range int32(partitions) {
		req := &kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: i, Timestamp: -1}},
		}}}
		for _, p := range s.peers {
			cluster.Eventually(s.t, patience, func() error {
				return kerr.ErrorForCode(send[*kmsg.ListOffsetsResponse](s.t, p.conn, req).Topics[0].Partitions[0].ErrorCode)
			})
		}
	}
}

// initialize lets a member join until it has all partitions of the topics, and then leave.
func (s *script) initialize(group string, partitions int, topics ...string) {
	s.await(fmt.Sprintf("has %d partitions", partitions), func(p *peer) string {
		resp, n := send[*kmsg.ShareGroupHeartbeatResponse](s.t, p.conn, heartbeat(group, "first", 0, topics...)), 0
		if resp.Assignment != nil {
			for _, t := range resp.Assignment.TopicPartitions {
				n += len(t.Partitions)
			}
		}
		return fmt.Sprintf("%s has %d partitions", p.format(resp), n)
	})
	s.request(heartbeat(group, "first", -1))
}

func alterConfigs(group string, configs ...string) *kmsg.IncrementalAlterConfigsRequest {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}
}

// configure sets group configs. It also changes the lock duration by 1 ms, which shows in ShareFetch
// responses once the configs apply.
func (s *script) configure(configs ...string) {
	s.lockMs--
	require.NotContains(s.t, s.request(alterConfigs(s.name, append(configs, fmt.Sprint("share.record.lock.duration.ms=", s.lockMs))...)), "Error")
	probe := s.consumer("probe")
	s.await(fmt.Sprint("Millis=", s.lockMs), probe.responseTo(call{}))
	probe.close()
}

// produce appends a batch of each size.
func (s *script) produce(partition int32, sizes ...int) {
	for _, size := range sizes {
		s.produceAt(time.Now(), partition, size)
	}
}

func (s *script) produceAt(at time.Time, partition int32, size int) {
	b := record.NewBuilder(record.BuilderOptions{})
	for i := range size {
		b.Append(at.UnixMilli(), fmt.Append(nil, "key", i), fmt.Append(nil, "value", i), record.Header{Key: "h", Value: []byte("v")})
	}
	batch, err := b.Build()
	require.NoError(s.t, err)
	s.same(fmt.Sprintf("produce %d records to partition %d", size, partition), func(p *peer) string {
		result := send[*kmsg.ProduceResponse](s.t, p.conn, &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: longMs, Topics: []kmsg.ProduceRequestTopic{{
			Topic: s.name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
		}}}).Topics[0].Partitions[0]
		require.NoError(s.t, kerr.ErrorForCode(result.ErrorCode), p)
		return fmt.Sprint(result.BaseOffset)
	})
}

// producer writes transactions to a topic of one partition.
type producer struct {
	*script
	clients [2]*kgo.Client
	open    bool
}

func (s *script) producer(id string) *producer {
	w := &producer{script: s}
	for i, p := range s.peers {
		w.clients[i] = p.newClient(s.t, kgo.TransactionalID(s.name+id), kgo.TransactionTimeout(10*time.Minute), kgo.ManualFlushing(),
			kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.RequestRetries(10_000))
	}
	return w
}

func (w *producer) write(size int) {
	w.same(fmt.Sprintf("produce %d records in a transaction", size), func(p *peer) string {
		cl, records := w.clients[p.index], cluster.Records(w.name, 0, size, []byte("v"))
		if !w.open {
			require.NoError(w.t, cl.BeginTransaction())
		}
		var result kgo.FirstErrPromise
		for _, r := range records {
			cl.Produce(w.t.Context(), r, result.Promise())
		}
		require.NoError(w.t, cl.Flush(lane.Patience(w.t)))
		require.NoError(w.t, result.Err())
		return fmt.Sprint(records[0].Offset)
	})
	w.open = true
}

// end returns once the marker is written.
func (w *producer) end(commit bool) {
	for _, cl := range w.clients {
		require.NoError(w.t, cl.EndTransaction(lane.Patience(w.t), kgo.TransactionEndTry(commit)))
	}
	req := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{w.clients[kafka].OptValue(kgo.TransactionalID).(string)}}
	w.await("State=Complete", w.response(req))
	w.open = false
}

func (s *script) deleteRecords(before int64) {
	s.expect(fmt.Sprint("LowWatermark=", before), s.request(&kmsg.DeleteRecordsRequest{TimeoutMillis: longMs, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: s.name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: before}},
	}}}))
}
