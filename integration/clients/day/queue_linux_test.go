package day

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/history"
)

const (
	tasks       = "tasks"
	deadLetters = "dlq.tasks"
	workers     = "workers"

	protocolsVariable = "KAFKA_GROUP_COORDINATOR_REBALANCE_PROTOCOLS"
)

// queue is the workload of a share group. Three members use franz-go and one librdkafka, so some
// share a partition. None is ever restarted.
type queue struct {
	librdkafka *container
	acks       journal
	dead       map[uint64]bool // the tasks seen in the dead-letter topic of any site
	waited     time.Duration   // after the other workloads had recovered

	mu         sync.Mutex
	deliveries []delivery // to franz-go
}

// delivery is a task as a member has received it.
type delivery struct {
	history.Ack
	Count int32
	// AfterNs is when the member's previous poll began. Clients fetch ahead, so the task may have
	// arrived at any time since.
	AfterNs     int64
	ConfirmedNs int64 // 0 unless the broker has confirmed the acknowledgement
}

// outcome is the same as in testdata/worker.py. Of 20 tasks, one is rejected, one always fails, and
// four fail once.
func (v delivery) outcome() kgo.AckStatus {
	switch {
	case v.Number%20 == 0:
		return kgo.AckReject
	case v.Number%20 == 1, v.Number%5 == 2 && v.Count == 1:
		return kgo.AckRelease
	}
	return kgo.AckAccept
}

// enableShareGroups takes effect at the next start. Kafka 3.9.1 and older releases refuse the value.
func (p *project) enableShareGroups() {
	for _, b := range p.brokers {
		b.env[protocolsVariable] = "classic,consumer,share"
	}
}

// startQueue adds the workload as soon as the brokers serve share groups.
func (d *day) startQueue() {
	if d.queue != nil || d.brokers[0].env[protocolsVariable] == "" {
		return
	}
	d.createTopic(tasks, -1, nil)
	d.createTopic(deadLetters, -1, map[string]*string{"errors.deadletterqueue.group.enable": new("true")})
	d.await("the configs of the share group", func() error { return d.withClient(configureWorkers) })
	q := &queue{dead: map[uint64]bool{}, librdkafka: d.create("worker", func(c *container) []string {
		return []string{python(c.t), "testdata/worker.py", d.bootstrap(), c.write("deliveries", "")}
	}, nil)}
	d.queue = q
	start(q.librdkafka)
	for range 3 {
		q.startWorker(d, d.clients)
	}
	producer, err := kgo.NewClient(kgo.SeedBrokers(d.seeds()...))
	require.NoError(d.t, err)
	d.clients.produce(func() {
		value := fmt.Append(nil, lastNumber.Add(1))
		if r, err := producer.ProduceSync(d.clients.ctx, &kgo.Record{Topic: tasks, Key: value, Value: value}).First(); err == nil {
			q.acks.add(value, r.Partition, r.Offset)
		}
	}, producer.Close)
	q.checkAround(d, func() {})
}

func configureWorkers(ctx context.Context, client *kgo.Client) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: workers,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")},
			{Name: "errors.deadletterqueue.topic.name", Value: new(deadLetters)},
			{Name: "errors.deadletterqueue.copy.record.enable", Value: new("true")},
		},
	}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// startWorker starts a member that pauses with the producers, since acknowledgements are writes.
func (q *queue) startWorker(d *day, c *clients) {
	var failed atomic.Bool
	client, err := kgo.NewClient(kgo.SeedBrokers(d.seeds()...), kgo.ShareGroup(workers), kgo.ConsumeTopics(tasks),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { failed.CompareAndSwap(false, !results.Ok()) }))
	require.NoError(d.t, err)
	var previous, began int64
	c.produce(func() {
		ctx, cancel := context.WithTimeout(c.ctx, time.Second)
		defer cancel()
		previous, began = began, time.Now().UnixNano()
		failed.Store(false)
		var received []delivery
		for r := range client.PollFetches(ctx).RecordsAll() {
			v := delivery{Ack: history.Ack{Name: nameOf(r.Value), Partition: r.Partition, Offset: r.Offset}, Count: r.DeliveryCount(), AfterNs: previous}
			received = append(received, v)
			r.Ack(v.outcome())
		}
		if client.FlushAcks(c.ctx) == nil && !failed.Load() {
			for i := range received {
				received[i].ConfirmedNs = time.Now().UnixNano()
			}
		}
		q.mu.Lock()
		defer q.mu.Unlock()
		q.deliveries = append(q.deliveries, received...)
	}, client.Close)
}

// byTask returns the deliveries to all members.
func (q *queue) byTask() map[history.Ack][]delivery {
	q.mu.Lock()
	defer q.mu.Unlock()
	all := map[history.Ack][]delivery{}
	for _, v := range append(q.librdkafkaDeliveries(), q.deliveries...) {
		all[v.Ack] = append(all[v.Ack], v)
	}
	return all
}

func (q *queue) librdkafkaDeliveries() (list []delivery) {
	text, err := os.ReadFile(filepath.Join(q.librdkafka.scratch, "deliveries"))
	require.NoError(q.librdkafka.t, err)
	for line := range bytes.Lines(text[:bytes.LastIndexByte(text, '\n')+1]) {
		var v delivery
		require.NoError(q.librdkafka.t, json.Unmarshal(line, &v))
		list = append(list, v)
	}
	return list
}

