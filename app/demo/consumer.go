package demo

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/base/wait"
)

const (
	pollInterval   = 500 * time.Millisecond
	commitInterval = 2 * time.Second
	// sessionTimeout is how long the member of a killed demo holds up that of the next one.
	sessionTimeout = 10 * time.Second
)

// A delay is the age at which a consumer handles records, by the time since the consumer's start.
type delay func(elapsed time.Duration) time.Duration

func noDelay(time.Duration) time.Duration { return 0 }

// cyclicDelay falls behind and catches up once a minute. It rises more slowly than time passes, so
// the group keeps committing, and it stays far below the minute from which doctor reports growing lag.
func cyclicDelay(elapsed time.Duration) time.Duration {
	const slowFrom, caughtUpAt = 8 * time.Second, 55 * time.Second
	at := elapsed % time.Minute
	return max(0, min((at-slowFrom)*3/4, (caughtUpAt-at)*5/4))
}

func (d *Demo) startConsumer(ctx context.Context, group string, behind delay) error {
	client, err := d.connect(group, kgo.ConsumerGroup(group), kgo.ConsumeTopics(Topic), kgo.SessionTimeout(sessionTimeout),
		kgo.AutoCommitMarks(), kgo.AutoCommitInterval(commitInterval))
	if err != nil {
		return err
	}
	d.clients = append(d.clients, client)
	d.workers.Go(func() { d.consume(ctx, client, behind) })
	return nil
}

// consume fetches at the producer's pace even while it is behind, which keeps the traffic even.
func (d *Demo) consume(ctx context.Context, client *kgo.Client, behind delay) {
	began := time.Now()
	var waiting []*kgo.Record
	for wait.For(ctx, pollInterval) {
		if len(waiting) < maxWaiting {
			waiting = append(waiting, d.poll(ctx, client)...)
		}
		// A user's record may have a timestamp in the future, and must not stop the group.
		for len(waiting) > 0 && max(0, time.Since(waiting[0].Timestamp)) >= behind(time.Since(began)) {
			client.MarkCommitRecords(waiting[0])
			waiting = waiting[1:]
		}
	}
}

// poll returns the next records of all partitions, oldest first.
func (d *Demo) poll(ctx context.Context, client *kgo.Client) []*kgo.Record {
	ctx, cancel := context.WithTimeout(ctx, pollInterval) // waiting records become due without new ones
	defer cancel()
	fetches := client.PollFetches(ctx)
	if err := fetches.Err(); err != nil && ctx.Err() == nil {
		d.warn("read "+Topic, err)
	}
	records := fetches.Records()
	slices.SortStableFunc(records, func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) })
	return records
}
