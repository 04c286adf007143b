package kafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/producer"
	"barnabas/zkstate"
)

// Connect creates a client as --bootstrap-server and --command-config do. server is a
// comma-separated list of host:port, file a client properties file or "", and name the client.id
// unless the file sets one.
func Connect(server, file, name string, more ...kgo.Opt) (*kgo.Client, error) {
	return connect.FromFile(server, file, name, more...)
}

// ConnectRenewing is like [Connect], but each new connection uses the current key store and trust
// store. If a changed store is unusable, it calls warn and keeps the previous one.
func ConnectRenewing(server, file, name string, warn func(error), more ...kgo.Opt) (*kgo.Client, error) {
	return connect.FromFileRenewing(server, file, name, warn, more...)
}

// ConnectWith creates a client from the configs of a Java client, with its TLS and SASL.
func ConnectWith(configs map[string]string, more ...kgo.Opt) (*kgo.Client, error) {
	return connect.NewClient(configs, more...)
}

// ConnectZooKeeper opens a session for reading. tlsFile is as for --zk-tls-config-file, or "", and
// the SASL login comes from KAFKA_OPTS. It returns zkstate.ErrNoSession on a timeout.
func ConnectZooKeeper(servers, tlsFile string, within time.Duration) (*zkstate.Client, error) {
	return connect.ReadOnlyZooKeeper(servers, tlsFile, within)
}

// Producer writes to one topic, idempotently unless the topic's message format is older than 0.11.
// It splits a batch that a broker refuses for its size.
type Producer = producer.Producer

// NewProducer connects as [Connect] does.
func NewProducer(server, file, name string, more ...kgo.Opt) (*Producer, error) {
	return producer.FromFile(server, file, name, more...)
}
