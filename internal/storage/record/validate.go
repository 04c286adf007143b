package record

import (
	"fmt"
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/host/memory"
)

// Rules are the checks that a leader applies to a batch before it appends it.
type Rules struct {
	// Partition is "topic-partition", for the texts of errors.
	Partition string
	// AllowControl is set for batches from this broker's coordinators. They are exempt from the
	// rules for clients: offsets from 0 without gaps, a sequence number with a producer id, no
	// control records.
	AllowControl bool
	// RequireKey rejects records without a key. It is set for compacted topics.
	RequireKey bool
	// CheckTimestamps is set for topics with message.timestamp.type=CreateTime, and false for
	// LogAppendTime. Timestamps must then be at most BeforeMax ms before Now and AfterMax ms after
	// it: message.timestamp.before.max.ms and message.timestamp.after.max.ms (KIP-937).
	CheckTimestamps bool
	Now             int64
	BeforeMax       int64
	AfterMax        int64
	// AllowGaps accepts offset deltas other than 0, 1, 2, ..., and reports them in Result.Gaps.
	AllowGaps bool
	Limits    Limits
}

// Result is what validation learned about the records.
type Result struct {
	Count int
	// MaxTimestamp is the largest of the records' timestamps, NoTimestamp if there is none. A batch
	// whose header says otherwise is not refused, as in Kafka: the log corrects the header.
	MaxTimestamp int64
	// OffsetDeltaOfMax is the offset delta of the first record that has MaxTimestamp.
	OffsetDeltaOfMax int32
	// Uncompressed is the total size of the records in bytes, after decompression.
	Uncompressed int
	// Gaps says that the offset deltas are not 0, 1, 2, ... It can be set only with
	// Rules.AllowGaps.
	Gaps bool
}

// Validate checks a batch before it is appended. It makes all checks of Kafka 3.9's LogValidator,
// with the same error messages, except for the CRC (see Batch.CheckCRC). It walks the records once.
// It allocates nothing for a valid uncompressed batch, and keeps at most one decompression window
// of a compressed batch in memory, for which it may wait. The error is an *Invalid.
//
// Validate is stricter than Kafka in one point: it rejects records whose offset deltas are not 0,
// 1, 2, ... Kafka accepts them in an uncompressed batch (and then serves wrong offsets), and
// renumbers them in a compressed one.
func Validate(b Batch, r Rules) (Result, error) {
	if err := validateHeader(b, &r); err != nil {
		return Result{}, err
	}
	v := validation{batch: b, rules: r, fixedTime: b.IsLogAppendTime()}
	v.res.MaxTimestamp = NoTimestamp
	v.baseTime = b.BaseTimestamp()
	if v.fixedTime {
		v.baseTime = b.MaxTimestamp()
	}
	var err error
	// Like Batch.Records, do not decompress the payload of an empty batch.
	if b.Codec() == None || b.Count() == 0 && len(b.Payload()) == 0 {
		err = v.checkUncompressed(b.Payload(), b.Count())
	} else {
		err = v.checkCompressed(b.Payload(), b.Count())
	}
	if err == nil && v.rejectedRecords > 0 {
		err = v.rejectionError()
	}
	if err == nil && v.res.Gaps && !r.AllowGaps {
		err = WrongOffsetOrSequence.errorf("Offset deltas of the records of the batch are not consecutive in topic partition %s", r.Partition)
	}
	if err != nil {
		return Result{}, err
	}
	return v.res, nil
}

