package barnabastest_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/barnabastest"
	"barnabas/internal/protocol/sharestate"
)

// jobs is a cluster with the topic jobs and the share group workers, which starts at offset 0.
type jobs struct {
	*barnabastest.Cluster
	t          *testing.T
	client     *kgo.Client
	id         [16]byte
	partitions int32
}

func startJobs(t *testing.T, partitions int32, options ...barnabastest.Option) *jobs {
	t.Parallel()
	j := &jobs{Cluster: barnabastest.Start(t, append(options, barnabastest.WithTopic("jobs", int(partitions)))...), t: t, partitions: partitions}
	j.client = j.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	j.reset()
	return j
}

func (j *jobs) connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(j.Addrs()...), kgo.MetadataMinAge(20*time.Millisecond))...)
	require.NoError(j.t, err)
	j.t.Cleanup(client.Close)
	return client
}

func (j *jobs) await(condition func() bool) {
	j.t.Helper()
	for deadline := time.Now().Add(time.Minute); !condition(); time.Sleep(10 * time.Millisecond) {
		require.True(j.t, time.Now().Before(deadline), "timed out")
	}
}

func (j *jobs) reset() { j.resetTo(0) }

func (j *jobs) resetTo(offset int64) {
	topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: "jobs"}
	for p := range j.partitions {
		topic.Partitions = append(topic.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p, StartOffset: offset})
	}
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}}
	j.await(func() bool {
		resp, err := req.RequestWith(j.t.Context(), j.client.Broker(j.Coordinator("workers")))
		if err != nil || resp.ErrorCode != 0 {
			return false
		}
		j.id = resp.Topics[0].TopicID
		return true
	})
}

// configure returns when broker 1 has the group's configs, which it shows by a new lock duration.
func (j *jobs) configure(lockMs int32, configs ...string) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers"}
	for _, c := range append(configs, fmt.Sprint("share.record.lock.duration.ms=", lockMs)) {
		name, value, _ := strings.Cut(c, "=")
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(j.t.Context(), j.client)
	require.NoError(j.t, err)
	require.Zero(j.t, resp.Resources[0].ErrorCode)
	probe := j.member("probe", 1)
	probe.MaxRecords = 0
	j.await(func() bool { return probe.send().AcquisitionLockTimeoutMillis == lockMs })
}

// produce writes a batch for each value.
func (j *jobs) produce(partition int32, values ...string) {
	for _, v := range values {
		require.NoError(j.t, j.client.ProduceSync(j.t.Context(), &kgo.Record{Topic: "jobs", Partition: partition, Value: []byte(v)}).FirstErr())
	}
}

// describe returns the lag and the status of partition 0.
func (j *jobs) describe() (lag int64, status *sharestate.Status) {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "workers"}}}
	sharestate.RequestStatus(req)
	j.await(func() bool {
		if resp, err := req.RequestWith(j.t.Context(), j.client.Broker(j.Coordinator("workers"))); err == nil && len(resp.Groups[0].Topics) > 0 {
			p := &resp.Groups[0].Topics[0].Partitions[0]
			lag, status = p.Lag, sharestate.StatusOf(p)
		}
		return status != nil
	})
	return lag, status
}

// worker is a share session with one broker.
type worker struct {
	kmsg.ShareFetchRequest
	jobs   *jobs
	client *kgo.Client
	broker int
}

func (j *jobs) member(id string, broker int) *worker {
	return &worker{kmsg.ShareFetchRequest{GroupID: new("workers"), MemberID: &id, MaxWaitMillis: 20_000, MaxBytes: 1 << 20, MaxRecords: 500, BatchSize: 500},
		j, j.connect(), broker}
}

type acknowledgement = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func acknowledge(first, last int64, types ...int8) acknowledgement {
	return acknowledgement{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// send fetches from all partitions. The acknowledgements are for partition 0.
func (w *worker) send(acks ...acknowledgement) *kmsg.ShareFetchResponse {
	req, topic := w.ShareFetchRequest, kmsg.ShareFetchRequestTopic{TopicID: w.jobs.id}
	for p := range w.jobs.partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}
	topic.Partitions[0].AcknowledgementBatches, req.Topics = acks, []kmsg.ShareFetchRequestTopic{topic}
	w.ShareSessionEpoch++
	resp, err := w.client.Broker(w.broker).RetriableRequest(w.jobs.t.Context(), &req)
	require.NoError(w.jobs.t, err)
	return resp.(*kmsg.ShareFetchResponse)
}

// fetch returns the errors of the response, and its ranges as "first-last×count".
func (w *worker) fetch(acks ...acknowledgement) string {
	var parts []string
	note := func(code int16) {
		if code != 0 {
			parts = append(parts, kerr.TypedErrorForCode(code).Message)
		}
	}
	resp := w.send(acks...)
	note(resp.ErrorCode)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			note(cmp.Or(p.AcknowledgeErrorCode, p.ErrorCode))
			for _, a := range p.AcquiredRecords {
				parts = append(parts, fmt.Sprintf("%d-%d×%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
			}
		}
	}
	return strings.Join(parts, " ")
}

// finish acknowledges without fetching.
func (w *worker) finish(acks ...acknowledgement) string {
	defer func(was int32) { w.MaxRecords = was }(w.MaxRecords)
	w.MaxRecords = 0
	return w.fetch(acks...)
}
