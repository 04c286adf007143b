package main

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/Shopify/sarama"
)

// saramaConfig retries for as long as brokers may need to start.
func saramaConfig() *sarama.Config {
	const backoff = time.Second
	c := sarama.NewConfig()
	c.Metadata.Retry.Max = int(patience / backoff)
	c.Metadata.Retry.Backoff = backoff
	c.Metadata.Timeout = patience
	c.Producer.Retry.Max = int(patience / backoff)
	c.Producer.Retry.Backoff = backoff
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Return.Successes = true
	c.Producer.Partitioner = sarama.NewRoundRobinPartitioner
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	return c
}

func produce(servers []string, topic string, first, count int) error {
	producer, err := sarama.NewSyncProducer(servers, saramaConfig())
	if err != nil {
		return err
	}
	for n := first; n < first+count; n++ {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(strconv.Itoa(n))})
		if err != nil {
			return fmt.Errorf("record %d: %w", n, err)
		}
	}
	return producer.Close()
}

func consume(ctx context.Context, servers []string, topic, group string, count int) error {
	consumer, err := sarama.NewConsumerGroup(servers, group, saramaConfig())
	if err != nil {
		return err
	}
	ctx, done := context.WithCancel(ctx)
	defer done()
	p := &printer{done: done}
	p.left.Store(int64(count))
	for ctx.Err() == nil {
		if err := consumer.Consume(ctx, []string{topic}, p); err != nil {
			return err
		}
	}
	if left := p.left.Load(); left > 0 {
		return fmt.Errorf("%d of %d records did not arrive", left, count)
	}
	return consumer.Close()
}

// printer prints values, and calls done after the last one.
type printer struct {
	left atomic.Int64
	done func()
}

func (*printer) Setup(sarama.ConsumerGroupSession) error { return nil }

func (*printer) Cleanup(session sarama.ConsumerGroupSession) error {
	session.Commit()
	return nil
}

func (p *printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println(string(message.Value))
		session.MarkMessage(message, "")
		left := p.left.Add(-1)
		if left == 0 {
			p.done()
		}
	}
	return nil
}
