package barnabastest

import (
	"crypto/tls"
	"fmt"
	"strings"

	"barnabas/app/localcluster"
)

// Option configures a cluster for [Start]. The zero value changes nothing.
type Option struct{ apply func(*settings) error }

type settings struct {
	localcluster.Config
	configs map[string]string
	tls     *tls.Config
}

// promptCleanup has the broker configs with which a test sees retention and compaction at once.
var promptCleanup = map[string]string{
	"log.retention.check.interval.ms": "100",
	"log.cleaner.backoff.ms":          "100",
}

// WithBrokers sets the number of brokers. Topics get as many replicas, up to three. From three
// brokers on, min.insync.replicas is 2.
func WithBrokers(n int) Option {
	return Option{func(s *settings) error {
		s.Brokers = n
		return nil
	}}
}

// WithTopic creates a topic with default.replication.factor replicas. Each config has the form
// "cleanup.policy=compact".
func WithTopic(name string, partitions int, configs ...string) Option {
	return Option{func(s *settings) error {
		topic, err := newTopic(name, partitions, configs)
		s.Topics = append(s.Topics, topic)
		return err
	}}
}

// WithConfig overrides configs of all brokers. Each has the form "auto.create.topics.enable=false".
// Unknown keys fail the test, as do those that set ids, listeners or log directories.
//
// With barnabas.console.listener, the console runs in a child process, which "go run" builds first.
func WithConfig(configs ...string) Option {
	return Option{func(s *settings) error { return parseConfigs(configs, s.configs) }}
}

func newTopic(name string, partitions int, configs []string) (localcluster.Topic, error) {
	topic := localcluster.Topic{Name: name, Partitions: partitions, Configs: map[string]string{}}
	if partitions < 1 {
		return topic, fmt.Errorf("topic %q needs at least one partition, not %d", name, partitions)
	}
	return topic, parseConfigs(configs, topic.Configs)
}

func parseConfigs(configs []string, into map[string]string) error {
	for _, config := range configs {
		key, value, ok := strings.Cut(config, "=")
		if !ok {
			return fmt.Errorf("config %q is not of the form key=value", config)
		}
		into[strings.TrimSpace(key)] = strings.TrimSpace(value)
	}
	return nil
}
