package sharing

// This file reads the log for a queue.

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
)

// reader is what a queue remembers of its last read.
type reader struct {
	last   *extent
	failed atomic.Bool // fetches without the turn read it too
}

// maxReadAhead is how much a busy queue reads beyond the current fetch, to save the index lookups of
// the next ones.
const maxReadAhead = 512 << 10

var errLogStartMoved = errors.New("the offset is below the log start offset")

// nextRead returns the first and the last offset that a fetch of maxRecords has to read. ok is false
// if nothing can be acquired now, as while the state is loading or at the lock limit.
func (q *queue) nextRead(maxRecords int64) (first, last int64, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.core == nil {
		return 0, 0, false
	}
	return q.core.NextRead(maxRecords, q.rules())
}

// hasNothingToRead reports whether a read would find neither records nor an error until the queue
// wakes its sources: nothing can be acquired, or the log has no further records for the group. Other
// reads that find nothing, as during a download from remote storage, are repeated by each fetch.
func (q *queue) hasNothingToRead() bool {
	first, _, ok := q.nextRead(1)
	if !ok {
		return true
	}
	log := q.replica.Log()
	if log == nil || log.Err() != nil || !q.replica.Leading() || q.reader.failed.Load() {
		return false
	}
	if q.cfg.Groups(q.key.Group).ReadCommitted {
		return first >= log.LastStableOffset()
	}
	return first >= log.HighWatermark()
}

// read reads up to maxBytes of the log at an offset, and brings the queue up to date with what the
// read shows: a lost leadership, a new leader epoch, or deleted records. The caller releases the
// result's records.
func (q *queue) read(offset, maxBytes int64, readCommitted bool) partition.FetchResult {
	out := q.replica.ReadShared(&partition.FetchPartition{
		TopicID:            q.key.TopicID,
		FetchOffset:        offset,
		MaxBytes:           int32(maxBytes),
		CurrentLeaderEpoch: q.epoch.Load(),
		LastFetchedEpoch:   partition.None,
	}, readCommitted)
	switch {
	case !q.replica.Leading() || errors.Is(out.Err, kerr.InconsistentTopicID):
		// A follower's log may be truncated, and that of a recreated topic has other records.
		out.Records.Release()
		q.close(kerr.NotLeaderForPartition)
		return partition.FetchResult{Err: kerr.NotLeaderForPartition}
	case errors.Is(out.Err, kerr.FencedLeaderEpoch):
		// The read has found no records. followRole makes the fetch try again, or closes the queue.
		q.followReplica()
		out.Err = nil
	case errors.Is(out.Err, kerr.OffsetOutOfRange):
		out.Err = q.handleOutOfRange(offset)
	}
	return out
}

// handleOutOfRange handles a read at an offset that is outside the log. If the offset was deleted, it
// moves the queue's start offset to the log's, and returns errLogStartMoved. If the offset is beyond
// the log's end, where a reset may point, it returns nil: there are no records yet.
func (q *queue) handleOutOfRange(offset int64) error {
	logStart, err := q.listOffset(q.replica, partition.TimeEarliest)
	if err != nil {
		return err
	}
	if offset >= logStart {
		return nil
	}
	q.passDeleted(logStart)
	return errLogStartMoved
}

// readableBytes returns how many bytes a fetch would find, for comparison with its minBytes. If
// waiting would not help, since the read fails or cannot reach the newest records, it returns minBytes.
func (q *queue) readableBytes(minBytes int64) int64 {
	first, _, ok := q.nextRead(1)
	if !ok {
		return 0
	}
	// Twice as much, since a read may omit a batch that crosses its limit.
	out := q.read(first, min(2*minBytes, math.MaxInt32), q.cfg.Groups(q.key.Group).ReadCommitted)
	e, err := scan(&out, first, 0)
	defer e.release()
	if err != nil {
		return minBytes
	}
	if len(e.batches) > 0 && e.end() < out.LastStableOffset {
		return minBytes // the read has ended at its limit or with its segment
	}
	return out.Records.Length
}

// readBatches returns an extent with the offsets from first to last, as far as one segment and
// maxBytes allow, or nil if there are no records. The caller releases it. A failure is also recorded
// for the queue's status.
func (q *queue) readBatches(first, last, maxBytes int64) (*extent, error) {
	e, err := q.reuseOrRead(batchRead{
		first:         first,
		last:          last,
		maxBytes:      maxBytes,
		readCommitted: q.cfg.Groups(q.key.Group).ReadCommitted,
	})
	q.reportRead(first, err)
	return e, err
}

// reportRead records in the queue's status that a read at an offset has failed or, if err is nil, that
// reads work again. errLogStartMoved shows neither. While reads succeed, it takes no lock.
func (q *queue) reportRead(offset int64, err error) {
	stillWorks := err == nil && !q.reader.failed.Load()
	if stillWorks || errors.Is(err, errLogStartMoved) {
		return
	}
	q.reader.failed.Store(err != nil)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.report(readProblem, fmt.Sprintf("cannot read offset %d", offset), err)
}

// reuseOrRead returns the extent of the previous read if that has all the wanted offsets. Otherwise
// it reads the log, with a size that it estimates from the previous read. The caller releases the
// result, which is nil if there are no records.
func (q *queue) reuseOrRead(want batchRead) (*extent, error) {
	previous := q.reader.last
	if previous == nil {
		return q.readGrowing(want, smallBatchBytes, 0)
	}
	size := want.estimateBytes(previous)
	retained := false
	if want.mayStartIn(previous) && q.stillServes(want.first) {
		retained = previous.retain()
	}
	if retained {
		if want.last < previous.end() {
			return previous, nil
		}
		// The fetches have used up that read within keepFor, so the queue is busy.
		previous.release()
		size += min(8*size, maxReadAhead)
	}
	previous.stopKeeping()
	return q.readGrowing(want, size, previous.averageBatchBytes())
}

// stillServes reports whether this broker still leads the partition, and its log has not deleted the
// offset. A new read checks both; a reused one would not.
func (q *queue) stillServes(offset int64) bool {
	log := q.replica.Log()
	return log != nil && offset >= log.StartOffset() && q.replica.Leading()
}

// readGrowing reads size bytes of the log, and repeats that with four times the size until the read
// is sufficient. It keeps the resulting extent for the next fetches, and returns it for the caller to
// release, or nil if there are no records. batchBytes is the expected size of a batch, or 0.
func (q *queue) readGrowing(want batchRead, size, batchBytes int64) (*extent, error) {
	var previousBytes int64
	for {
		size = min(size, want.maxBytes)
		out := q.read(want.first, size, want.readCommitted)
		e, err := scan(&out, want.first, batchBytes)
		if err != nil || len(e.batches) == 0 {
			e.release()
			return nil, err
		}
		outcome := readOutcome{
			end:            e.end(),
			highWatermark:  out.HighWatermark,
			lastStable:     out.LastStableOffset,
			requestedBytes: size,
			bytes:          out.Records.Length,
			previousBytes:  previousBytes,
		}
		if want.isSufficient(outcome) {
			e.readCommitted = want.readCommitted
			e.keep()
			q.reader.last = e
			return e, nil
		}
		e.release()
		previousBytes = out.Records.Length
		size = 4 * max(size, out.Records.Length) // a first batch is returned whole, whatever the size
	}
}
