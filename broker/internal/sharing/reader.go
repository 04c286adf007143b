package sharing

import (
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
)

// reader is what a queue remembers of its last read.
type reader struct {
	last   *extent
	failed bool
}

// maxReadAhead is how much a busy queue reads beyond the current fetch, to save the index lookups of
// the next ones.
const maxReadAhead = 512 << 10

var errLogStartMoved = errors.New("the offset is below the log start offset")

func (q *queue) nextRead(maxRecords int64) (first, last int64, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.core == nil {
		return 0, 0, false
	}
	return q.core.NextRead(maxRecords, q.rules())
}

// read returns errLogStartMoved after it has moved the start offset. Beyond the end of the log,
// where a reset may point, it finds no records.
func (q *queue) read(offset, maxBytes int64, readCommitted bool) partition.FetchResult {
	out := q.replica.ReadShared(&partition.FetchPartition{
		TopicID: q.key.TopicID, FetchOffset: offset, MaxBytes: int32(maxBytes), CurrentLeaderEpoch: q.epoch.Load(), LastFetchedEpoch: partition.None,
	}, readCommitted)
	switch {
	case !q.replica.Leading() || errors.Is(out.Err, kerr.InconsistentTopicID):
		out.Records.Release()
		out = partition.FetchResult{Err: kerr.NotLeaderForPartition}
		q.fail(out.Err)
	case errors.Is(out.Err, kerr.FencedLeaderEpoch):
		status := q.replica.Status()
		q.followRole(status.IsLeader, status.LeaderEpoch)
		out.Err = nil
	case errors.Is(out.Err, kerr.OffsetOutOfRange):
		var start int64
		if start, out.Err = q.listOffset(q.replica, partition.TimeEarliest); out.Err == nil && offset < start {
			q.passDeleted(start)
			out.Err = errLogStartMoved
		}
	}
	return out
}

// readableBytes returns how many bytes a fetch would find, or enough if it should not wait for more.
func (q *queue) readableBytes(enough int64) int64 {
	first, _, ok := q.nextRead(1)
	if !ok {
		return 0
	}
	// Twice as much, since a read may omit a batch that crosses its limit.
	out := q.read(first, min(2*enough, math.MaxInt32), q.cfg.Groups(q.key.Group).ReadCommitted)
	e, err := scan(&out, first, 0)
	defer e.release()
	if n := len(e.batches); err != nil || n > 0 && e.batches[n-1].Last+1 < out.LastStableOffset {
		return enough // the read has ended at its limit or with its segment
	}
	return out.Records.Length
}

// readBatches returns an extent with the offsets from first to last, as far as one segment and
// maxBytes allow. It is nil if there are no records. The caller releases it.
func (q *queue) readBatches(first, last, maxBytes int64) (e *extent, err error) {
	r := &q.reader
	defer func() {
		if failed := err != nil; !errors.Is(err, errLogStartMoved) && (failed || r.failed) {
			r.failed = failed
			q.mu.Lock()
			defer q.mu.Unlock()
			q.report(readProblem, fmt.Sprintf("cannot read offset %d", first), err)
		}
	}()
	committed := q.cfg.Groups(q.key.Group).ReadCommitted
	// The log checks all that is read, so the size is estimated from the last read.
	size, batchBytes := int64(smallBatchBytes), int64(0)
	if e := r.last; e != nil {
		batchBytes = e.records.Length / int64(len(e.batches))
		size += min(last-first+1, maxBytes)*(e.records.Length/max(1, e.end()-e.batches[0].First)+1)*9/8 + 2*batchBytes
		if log := q.replica.Log(); e.from <= first && e.committed == committed && log != nil && first >= log.StartOffset() && q.replica.Leading() && e.retain() {
			if last < e.end() {
				return e, nil
			}
			e.release()
			size += min(8*size, maxReadAhead)
		}
		e.stopKeeping()
	}
	for previous := int64(0); ; size *= 4 {
		size = min(size, maxBytes)
		out := q.read(first, size, committed)
		e, err := scan(&out, first, batchBytes)
		if err != nil || len(e.batches) == 0 {
			e.release()
			return nil, err
		}
		end := out.HighWatermark
		if committed {
			end = out.LastStableOffset
		}
		if e.end() > min(last, end-1) || size == maxBytes || out.Records.Length == previous {
			e.committed, r.last = committed, e
			e.keep()
			return e, nil
		}
		e.release()
		size, previous = max(size, out.Records.Length), out.Records.Length
	}
}
