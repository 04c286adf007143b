// Package arrival keeps the times at which a log's late batches reached their leader. A batch is late
// if its timestamp was over a minute old by then. The times belong to offsets and not to segments, so
// they stay right when segments are merged or repaired. The package does no I/O and reads no clock.
package arrival

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"sort"
	"sync"

	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// lateMs is above the delay of a producer's batching and usual retries.
const lateMs = 60_000

// IsLate reports whether a batch with a timestamp is late if it arrives at a time.
func IsLate(timestampMs, atMs int64) bool { return timestampMs < atMs-lateMs }

// Span says that the late batches with the offsets From to To-1 had arrived by the time Ms.
type Span struct{ From, To, Ms int64 }

// List is the spans of one log. A nil List has none. Its lock is last in the lock order.
type List struct {
	mu    sync.Mutex
	spans []Span // in order, without overlaps
	// The file is to cover every later span that arrives by this time, so that few flushes write it.
	untilMs int64
	// changes counts the changes that need a new file. The file on disk has the first saved of them.
	changes, saved int64

	// Saving is held from Content to Saved, so that an older content cannot replace a newer one.
	Saving sync.Mutex
}

// Of returns a List with spans that are in order, and that the file covers.
func Of(spans []Span) *List { return &List{spans: spans} }

// Latest returns the latest arrival of the offsets from to to-1, or 0 if none of them was late.
func (l *List) Latest(from, to int64) (ms int64) {
	if l == nil || from >= to {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	first := sort.Search(len(l.spans), func(i int) bool { return l.spans[i].To > from })
	for _, s := range l.spans[first:] {
		if s.From >= to {
			break
		}
		ms = max(ms, s.Ms)
	}
	return ms
}

// Add notes an append to the segment with a base offset, unless the file would not cover it. It
// reports whether it did.
func (l *List) Add(s Span, segmentBase int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.spans) == 0 {
		return false
	}
	last := &l.spans[len(l.spans)-1]
	switch {
	case s.Ms > l.untilMs || s.From < last.To:
		return false
	case last.From >= segmentBase:
		last.To, last.Ms = s.To, max(last.Ms, s.Ms)
	default:
		l.spans = append(l.spans, s)
	}
	return true
}

// Before returns a copy of the spans, without the offsets from end on.
func (l *List) Before(end int64) []Span {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return before(l.spans, end)
}

func before(all []Span, end int64) (spans []Span) {
	for _, s := range all {
		if s.From < end {
			spans = append(spans, Span{s.From, min(s.To, end), s.Ms})
		}
	}
	return spans
}

// Clip drops the offsets from end on. That needs no new file, which may cover more than the list.
func (l *List) Clip(end int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.spans = before(l.spans, end)
}

// Replace sets the spans, and the time until which the next file covers later ones.
func (l *List) Replace(spans []Span, untilMs int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.spans, l.untilMs = spans, untilMs
	l.changes++
}

// Raise gives the offsets of a span its time, or the latest that one of them has.
func (l *List) Raise(raised Span) {
	raised.Ms = max(raised.Ms, l.Latest(raised.From, raised.To))
	l.mu.Lock()
	defer l.mu.Unlock()
	spans := append(before(l.spans, raised.From), raised)
	for _, s := range l.spans {
		if s.To > raised.To {
			spans = append(spans, Span{max(s.From, raised.To), s.To, s.Ms})
		}
	}
	l.spans = spans
	l.changes++
}

// EndLead makes the next file state the spans' own times, and none that is ahead.
func (l *List) EndLead() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.untilMs = 0
	l.changes++
}

// Unsaved reports whether the list needs a new file.
func (l *List) Unsaved() bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.saved < l.changes
}

// Content returns the new file, and the number to pass to Saved once that is durable.
func (l *List) Content() (data []byte, changes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return encode(l.spans, l.untilMs), l.changes
}

// Saved notes that a result of Content is on disk.
func (l *List) Saved(changes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.saved = changes
}

// Lower changes the times that are later than nowMs to nowMs.
func (l *List) Lower(nowMs int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.spans {
		l.spans[i].Ms = min(l.spans[i].Ms, nowMs)
	}
}

// Shorten leaves one span a segment of those that arrived before oldMs, and none below the log's start
// offset. Only the expiry of producers needs more. segmentOf returns the base offset of an offset's segment.
func Shorten(spans []Span, oldMs, start int64, segmentOf func(offset int64) int64) (short []Span) {
	for _, s := range spans {
		n := len(short)
		switch {
		case s.Ms >= oldMs:
			short = append(short, s)
		case s.To <= start:
		case n > 0 && short[n-1].Ms < oldMs && segmentOf(short[n-1].From) == segmentOf(s.To-1):
			short[n-1].To, short[n-1].Ms = s.To, max(short[n-1].Ms, s.Ms)
		default:
			short = append(short, s)
		}
	}
	return short
}

const (
	version   = 1
	spanBytes = 24
)

// encode returns the file's content, in which the last span has at least the time untilMs.
func encode(spans []Span, untilMs int64) []byte {
	data := []byte{version}
	for i, s := range spans {
		if i == len(spans)-1 {
			s.Ms = max(s.Ms, untilMs)
		}
		for _, n := range [...]int64{s.From, s.To, s.Ms} {
			data = binary.BigEndian.AppendUint64(data, uint64(n))
		}
	}
	return binary.BigEndian.AppendUint32(data, crc32.Checksum(data, fileformat.Castagnoli))
}

// Decode parses what List.Content returns. The last span also stands for the appends after the file was written.
func Decode(data []byte) (spans []Span, err error) {
	if len(data) < 1+crc32.Size {
		return nil, errors.New("it is too short")
	}
	body, sum := data[:len(data)-crc32.Size], data[len(data)-crc32.Size:]
	if binary.BigEndian.Uint32(sum) != crc32.Checksum(body, fileformat.Castagnoli) {
		return nil, errors.New("its checksum does not match")
	}
	if body[0] != version || len(body[1:])%spanBytes != 0 {
		return nil, errors.New("its version is unknown")
	}
	for b := range slices.Chunk(body[1:], spanBytes) {
		number := func(at int) int64 { return int64(binary.BigEndian.Uint64(b[at:])) }
		spans = append(spans, Span{number(0), number(8), number(16)})
	}
	return spans, nil
}
