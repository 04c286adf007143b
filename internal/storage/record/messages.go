package record

import (
	"encoding/binary"
	"fmt"
)

// MessageOptions say what set of messages to build.
type MessageOptions struct {
	Magic int8 // the message format: 0 or 1
	// With Codec None, each record is a message; otherwise one compressed wrapper holds them all.
	// These formats do not support Zstd.
	Codec Codec
	Level int // 0 or DefaultLevel: the codec's default
	// AppendTime, if not nil, is the time (ms) of the append, which all messages have
	// (LogAppendTime). Format 0 has no times at all.
	AppendTime *int64
}

// MessageBuilder builds legacy message sets (formats v0 and v1), as Builder builds batches. The
// first usage error is returned by Build.
type MessageBuilder struct {
	o      MessageOptions
	dst    []byte  // the bytes that the caller passed in, followed by the messages
	set    []byte  // the messages of a wrapper, not compressed yet
	packer encoder // appends the wrapper to dst
	count  int
	first  int64 // inner offsets of a v1 wrapper are relative to this offset
	last   int64
	// maxTime is the largest timestamp of the messages.
	maxTime int64
	err     error
}

// NewMessageBuilder starts a set that Build appends to dst. scratch, which may be nil, is a buffer
// for a wrapper's content; Scratch returns it for reuse.
func NewMessageBuilder(dst, scratch []byte, o MessageOptions) *MessageBuilder {
	b := &MessageBuilder{o: o, dst: dst, set: scratch[:0], maxTime: NoTimestamp}
	if o.Magic != 0 && o.Magic != 1 {
		b.err = fmt.Errorf("messages of format %d", o.Magic)
	}
	if o.Codec > LZ4 {
		b.err = fmt.Errorf("messages of format %d in %s", o.Magic, o.Codec)
	}
	return b
}

// Append adds a record at its own offset, which must be after the last one's. Headers are lost: the
// formats have none.
func (b *MessageBuilder) Append(r *Record) {
	switch {
	case b.err != nil:
		return
	case b.count > 0 && r.Offset <= b.last:
		b.err = fmt.Errorf("message at offset %d behind %d", r.Offset, b.last)
		return
	case b.count == 0:
		b.first = r.Offset
	}
	b.count++
	b.last = r.Offset
	ts := r.Timestamp
	if b.o.AppendTime != nil {
		ts = *b.o.AppendTime
	}
	b.maxTime = max(b.maxTime, ts)
	if b.o.Codec == None {
		b.dst = AppendMessage(b.dst, b.o.Magic, None, b.o.AppendTime != nil, r.Offset, ts, r.Key, r.Value)
		return
	}
	offset := r.Offset
	if b.o.Magic == 1 {
		offset -= b.first // inner offsets are relative (KIP-31)
	}
	b.set = AppendMessage(b.set, b.o.Magic, None, b.o.AppendTime != nil, offset, ts, r.Key, r.Value)
	if len(b.set) > maxPendingBytes {
		b.encoder().write(b.set)
		b.set = b.set[:0]
	}
}

// encoder returns the encoder of the wrapper's value. Its output begins with room for the header.
func (b *MessageBuilder) encoder() *encoder {
	if !b.packer.begun {
		b.packer = encoder{codec: b.o.Codec, level: b.o.Level, out: b.appendWrapperHeader(b.dst)}
	}
	return &b.packer
}

// appendWrapperHeader appends a wrapper without key and with an empty value.
func (b *MessageBuilder) appendWrapperHeader(dst []byte) []byte {
	return AppendMessage(dst, b.o.Magic, b.o.Codec, b.o.AppendTime != nil, b.last, b.maxTime, nil, []byte{})
}

// Scratch returns the buffer for a wrapper's content, for reuse with the next set.
func (b *MessageBuilder) Scratch() []byte { return b.set }

// Build returns dst with the messages after it. The Builder must not be used again.
func (b *MessageBuilder) Build() ([]byte, error) {
	if b.err != nil || b.o.Codec == None || b.count == 0 {
		return b.dst, b.err
	}
	out, err := b.encoder().finish(b.set)
	if err != nil {
		return b.dst, err
	}
	// The header is written again in its place, now that the last offset and the largest timestamp
	// are known. Then its sizes and checksum are patched to cover the value.
	start := len(b.dst)
	head := len(b.appendWrapperHeader(out[:start]))
	if b.o.Codec == LZ4 && b.o.Magic == 0 {
		breakLZ4HeaderChecksum(out[head:])
	}
	m := Message(out[start:])
	binary.BigEndian.PutUint32(out[head-4:], uint32(len(out)-head))
	binary.BigEndian.PutUint32(m[offLength:], uint32(len(m)-Overhead))
	binary.BigEndian.PutUint32(m[offMessageCRC:], m.computeCRC())
	return out, nil
}
