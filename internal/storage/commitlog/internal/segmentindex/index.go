// Package segmentindex implements a segment's sparse indexes: .index maps an offset to a position
// in the segment, and .timeindex a timestamp to an offset. They are only hints. Package commitlog
// checks each result against the batch that it points to, and rebuilds a wrong index from the
// segment. So an index may be missing, torn, preallocated with zeros or from another log (BR-017).
//
// New entries are kept in memory. They are written to the file when there are many, when the log is
// idle, when the segment is rolled and when the log is closed. Readers use an immutable View and
// take no lock.
package segmentindex

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sort"
	"sync"
	"sync/atomic"

	"barnabas/internal/storage/commitlog/internal/filecache"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// ErrMismatch means that an index is unreadable or does not match the batches of its segment.
var ErrMismatch = errors.New("the index does not match its segment")

// Sizes in bytes.
const (
	OffsetEntryBytes = 8  // an entry of the offset index: relative offset, position
	TimeEntryBytes   = 12 // an entry of the time index: timestamp, relative offset
)

// Index is the offset index or the time index of a segment.
type Index struct {
	filecache.Handle
	Suffix     string
	EntryBytes int
	View       atomic.Pointer[View] // nil until the file has been loaded

	counted atomic.Pointer[atomic.Int64] // the bytes of View.Tail in the account of memory
}

// View is a snapshot of an index: the first OnDisk entries are in the file, and the rest in
// Tail.
type View struct {
	OnDisk int
	Tail   []byte
}

// Entries returns the number of entries, given the size of one.
func (v *View) Entries(width int) int { return v.OnDisk + len(v.Tail)/width }

// Entry copies entry i into buf.
func (x *Index) Entry(v *View, f io.ReaderAt, i int, buf []byte) error {
	if i >= v.OnDisk {
		copy(buf, v.Tail[(i-v.OnDisk)*x.EntryBytes:][:x.EntryBytes])
		return nil
	}
	return x.ReadAt(f, i, buf[:x.EntryBytes])
}

// ReadAt fills buf with entries of the file, from entry i on.
func (x *Index) ReadAt(f io.ReaderAt, i int, buf []byte) error {
	if n, err := f.ReadAt(buf, int64(i)*int64(x.EntryBytes)); n < len(buf) {
		if err = logdir.ShortRead(err); logdir.IsUnreadable(err) {
			return fmt.Errorf("%w: %s: %v", ErrMismatch, x.Suffix, err)
		}
		return fmt.Errorf("%s: %w", x.Suffix, err)
	}
	return nil
}

// searchPages are buffers for the last step of a binary search, which reads all remaining entries
// at once.
var searchPages = sync.Pool{New: func() any { return new([4096]byte) }}

// find copies the last entry for which atOrBefore is true into buf, and returns false if there is
// none. atOrBefore must be true for a prefix of the entries. Entries near the log end are found in
// memory. For the others, each step of the binary search is one read, until the remaining entries
// fit into a page.
func (x *Index) find(v *View, f io.ReaderAt, buf []byte, atOrBefore func(entry []byte) bool) (bool, error) {
	if found := x.findAmong(v.Tail, buf, atOrBefore); found || v.OnDisk == 0 {
		return found, nil
	}
	page := searchPages.Get().(*[4096]byte)
	defer searchPages.Put(page)
	from, to := 0, v.OnDisk
	for (to-from)*x.EntryBytes > len(page) {
		middle := (from + to) / 2
		if err := x.ReadAt(f, middle, page[:x.EntryBytes]); err != nil {
			return false, err
		}
		if atOrBefore(page[:x.EntryBytes]) {
			from = middle
		} else {
			to = middle
		}
	}
	rest := page[:(to-from)*x.EntryBytes]
	if err := x.ReadAt(f, from, rest); err != nil {
		return false, err
	}
	return x.findAmong(rest, buf, atOrBefore), nil
}

// findAmong is like find, but for entries in memory.
func (x *Index) findAmong(entries, buf []byte, atOrBefore func(entry []byte) bool) bool {
	entry := func(i int) []byte { return entries[i*x.EntryBytes:][:x.EntryBytes] }
	after := sort.Search(len(entries)/x.EntryBytes, func(i int) bool { return !atOrBefore(entry(i)) })
	if after > 0 {
		copy(buf, entry(after-1))
	}
	return after > 0
}

