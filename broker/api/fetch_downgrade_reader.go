package api

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/host/memory"
	"barnabas/internal/host/vfs"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/record"
)

// downgradeReader is a source of log records converted to an older format. It is read once,
// sequentially, and converts one chunk at a time.
//
// A conversion waits for its memory. Its output then waits for the consumer, which may be slow, so
// outputs get only a part of the pool. What does not fit is dropped, and converted again when the
// consumer gets to it. So slow consumers cost time, and delay no other client.
type downgradeReader struct {
	from   vfs.FileRange // the part of the log that begins with chunk
	to     record.Downgrade
	memory *downgradeMemory
	chunk  downgradeChunk

	ready  []byte // the next bytes of the chunk's output; a part of buffer
	buffer []byte
	kept   int64 // the bytes of buffer that count in memory
	fresh  int64 // the bytes of an output that count in the pool until it is kept or dropped

	length  int64
	at      int64
	any     bool   // at least one whole entry was read
	last    int64  // last offset of the last whole entry
	padding []byte // not nil once the records have ended: what is left of the padding's header
	// sameFormat is set if the log already has the consumer's format. A partial trailing entry is
	// then kept: before version 3, it shows consumers that a message exceeds their fetch size.
	sameFormat bool
	counts     *recordCounts // may be nil
}

// downgradeChunk describes entries that are converted together.
type downgradeChunk struct {
	logBytes int64
	partial  bool   // it is a piece of a partial trailing entry, which is sent as it is
	size     int    // of the output
	first    int    // the size of the first entry's output
	sum      uint32 // the output's CRC; set once a part of it was dropped
	sent     int
}

// downgradeWindow is how much of a log is read at once, unless an entry is larger.
const downgradeWindow = 128 << 10

// downgradeMemory is a pool, and the part of it that outputs hold.
type downgradeMemory struct {
	pool *memory.Pool
	kept atomic.Int64
}

var sharedDowngradeMemory = downgradeMemory{pool: memory.DownConversion.Pool()}

// The percentages of the pool up to which outputs are kept. The rest is for conversions. The first
// chunks of a response's partitions all exist at once, and must leave room for those being sent.
const (
	keptPercentBeforeSending = 25
	keptPercentWhileSending  = 75
)

// keep counts n bytes of output, unless outputs would then have more than percent of the pool.
func (m *downgradeMemory) keep(n, percent int64) bool {
	if m.kept.Add(n) > m.pool.Bound()*percent/100 {
		m.kept.Add(-n)
		return false
	}
	m.pool.Add(n)
	return true
}

func (m *downgradeMemory) release(n int64) {
	m.kept.Add(-n)
	m.pool.Release(n)
}

func newDowngradeReader(from vfs.FileRange, to record.Downgrade) *downgradeReader {
	return &downgradeReader{from: from, to: to, memory: &sharedDowngradeMemory, last: -1}
}

// done frees the output. What Lend has returned is invalid afterwards.
func (d *downgradeReader) done() {
	wire.PutBuffer(d.buffer)
	d.memory.release(d.kept)
	d.buffer = nil
	d.ready = nil
	d.kept = 0
}

// releaseFresh is called once the last output is kept or dropped. If the next conversion began before
// that, each consumer of a huge record could hold a whole output at the same time.
func (d *downgradeReader) releaseFresh() {
	d.memory.pool.Release(d.fresh)
	d.fresh = 0
}

// begin converts entries until one yields output, and sets the length that the response declares.
// The length is 0 if no entry yields output.
func (d *downgradeReader) begin() error {
	defer d.releaseFresh()
	total := d.from.Length
	if most, ok := d.trim(); ok {
		total = min(total, most)
	}
	out, err := d.nextChunk(total)
	if err == io.EOF {
		return nil
	}
	if err != nil {
		return err
	}
	d.length = max(total, int64(d.chunk.first))
	if !d.keepWhole(out, keptPercentBeforeSending) {
		d.chunk.sum = crc32.ChecksumIEEE(out)
		wire.PutBuffer(out)
	}
	return nil
}

// minTrimEntrySize is the smallest entry size for which trim goes on reading headers. With smaller
// entries there would be too many headers to read.
const minTrimEntrySize = 32 << 10

// trim drops a partial trailing entry, and returns an upper bound of the converted size of the
// rest. It returns false and changes nothing if a few headers do not give that bound.
func (d *downgradeReader) trim() (most int64, ok bool) {
	if d.sameFormat {
		return 0, false
	}
	header := make([]byte, record.HeaderSize)
	left := d.from
	for left.Length > 0 {
		head := header[:min(record.HeaderSize, left.Length)]
		if left.ReadInto(head) != nil {
			return 0, false // the conversion will hit the same error
		}
		size, known := record.PeekSize(head)
		if !known || size > left.Length {
			break
		}
		n, ok := d.to.Most(head)
		if !ok || size < minTrimEntrySize {
			return 0, false
		}
		most += n
		left.Offset += size
		left.Length -= size
	}
	d.from.Length -= left.Length
	return most, true
}

