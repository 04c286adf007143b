package statetopic

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// logReader loads the partitions of an internal topic that this broker leads.
type logReader struct {
	replicas *partition.Manager
	topic    string
	buffer   int           // bytes that are read at once; a batch may be larger
	slots    chan struct{} // semaphore that limits concurrent partition loads
}

// newLogReader returns a reader that loads at most one partition per processor at a time. A broker
// that becomes leader of all 50 partitions of the topic then does not allocate 50 load buffers.
func newLogReader(replicas *partition.Manager, topic string, buffer int64) logReader {
	return logReader{replicas, topic, int(buffer), make(chan struct{}, runtime.GOMAXPROCS(0))}
}

// Scan calls each for every entry of a log, whatever the replica's role.
func Scan(ctx context.Context, log *commitlog.Log, each func(record.Entry)) error {
	return newLogReader(nil, log.TP().Topic, 1<<20).readLog(ctx, log, each)
}

// replicationPollInterval is how often readAndAwaitReplication checks for replication, which
// usually takes one follower fetch.
const replicationPollInterval = 2 * time.Millisecond

// readAndAwaitReplication is like readLog, but returns only when safe reports that everything it
// read is replicated. The unreplicated end of a leader's log is lost if this broker fails. A
// coordinator that used those records could return an offset that later goes back, hand out an
// assignment for a generation number that is later reused with other members, or write markers for
// a transaction decision that is then lost.
func (l logReader) readAndAwaitReplication(ctx context.Context, log *commitlog.Log, safe func(end int64) bool, each func(record.Entry)) error {
	if err := l.readLog(ctx, log, each); err != nil {
		return err
	}
	// Take the end offset after reading, since a marker appended meanwhile may have been read.
	end := log.EndOffset()
	tick := time.NewTicker(replicationPollInterval)
	defer tick.Stop()
	for !safe(end) {
		if err := log.Err(); err != nil {
			return err // the log is offline, or has moved to another directory and is read again there
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
	return nil
}

// loadBuffers lets the loads of many partitions share a few buffers, which are freed afterwards.
var loadBuffers = sync.Pool{New: func() any { return new([]byte) }}

// readLog calls each for every entry of a partition. It reads past the high watermark to the log
// end offset, because the records in a leader's log will be committed, and the coordinator must
// know them by then. Compaction may have left no records at the end, and a batch may be larger than
// the buffer (BR-041); neither ends the read early or makes it loop.
func (l logReader) readLog(ctx context.Context, log *commitlog.Log, each func(record.Entry)) error {
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	buf := loadBuffers.Get().(*[]byte)
	defer loadBuffers.Put(buf)
	for at := log.StartOffset(); at < log.EndOffset() && ctx.Err() == nil; {
		next, err := l.readSome(log, at, buf, each)
		if errors.Is(err, kerr.OffsetOutOfRange) && at < log.StartOffset() {
			next, err = log.StartOffset(), nil // retention or DeleteRecords has removed the next offset
		}
		if err != nil {
			return err
		}
		if next <= at {
			return nil // no records remain before the end offset
		}
		at = next
	}
	return ctx.Err()
}

// readSome reads one buffer of entries and returns the next offset. It reuses buf.
func (l logReader) readSome(log *commitlog.Log, from int64, buf *[]byte, each func(record.Entry)) (int64, error) {
	r, err := log.Read(from, commitlog.ReadOptions{MaxBytes: l.buffer, MinOneBatch: true, UpTo: log.EndOffset()})
	if err != nil || r.Bytes == 0 {
		return from, err
	}
	defer r.Range.Release()
	*buf = slices.Grow((*buf)[:0], int(r.Range.Length))
	data := (*buf)[:r.Range.Length]
	if err := r.Range.ReadInto(data); err != nil {
		return from, fmt.Errorf("reading %s at %d: %w", log.TP(), from, err)
	}
	next := from
	for len(data) > 0 {
		e, rest, err := record.NextEntry(data)
		if err != nil {
			if next > from {
				return next, nil // this entry is incomplete; the next read starts with it
			}
			return from, fmt.Errorf("reading %s at %d: %w", log.TP(), from, err)
		}
		if e.LastOffset() >= from {
			each(e)
			next = e.LastOffset() + 1
		}
		data = rest
	}
	return next, nil
}

func (l logReader) log(p int32) (*commitlog.Log, error) {
	if replica := l.replicas.Partition(l.topic, p); replica != nil {
		if log := replica.Log(); log != nil {
			return log, nil
		}
	}
	return nil, kerr.NotLeaderForPartition
}
