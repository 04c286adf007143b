package sharing

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/broker/record"
	"barnabas/broker/vfs"
	"barnabas/broker/wire"
	"barnabas/internal/engine/delivery"
)

// reader finds the batches in a range of a log. It reads their headers, and leaves the records in
// the file for sendfile.
type reader struct {
	batches []delivery.Batch
	ends    []int64 // the position after each batch
	// The sizes in the last read. The log checks all that is read, so a read should not be much
	// larger than what is acquired from it.
	bytesPerOffset, batchBytes int64
	failed                     bool
}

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
			q.update(func() { q.core.SetLogStart(start) })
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
	defer out.Records.Release()
	if out.Err != nil || q.reader.scan(&out, first, out.HighWatermark) != nil {
		return enough
	}
	if n := len(q.reader.batches); n > 0 && q.reader.batches[n-1].Last+1 < out.LastStableOffset {
		return enough // the read has ended at its limit or with its segment
	}
	return out.Records.Length
}

// readBatches reads the batches for the offsets from first to last into q.reader, as far as one
// segment and maxBytes allow, and returns their range.
func (q *queue) readBatches(first, last, maxBytes int64) (records vfs.FileRange, err error) {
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
	size := min(maxBytes, min(last-first+1, maxBytes)*r.bytesPerOffset*9/8+2*r.batchBytes+smallBatchBytes)
	for previous := int64(0); ; {
		out := q.read(first, size, committed)
		if out.Err == nil {
			out.Err = r.scan(&out, first, last)
		}
		n := len(r.batches)
		if out.Err != nil || n == 0 {
			out.Records.Release()
			return vfs.FileRange{}, out.Err
		}
		end, length := out.HighWatermark, out.Records.Length
		if committed {
			end = out.LastStableOffset
		}
		if r.batches[n-1].Last >= min(last, end-1) || size == maxBytes || length == previous {
			out.Records.Length = r.ends[n-1]
			return out.Records, nil
		}
		out.Records.Release()
		size, previous = min(maxBytes, 4*max(size, length)), length
	}
}

// Below smallBatchBytes, reading several batches at once is cheaper than a read for each header.
const smallBatchBytes, scanBytes = 4 << 10, 32 << 10

// scan lists the whole batches of a read at offset first, until they cover last.
func (r *reader) scan(out *partition.FetchResult, first, last int64) error {
	r.batches, r.ends = r.batches[:0], r.ends[:0]
	if out.Records.Length == 0 {
		return nil
	}
	buffer := wire.GetBuffer(scanBytes)
	defer wire.PutBuffer(buffer)
	aborted := delivery.NewAborted(out.Aborted)
	var head []byte // what has been read from position at on
	for at := int64(0); first <= last && at < out.Records.Length; {
		rest := out.Records
		rest.Offset, rest.Length = rest.Offset+at, rest.Length-at
		if len(head) < record.HeaderSize {
			if head = buffer[:min(rest.Length, scanBytes)]; r.batchBytes > smallBatchBytes {
				head = head[:min(len(head), record.HeaderSize)]
			}
			if err := rest.ReadInto(head); err != nil {
				return fmt.Errorf("%w: %v", kerr.KafkaStorageError, err)
			}
		}
		size, ok := record.PeekSize(head)
		magic, hasMagic := record.PeekMagic(head)
		if !ok || !hasMagic || size > rest.Length {
			break
		}
		if size <= record.Overhead || magic == 2 && size < record.HeaderSize {
			return fmt.Errorf("%w: a batch of %d bytes in %s", kerr.KafkaStorageError, size, rest.File.Name())
		}
		b := aborted.Batch(record.Entry(head), first)
		if at == 0 {
			last += max(0, b.First-first) // compaction has removed the first offsets
		}
		at, first, head = at+size, b.Last+1, head[min(size, int64(len(head))):]
		r.batches, r.ends = append(r.batches, b), append(r.ends, at)
		r.batchBytes, r.bytesPerOffset = at/int64(len(r.batches)), at/max(1, first-r.batches[0].First)+1
	}
	return nil
}

// trim returns the part of the scanned range whose batches have the offsets from first to last.
func (r *reader) trim(records vfs.FileRange, first, last int64) vfs.FileRange {
	from := slices.IndexFunc(r.batches, func(b delivery.Batch) bool { return b.Last >= first })
	to := from
	for to+1 < len(r.batches) && r.batches[to+1].First <= last {
		to++
	}
	if records.Length = r.ends[to]; from > 0 {
		records.Offset, records.Length = records.Offset+r.ends[from-1], records.Length-r.ends[from-1]
	}
	return records
}