// nextChunk advances to the next chunk that yields output, and returns that. A chunk ends early once it
// has yielded wanted bytes. The error is io.EOF if no whole entry is left.
func (d *downgradeReader) nextChunk(wanted int64) (out []byte, err error) {
	for len(out) == 0 {
		wire.PutBuffer(out)
		d.from.Offset += d.chunk.logBytes
		d.from.Length -= d.chunk.logBytes
		d.chunk = downgradeChunk{partial: d.chunk.partial}
		out, err = d.convertNext(int(min(wanted, downgradeWindow)))
		if err != nil {
			return nil, err
		}
	}
	d.chunk.size = len(out)
	return out, nil
}

func (d *downgradeReader) convertNext(wanted int) ([]byte, error) {
	if !d.chunk.partial {
		size, err := d.nextEntrySize()
		if err == nil {
			return d.convert(min(max(size, downgradeWindow), d.from.Length), wanted, d.addToChunk)
		}
		if err != io.EOF || !d.sameFormat {
			return nil, err
		}
	}
	if d.from.Length == 0 {
		return nil, io.EOF
	}
	n := min(d.from.Length, downgradeWindow)
	d.chunk = downgradeChunk{partial: true, logBytes: n, first: int(n)}
	return d.read(n)
}

// nextEntrySize returns io.EOF if the entry at the start of d.from is not whole.
func (d *downgradeReader) nextEntrySize() (int64, error) {
	if d.from.Length < bytesThroughMagic {
		return 0, io.EOF
	}
	head := make([]byte, bytesThroughMagic)
	if err := d.from.ReadInto(head); err != nil {
		return 0, err
	}
	size, _ := record.PeekSize(head)
	if size > d.from.Length {
		return 0, io.EOF
	}
	return size, nil
}

// read returns the first n bytes of d.from in a pooled buffer.
func (d *downgradeReader) read(n int64) ([]byte, error) {
	in := wire.GetBuffer(int(n))[:n]
	return in, d.from.ReadInto(in)
}

// addToChunk makes converted entries the chunk. first is the size of the first output.
func (d *downgradeReader) addToChunk(entries []byte, first int) {
	d.chunk.logBytes = int64(len(entries))
	d.chunk.first = first
	for len(entries) > 0 {
		entry, rest, _ := record.NextEntry(entries) // they were just converted
		entries = rest
		d.any = true
		d.last = entry.LastOffset()
		if d.counts != nil {
			d.counts.countConverted(entry, d.to.To)
		}
	}
}

// convert waits for memory, and converts entries from the first n bytes of d.from until they have
// yielded wanted bytes. It passes those entries to converted, and returns a pooled buffer.
func (d *downgradeReader) convert(n int64, wanted int, converted func(entries []byte, first int)) (out []byte, err error) {
	// The input, and an output that may be twice as large. No codec of the old formats has a larger
	// encoder than gzip.
	work := record.Expansion{Pool: d.memory.pool, InputBytes: int(n), HeldBytes: 3 * int(n), Codec: record.Gzip}
	err = d.to.Limits.Expand(work, func(limits record.Limits, lease *memory.Lease) error {
		stop := lease.ReleaseIfStalled()
		in, err := d.read(n)
		stop()
		defer wire.PutBuffer(in)
		if err != nil {
			return err
		}
		to := d.to
		to.Limits = limits
		var used, first int
		out, used, first, err = convertEntries(&to, in, wanted)
		if err == nil {
			converted(in[:used], first)
			d.fresh = int64(len(out))
			d.memory.pool.Add(d.fresh)
		}
		return err
	})
	return out, err
}

// convertEntries converts the entries of in until they have yielded wanted bytes. It returns how many
// bytes of in that took, and the size of the first output. An entry that is partial or cannot be
// converted is left for the next call, unless it is the first.
func convertEntries(to *record.Downgrade, in []byte, wanted int) (out []byte, used, first int, err error) {
	out = wire.GetBuffer(len(in) + len(in)/8)
	for used == 0 || used < len(in) && len(out) < wanted {
		entry, _, err := record.NextEntry(in[used:])
		if err == nil {
			out, err = to.Append(out, entry)
		}
		if used > 0 && (err == io.ErrUnexpectedEOF || isForConsumer(err)) {
			break
		}
		if err != nil {
			wire.PutBuffer(out)
			return nil, 0, 0, err
		}
		used += len(entry)
		if first == 0 {
			first = len(out)
		}
	}
	return out, used, first, nil
}

