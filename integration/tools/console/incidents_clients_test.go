package console

import (
	"context"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// The incidents that clients cause. Each returns its remedy; see incident.

// requestMetadata repeatedly sends a few Metadata requests for a topic, until stop is called. The
// incident consists of the errors that they cause.
func (s *incidentCluster) requestMetadata(client *kgo.Client, topic string, requests int, pause time.Duration) (stop func()) {
	ctx, stop := context.WithCancel(s.Context())
	s.repeat(ctx, pause, func() {
		for range requests {
			_, _ = client.SeedBrokers()[0].Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
		}
	})
	return stop
}

func (s *incidentCluster) alice(id, password string, more ...kgo.Opt) *kgo.Client {
	return s.client(id, append(more, kgo.SeedBrokers(s.sasl), kgo.SASL(plain.Auth{User: "alice", Pass: password}.AsMechanism()))...)
}

// must runs a command of barnabas that has to succeed.
func (s *incidentCluster) must(args ...string) {
	s.Helper()
	out, code := s.run(args...)
	require.Zero(s, code, "%v: %s", args, out)
}

func (s *incidentCluster) loopOnMetadata() func() {
	return s.requestMetadata(s.client("inventory-sync"), "inventroy", 20, 400*time.Millisecond)
}

func (s *incidentCluster) failLogins() func() {
	ctx, stop := context.WithCancel(s.Context()) // also ends the client's own requests for metadata
	s.requestMetadata(s.alice("nightly-export", "expired", kgo.WithContext(ctx)), "orders", 1, 500*time.Millisecond)
	return stop
}

func (s *incidentCluster) readWithoutACL() func() {
	s.requestMetadata(s.alice("hr-report", "secret"), "payments", 1, 500*time.Millisecond)
	return func() {
		s.must("kafka-acls", "--add", "--allow-principal", "User:alice", "--operation", "Describe", "--topic", "payments")
	}
}

// limit sets a low quota, and returns the function that raises it.
func (s *incidentCluster) limit(client, quota string) (raise func()) {
	set := func(value string) {
		s.must("kafka-configs", "--alter", "--entity-type", "clients", "--entity-name", client, "--add-config", quota+"="+value)
	}
	set("10000")
	return func() { set("100000000") }
}

// produceBulk writes 60 kB per second.
func (s *incidentCluster) produceBulk(client, topic string) {
	producer := s.client(client, kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.repeat(s.Context(), 250*time.Millisecond, func() {
		for range 15 {
			producer.TryProduce(s.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 1000)}, nil)
		}
	})
}

func (s *incidentCluster) throttleProducer() func() {
	raise := s.limit("backfill", "producer_byte_rate")
	s.produceBulk("backfill", "clicks")
	return raise
}

func (s *incidentCluster) throttleConsumer() func() {
	raise := s.limit("reporting-1", "consumer_byte_rate")
	s.produceBulk("tracker", "clicks")
	s.consume(s.Context(), "reporting-1", "reporting", "clicks", kgo.FetchMaxBytes(40_000), kgo.FetchMaxPartitionBytes(40_000))
	return raise
}

// stopConsuming starts a member that keeps sending heartbeats but always commits the same offset.
func (s *incidentCluster) stopConsuming() func() {
	member := s.client("invoicing-1", kgo.ConsumerGroup("invoicing"), kgo.ConsumeTopics("invoices"), kgo.DisableAutoCommit())
	polling, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	first := member.PollRecords(polling, 1)
	require.NoError(s, first.Err())
	ctx, stop := context.WithCancel(s.Context())
	s.repeat(ctx, 2*time.Second, func() { _ = member.CommitRecords(ctx, first.Records()...) })
	return func() {
		stop()
		member.LeaveGroup()
		s.consume(s.Context(), "invoicing-1", "invoicing", "invoices")
	}
}

// restartMember starts one steady member, and one that is replaced every 6 s.
func (s *incidentCluster) restartMember() func() {
	s.consume(s.Context(), "indexer-1", "search", "orders")
	options := s.options("indexer-2", kgo.ConsumerGroup("search"), kgo.ConsumeTopics("orders"))
	ctx, stop := context.WithCancel(s.Context())
	s.repeat(ctx, 0, func() {
		if member, err := kgo.NewClient(options...); err == nil {
			running, cancel := context.WithTimeout(ctx, 6*time.Second)
			defer cancel()
			<-running.Done()
			member.Close()
		}
	})
	return stop
}

func (s *incidentCluster) leaveTransactionOpen() func() {
	producer := s.client("ledger-writer", kgo.TransactionalID("ledger-7"), kgo.TransactionTimeout(15*time.Minute))
	require.NoError(s, producer.BeginTransaction())
	require.NoError(s, producer.ProduceSync(s.Context(), &kgo.Record{Topic: "payments", Value: []byte("{}")}).FirstErr())
	s.consume(s.Context(), "settlement-1", "settlement", "payments")
	return func() { require.NoError(s, producer.EndTransaction(s.Context(), kgo.TryCommit)) }
}