func validateHeader(b Batch, r *Rules) error {
	if c := b.Codec(); c > Zstd {
		return unknownCodec(c)
	}
	count := b.Count()
	if count < 0 {
		return WrongOffsetOrSequence.errorf("Invalid reported count for record batch: %d in topic partition %s", count, r.Partition)
	}
	if r.AllowControl {
		return nil
	}
	switch base, delta := b.BaseOffset(), b.LastOffsetDelta(); {
	case base != 0:
		return invalidf("The baseOffset of the record batch in the append to %s should be 0, but it is %d", r.Partition, base)
	case delta < 0:
		return WrongOffsetOrSequence.errorf("Batch has an invalid offset range: [%d, %d] in topic partition %s", base, b.LastOffset(), r.Partition)
	case count == 0:
		return WrongOffsetOrSequence.errorf("Invalid reported count for record batch: %d in topic partition %s", count, r.Partition)
	case int64(delta)+1 != int64(count):
		return WrongOffsetOrSequence.errorf("Inconsistent batch offset range [%d, %d] and count of records %d in topic partition %s",
			base, b.LastOffset(), count, r.Partition)
	case b.IsControl():
		return WrongOffsetOrSequence.errorf("Clients are not allowed to write control records in topic partition %s", r.Partition)
	case b.HasProducerID() && b.BaseSequence() < 0:
		return WrongOffsetOrSequence.errorf("Invalid sequence number %d in record batch with producerId %d in topic partition %s",
			b.BaseSequence(), b.ProducerID(), r.Partition)
	}
	return nil
}

func unknownCodec(c Codec) error {
	return &Invalid{Err: kerr.UnsupportedCompressionType, Message: fmt.Sprintf("Unknown compression type id: %d", c)}
}

// validation is the state of one pass over a batch's records.
type validation struct {
	batch     Batch
	rules     Rules
	fixedTime bool
	// baseTime is the base of the timestamp deltas. In a LogAppendTime batch it is the timestamp of
	// every record.
	baseTime int64
	res      Result

	rejectedRecords     int // number of invalid records
	hasInvalidTimestamp bool
	records             []RecordError // the errors of the first MaxRecordErrors invalid records
}

func (v *validation) checkUncompressed(p []byte, count int32) error {
	var s scannedRecord
	at := 0
	low, high := v.validTimeRange()
	for i := range count {
		size := s.scanShort(p[at:])
		if size == 0 {
			var reason string
			if size, reason = s.scanAny(p[at:]); reason != "" {
				return invalid(reason)
			}
		}
		at += size
		// Fast path: nearly every record has the expected offset and a valid timestamp.
		ts := v.baseTime + s.timestampDelta
		if ts < low || ts > high || s.keyLen < 0 && v.rules.RequireKey || s.offsetDelta != i {
			v.checkRecord(i, &s)
			continue
		}
		if ts > v.res.MaxTimestamp {
			v.res.MaxTimestamp, v.res.OffsetDeltaOfMax = ts, s.offsetDelta
		}
	}
	v.res.Count = int(count)
	if at != len(p) {
		return errLeftOver
	}
	v.res.Uncompressed = at
	return nil
}

// validTimeRange returns the range of timestamps that need no further check: the rules' bounds,
// narrowed so that no arithmetic overflows. The range is empty, so that every record is checked in
// full, for a LogAppendTime batch and for rules with negative values.
func (v *validation) validTimeRange() (low, high int64) {
	const far = math.MinInt64 / 2
	r := &v.rules
	switch {
	case v.fixedTime:
		return 1, 0
	case !r.CheckTimestamps:
		return math.MinInt64, math.MaxInt64
	case r.Now < 0 || r.BeforeMax < 0 || r.AfterMax < 0:
		return 1, 0
	}
	low, high = max(r.Now-r.BeforeMax, far), r.Now+r.AfterMax
	if high < r.Now {
		high = math.MaxInt64
	}
	return low, high
}

// maxBufferedRecord is the largest record that is buffered whole. For larger ones, only the varints
// are read.
const maxBufferedRecord = windowSize

// checkCompressed tries the ways to decompress from the cheapest on, and waits for the memory of each
// (expand.go).
func (v *validation) checkCompressed(p []byte, count int32) error {
	var src stream
	if src.openSmall(v.batch.Codec(), p, v.rules.Limits) {
		defer src.close()
		return v.checkUncompressed(src.takeBuffered(), count)
	}
	if fits, err := v.checkWhole(p, count); fits {
		return err
	}
	return v.checkStream(p, count)
}

func (v *validation) checkWhole(p []byte, count int32) (fits bool, err error) {
	if len(p) > maxOneShotBytes {
		return false, nil
	}
	acquireForWhole()
	defer memory.Codecs.Pool().Release(wholeBytes)
	var src stream
	if !src.openWhole(v.batch.Codec(), p, v.rules.Limits, maxOneShotBytes) {
		return false, nil
	}
	defer src.close()
	return true, v.checkUncompressed(src.takeBuffered(), count)
}

