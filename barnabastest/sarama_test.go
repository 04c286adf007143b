package barnabastest_test

// The manual's test also runs this file in another module with IBM/sarama, so it uses no other file.

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/Shopify/sarama"

	"barnabas/barnabastest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func saramaClient(t *testing.T, c *barnabastest.Cluster, idempotent bool) sarama.Client {
	config := sarama.NewConfig()
	config.Producer.Return.Successes, config.Producer.RequiredAcks = true, sarama.WaitForAll
	config.Producer.Idempotent, config.Net.MaxOpenRequests = idempotent, 1
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Interval = 20 * time.Millisecond
	config.Consumer.MaxWaitTime, config.Consumer.Retry.Backoff = 100*time.Millisecond, 50*time.Millisecond
	config.Consumer.Group.Session.Timeout = time.Minute
	client, err := sarama.NewClient(c.Addrs(), config)
	check(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func send(t *testing.T, client sarama.Client, value string) {
	producer, err := sarama.NewSyncProducerFromClient(client)
	check(t, err)
	defer producer.Close()
	_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: "orders", Value: sarama.StringEncoder(value)})
	check(t, err)
}

func TestALostResponseDuplicatesARecordOnlyWithoutIdempotence(t *testing.T) {
	t.Parallel()
	for idempotent, want := range map[bool]int64{false: 2, true: 1} {
		t.Run(fmt.Sprint("idempotent=", idempotent), func(t *testing.T) {
			t.Parallel()
			c := barnabastest.Start(t, barnabastest.WithBrokers(3), barnabastest.WithTopic("orders", 1))
			lost := c.Inject(barnabastest.Fault{API: "Produce", Topic: "orders", Count: 1, LoseResponse: true})
			client := saramaClient(t, c, idempotent)
			send(t, client, "once")
			end, err := client.GetOffset("orders", 0, sarama.OffsetNewest)
			check(t, err)
			if end != want || lost.Hits() != 1 {
				t.Fatalf("%d records after %d lost responses, want %d after 1", end, lost.Hits(), want)
			}
		})
	}
}

// member passes on the values that it consumes.
type member chan string

func (member) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (member) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		m <- string(message.Value)
		session.MarkMessage(message, "")
	}
	return nil
}

func TestAGroupSurvivesTheCrashOfItsCoordinator(t *testing.T) {
	t.Parallel()
	c := barnabastest.Start(t, barnabastest.WithBrokers(3), barnabastest.WithTopic("orders", 1))
	group, err := sarama.NewConsumerGroupFromClient("billing", saramaClient(t, c, false))
	check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	consumed := make(member, 100)
	go func() {
		defer close(consumed)
		defer group.Close()
		for ctx.Err() == nil {
			_ = group.Consume(ctx, []string{"orders"}, consumed) // it joins again after an error
		}
	}()
	defer cancel()
	sendAndAwaitCommit := func(value string, offset int64) {
		client := saramaClient(t, c, true)
		send(t, client, value)
		admin, err := sarama.NewClusterAdminFromClient(client)
		check(t, err)
		for ; ; time.Sleep(10 * time.Millisecond) {
			check(t, ctx.Err())
			offsets, err := admin.ListConsumerGroupOffsets("billing", map[string][]int32{"orders": {0}})
			if err == nil && offsets.GetBlock("orders", 0).Offset == offset {
				return
			}
		}
	}

	sendAndAwaitCommit("before", 1)
	crashed := c.Coordinator("billing")
	c.CrashBroker(crashed)
	sendAndAwaitCommit("after", 2)

	cancel()
	var values []string
	for value := range consumed {
		// The member may have joined again before it could commit the second record.
		if value != "after" || !slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	if now := c.Coordinator("billing"); fmt.Sprint(values) != "[before after]" || now == crashed {
		t.Fatalf("consumed %v; the coordinator was %d and is %d", values, crashed, now)
	}
}
