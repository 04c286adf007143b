package clients

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/producer"
)

var producerCodecs = map[string]kgo.CompressionCodec{"": kgo.NoCompression(), "none": kgo.NoCompression(),
	"gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}

// requiredAcks are the values of acks. Idempotence needs acks=all.
var requiredAcks = []named[kgo.Acks]{{"all", kgo.AllISRAcks()}, {"-1", kgo.AllISRAcks()}, {"0", kgo.NoAck()}, {"1", kgo.LeaderAck()}}

const kafkaBatchSize = 16384

// producerConfig is a Java producer's config, translated.
type producerConfig struct {
	opts     []kgo.Opt
	sending  producer.Config // without Open
	maxBlock time.Duration
	warnings []string
}

// producerUse says how a tool produces.
type producerUse struct {
	idempotent bool // the default of enable.idempotence
	// measuring is for a tool whose results depend on its requests. With batch.size, it keeps to
	// max.in.flight.requests.per.connection, although a refused batch then cannot be split.
	measuring bool
}

func readProducerConfig(props map[string]string, use producerUse) (producerConfig, error) {
	s := &clientConfig{of: props}
	pauses := readBackoff(s)
	c := producerConfig{maxBlock: s.optionalMillis("max.block.ms", 60_000)}
	c.opts = []kgo.Opt{
		kgo.AllowAutoTopicCreation(),
		kgo.ProducerLinger(s.millis("linger.ms", 0)),
		kgo.ProducerBatchMaxBytes(batchLimit(s)),
		kgo.MaxBufferedBytes(int(s.number("buffer.memory", 32<<20))),
		kgo.MaxBufferedRecords(1 << 20),
		kgo.RecordDeliveryTimeout(max(s.millis("delivery.timeout.ms", 120_000), time.Second)), // the client takes no less
		kgo.ProduceRequestTimeout(s.millis("request.timeout.ms", 30_000)),
		kgo.RequiredAcks(choice(s, "acks", "all", requiredAcks)),
		kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(partitioner(s)),
		kgo.ProducerBatchCompression(codec(s)),
	}
	c.opts = append(c.opts, commonOptions(s, pauses)...)
	switch retries := s.number("retries", math.MaxInt32); {
	case retries == 0: // at most once, also after a lost connection
		c.opts = append(c.opts, kgo.RecordRetries(0))
	case retries < math.MaxInt32:
		c.sending.Retries = &producer.Retries{Count: retries, Backoff: pauses.first, MaxBackoff: pauses.longest}
	}
	_, sized := props["batch.size"]
	unacknowledged := props["acks"] == "0" // so a batch that is too large would be lost unseen
	if sized || unacknowledged {
		c.sending.BatchBytes = int32(min(max(s.number("batch.size", kafkaBatchSize), 1), math.MaxInt32))
	}
	c.sending.RequireIdempotence = props["enable.idempotence"] == "true"
	idempotent := c.sending.RequireIdempotence || use.idempotent && props["enable.idempotence"] != "false"
	if !idempotent || unacknowledged || props["acks"] == "1" {
		inFlight := max(s.number("max.in.flight.requests.per.connection", 5), 1)
		if !use.measuring || c.sending.BatchBytes == 0 {
			inFlight = 1
		}
		c.opts = append(c.opts, kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(int(inFlight)))
		s.ignoreUnless("max.in.flight.requests.per.connection", inFlight, "one request is in flight, so that a refused batch can be split")
	} else {
		s.ignoreUnless("max.in.flight.requests.per.connection", 5, "up to 5 requests are in flight, and idempotence keeps their order")
	}
	s.ignoreAll(slices.Concat(ignoredClientConfigs, ignoredProducerConfigs))
	c.warnings = s.warnings
	return c, s.err
}

// batchLimit is how large a batch may become, in bytes. Kafka's tool sends a record that is larger
// than its batch size in a batch of its own; franz-go has one limit for both.
func batchLimit(s *clientConfig) int32 {
	const largest = 1 << 30
	return int32(min(max(s.number("batch.size", kafkaBatchSize), s.number("max.request.size", 1<<20)), largest))
}

func codec(s *clientConfig) kgo.CompressionCodec {
	name := s.of["compression.type"]
	codec, known := producerCodecs[name]
	if !known {
		s.err = &cli.ArgumentError{Reason: "Unknown compression type: " + name}
	}
	if name == "gzip" && s.of["compression.gzip.level"] != "" && s.of["compression.gzip.level"] != "-1" {
		const usual, highest = 6, 9
		return codec.WithLevel(int(min(max(s.optionalNumber("compression.gzip.level", usual), 1), highest)))
	}
	if level := "compression." + name + ".level"; name != "gzip" && s.of[level] != "" {
		s.ignore(level, "the codec's default level applies")
	}
	return codec
}

// partitioner translates partitioner.class, and the configs of the built-in partitioner.
func partitioner(s *clientConfig) kgo.Partitioner {
	const stickyBytes = 64 << 10 // the client's default
	byKey := !strings.EqualFold(s.of["partitioner.ignore.keys"], "true")
	adaptive := !strings.EqualFold(s.of["partitioner.adaptive.partitioning.enable"], "false")
	switch class := s.of["partitioner.class"]; class {
	case "":
	case "org.apache.kafka.clients.producer.internals.DefaultPartitioner":
		byKey, adaptive = true, false
	case "org.apache.kafka.clients.producer.UniformStickyPartitioner":
		byKey, adaptive = false, false
	case "org.apache.kafka.clients.producer.RoundRobinPartitioner":
		return kgo.RoundRobinPartitioner()
	default:
		s.ignore("partitioner.class", "the tool loads no Java classes, so Kafka's default partitioner applies instead of "+class)
	}
	if _, sized := s.of["batch.size"]; sized { // as in Kafka, records without keys fill one batch after the other
		return kgo.UniformBytesPartitioner(int(min(max(s.number("batch.size", 0), 1), math.MaxInt32)), adaptive, byKey, nil)
	}
	return kgo.UniformBytesPartitioner(stickyBytes, adaptive, byKey, nil)
}
