// Package demo runs the clients of `barnabas quickstart --demo`: a producer of orders, and two
// consumer groups. It also measures what a broker's crash does to the producer's records.
package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The names of what the demo creates.
const (
	Topic        = "demo-orders"
	SteadyGroup  = "demo-billing"
	LaggingGroup = "demo-reports"
)

const (
	partitions = 3
	// retryPause replaces franz-go's backoffs of up to 5 seconds, which would be most of a failover.
	retryPause = 100 * time.Millisecond
	setupLimit = 30 * time.Second
	closeLimit = 5 * time.Second
)

var groups = []string{SteadyGroup, LaggingGroup}

// Demo is the running clients.
type Demo struct {
	brokers  []string
	log      *logrus.Entry
	acks     acknowledgements
	warnings sync.Map // the texts that were logged

	admin   *kgo.Client
	clients []*kgo.Client // the producer and the consumers
	stop    context.CancelFunc
	workers sync.WaitGroup
}

// Start creates the topic unless an earlier run has, and starts the clients. dir is the directory in
// which the demo remembers what it has created.
func Start(ctx context.Context, brokers []string, dir string, log *logrus.Entry) (*Demo, error) {
	d := &Demo{brokers: brokers, log: log}
	var err error
	if d.admin, err = d.connect("barnabas"); err != nil {
		return nil, err
	}
	setup, cancel := context.WithTimeout(ctx, setupLimit)
	defer cancel()
	if err := claim(setup, kadm.NewClient(d.admin), dir); err != nil {
		d.admin.Close()
		return nil, err
	}
	if err := shortenOffsetsRoll(setup, kadm.NewClient(d.admin)); err != nil {
		d.warn("shorten the segments of "+offsetsTopic, err)
	}
	var running context.Context
	running, d.stop = context.WithCancel(context.WithoutCancel(ctx))
	err = errors.Join(d.startProducer(running), d.startConsumer(running, SteadyGroup, noDelay), d.startConsumer(running, LaggingGroup, cyclicDelay))
	if err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

func (d *Demo) connect(clientID string, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(slices.Concat(options, []kgo.Opt{
		kgo.SeedBrokers(d.brokers...), kgo.ClientID(clientID), kgo.MetadataMinAge(retryPause),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }),
	})...)
}

// warn logs each problem once, since the clients meet it several times a second.
func (d *Demo) warn(what string, err error) {
	text := fmt.Sprintf("The demo cannot %s: %v", what, err)
	if _, logged := d.warnings.LoadOrStore(text, true); !logged {
		d.log.Warn(text)
	}
}

// Close stops the clients. It does not wait long for brokers that are down.
func (d *Demo) Close() {
	d.stop()
	d.workers.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), closeLimit)
	defer cancel()
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		defer d.admin.Close()
		if err := alterOffsetsRoll(ctx, kadm.NewClient(d.admin), kadm.DeleteConfig); err != nil {
			d.warn("remove its segment.ms from "+offsetsTopic, err)
		}
		for _, client := range d.clients {
			_ = client.Flush(ctx) // what is not acknowledged by then is dropped
			client.Close()
		}
		d.clearLag(ctx)
	}()
	select {
	case <-closed:
	case <-ctx.Done():
	}
}

// clearLag commits the log end offsets for both groups. Otherwise doctor would report them as
// abandoned in a later run without the demo.
func (d *Demo) clearLag(ctx context.Context) {
	admin := kadm.NewClient(d.admin)
	ends, err := admin.ListEndOffsets(ctx, Topic)
	if err != nil || ends.Error() != nil {
		return
	}
	for _, group := range groups {
		_, _ = admin.CommitOffsets(ctx, group, ends.Offsets()) // the lag does no harm
	}
}
