package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// read prints the committed records of all topics, and the group's offset.
func read(ctx context.Context, servers []string) error {
	client, err := connect(servers, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(500*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	var ends kadm.ListedOffsets
	err = retry(ctx, func() (err error) {
		ends, err = settledEnds(ctx, admin)
		return err
	})
	if err != nil {
		return err
	}

	out := bufio.NewWriter(os.Stdout)
	unread := map[string]int64{}
	ends.Each(func(o kadm.ListedOffset) {
		if o.Offset > 0 {
			unread[fmt.Sprint(o.Topic, "-", o.Partition)] = o.Offset
			client.AddConsumeTopics(o.Topic)
		}
	})
	for len(unread) > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("these log ends were not reached: %v: %w", unread, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				fmt.Fprint(out, recordLine(r))
			}
			name := fmt.Sprint(r.Topic, "-", r.Partition)
			if r.Offset+1 >= unread[name] {
				delete(unread, name)
			}
		})
	}

	var offsets kadm.OffsetResponses
	err = retry(ctx, func() (err error) {
		offsets, err = admin.FetchOffsets(ctx, group)
		if errors.Is(err, kerr.GroupIDNotFound) {
			return nil
		}
		return errors.Join(err, offsets.Error())
	})
	if err != nil {
		return err
	}
	offsets.Each(func(o kadm.OffsetResponse) { fmt.Fprint(out, commitLine(o.At)) })
	return out.Flush()
}

// settledEnds returns the high watermarks, or an error until every replica is in its ISR. Before
// that, a high watermark may be below committed records.
func settledEnds(ctx context.Context, admin *kadm.Client) (kadm.ListedOffsets, error) {
	topics, err := admin.ListTopics(ctx)
	if err != nil {
		return nil, err
	}
	if !topics.Has("plain") {
		return nil, errors.New("the topics are missing")
	}
	for _, topic := range topics {
		for _, p := range topic.Partitions {
			if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				return nil, fmt.Errorf("%s-%d has the leader %d and the ISR %v", p.Topic, p.Partition, p.Leader, p.ISR)
			}
		}
	}
	ends, err := admin.ListEndOffsets(ctx, topics.Names()...)
	return ends, errors.Join(err, ends.Error())
}

// retry returns the last error that was not the end of the context.
func retry(ctx context.Context, attempt func() error) error {
	var last error
	for {
		err := attempt()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return errors.Join(last, err)
		}
		last = err
		time.Sleep(time.Second)
	}
}
