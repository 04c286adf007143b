package day

import (
	"context"
	"errors"
	"fmt"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// tableTopic holds the state of the table processor, which is its only writer.
const tableTopic = "clicks-table"

// tally is what an application knows of one partition of clicks.
type tally struct {
	count int
	last  uint64 // the number of the last click
}

// tallies has a tally for each partition of clicks.
type tallies [partitions]tally

// readTable returns the last value of each key. Like goka's tables and views, it is ready only when
// it has received the record before each end offset, so it fails if a log ends with a marker.
func (d *day) readTable(topic string) (table tallies, err error) {
	err = d.withClient(func(ctx context.Context, client *kgo.Client) error {
		ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
		if err = errors.Join(err, ends.Error()); err != nil {
			return err
		}
		var next [partitions]int64
		for p, end := range ends[topic] {
			for next[p] < end.Offset {
				fetches := client.PollFetches(ctx)
				if err := fetches.Err(); err != nil {
					return fmt.Errorf("%s-%d is read up to offset %d, and ends at %d: %w", topic, p, next[p], end.Offset, err)
				}
				for r := range fetches.RecordsAll() {
					row := &table[nameOf(r.Key).Number]
					if _, err := fmt.Sscan(string(r.Value), &row.count, &row.last); err != nil {
						return err
					}
					next[r.Partition] = r.Offset + 1
				}
			}
		}
		return nil
	}, kgo.ConsumeTopics(topic), kgo.FetchMaxWait(pace))
	return table, err
}

// startTableProcessor counts clicks in the way of a goka processor, without that library: it loads
// its table, and then writes each new value there before it commits the input's offset.
func startTableProcessor(d *day, c *clients) {
	var table tallies
	d.await("the table to load", func() (err error) {
		table, err = d.readTable(tableTopic)
		return err
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(d.seeds()...), kgo.ConsumerGroup("table"), kgo.ConsumeTopics(clicks),
		kgo.AutoCommitMarks(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(d.t, err)
	c.repeat(func() {
		var updates []*kgo.Record
		input := client.PollFetches(c.ctx).Records()
		for _, r := range input {
			row := &table[r.Partition]
			*row = tally{row.count + 1, nameOf(r.Value).Number}
			updates = append(updates, &kgo.Record{Topic: tableTopic, Partition: r.Partition, Key: r.Key, Value: fmt.Append(nil, row.count, row.last)})
		}
		if client.ProduceSync(c.ctx, updates...).FirstErr() == nil {
			client.MarkCommitRecords(input...)
		}
	}, client.Close)
}
