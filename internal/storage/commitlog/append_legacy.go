package commitlog

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/host/memory"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// Appends that involve the legacy message formats v0 and v1. Either the client sends them (Produce
// below version 3), or the log stores them (message.format.version, honoured below
// inter.broker.protocol.version 3.0).
//
//   - Legacy messages for a v2 log are converted to one batch, which is then appended like any
//     other.
//   - A log with a legacy format stores messages. Their checksums cover the timestamps and, inside
//     a v0 wrapper, the offsets. Both are known only under the lock, so the messages are encoded
//     there. Such logs are rare, and other logs pay nothing for this.
//
// Kafka stores a v1 wrapper unchanged if it is already correct. This code always encodes it again,
// with the same records.

// appendLegacy is like AppendAsLeader, but for records or a log in a legacy format.
func (ap *leaderAppend) appendLegacy(records []byte, info *AppendInfo) error {
	if magic, ok := record.PeekMagic(records); ok && magic == 2 {
		return ap.appendDowngraded(records, info)
	}
	set, err := ap.parseLegacyMessages(records)
	if err != nil {
		return info.reject(err)
	}
	switch {
	case len(set) == 0 && ap.RequireV2:
		_, err := ap.parseSingleBatch(records)
		return info.reject(err)
	case len(set) == 0:
		return nil // an empty record set is valid before Produce version 3
	}
	target := ap.c.targetCodec(set[0].Codec())
	return ap.convert(len(records), legacyGrowth*len(records), target, func(limits record.Limits, lease *memory.Lease) error {
		if ap.c.Format == FormatV2 {
			return ap.appendUpgraded(set, target, limits, lease, info)
		}
		var list recordList
		res, err := record.ValidateMessages(set, ap.validationRules(limits), list.add)
		if err != nil {
			return info.reject(err)
		}
		return ap.appendRecordsAsLegacy(list, res, target, lease, info)
	})
}

// legacyGrowth is about how many copies of the records a conversion holds.
const legacyGrowth = 3

// parseLegacyMessages parses a legacy message set and checks sizes and checksums. As in Kafka, an
// incomplete message ends the set and is ignored.
func (ap *leaderAppend) parseLegacyMessages(records []byte) ([]record.Message, error) {
	var set []record.Message
	for {
		m, rest, err := record.NextMessage(records)
		switch {
		case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
			return set, nil
		case err != nil:
			return nil, fmt.Errorf("%w: in the append to %s: %w", kerr.CorruptMessage, ap.l.tp, err)
		case len(m) > int(ap.c.MaxMessageBytes):
			return nil, tooLarge(len(m), "the message size in the append to %s is %d bytes which exceeds the maximum configured value of %d",
				ap.l.tp, len(m), ap.c.MaxMessageBytes)
		}
		if err := m.CheckCRC(); err != nil {
			return nil, fmt.Errorf("%w: in the append to %s: %w", kerr.CorruptMessage, ap.l.tp, err)
		}
		set, records = append(set, m), rest
	}
}

// targetCodec returns the codec and level with which the log stores records that arrived with the
// given codec.
func (c *Config) targetCodec(codec record.Codec) Compression {
	if c.Compression.Producer {
		return Compression{Codec: codec}
	}
	return c.Compression
}

// upgradeBuffers hold up-converted batches until they are written.
var upgradeBuffers = sync.Pool{New: func() any { return new(record.Room) }}

// appendUpgraded up-converts messages to one batch and appends it.
func (ap *leaderAppend) appendUpgraded(set []record.Message, target Compression, limits record.Limits, lease *memory.Lease, info *AppendInfo) error {
	room := upgradeBuffers.Get().(*record.Room)
	defer upgradeBuffers.Put(room)
	build := record.NewBuilder(record.BuilderOptions{Codec: target.Codec, Level: target.Level, Room: room})
	res, err := record.ValidateMessages(set, ap.validationRules(limits), func(r *record.Record) {
		build.Append(r.Timestamp, r.Key, r.Value)
	})
	if err != nil {
		return info.reject(err)
	}
	b, err := build.Build()
	if err == nil {
		err = ap.checkConvertedSize(b.Size())
	}
	if err != nil {
		return info.reject(err)
	}
	return ap.appendConverted(b, res, lease, info)
}

