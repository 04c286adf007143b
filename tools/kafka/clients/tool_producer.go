package clients

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/producer"
)

// toolProducer is the producer of a kafka-* tool.
type toolProducer struct {
	*producer.Producer
	cmd      cli.Command
	maxBlock time.Duration
	known    bool // the topic has been found

	// A refusal applies to the following records for a while, or each of them would cost a login.
	refusal      error
	refusalUntil time.Time
}

// newToolProducer takes the tool's default of enable.idempotence.
func newToolProducer(cmd cli.Command, props map[string]string, idempotent bool) (*toolProducer, error) {
	c, err := readProducerConfig(props, idempotent)
	if err != nil {
		return nil, err
	}
	return c.open(cmd, props)
}

func (c producerConfig) open(cmd cli.Command, props map[string]string) (*toolProducer, error) {
	c.sending.Open = func(own ...kgo.Opt) (*kgo.Client, error) {
		return connect.WithWarnings(cmd, props, slices.Concat(c.opts, own)...)
	}
	c.sending.OnRetry = func(topic string, partition int32, err error) {
		cmd.Warn(fmt.Sprintf("Got error produce response on topic-partition %s-%d, retrying. Error: %s", topic, partition, err))
	}
	sender, err := producer.New(c.sending)
	if err != nil {
		return nil, err
	}
	warnAll(cmd, c.warnings)
	return &toolProducer{Producer: sender, cmd: cmd, maxBlock: c.maxBlock}, nil
}

func warnAll(cmd cli.Command, warnings []string) {
	for _, text := range warnings {
		cmd.Warn(text)
	}
}

// awaitTopic is called before each record of a tool's only topic. Like the Java producer's send, it
// waits up to max.block.ms for a broker and the topic, and an error is that of this record only.
// It returns nil when ctx ends.
func (p *toolProducer) awaitTopic(ctx context.Context, topic string) error {
	if p.known {
		return nil
	}
	if time.Now().Before(p.refusalUntil) {
		return p.refusal
	}
	const shortest = time.Second // max.block.ms=0 means not to wait, but the first response takes time
	limited, cancel := context.WithTimeout(ctx, max(p.maxBlock, shortest))
	defer cancel()
	notice := fmt.Sprintf("Waiting up to %d ms for the topic %s", p.maxBlock.Milliseconds(), topic)
	err := awaitTopic(limited, p.cmd, p.Client, topic, notice)
	switch {
	case ctx.Err() != nil:
		return nil
	case err != nil && limited.Err() != nil:
		return &cli.Exception{Class: "org.apache.kafka.common.errors.TimeoutException",
			Reason: fmt.Sprintf("Topic %s not present in metadata after %d ms.", topic, p.maxBlock.Milliseconds())}
	case err != nil:
		const validity = 5 * time.Second
		p.refusal, p.refusalUntil = err, time.Now().Add(validity)
		return err
	}
	p.known = true
	return nil
}