// checkAround checks the tasks so far. It calls meanwhile while the failing ones are retried.
func (q *queue) checkAround(d *day, meanwhile func()) {
	if q == nil {
		meanwhile()
		return
	}
	epochs := d.leaderEpochs(tasks)
	fresh := d.write(tasks, someClicks)
	log := d.readIntact(tasks, append(q.acks.all(), fresh...))
	meanwhile()
	began := time.Now()
	q.awaitFinished(d, log)
	q.waited += time.Since(began)
	all, epochsAfter := q.byTask(), d.leaderEpochs(tasks)
	var faults []error
	for task, list := range all {
		faults = append(faults, judgeDeliveries(list, slices.Contains(fresh, task) && epochs == epochsAfter))
	}
	d.expect(errors.Join(faults...))
}

// awaitFinished waits until each task is accepted or dead, and the start offsets have passed them.
func (q *queue) awaitFinished(d *day, log topicLog) {
	d.await("the share group", func() error {
		starts, err := d.startOffsets()
		if err != nil {
			return err
		}
		q.readDeadLetters(d)
		all := q.byTask()
		for _, task := range log.records() {
			accepted := slices.ContainsFunc(all[task], func(v delivery) bool { return v.outcome() == kgo.AckAccept })
			if task.Offset >= starts[task.Partition] || !accepted && !q.dead[task.Number] {
				return fmt.Errorf("the start offsets are %v, and task %+v has the deliveries %+v", starts, task, all[task])
			}
		}
		return nil
	})
}

func (q *queue) readDeadLetters(d *day) { maps.Copy(q.dead, d.read(deadLetters, nil).numbers()) }

// resumeAt runs a member on a copy, which must have the group's configs and skip no task.
func (q *queue) resumeAt(d *day) {
	if q == nil {
		return
	}
	d.await("the copied start offsets", func() error {
		starts, err := d.startOffsets()
		if err == nil && slices.Min(starts[:]) < someClicks {
			err = fmt.Errorf("they are %v", starts)
		}
		return err
	})
	c := newClients(d.t)
	defer c.stop()
	q.startWorker(d, c)
	q.awaitFinished(d, d.read(tasks, d.write(tasks, 2*someClicks)))
}

// judgeDeliveries checks the deliveries of one task. Only a new leader repeats a delivery count.
func judgeDeliveries(list []delivery, oneLeader bool) error {
	for i, a := range list {
		for j, b := range list {
			switch {
			case i == j || a.ConfirmedNs == 0:
			case a.outcome() != kgo.AckRelease && b.AfterNs > a.ConfirmedNs:
				return fmt.Errorf("a task was delivered again after its acknowledgement was confirmed: %+v", list)
			case oneLeader && b.ConfirmedNs != 0 && a.Count == b.Count:
				return fmt.Errorf("two members have held a task at once: %+v", list)
			}
		}
	}
	return nil
}

// summarize requires that the day has had every outcome, and both kinds of client.
func (q *queue) summarize(d *day) {
	all, confirmed, librdkafka := q.byTask(), map[kgo.AckStatus]int{}, len(q.librdkafkaDeliveries())
	for _, list := range all {
		for _, v := range list {
			if v.ConfirmedNs != 0 {
				confirmed[v.outcome()]++
			}
		}
	}
	d.t.Logf("the queue had %d tasks and %d dead letters; confirmed: %v; deliveries to librdkafka: %d; waited %.0f s",
		len(all), len(d.read(deadLetters, nil).records()), confirmed, librdkafka, q.waited.Seconds())
	if *choresFlag == "" {
		assert.Len(d.t, confirmed, 3)
		assert.Positive(d.t, librdkafka)
	}
}

func (d *day) startOffsets() (starts [partitions]int64, err error) {
	err = d.withClient(func(ctx context.Context, client *kgo.Client) error {
		req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
		req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: workers}}
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		for _, topic := range resp.Groups[0].Topics {
			for _, p := range topic.Partitions {
				starts[p.Partition], err = p.StartOffset, errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
		return errors.Join(err, kerr.ErrorForCode(resp.Groups[0].ErrorCode))
	})
	return starts, err
}

func (d *day) leaderEpochs(topic string) (epochs [partitions]int32) {
	d.await("the leader epochs of "+topic, func() error {
		return d.withClient(func(ctx context.Context, client *kgo.Client) error {
			ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
			if err = errors.Join(err, ends.Error()); err == nil {
				ends.Each(func(o kadm.ListedOffset) { epochs[o.Partition] = o.LeaderEpoch })
			}
			return err
		})
	})
	return epochs
}

func TestRepeatedAndSharedDeliveriesAreReported(t *testing.T) {
	twice := func(number uint64, count int32, afterNs int64) []delivery {
		task := history.Ack{Name: history.Name{Number: number}}
		return []delivery{{task, 1, 10, 20}, {task, count, afterNs, 40}}
	}
	assert.NoError(t, judgeDeliveries(twice(2, 2, 30), true), "it was released")
	assert.NoError(t, judgeDeliveries(twice(3, 1, 15), false), "the leader has changed")
	assert.ErrorContains(t, judgeDeliveries(twice(3, 1, 15), true), "two members")
	assert.ErrorContains(t, judgeDeliveries(twice(3, 1, 30), false), "delivered again")
}
