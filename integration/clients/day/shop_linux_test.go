package day

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/IBM/sarama"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/history"
	"barnabas/integration/lane"
)

// shop is the workload of stock clients, which are never restarted. librdkafka writes numbers to
// the topic orders, and sarama to payments. Each reads the other's topic in a group, and the Streams
// application of the counters joins the two topics into paid.
type shop struct {
	librdkafka              *container
	saramaAcks, saramaReads journal
}

func python(t *testing.T) string {
	program := lane.Program(t, "python3")
	lane.Need(t, exec.Command(program, "-c", "import confluent_kafka").Run() == nil, "the Python package confluent-kafka")
	return program
}

func startShop(d *day) *shop {
	for _, topic := range []string{"orders", "payments", "paid"} {
		d.createTopic(topic, -1, nil)
	}
	d.createGroup("sarama", "orders")
	d.createGroup("librdkafka", "payments")
	s := &shop{librdkafka: d.create("librdkafka", func(c *container) []string {
		return []string{python(c.t), "testdata/orders.py", d.bootstrap(), fmt.Sprint(paceFlag.Seconds()), c.write("acks", ""), c.write("reads", "")}
	}, nil)}
	start(s.librdkafka)
	s.startPayments(d)
	consumeWithSarama(d, d.clients, "sarama", "orders", &s.saramaReads)
	return s
}

// createGroup commits offset 0. The clients' default is the end, so a lost commit shows as a gap.
func (d *day) createGroup(group, topic string) {
	var offsets kadm.Offsets
	for p := range int32(partitions) {
		offsets.AddOffset(topic, p, 0, -1)
	}
	d.await("the group "+group, func() error {
		return d.withClient(func(ctx context.Context, client *kgo.Client) error {
			return kadm.NewClient(client).CommitAllOffsets(ctx, group, offsets)
		})
	})
}

func (s *shop) startPayments(d *day) {
	producer, err := sarama.NewSyncProducer(d.seeds(), nil)
	require.NoError(d.t, err)
	number := 1
	d.clients.produce(func() {
		value := fmt.Append(nil, number)
		if partition, offset, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "payments", Value: sarama.ByteEncoder(value)}); err == nil {
			s.saramaAcks.add(value, partition, offset)
			number++
		}
	}, func() { _ = producer.Close() })
}

func consumeWithSarama(d *day, c *clients, name, topic string, reads *journal) {
	group, err := sarama.NewConsumerGroup(d.seeds(), name, sarama.NewConfig())
	require.NoError(d.t, err)
	c.repeat(func() { _ = group.Consume(c.ctx, []string{topic}, saramaHandler{reads}) }, func() { _ = group.Close() })
}

type saramaHandler struct{ reads *journal }

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		h.reads.add(m.Value, m.Partition, m.Offset)
		session.MarkMessage(m, "")
	}
	return nil
}

func (s *shop) librdkafkaAcks() []history.Ack  { return s.librdkafkaJournal("acks") }
func (s *shop) librdkafkaReads() []history.Ack { return s.librdkafkaJournal("reads") }

func (s *shop) librdkafkaJournal(name string) (records []history.Ack) {
	text, err := os.ReadFile(filepath.Join(s.librdkafka.scratch, name))
	require.NoError(s.librdkafka.t, err)
	for line := range strings.Lines(string(text)) {
		if !strings.HasSuffix(line, "\n") {
			break // it is being written
		}
		var r history.Ack
		_, err := fmt.Sscan(line, &r.Number, &r.Partition, &r.Offset)
		require.NoError(s.librdkafka.t, err, line)
		records = append(records, r)
	}
	return records
}

func (s *shop) check(d *day) {
	d.await("librdkafka's producer", grows(s.librdkafkaAcks))
	d.await("sarama's producer", grows(s.saramaAcks.all))
	orders := d.readIntact("orders", append(s.librdkafkaAcks(), s.saramaReads.all()...))
	// sarama's default is acks=1, so a payment is promised to stay only once it has been read. The
	// others are counted by acksOne.
	payments := d.readIntact("payments", s.librdkafkaReads())
	d.await("sarama's consumer", func() error { return orders.consumed(s.saramaReads.all()) })
	d.await("librdkafka's consumer", func() error { return payments.consumed(s.librdkafkaReads()) })

	ordered := orders.numbers()
	d.await("the Streams application", func() error {
		paid := d.read("paid", nil).numbers()
		for number := range payments.numbers() {
			if ordered[number] && !paid[number] {
				return fmt.Errorf("order %d is not joined with its payment; %d others are", number, len(paid))
			}
		}
		return nil
	})
}

var purgedTopics = []string{"streams-paid-left-repartition", "streams-paid-right-repartition"}

// checkPurging waits until Streams has deleted the older half of its repartition topics.
func (s *shop) checkPurging(d *day) {
	d.await("Streams to purge", func() error {
		return d.withClient(func(ctx context.Context, client *kgo.Client) error {
			starts, startErr := kadm.NewClient(client).ListStartOffsets(ctx, purgedTopics...)
			ends, err := kadm.NewClient(client).ListEndOffsets(ctx, purgedTopics...)
			err = errors.Join(err, startErr, starts.Error(), ends.Error())
			for _, topic := range purgedTopics {
				for p := range int32(partitions) {
					if first, end := starts[topic][p].Offset, ends[topic][p].Offset; first <= end/2 {
						return errors.Join(err, fmt.Errorf("%s-%d has the offsets %d to %d", topic, p, first, end))
					}
				}
			}
			return err
		})
	})
}
