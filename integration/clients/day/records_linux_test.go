package day

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/history"
)

// journal is the records that a client has had acknowledged, or has read. Each value is a number.
type journal struct {
	mu      sync.Mutex
	records []history.Ack
}

// nameOf gives a value that is no number the name 0, which no producer uses.
func nameOf(value []byte) history.Name {
	number, _ := strconv.ParseUint(string(value), 10, 64)
	return history.Name{Number: number}
}

func (j *journal) add(value []byte, partition int32, offset int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.records = append(j.records, history.Ack{Name: nameOf(value), Partition: partition, Offset: offset})
}

func (j *journal) all() []history.Ack {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.records)
}

// grows returns a check that passes once a journal has a record that was sent after this call.
func grows(records func() []history.Ack) func() error {
	before := len(records())
	return func() error {
		if len(records()) < before+2 { // the first may have been on its way
			return fmt.Errorf("no progress after %d records", before)
		}
		return nil
	}
}

// lastNumber makes the values of write unique, also across clusters.
var lastNumber atomic.Uint64

// write adds at least n records to each partition. Their key is the partition's number.
func (d *day) write(topic string, n int) (acks []history.Ack) {
	d.t.Helper()
	d.await("writes to "+topic, func() error {
		var records []*kgo.Record
		for i := range int32(n * partitions) {
			p := i % partitions
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Key: fmt.Append(nil, p), Value: fmt.Append(nil, lastNumber.Add(1))})
		}
		return d.withClient(func(ctx context.Context, client *kgo.Client) error {
			if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
				return err
			}
			for _, r := range records {
				acks = append(acks, history.Ack{Name: nameOf(r.Value), Partition: r.Partition, Offset: r.Offset})
			}
			return nil
		}, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	})
	return acks
}

// topicLog is the records of a topic, by partition.
type topicLog map[int32][]history.Read

// read returns the records that a consumer of the topic gets.
func (d *day) read(topic string, seen []history.Ack) topicLog {
	d.t.Helper()
	return d.readLog(topic, seen).dropMarkers()
}

// marker names a control record. One precedes the first write to a promoted or restored partition.
var marker = history.Name{Number: math.MaxUint64}

func (l topicLog) dropMarkers() topicLog {
	for p := range l {
		l[p] = slices.DeleteFunc(l[p], func(r history.Read) bool { return r.Name == marker })
	}
	return l
}

// readLog returns a topic up to its high watermarks. It also waits for the offsets of the records
// in seen, since a restarted leader's high watermark may be behind them for a moment.
func (d *day) readLog(topic string, seen []history.Ack) (log topicLog) {
	d.t.Helper()
	d.await("the records of "+topic, func() error {
		log = topicLog{}
		return d.withClient(func(ctx context.Context, client *kgo.Client) error {
			listed, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
			if err = errors.Join(err, listed.Error()); err != nil {
				return err
			}
			var ends, next [partitions]int64
			listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
			for _, r := range seen {
				ends[r.Partition] = max(ends[r.Partition], r.Offset+1)
			}
			for p := range ends {
				for next[p] < ends[p] {
					fetches := client.PollFetches(ctx)
					if err := fetches.Err(); err != nil {
						return fmt.Errorf("at offsets %v of %v: %w", next, ends, err)
					}
					for r := range fetches.RecordsAll() {
						name := nameOf(r.Value)
						if r.Attrs.IsControl() {
							name = marker
						}
						log[r.Partition] = append(log[r.Partition], history.Read{Name: name, Offset: r.Offset})
						next[r.Partition] = r.Offset + 1
					}
				}
			}
			return nil
		}, kgo.ConsumeTopics(topic), kgo.FetchMaxWait(pace), kgo.KeepControlRecords())
	})
	return log
}

// readIntact reads a topic, and checks that it has each record of seen at its offset.
func (d *day) readIntact(topic string, seen []history.Ack) topicLog {
	d.t.Helper()
	log := d.readLog(topic, seen)
	if faults := history.Judge(seen, log, history.Promise{}); len(faults) > 0 {
		d.expect(fmt.Errorf("%s has lost records:\n%s", topic, strings.Join(faults, "\n")))
	}
	return log.dropMarkers()
}

func (l topicLog) records() (all []history.Ack) {
	for p, records := range l {
		for _, r := range records {
			all = append(all, history.Ack{Name: r.Name, Partition: p, Offset: r.Offset})
		}
	}
	return all
}

func (l topicLog) numbers() map[uint64]bool {
	numbers := map[uint64]bool{}
	for _, records := range l {
		for _, r := range records {
			numbers[r.Number] = true
		}
	}
	return numbers
}

// lacks returns the records that the log has at no offset.
func (l topicLog) lacks(records []history.Ack) []history.Ack {
	numbers := l.numbers()
	return slices.DeleteFunc(slices.Clone(records), func(r history.Ack) bool { return numbers[r.Number] })
}

// consumed checks that a consumer has read every record of the log.
func (l topicLog) consumed(reads []history.Ack) error {
	read := map[history.Ack]bool{}
	for _, r := range reads {
		read[r] = true
	}
	for p, records := range l {
		for _, r := range records {
			if !read[history.Ack{Name: r.Name, Partition: p, Offset: r.Offset}] {
				return fmt.Errorf("offset %d of partition %d was not read; the log has %d records", r.Offset, p, len(records))
			}
		}
	}
	return nil
}
