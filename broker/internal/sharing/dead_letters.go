package sharing

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/broker/record"
	"barnabas/internal/engine/delivery"
	"barnabas/internal/sharestate"
)

// The limits of one batch of dead letters.
const (
	maxDeadLetters     = 500
	maxDeadLetterBytes = 512 << 10
)

// sendDeadLetters runs while records wait for the dead-letter topic. It retries while the topic is
// unavailable. If the topic refuses them, they are archived without a dead letter, as in Kafka.
func (q *queue) sendDeadLetters() {
	for limit, withoutCopy := int64(maxDeadLetters), false; q.ctx.Err() == nil; {
		var waiting []delivery.DeadLetters
		q.update(func() {
			waiting = q.core.NextDeadLetters(limit)
			q.sendingDeadLetters = waiting != nil
		})
		if waiting == nil {
			return
		}
		group := q.cfg.Groups(q.key.Group)
		copies := group.CopyRecords && !withoutCopy
		batch, last, err := q.buildDeadLetters(waiting, copies)
		if err == nil {
			err = q.cfg.DeadLetters.produce(q.ctx, group.DeadLetterTopic, q.key.Partition, batch)
		}
		_, refused := errors.AsType[refusedError](err)
		tooLarge := errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
		switch {
		case refused && (tooLarge || errors.Is(err, kerr.InvalidRecord)) && batch.Count() > 1:
			limit = int64(batch.Count()) / 2
		case refused && tooLarge && copies:
			withoutCopy, limit = true, 1
		case refused || err == nil:
			withoutCopy, limit = false, min(2*limit, maxDeadLetters)
			q.endDeadLetters(waiting, last, err)
		default:
			q.update(func() { q.report(deadLetterProblem, "cannot write dead letters to "+group.DeadLetterTopic, err) })
			pause(q.ctx)
		}
	}
}

func (q *queue) endDeadLetters(waiting []delivery.DeadLetters, last int64, refused error) {
	count := &q.Counts.DeadLetters
	var offsets []string
	if refused != nil {
		count = &q.Counts.UnsentDeadLetters
	}
	q.update(func() {
		q.report(deadLetterProblem, "", nil)
		for _, d := range waiting {
			if d.Last = min(d.Last, last); d.Len() > 0 {
				q.core.EndDeadLetters(d.First, d.Last, refused == nil)
				count.Add(d.Len())
				offsets = append(offsets, fmt.Sprintf("%d-%d", d.First, d.Last))
			}
		}
	})
	if refused != nil {
		q.logger().WithError(refused).Errorf("Archived offsets %s without dead letters", strings.Join(offsets, ","))
	}
}

// buildDeadLetters returns a batch for the waiting records up to last. A record that the log no
// longer has gets a dead letter without key and value.
func (q *queue) buildDeadLetters(waiting []delivery.DeadLetters, copies bool) (batch record.Batch, last int64, err error) {
	last = waiting[len(waiting)-1].Last
	var originals map[int64]record.Record
	if copies {
		if originals, last, err = q.readOriginals(waiting); err != nil {
			return nil, 0, err
		}
	}
	number := func(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
	b := record.NewBuilder(record.BuilderOptions{})
	for _, d := range waiting {
		cause := sharestate.CauseLimit
		if d.Rejected {
			cause = sharestate.CauseRejected
		}
		for offset := d.First; offset <= min(d.Last, last); offset++ {
			b.Append(time.Now().UnixMilli(), originals[offset].Key, originals[offset].Value, []record.Header{
				{Key: sharestate.HeaderTopic, Value: []byte(q.replica.TP().Topic)},
				{Key: sharestate.HeaderPartition, Value: number(int64(q.key.Partition))},
				{Key: sharestate.HeaderOffset, Value: number(offset)},
				{Key: sharestate.HeaderGroup, Value: []byte(q.key.Group)},
				{Key: sharestate.HeaderCount, Value: number(int64(d.Count))},
				{Key: sharestate.HeaderMessage, Value: []byte(cause)},
			}...)
		}
	}
	batch, err = b.Build()
	return batch, last, err
}

// readOriginals returns the waiting records that the log has up to last, which is as far as one read
// and one batch of dead letters reach.
func (q *queue) readOriginals(waiting []delivery.DeadLetters) (found map[int64]record.Record, last int64, err error) {
	first, end := waiting[0].First, waiting[len(waiting)-1].Last
	out := q.read(first, min(maxDeadLetterBytes, (end-first+1)*smallBatchBytes), false)
	defer out.Records.Release()
	if errors.Is(out.Err, errLogStartMoved) {
		start, err := q.listOffset(q.replica, partition.TimeEarliest)
		return nil, max(first, start-1), err
	}
	data, err := out.Records.ReadAll()
	if err = cmp.Or(out.Err, err); err != nil || len(data) == 0 {
		return nil, 0, cmp.Or(err, fmt.Errorf("offset %d cannot be read yet", first))
	}
	found, last = map[int64]record.Record{}, first
	size := 0
	for e, rest, err := record.NextEntry(data); err == nil; e, rest, err = record.NextEntry(rest) {
		last = e.LastOffset()
		for r, err := range e.Records(q.cfg.Limits) {
			for err == nil && len(waiting) > 0 && waiting[0].Last < r.Offset {
				waiting = waiting[1:]
			}
			if len(waiting) == 0 {
				return found, end, nil
			}
			// An unreadable record may be why the consumers gave up, so it must not block the others.
			if err != nil || e.IsControl() || r.Offset < waiting[0].First {
				continue
			}
			found[r.Offset] = record.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
			if size += len(r.Key) + len(r.Value); size >= maxDeadLetterBytes {
				return found, r.Offset, nil
			}
		}
	}
	return found, last, nil
}
