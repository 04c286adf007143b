package barnabastest_test

import (
	"context"
	"fmt"
	"log"
	"slices"

	"github.com/Shopify/sarama"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/barnabastest"
)

// A producer without idempotence writes a record twice if the first response is lost.
func Example_sarama() {
	t := new(exampleT) // in a test, its *testing.T
	defer t.end()
	c := barnabastest.Start(t, barnabastest.WithTopic("orders", 1))
	c.Inject(barnabastest.Fault{API: "Produce", Topic: "orders", Count: 1, LoseResponse: true})

	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	producer, err := sarama.NewSyncProducer(c.Addrs(), config)
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer producer.Close()
	_, offset, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "orders", Value: sarama.StringEncoder("a")})
	fmt.Println("the first record has offset", offset, err)
	// Output: the first record has offset 1 <nil>
}

// An acknowledged record survives the crash of its leader.
func Example_franzGo() {
	t := new(exampleT) // in a test, its *testing.T
	defer t.end()
	c := barnabastest.Start(t, barnabastest.WithBrokers(3), barnabastest.WithTopic("orders", 1))

	ctx := context.Background()
	producer, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer producer.Close()
	if err := producer.ProduceSync(ctx, kgo.StringRecord("paid")).FirstErr(); err != nil {
		t.Fatalf("%v", err)
	}

	c.CrashBroker(c.Leader("orders", 0))

	consumer, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer consumer.Close()
	consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { fmt.Println(string(r.Value)) })
	// Output: paid
}

// exampleT is a TB for code that has no *testing.T, such as an example or TestMain.
type exampleT struct{ cleanups []func() }

func (*exampleT) Helper()                           {}
func (*exampleT) Failed() bool                      { return false }
func (*exampleT) Logf(format string, args ...any)   { log.Printf(format, args...) }
func (*exampleT) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (t *exampleT) Cleanup(f func())                { t.cleanups = append(t.cleanups, f) }

func (t *exampleT) end() {
	for _, f := range slices.Backward(t.cleanups) {
		f()
	}
}
