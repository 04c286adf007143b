package day

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/history"
)

// The probes' topics.
const (
	threeReplicas = "factor-3"
	twoReplicas   = "factor-2"
)

// slowWrite is the time from which a write counts as unavailability.
const slowWrite = 500 * time.Millisecond

// probe writes to one partition with acks=all. Unlike the stock clients it retries without a
// growing pause, so that it measures the brokers.
type probe struct {
	acks        journal
	unavailable atomic.Int64 // the total duration of slow writes
}

// probes has a probe for each partition, by topic.
type probes map[string][]*probe

func startProbes(d *day) probes {
	d.createTopic(threeReplicas, -1, nil)
	d.createTopic(twoReplicas, 2, map[string]*string{"min.insync.replicas": new("1")})
	all := probes{}
	for _, topic := range []string{threeReplicas, twoReplicas} {
		for partition := range int32(partitions) {
			client, err := kgo.NewClient(kgo.SeedBrokers(d.seeds()...), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0), kgo.MetadataMinAge(pace), kgo.RetryBackoffFn(func(int) time.Duration { return pace }))
			require.NoError(d.t, err)
			p := new(probe)
			all[topic] = append(all[topic], p)
			p.start(d, client, partition)
		}
	}
	return all
}

func (p *probe) start(d *day, client *kgo.Client, partition int32) {
	number, due := 1, time.Now()
	d.clients.produce(func() {
		r := &kgo.Record{Partition: partition, Value: fmt.Append(nil, number)}
		if client.ProduceSync(d.clients.ctx, r).FirstErr() != nil {
			return
		}
		if took := time.Since(due); took >= slowWrite {
			p.unavailable.Add(int64(took))
		}
		p.acks.add(r.Value, partition, r.Offset)
		number, due = number+1, time.Now().Add(*paceFlag)
	}, client.Close)
}

// writable returns a check that passes once each partition of the topic has taken a new write.
func (all probes) writable(topic string) func() error {
	var checks []func() error
	for _, p := range all[topic] {
		checks = append(checks, grows(p.acks.all))
	}
	return func() error {
		for partition, check := range checks {
			if err := check(); err != nil {
				return fmt.Errorf("%s-%d: %w", topic, partition, err)
			}
		}
		return nil
	}
}

func (all probes) check(d *day) {
	for topic, ofTopic := range all {
		d.await("writes", all.writable(topic))
		var acks []history.Ack
		for _, p := range ofTopic {
			acks = append(acks, p.acks.all()...)
		}
		d.readIntact(topic, acks)
	}
}

// takeUnavailability returns how long each partition was unavailable since the last call.
func (all probes) takeUnavailability() map[string][]time.Duration {
	times := map[string][]time.Duration{}
	for topic, ofTopic := range all {
		for _, p := range ofTopic {
			times[topic] = append(times[topic], time.Duration(p.unavailable.Swap(0)).Round(100*time.Millisecond))
		}
	}
	return times
}
