package day

import (
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/history"
	"barnabas/internal/storage/record"
)

const (
	// burstTopic is idle between bursts. A steady acks=1 producer would keep its replicas from
	// becoming eligible.
	burstTopic = "sensors"
	// burstSize is the number of records of a burst in each partition.
	burstSize = 100
)

// acksOne counts the records that were acknowledged with acks=1, and are lost.
//
// sarama's payments go on all day. Kafka loses the newest of them if a follower takes over before it
// has fetched them, also in a controlled shutdown. A burst is written when Kafka could not lose it.
type acksOne struct {
	payments *journal
	counted  int           // the lost payments of earlier chores
	bursts   []history.Ack // of this chore
}

func startAcksOne(d *day, payments *journal) *acksOne {
	d.createTopic(burstTopic, -1, nil)
	return &acksOne{payments: payments}
}

// burst offers records for the first n partitions to a broker, once. A refusal is no fault.
func (a *acksOne) burst(d *day, b *container, n int32) {
	var names [partitions][]history.Name
	topic := kmsg.ProduceRequestTopic{Topic: burstTopic}
	for p := range n {
		builder := record.NewBuilder(record.BuilderOptions{})
		for range burstSize {
			value := fmt.Append(nil, lastNumber.Add(1))
			builder.Append(time.Now().UnixMilli(), nil, value)
			names[p] = append(names[p], nameOf(value))
		}
		batch, err := builder.Build()
		require.NoError(d.t, err)
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	resp, err := d.ask(b, &kmsg.ProduceRequest{TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{topic}})
	if err != nil {
		d.t.Logf("%s: %s takes no burst: %v", d.chore, b.name, err)
		return
	}
	before := len(a.bursts)
	for _, p := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
		if p.ErrorCode != 0 {
			continue
		}
		for i, name := range names[p.Partition] {
			a.bursts = append(a.bursts, history.Ack{Name: name, Partition: p.Partition, Offset: p.BaseOffset + int64(i)})
		}
	}
	d.t.Logf("%s: %s has acknowledged %d records of a burst", d.chore, b.name, len(a.bursts)-before)
}

// takeLosses returns how many records the chore has lost, and fails if Kafka's rules allow fewer.
func (a *acksOne) takeLosses(d *day) int { return a.takeLostBursts(d) + a.takeLostPayments(d) }

func (a *acksOne) takeLostBursts(d *day) int {
	if len(a.bursts) == 0 {
		return 0
	}
	// The offsets of lost records stay empty, so the read waits for a later write instead.
	lost := d.read(burstTopic, d.write(burstTopic, 1)).lacks(a.bursts)
	if len(lost) > 0 {
		d.expect(fmt.Errorf("%d of %d records with acks=1 are lost, beginning with %+v", len(lost), len(a.bursts), lost[0]))
	}
	a.bursts = nil
	return len(lost)
}

func (a *acksOne) takeLostPayments(d *day) int {
	acks := a.payments.all()
	lost := len(d.read("payments", acks).lacks(acks)) - a.counted
	a.counted += lost
	// In a planned chore, followers in the ISR cease to fetch for no longer than a stop takes.
	limit := int(gracePeriod / *paceFlag) + 1
	if lost > limit && !slices.Contains(unplanned, d.chore) {
		d.expect(fmt.Errorf("%d payments with acks=1 are lost; a stop explains at most %d", lost, limit))
	}
	return lost
}