// TrimZeros returns how many of the file's n entries precede the zeros that Kafka preallocates.
func (x *Index) TrimZeros(f io.ReaderAt, n int) (int, error) {
	buf := make([]byte, x.EntryBytes)
	zero := func(i int) (bool, error) {
		if err := x.Entry(&View{OnDisk: n}, f, i, buf); err != nil {
			return false, err
		}
		for _, b := range buf {
			if b != 0 {
				return false, nil
			}
		}
		return true, nil
	}
	if n == 0 {
		return 0, nil
	}
	if z, err := zero(n - 1); err != nil || !z {
		return n, err
	}
	var failed error
	n = sort.Search(n, func(i int) bool {
		z, err := zero(i)
		if err != nil {
			failed = err
		}
		return z
	})
	return n, failed
}

// OffsetEntry decodes an entry of the offset index of the segment at base.
func OffsetEntry(buf []byte, base int64) (offset, pos int64) {
	return base + int64(binary.BigEndian.Uint32(buf)), int64(binary.BigEndian.Uint32(buf[4:]))
}

// TimeEntry decodes an entry of the time index of the segment at base.
func TimeEntry(buf []byte, base int64) (ts, offset int64) {
	return int64(binary.BigEndian.Uint64(buf)), base + int64(binary.BigEndian.Uint32(buf[8:]))
}

// Append appends an entry in memory. The caller excludes other writers.
func (x *Index) Append(entry []byte) {
	v := x.View.Load()
	x.publish(&View{OnDisk: v.OnDisk, Tail: append(v.Tail, entry...)})
}

// Truncate keeps the first n entries.
func (x *Index) Truncate(n int) {
	v := x.View.Load()
	if n >= v.OnDisk {
		keep := (n - v.OnDisk) * x.EntryBytes
		x.publish(&View{OnDisk: v.OnDisk, Tail: v.Tail[:keep:keep]})
		return
	}
	x.publish(&View{OnDisk: n})
}

// Spill writes the pending entries to the file, and truncates whatever else the file holds.
func (x *Index) Spill(p *filecache.Dir, base int64) error {
	v := x.View.Load()
	if v == nil {
		return nil
	}
	f, err := x.Create(p, fileformat.FileName(base, x.Suffix))
	if err != nil {
		return err
	}
	defer x.Release()
	if want := int64(v.OnDisk) * int64(x.EntryBytes); f.Size() != want {
		if err := f.Truncate(want); err != nil {
			return err
		}
	}
	if len(v.Tail) == 0 {
		return nil
	}
	if err := f.Append(v.Tail); err != nil {
		return err
	}
	x.publish(&View{OnDisk: v.Entries(x.EntryBytes)})
	return nil
}

// Sync writes the pending entries and syncs the file.
func (x *Index) Sync(p *filecache.Dir, base int64) error {
	if err := x.Spill(p, base); err != nil {
		return err
	}
	f, err := x.Create(p, fileformat.FileName(base, x.Suffix))
	if err != nil {
		return err
	}
	defer x.Release()
	return f.Sync()
}

// TimeOffset is a timestamp and an offset, as in an entry of the time index.
type TimeOffset struct{ Timestamp, Offset int64 }

// TailOrNil returns the entries in memory. v may be nil.
func (v *View) TailOrNil() []byte {
	if v == nil {
		return nil
	}
	return v.Tail
}

// Lookup copies the last entry for which atOrBefore is true into buf; see find. It opens the file
// only if some entries are not in memory.
func (x *Index) Lookup(p *filecache.Dir, base int64, v *View, buf []byte, atOrBefore func([]byte) bool) (bool, error) {
	if v.OnDisk == 0 {
		return x.find(v, nil, buf, atOrBefore)
	}
	f, err := x.Acquire(p, fileformat.FileName(base, x.Suffix))
	if err != nil {
		return false, err
	}
	defer x.Release()
	return x.find(v, f, buf, atOrBefore)
}
