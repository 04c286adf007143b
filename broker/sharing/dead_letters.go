package sharing

// This file reads the records that wait for the dead-letter topic, and writes their dead letters.
// dead_letter_rules.go has the decisions.

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"barnabas/broker/partition"
	"barnabas/broker/sharing/delivery"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/record"
)

// sendDeadLetters writes batches of dead letters until no record waits for one, or the queue is
// closed. It retries while the topic is unavailable. If the topic refuses the letters, their records
// are archived without them, as in Kafka.
func (q *queue) sendDeadLetters() {
	limits := letterLimits{records: maxDeadLetters}
	for q.ctx.Err() == nil {
		var waiting []delivery.DeadLetters
		q.update(func() {
			waiting = q.core.NextDeadLetters(limits.records)
			q.sendingDeadLetters = waiting != nil
		})
		if waiting == nil {
			return
		}
		group := q.cfg.Groups(q.key.Group)
		attempt := q.attemptDeadLetters(waiting, group.DeadLetterTopic, group.CopyRecords && !limits.withoutCopy)

		var step letterStep
		step, limits = attempt.next(limits)
		switch step {
		case finishRecords:
			q.endDeadLetters(waiting, attempt.last, attempt.err)
		case retryLater:
			q.update(func() {
				q.report(deadLetterProblem, "cannot write dead letters to "+group.DeadLetterTopic, attempt.err)
			})
			wait.For(q.ctx, retryBackoff)
		case retrySmaller:
			// The next iteration has the new limits.
		}
	}
}

// attemptDeadLetters builds one batch of dead letters for the first waiting records, writes it to the
// topic once, and returns the outcome. With copies, the letters have the records' keys and values.
func (q *queue) attemptDeadLetters(waiting []delivery.DeadLetters, topic string, copies bool) letterAttempt {
	attempt := letterAttempt{copies: copies, last: waiting[len(waiting)-1].Last}
	var originals map[int64]record.Record
	if copies {
		originals, attempt.last, attempt.err = q.readOriginals(waiting)
		if attempt.err != nil {
			return attempt
		}
	}
	batch, err := q.buildDeadLetters(lettersUpTo(waiting, attempt.last), originals)
	if err != nil {
		attempt.err = err
		return attempt
	}
	attempt.letters = int64(batch.Count())
	attempt.err = q.cfg.DeadLetters.produce(q.ctx, topic, q.key.Partition, batch)
	return attempt
}

// endDeadLetters archives the waiting records up to offset last, and counts them. refused is nil if
// their dead letters were written. Otherwise it is why the topic refused them, and is logged.
func (q *queue) endDeadLetters(waiting []delivery.DeadLetters, last int64, refused error) {
	sent := refused == nil
	count := &q.Counts.DeadLetters
	if !sent {
		count = &q.Counts.UnsentDeadLetters
	}
	var offsets []string
	q.update(func() {
		q.report(deadLetterProblem, "", nil)
		for _, d := range lettersUpTo(waiting, last) {
			q.core.EndDeadLetters(d.First, d.Last, sent)
			count.Add(d.Len())
			offsets = append(offsets, fmt.Sprintf("%d-%d", d.First, d.Last))
		}
	})
	if !sent {
		q.logger().WithError(refused).Errorf("Archived offsets %s without dead letters", strings.Join(offsets, ","))
	}
}

// buildDeadLetters returns a batch with one dead letter for each offset in letters. Its headers say
// where the record came from, and why it died. Its key and value are those of the record in originals,
// or null if that has none at the offset.
func (q *queue) buildDeadLetters(letters []delivery.DeadLetters, originals map[int64]record.Record) (record.Batch, error) {
	decimal := func(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
	b := record.NewBuilder(record.BuilderOptions{})
	for _, d := range letters {
		cause := sharestate.CauseLimit
		if d.Rejected {
			cause = sharestate.CauseRejected
		}
		for offset := d.First; offset <= d.Last; offset++ {
			headers := []record.Header{
				{Key: sharestate.HeaderTopic, Value: []byte(q.replica.TP().Topic)},
				{Key: sharestate.HeaderPartition, Value: decimal(int64(q.key.Partition))},
				{Key: sharestate.HeaderOffset, Value: decimal(offset)},
				{Key: sharestate.HeaderGroup, Value: []byte(q.key.Group)},
				{Key: sharestate.HeaderCount, Value: decimal(int64(d.Count))},
				{Key: sharestate.HeaderMessage, Value: []byte(cause)},
			}
			b.Append(time.Now().UnixMilli(), originals[offset].Key, originals[offset].Value, headers...)
		}
	}
	return b.Build()
}

// readOriginals reads the log once, and returns the keys and values of the first waiting records, by
// offset. last is the offset up to which the result is complete: a waiting record up to there that is
// not in it cannot be read, or is no longer in the log.
func (q *queue) readOriginals(waiting []delivery.DeadLetters) (found map[int64]record.Record, last int64, err error) {
	first := waiting[0].First
	offsets := waiting[len(waiting)-1].Last - first + 1
	out := q.read(first, min(maxDeadLetterBytes, offsets*smallBatchBytes), false)
	defer out.Records.Release()
	if errors.Is(out.Err, errLogStartMoved) {
		// The records below the log start offset are deleted.
		logStart, err := q.listOffset(q.replica, partition.TimeEarliest)
		return nil, max(first, logStart-1), err
	}
	data, readErr := out.Records.ReadAll()
	if err := cmp.Or(out.Err, readErr); err != nil {
		return nil, 0, err
	}
	if len(data) == 0 {
		// A new leader's high watermark may still be below the offset.
		return nil, 0, fmt.Errorf("offset %d cannot be read yet", first)
	}
	found, last = selectOriginals(data, waiting, q.cfg.Limits)
	return found, last, nil
}
