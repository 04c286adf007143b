package commitlog

import (
	"io"

	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// A producer snapshot has only the last batch of each producer. The four before it are looked up in
// the log when a client retries one of them, so that a start reads nothing for them.

const (
	// The batches that a client has in flight lie close together. Appends wait during a search, so
	// it goes back only so far, and runs once for each producer.
	earlierBatchesBytes = 32 << 20
	earlierBatchesStep  = 256 << 10
)

// findEarlierBatchesLocked completes the recent batches of b's producer, if b may repeat one that a
// snapshot has left out.
func (l *Log) findEarlierBatchesLocked(b record.Batch) error {
	earlier := l.mu.producers.LacksEarlierBatches(b)
	if earlier == nil {
		return nil
	}
	search := earlierSearch{earlier: earlier, bytesLeft: earlierBatchesBytes}
	list := l.segmentList()
	for i := segment.Floor(list, earlier.Before()); i >= 0 && !search.isOver(); i-- {
		err := search.inSegment(list[i])
		if l.damage.ScheduleScan(err) {
			break // the client must not wait for a repair, which may never come
		}
		if err != nil {
			return l.readError(err)
		}
	}
	l.mu.producers.AddEarlierBatches(earlier)
	l.publishProducerUsageLocked()
	return nil
}

// earlierSearch reads a log backwards for a producer's earlier batches.
type earlierSearch struct {
	earlier   *producerstate.EarlierBatches
	bytesLeft int64
	complete  bool
}

func (q *earlierSearch) isOver() bool { return q.complete || q.bytesLeft <= 0 }

func (q *earlierSearch) inSegment(s *segment.Segment) error {
	to := s.Size.Load()
	if to == 0 {
		return nil
	}
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	_, oldestKnown, err := s.Locate(f, q.earlier.Before(), to)
	if err == nil {
		to = oldestKnown
	} else if err != io.EOF {
		return err
	}
	for to > 0 && !q.isOver() {
		from, err := s.BoundaryBefore(to - earlierBatchesStep)
		if err != nil {
			return err
		}
		if err := q.inRange(segment.NewScanner(f, from, to, segment.SeekWindow)); err != nil {
			return err
		}
		q.complete = q.earlier.EndRange()
		q.bytesLeft -= to - from
		to = from
	}
	return nil
}

// inRange reads only the headers of other producers' batches.
func (q *earlierSearch) inRange(sc *segment.Scanner) error {
	for {
		e, pos, err := sc.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if e.Header == nil || !q.earlier.Concerns(e.Header) {
			continue
		}
		header := sc.KeepHeader(e)
		if err := sc.CheckCRC(e, pos); err != nil {
			return err
		}
		q.earlier.Observe(header)
	}
}