func (v *validation) checkStream(p []byte, count int32) error {
	bytes := int64(decoderBytes(v.batch.Codec(), p))
	memory.Recompression.Pool().Acquire(bytes, nil)
	defer memory.Recompression.Pool().Release(bytes)
	var (
		src stream
		s   scannedRecord
	)
	if err := src.openDecoder(v.batch.Codec(), p, v.rules.Limits); err != nil {
		return err
	}
	defer src.close()
	for i := range count {
		size, err := src.peekRecordSize()
		if err != nil {
			return err
		}
		if size > maxBufferedRecord {
			if err := src.scanLarge(&s, size); err != nil {
				return err
			}
		} else {
			raw, err := src.record()
			if err != nil {
				return err
			}
			if _, reason := s.scan(raw); reason != "" {
				return invalid(reason)
			}
		}
		v.res.Uncompressed += size
		v.checkRecord(i, &s)
	}
	more, err := src.hasTrailingBytes()
	if err != nil {
		return err
	}
	if more {
		return errLeftOver
	}
	return nil
}

const missingKeyMessage = "Compacted topic cannot accept message without key in topic partition "

// checkRecord validates record i of the batch.
func (v *validation) checkRecord(i int32, s *scannedRecord) {
	ts := v.baseTime
	if !v.fixedTime {
		ts += s.timestampDelta
	}
	v.res.Count++
	if s.offsetDelta != i {
		v.res.Gaps = true
	}
	if ts > v.res.MaxTimestamp {
		v.res.MaxTimestamp, v.res.OffsetDeltaOfMax = ts, s.offsetDelta
	}
	if s.keyLen < 0 && v.rules.RequireKey {
		v.rejectRecord(i, MissingKey, missingKeyMessage+v.rules.Partition)
		return
	}
	if v.rules.CheckTimestamps && ts != NoTimestamp {
		v.checkTime(i, ts, v.batch.BaseOffset()+int64(s.offsetDelta))
	} else if v.fixedTime {
		v.hasInvalidTimestamp = true
		name := "DefaultRecord"
		if v.batch.Codec() != None {
			name = "PartialDefaultRecord"
		}
		v.rejectRecord(i, OtherReason, fmt.Sprintf("Invalid timestamp type in message %s(offset=%d, timestamp=%d, key=%d bytes, value=%d bytes). "+
			"Producer should not set timestamp type to LogAppendTime.",
			name, v.batch.BaseOffset()+int64(s.offsetDelta), ts, max(s.keyLen, 0), max(s.valueLen, 0)))
	}
}

// checkTime checks the producer's timestamp against the topic's bounds.
func (v *validation) checkTime(i int32, ts, offset int64) {
	if age := v.rules.Now - ts; age > v.rules.BeforeMax || -age > v.rules.AfterMax {
		v.hasInvalidTimestamp = true
		v.rejectRecord(i, OtherReason, fmt.Sprintf("Timestamp %d of message with offset %d is out of range. The timestamp should be within [%d, %d]",
			ts, offset, v.rules.Now-v.rules.BeforeMax, v.rules.Now+v.rules.AfterMax))
	}
}

func (v *validation) rejectRecord(i int32, reason Reason, message string) {
	v.rejectedRecords++
	if len(v.records) < MaxRecordErrors {
		v.records = append(v.records, RecordError{Index: i, Message: message, Reason: reason})
	}
}

// rejectionError is the error of a batch with faulty records.
func (v *validation) rejectionError() error {
	if v.hasInvalidTimestamp {
		return &Invalid{Err: kerr.InvalidTimestamp, Records: v.records,
			Message: "One or more records have been rejected due to invalid timestamp"}
	}
	var first []string
	for _, e := range v.records[:min(len(v.records), 3)] {
		first = append(first, fmt.Sprintf("RecordError(batchIndex=%d, message='%s')", e.Index, e.Message))
	}
	return &Invalid{Err: kerr.InvalidRecord, Records: v.records,
		Message: fmt.Sprintf("One or more records have been rejected due to %d record errors in total, and only showing the first three errors at most: [%s]",
			v.rejectedRecords, strings.Join(first, ", "))}
}
