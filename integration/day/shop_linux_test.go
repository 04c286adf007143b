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
// the topic orders, and sarama to payments. Each reads the other's topic in a group, and a Streams
// application joins the two topics into paid.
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
	// The groups begin at offset 0. Their default is the end, so a lost commit shows as a gap.
	for group, topic := range map[string]string{"sarama": "orders", "librdkafka": "payments"} {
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
	s := &shop{librdkafka: d.create("librdkafka", func(c *container) []string {
		return []string{python(c.t), "testdata/orders.py", d.bootstrap(), c.write("acks", ""), c.write("reads", "")}
	}, nil)}
	lane.Program(d.t, "javac") // the JVM compiles the source file
	start(s.librdkafka, d.create("streams", func(c *container) []string {
		return java(c, lane.KafkaJars(c.t, "ecosystem-"+kafkaVersion)+"/*", "testdata/Paid.java", d.bootstrap())
	}, nil))
	s.startSarama(d)
	return s
}

func (s *shop) startSarama(d *day) {
	t := d.t
	producer, err := sarama.NewSyncProducer(d.seeds(), nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = producer.Close() })
	number := 1
	d.produce(func() {
		value := fmt.Append(nil, number)
		if partition, offset, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "payments", Value: sarama.ByteEncoder(value)}); err == nil {
			s.saramaAcks.add(value, partition, offset)
			number++
		}
	})

	group, err := sarama.NewConsumerGroup(d.seeds(), "sarama", sarama.NewConfig())
	require.NoError(t, err)
	t.Cleanup(func() { _ = group.Close() })
	d.repeat(func() { _ = group.Consume(t.Context(), []string{"orders"}, saramaHandler{&s.saramaReads}) })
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
	// sarama's default is acks=1, so a payment is promised to stay only once it has been read.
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

// checkPurging waits until Streams has deleted the older half of its repartition topics.
func (s *shop) checkPurging(d *day) {
	topics := []string{"streams-paid-left-repartition", "streams-paid-right-repartition"}
	d.await("Streams to purge", func() error {
		return d.withClient(func(ctx context.Context, client *kgo.Client) error {
			starts, startErr := kadm.NewClient(client).ListStartOffsets(ctx, topics...)
			ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topics...)
			err = errors.Join(err, startErr, starts.Error(), ends.Error())
			for _, topic := range topics {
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
