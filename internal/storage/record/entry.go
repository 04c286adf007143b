package record

import (
	"encoding/binary"
	"iter"
)

// Entry is one whole log entry in any format: a batch, or a legacy message including the messages
// that it wraps. After compaction and upgrades, one log may mix all formats.
type Entry []byte

// NextEntry splits the first entry off buf, with Next or NextMessage according to its magic. If buf
// ends before the magic, a size that is valid only for a legacy message is not an error.
func NextEntry(buf []byte) (e Entry, rest []byte, err error) {
	if magic, ok := PeekMagic(buf); !ok || magic == 0 || magic == 1 {
		m, rest, err := NextMessage(buf)
		return Entry(m), rest, err
	}
	b, rest, err := Next(buf)
	return Entry(b), rest, err
}

// Batch returns the entry as a batch, or false if it is a legacy message.
func (e Entry) Batch() (Batch, bool) { return Batch(e), e[offMagic] == 2 }

// IsControl reports whether the entry is a control batch.
func (e Entry) IsControl() bool {
	b, ok := e.Batch()
	return ok && b.IsControl()
}

// LastOffset is the offset of the last record. A compressed legacy message does not expose its
// first offset.
func (e Entry) LastOffset() int64 {
	if b, ok := e.Batch(); ok {
		return b.LastOffset()
	}
	return int64(binary.BigEndian.Uint64(e))
}

// Records yields the records one by one. Legacy messages have their absolute offsets and effective
// timestamps. A record's slices are valid only until the next iteration. Any error is yielded last,
// as an *Invalid or *Corrupt error.
func (e Entry) Records(l Limits) iter.Seq2[Record, error] {
	// With a single function literal, a loop over the records of a batch allocates nothing.
	return func(yield func(Record, error) bool) {
		if b, ok := e.Batch(); ok {
			b.Records(l)(yield)
			return
		}
		for r, err := range Message(e).Messages(l) {
			if !yield(r.Record, err) {
				return
			}
		}
	}
}