// appendDowngraded down-converts a batch to messages and appends them.
func (ap *leaderAppend) appendDowngraded(records []byte, info *AppendInfo) error {
	b, err := ap.parseSingleBatch(records)
	if err != nil {
		return info.reject(err)
	}
	if b.IsTransactional() || b.HasProducerID() || b.IsControl() {
		return fmt.Errorf("%w: idempotent and transactional records cannot be used with magic version %d",
			kerr.UnsupportedForMessageFormat, ap.c.Format.Magic())
	}
	res, err := record.Validate(b, ap.validationRules(ap.limits()))
	if err != nil {
		return info.reject(err)
	}
	target := ap.c.targetCodec(b.Codec())
	held := legacyGrowth*res.Uncompressed + listedRecordBytes*res.Count
	return ap.convert(res.Uncompressed, held, target, func(limits record.Limits, lease *memory.Lease) error {
		var list recordList
		for r, err := range b.Records(limits) {
			if err == nil && len(r.Headers) > 0 { // reject the batch rather than drop its headers
				err = fmt.Errorf("%w: magic version %d does not support record headers",
					kerr.UnsupportedForMessageFormat, ap.c.Format.Magic())
			}
			if err != nil {
				return info.reject(err)
			}
			list.add(&r)
		}
		return ap.appendRecordsAsLegacy(list, res, target, lease, info)
	})
}

// listedRecordBytes is what a record takes in a recordList and as a message, without key and value.
const listedRecordBytes = 160

// recordList holds copies of records, independent of the buffer that they were read from.
type recordList []record.Record

func (l *recordList) add(r *record.Record) {
	*l = append(*l, record.Record{Timestamp: r.Timestamp, Key: fileformat.CloneOrNil(r.Key), Value: fileformat.CloneOrNil(r.Value)})
}

// appendRecordsAsLegacy writes records to a log of an old format.
func (ap *leaderAppend) appendRecordsAsLegacy(list recordList, res record.Result, codec Compression, lease *memory.Lease, info *AppendInfo) error {
	stop := lease.ReleaseIfStalled()
	defer stop()
	if codec.Codec >= record.Zstd {
		return info.reject(&record.Invalid{Err: kerr.UnsupportedCompressionType,
			Message: fmt.Sprintf("%s compression is not supported for magic %d", codec.Codec, ap.c.Format.Magic())})
	}
	if err := ap.l.syncCreation(); err != nil {
		return err
	}
	flush, err := ap.appendMessages(list, res, codec, info)
	if err != nil {
		return info.reject(err)
	}
	if flush {
		err = ap.l.Flush()
	}
	return err
}

// appendMessages is the part of a leader's append that holds the log's lock (step 2 in append.go),
// for a log in format v0 or v1.
func (ap *leaderAppend) appendMessages(list recordList, res record.Result, codec Compression, info *AppendInfo) (flush bool, err error) {
	l := ap.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := ap.checkLeaderEpoch(); err != nil {
		return false, err
	}
	o := record.MessageOptions{Magic: ap.c.Format.Magic(), Codec: codec.Codec, Level: codec.Level}
	appendTime := record.NoTimestamp
	if ap.c.LogAppendTime {
		appendTime = l.env.nowMs()
		o.AppendTime = &appendTime
	}
	first := l.EndOffset()
	build := record.NewMessageBuilder(nil, nil, o)
	for i := range list {
		list[i].Offset = first + int64(i)
		build.Append(&list[i])
	}
	data, err := build.Build()
	if err != nil {
		return false, err
	}
	entries, err := ap.splitEncodedMessages(data)
	if err != nil {
		return false, err
	}
	if err := l.writeLocked(data, entries, ap.c, Client, 0); err != nil {
		return false, err
	}

	info.FirstOffset, info.LastOffset = first, first+int64(len(list))-1
	info.LogAppendTime, info.LogStartOffset = appendTime, l.StartOffset()
	info.MaxTimestamp, info.OffsetOfMaxTimestamp = res.MaxTimestamp, first+int64(res.OffsetDeltaOfMax)
	if ap.c.LogAppendTime {
		info.MaxTimestamp, info.OffsetOfMaxTimestamp = appendTime, first
	}
	info.Bytes, info.Count, info.End = len(data), len(list), l.EndPosition()
	return l.flushMessagesReached(ap.c), nil
}

// splitEncodedMessages splits newly encoded messages into entries, and checks their sizes.
func (ap *leaderAppend) splitEncodedMessages(data []byte) ([]segment.AppendEntry, error) {
	var entries []segment.AppendEntry
	for rest := data; len(rest) > 0; {
		m, next, err := record.NextMessage(rest)
		if err == nil {
			err = ap.checkConvertedSize(len(m))
		}
		if err != nil {
			return nil, err
		}
		entries = append(entries, segment.MessageEntry(m, int64(len(data)-len(rest))))
		rest = next
	}
	return entries, ap.checkFitsSegment(len(data))
}
