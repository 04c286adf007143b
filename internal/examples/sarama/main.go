// Command sarama produces one record with the sarama client and reads it back in a consumer group.
//
//	go run ./internal/examples/sarama 127.0.0.1:9092 orders
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/Shopify/sarama"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: sarama HOST:PORT[,HOST:PORT...] TOPIC")
	}
	if err := run(strings.Split(os.Args[1], ","), os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func run(brokers []string, topic string) error {
	config := sarama.NewConfig()
	config.Version = sarama.V2_8_0_0
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest

	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		return err
	}
	defer producer.Close()
	message := &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder("hello from sarama")}
	partition, offset, err := producer.SendMessage(message)
	if err != nil {
		return err
	}
	fmt.Printf("produced to %s-%d at offset %d\n", topic, partition, offset)

	group, err := sarama.NewConsumerGroup(brokers, "sarama-example", config)
	if err != nil {
		return err
	}
	defer group.Close()
	ctx, stop := context.WithTimeout(context.Background(), 2*time.Minute)
	defer stop()
	for ctx.Err() == nil { // Consume returns at each rebalance
		if err := group.Consume(ctx, []string{topic}, printer{partition, offset, stop}); err != nil {
			return err
		}
	}
	if ctx.Err() == context.DeadlineExceeded {
		return fmt.Errorf("offset %d of %s-%d was not consumed in time", offset, topic, partition)
	}
	return nil
}

// printer prints records, and calls stop at the given partition and offset.
type printer struct {
	partition int32
	offset    int64
	stop      func()
}

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (p printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		fmt.Printf("consumed %s-%d at offset %d: %s\n", m.Topic, m.Partition, m.Offset, m.Value)
		session.MarkMessage(m, "")
		if m.Partition == p.partition && m.Offset == p.offset {
			p.stop()
		}
	}
	return nil
}
