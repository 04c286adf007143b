package sharing

import (
	"fmt"
	"sort"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/broker/sharing/delivery"
	"barnabas/internal/host/vfs"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/record"
)

// extent is the result of one read: a range of a log with the list of its batches. Only their
// headers are read, and the records stay in the file for sendfile.
type extent struct {
	records       vfs.FileRange
	from          int64 // the offset of the read
	readCommitted bool  // the isolation level of the read
	batches       []delivery.Batch
	positions     []int64      // of each batch, and of the end
	users         atomic.Int32 // references; the last release unpins the file
	kept          *time.Timer  // releases the reference that keep has added
}

// Below smallBatchBytes, reading several batches at once is cheaper than a read for each header.
const smallBatchBytes, scanBytes = 4 << 10, 32 << 10

// scan turns the result of a read at offset from into an extent, by reading the headers of its whole
// batches. batchBytes is their expected size, or 0. The extent takes over the result's records, and the
// caller releases it, also after an error.
func scan(out *partition.FetchResult, from, batchBytes int64) (*extent, error) {
	e := &extent{records: out.Records, from: from, positions: []int64{0}}
	e.users.Store(1)
	if out.Records.Length == 0 {
		return e, out.Err
	}
	buffer := wire.GetBuffer(scanBytes)
	defer wire.PutBuffer(buffer)
	aborted := delivery.NewAborted(out.Aborted)
	nextOffset := from
	rest := out.Records // what has not been listed yet
	var head []byte     // the first bytes of rest, as far as they have been read
	for rest.Length > 0 {
		if len(head) < record.HeaderSize {
			head = buffer[:min(rest.Length, headerReadBytes(batchBytes))]
			if err := rest.ReadInto(head); err != nil {
				return e, fmt.Errorf("%w: %v", kerr.KafkaStorageError, err)
			}
		}
		size, hasSize := record.PeekSize(head)
		magic, hasMagic := record.PeekMagic(head)
		if !hasSize || !hasMagic || size > rest.Length {
			break // the read ends within this batch
		}
		if !isPossibleSize(size, magic) {
			return e, fmt.Errorf("%w: a batch of %d bytes in %s", kerr.KafkaStorageError, size, rest.File.Name())
		}
		batch := aborted.Batch(record.Entry(head), nextOffset)
		e.batches = append(e.batches, batch)
		nextOffset = batch.Last + 1

		rest.Offset += size
		rest.Length -= size
		e.positions = append(e.positions, rest.Offset-out.Records.Offset)
		head = head[min(size, int64(len(head))):]
		batchBytes = size
	}
	return e, nil
}

// headerReadBytes returns how much scan reads to get the next header, if batches have about batchBytes:
// one header of a large batch, or many small batches at once.
func headerReadBytes(batchBytes int64) int64 {
	if batchBytes > smallBatchBytes {
		return record.HeaderSize
	}
	return scanBytes
}

// isPossibleSize reports whether a log entry that declares size bytes is large enough for the header of
// its format. A smaller one is damaged. Magic 2 is a record batch; lower ones are legacy messages.
func isPossibleSize(size int64, magic int8) bool {
	if magic == 2 {
		return size >= record.HeaderSize
	}
	return size > record.Overhead
}

// end returns the offset after the last batch. The extent must have a batch.
func (e *extent) end() int64 { return e.batches[len(e.batches)-1].Last + 1 }

// averageBatchBytes returns the size of the read divided by its number of batches. The extent must
// have a batch.
func (e *extent) averageBatchBytes() int64 { return e.records.Length / int64(len(e.batches)) }

// keepFor is short, since an extent pins its file and is not checked for damage again.
const keepFor = 100 * time.Millisecond

// keep adds a reference that a timer releases after keepFor, so that the next fetches can retain the
// extent instead of reading the log again.
func (e *extent) keep() {
	e.users.Add(1)
	e.kept = time.AfterFunc(keepFor, e.release)
}

// stopKeeping releases the reference that keep has added, unless its timer or an earlier call has.
func (e *extent) stopKeeping() {
	stopped := e.kept.Stop()
	if stopped {
		e.release()
	}
}

// retain adds a reference and returns true. It returns false if the last reference has been released,
// since the file may then be closed.
func (e *extent) retain() bool {
	for {
		users := e.users.Load()
		if users <= 0 {
			return false
		}
		added := e.users.CompareAndSwap(users, users+1)
		if added {
			return true
		}
	}
}

// release removes a reference. With the last one, it unpins the log's file.
func (e *extent) release() {
	left := e.users.Add(-1)
	if left == 0 {
		e.records.Release()
	}
}

// indexOf returns the index of the batch that has an offset or, if compaction has removed that, of the
// next batch.
func (e *extent) indexOf(offset int64) int {
	return sort.Search(len(e.batches), func(i int) bool { return e.batches[i].Last >= offset })
}

// bytesOf returns the size of e.batches[from:to] in the log.
func (e *extent) bytesOf(from, to int) int64 { return e.positions[to] - e.positions[from] }

// find returns the bounds of e.batches[from:to], the batches for the offsets from first to last. They
// include the first such batch whatever its size, and further ones while the total fits into maxBytes.
func (e *extent) find(first, last, maxBytes int64) (from, to int) {
	from = e.indexOf(first)
	for to = from + 1; to < len(e.batches); to++ {
		if e.batches[to].First > last || e.bytesOf(from, to+1) > maxBytes {
			break
		}
	}
	return from, to
}

// slice returns the part of the log's file that holds e.batches[from:to]. It adds no reference:
// releasing the result releases the caller's reference to the extent.
func (e *extent) slice(from, to int) vfs.FileRange {
	return vfs.NewRange(e.records.File, e.records.Offset+e.positions[from], e.bytesOf(from, to), e.release)
}
