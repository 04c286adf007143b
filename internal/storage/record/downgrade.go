package record

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Downgrade down-converts log entries for a consumer that knows only an older message format, as
// Kafka does for Fetch below version 4. It works on one batch or message at a time.
//
//   - Entries whose format is not newer than To are unchanged.
//   - Control batches are left out: the old formats have no transactions, and such readers see
//     aborted records too.
//   - In an uncompressed batch, records before From are left out: each record becomes its own
//     entry, and readers (librdkafka) rely on getting none before the fetch offset. A compressed
//     batch stays whole, as a wrapper message in the log would.
//   - Headers are dropped. Timestamps and their type are kept in format 1.
//   - zstd is not known to any of the old formats: UNSUPPORTED_COMPRESSION_TYPE.
type Downgrade struct {
	To     int8  // the target message format: 0 or 1
	From   int64 // the fetch offset
	Limits Limits
}

// minRecordSize is the smallest size of a record in a batch, with null key and null value. As a
// legacy message that record takes minMessageSize bytes in format 0, and 8 more in format 1.
const minRecordSize = 7

// Most returns an upper bound on a batch's converted size. head needs to hold only the batch
// header. It returns false for compressed batches and legacy messages, whose headers give no bound.
func (d *Downgrade) Most(head []byte) (int64, bool) {
	if magic, _ := PeekMagic(head); magic != 2 || len(head) < HeaderSize {
		return 0, false
	}
	b := Batch(head)
	if b.Codec() != None || b.Count() < 0 {
		return 0, false
	}
	size, _ := PeekSize(head)
	growth := minMessageSize - minRecordSize + 8*int64(d.To)
	return size - HeaderSize + int64(b.Count())*growth, true
}

// Append appends the converted entry to dst. On an error, which is an *Invalid or *Corrupt, it
// returns dst unchanged.
func (d *Downgrade) Append(dst []byte, e Entry) ([]byte, error) {
	if b, ok := e.Batch(); ok {
		return d.convertBatch(dst, b)
	}
	m := Message(e)
	switch {
	case m.Codec() >= Zstd:
		return dst, errUnsupportedCodec(m.Codec())
	case m.Magic() <= d.To:
		return append(dst, m...), nil
	}
	return d.convertMessage(dst, m)
}

func errUnsupportedCodec(c Codec) error {
	return &Invalid{Err: kerr.UnsupportedCompressionType, Message: fmt.Sprintf("Down-conversion of %s-compressed batches is not supported", c)}
}

func (d *Downgrade) convertBatch(dst []byte, b Batch) ([]byte, error) {
	c := b.Codec()
	switch {
	case b.IsControl():
		return dst, nil
	case c >= Zstd:
		return dst, errUnsupportedCodec(c)
	}
	o := MessageOptions{Magic: d.To, Codec: c}
	if b.IsLogAppendTime() {
		at := b.MaxTimestamp()
		o.AppendTime = &at
	}
	build := NewMessageBuilder(dst, takeScratch(c), o)
	for r, err := range b.Records(d.Limits) {
		if err != nil {
			return dst, err
		}
		if r.Offset < 0 { // the CRC does not cover the base offset
			return dst, corruptf("a record has the negative offset %d", r.Offset)
		}
		if c != None || r.Offset >= d.From {
			build.Append(&r)
		}
	}
	return d.finishMessageSet(dst, build)
}

// convertMessage turns a message of format 1 into one of format 0.
func (d *Downgrade) convertMessage(dst []byte, m Message) ([]byte, error) {
	build := NewMessageBuilder(dst, takeScratch(m.Codec()), MessageOptions{Magic: d.To, Codec: m.Codec()})
	for r, err := range m.Messages(d.Limits) {
		if err != nil {
			return dst, err
		}
		if m.Codec() != None || r.Offset >= d.From {
			build.Append(&r.Record)
		}
	}
	return d.finishMessageSet(dst, build)
}

// takeScratch returns a buffer for the content of a wrapper, or nil.
func takeScratch(c Codec) []byte {
	if c == None {
		return nil
	}
	scratch, _ := idle.take(stateKind{role: scratchRole}).([]byte)
	return scratch
}

func (d *Downgrade) finishMessageSet(dst []byte, build *MessageBuilder) ([]byte, error) {
	out, err := build.Build()
	if scratch := build.Scratch(); cap(scratch) > 0 && cap(scratch) <= 2*maxPendingBytes {
		idle.put(stateKind{role: scratchRole}, scratch, cap(scratch))
	}
	if err != nil { // this happens if the records' offsets do not increase
		return dst, invalid(err.Error())
	}
	return out, nil
}
