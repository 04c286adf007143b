package sharing

import (
	"fmt"
	"sort"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/broker/record"
	"barnabas/broker/vfs"
	"barnabas/broker/wire"
	"barnabas/internal/engine/delivery"
)

// extent is the result of one read: a range of a log with the list of its batches. Only their
// headers are read, and the records stay in the file for sendfile.
type extent struct {
	records   vfs.FileRange
	from      int64 // the offset of the read
	committed bool
	batches   []delivery.Batch
	positions []int64 // of each batch, and of the end
	users     atomic.Int32
	kept      *time.Timer
}

// Below smallBatchBytes, reading several batches at once is cheaper than a read for each header.
const smallBatchBytes, scanBytes = 4 << 10, 32 << 10

// scan lists the whole batches of a read at offset from. batchBytes is their expected size. The caller
// releases the extent, also after an error.
func scan(out *partition.FetchResult, from, batchBytes int64) (*extent, error) {
	e := &extent{records: out.Records, from: from, positions: []int64{0}}
	if e.users.Store(1); out.Records.Length == 0 {
		return e, out.Err
	}
	buffer := wire.GetBuffer(scanBytes)
	defer wire.PutBuffer(buffer)
	aborted := delivery.NewAborted(out.Aborted)
	var head []byte // what has been read of rest
	for rest := out.Records; rest.Length > 0; {
		if len(head) < record.HeaderSize {
			if head = buffer[:min(rest.Length, scanBytes)]; batchBytes > smallBatchBytes {
				head = head[:min(len(head), record.HeaderSize)]
			}
			if err := rest.ReadInto(head); err != nil {
				return e, fmt.Errorf("%w: %v", kerr.KafkaStorageError, err)
			}
		}
		size, ok := record.PeekSize(head)
		magic, hasMagic := record.PeekMagic(head)
		if !ok || !hasMagic || size > rest.Length {
			break
		}
		if size <= record.Overhead || magic == 2 && size < record.HeaderSize {
			return e, fmt.Errorf("%w: a batch of %d bytes in %s", kerr.KafkaStorageError, size, rest.File.Name())
		}
		b := aborted.Batch(record.Entry(head), from)
		rest.Offset, rest.Length, head = rest.Offset+size, rest.Length-size, head[min(size, int64(len(head))):]
		e.batches, e.positions = append(e.batches, b), append(e.positions, rest.Offset-out.Records.Offset)
		from, batchBytes = b.Last+1, size
	}
	return e, nil
}

func (e *extent) end() int64 { return e.batches[len(e.batches)-1].Last + 1 }

// keepFor is short, since an extent pins its file and is not checked for damage again.
const keepFor = 100 * time.Millisecond

// keep lets the next fetches retain the extent.
func (e *extent) keep() {
	e.users.Add(1)
	e.kept = time.AfterFunc(keepFor, e.release)
}

func (e *extent) stopKeeping() {
	if e.kept.Stop() {
		e.release()
	}
}

// retain adds a user, unless the extent has been released.
func (e *extent) retain() bool {
	for n := e.users.Load(); n > 0; n = e.users.Load() {
		if e.users.CompareAndSwap(n, n+1) {
			return true
		}
	}
	return false
}

func (e *extent) release() {
	if e.users.Add(-1) == 0 {
		e.records.Release()
	}
}

// find returns the indexes of the batches from offset first on: at least one, and then those up to
// offset last that fit into maxBytes.
func (e *extent) find(first, last, maxBytes int64) (from, to int) {
	from = sort.Search(len(e.batches), func(i int) bool { return e.batches[i].Last >= first })
	for to = from + 1; to < len(e.batches) && e.batches[to].First <= last && e.positions[to+1]-e.positions[from] <= maxBytes; {
		to++
	}
	return from, to
}

// slice returns the bytes of some batches. Releasing them releases the extent.
func (e *extent) slice(from, to int) vfs.FileRange {
	return vfs.NewRange(e.records.File, e.records.Offset+e.positions[from], e.positions[to]-e.positions[from], e.release)
}
