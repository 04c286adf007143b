package main

import (
	"context"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/Shopify/sarama"
)

// loadPause is the time between two records, and between two requests for the ISRs.
const loadPause = 250 * time.Millisecond

// load runs a sarama producer and a sarama group, and watches the ISRs, until it is killed. It writes
// these lines to a file:
//
//	acked NUMBER MILLISECONDS
//	read NUMBER
//	isr TOPIC-PARTITION BROKER...   at each change
//	error TEXT
func load(servers []string, topic, group, file string) error {
	out, err := os.Create(file)
	if err != nil {
		return err
	}
	ledger := log.New(out, "", 0)
	failed := make(chan error)
	go func() { failed <- keepProducing(servers, topic, ledger) }()
	go func() { failed <- keepConsuming(servers, topic, group, ledger) }()
	go func() { failed <- watchISRs(servers, ledger) }()
	err = <-failed
	ledger.Println("error", err)
	return err
}

func keepProducing(servers []string, topic string, ledger *log.Logger) error {
	producer, err := sarama.NewSyncProducer(servers, saramaConfig())
	if err != nil {
		return err
	}
	for n := 0; ; n++ {
		began := time.Now()
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(strconv.Itoa(n))})
		if err != nil {
			ledger.Printf("error record %d: %v", n, err)
		} else {
			ledger.Println("acked", n, time.Since(began).Milliseconds())
		}
		time.Sleep(loadPause)
	}
}

func keepConsuming(servers []string, topic, group string, ledger *log.Logger) error {
	consumer, err := sarama.NewConsumerGroup(servers, group, saramaConfig())
	if err != nil {
		return err
	}
	for {
		if err := consumer.Consume(context.Background(), []string{topic}, recorder{ledger}); err != nil {
			log.Println("the group joins again:", err)
			time.Sleep(time.Second)
		}
	}
}

// recorder writes the values that a group reads to a ledger.
type recorder struct{ ledger *log.Logger }

func (recorder) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (recorder) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r recorder) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		r.ledger.Println("read", string(message.Value))
		session.MarkMessage(message, "")
	}
	return nil
}