// isForConsumer reports whether err is about the records, and so has an error code.
func isForConsumer(err error) bool {
	_, ok := errors.AsType[*kerr.Error](err)
	return ok
}

// convertAgain returns the output of the chunk once more.
func (d *downgradeReader) convertAgain() (out []byte, err error) {
	if d.chunk.partial {
		out, err = d.read(d.chunk.logBytes)
	} else {
		out, err = d.convert(d.chunk.logBytes, math.MaxInt, func([]byte, int) {})
	}
	if err != nil {
		return nil, err
	}
	if len(out) != d.chunk.size || crc32.ChecksumIEEE(out) != d.chunk.sum {
		return nil, fmt.Errorf("the records of %s at position %d changed while they were sent", d.Name(), d.from.Offset)
	}
	return out, nil
}

// keepWhole makes the unsent part of the chunk's output ready, if there is memory for all of out.
func (d *downgradeReader) keepWhole(out []byte, percent int64) bool {
	if !d.memory.keep(int64(cap(out)), percent) {
		return false
	}
	d.buffer = out
	d.kept = int64(cap(out))
	d.ready = out[d.chunk.sent:]
	return true
}

// Without memory for a chunk's output, a connection holds one piece of it, as it holds its socket's
// buffer. The number of pieces bounds how often the chunk is converted.
const (
	maxDowngradePieces = 8
	minDowngradePiece  = 32 << 10
)

// keepPiece makes the next piece of the chunk's output ready, and drops the rest.
func (d *downgradeReader) keepPiece(out []byte) {
	d.chunk.sum = crc32.ChecksumIEEE(out)
	unsent := out[d.chunk.sent:]
	n := min(len(unsent), max(len(out)/maxDowngradePieces+1, minDowngradePiece))
	d.buffer = append(wire.GetBuffer(n), unsent[:n]...)
	d.ready = d.buffer
	wire.PutBuffer(out)
}

// refill makes more output ready, or begins the padding. An entry that cannot be converted ends the
// records early. The consumer gets the entries before it, fetches again from there, and then gets the
// error.
func (d *downgradeReader) refill() error {
	defer d.releaseFresh()
	d.done()
	left := d.length - d.at
	var out []byte
	var err error
	if d.chunk.sent < d.chunk.size {
		out, err = d.convertAgain()
	} else {
		out, err = d.nextChunk(left)
		if err == io.EOF || isForConsumer(err) {
			d.padding = paddingHeader(left)
			return nil
		}
	}
	if err != nil {
		return err // a disk error, which closes the connection
	}
	if !d.keepWhole(out, keptPercentWhileSending) {
		d.keepPiece(out)
	}
	return nil
}

// paddingHeader returns the header of an entry that is longer than the remaining space.
func paddingHeader(left int64) []byte {
	header := binary.BigEndian.AppendUint64(nil, 1<<64-1)
	return binary.BigEndian.AppendUint32(header, uint32(max(left+1, record.HeaderSize)))
}

var paddingZeros [downgradeWindow]byte

// Name implements vfs.Source.
func (d *downgradeReader) Name() string { return d.from.File.Name() }

// ReadAt implements vfs.Source.
func (d *downgradeReader) ReadAt(p []byte, off int64) (n int, err error) {
	for n < len(p) {
		lent, err := d.Lend(off+int64(n), len(p)-n)
		if err != nil {
			return n, err
		}
		n += copy(p[n:], lent)
	}
	return n, nil
}

var _ vfs.Lender = (*downgradeReader)(nil)

// Lend implements vfs.Lender.
func (d *downgradeReader) Lend(off int64, most int) ([]byte, error) {
	if off != d.at || off >= d.length {
		return nil, fmt.Errorf("down-converted records of %s read at position %d of %d, expected %d", d.Name(), off, d.length, d.at)
	}
	if len(d.ready) == 0 && d.padding == nil {
		if err := d.refill(); err != nil {
			return nil, err
		}
	}
	most = int(min(int64(most), d.length-d.at))
	var p []byte
	switch {
	case d.padding == nil:
		p = d.lendReady(most)
	case len(d.padding) > 0:
		p = d.padding[:min(most, len(d.padding))]
		d.padding = d.padding[len(p):]
	default:
		p = paddingZeros[:min(most, len(paddingZeros))]
	}
	d.at += int64(len(p))
	return p, nil
}

// lendReady returns up to most bytes of the output. What is lent last must stay valid until the whole
// response is sent. So the last byte is lent alone, as a copy, and the buffer is freed at once.
func (d *downgradeReader) lendReady(most int) []byte {
	left := d.length - d.at
	if left == 1 {
		last := slices.Clone(d.ready[:1])
		d.done()
		return last
	}
	p := d.ready[:min(int64(most), int64(len(d.ready)), left-1)]
	d.ready = d.ready[len(p):]
	d.chunk.sent += len(p)
	return p
}
