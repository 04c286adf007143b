package commitlog

import (
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog/internal/arrival"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// The append path has three steps, and only the second holds the log's lock.
//
//  1. Parse the batch, check its CRC and records, and recompress it if the topic requires another
//     codec. This takes most of the time, and runs concurrently for many appends.
//  2. Under the lock: check for a duplicate. Write offsets, leader epoch and, for LogAppendTime,
//     the timestamp into the batch. Compute the new producer state on a copy. Roll the segment if
//     necessary. Write a new epoch to the ledger, and then the batch. Only then update the state in
//     memory, so that a failed write changes nothing (BR-043).
//  3. Flush the log if flush.messages requires it.
//
// Validating under the lock would let the client with the most expensive batches slow down all
// producers of the partition.

// Origin is the source of the records of an append, like Kafka's AppendOrigin.
type Origin int8

// The possible origins of an append. Only records from clients are subject to all validation rules.
const (
	Client      = Origin(producerstate.Client)
	Coordinator = Origin(producerstate.Coordinator)
	Replication = Origin(producerstate.Replication)
)

// AppendOptions controls how AppendAsLeader validates the records.
type AppendOptions struct {
	Origin Origin
	// RequireV2 is set for Produce version 3 and later, which must carry exactly one v2 batch.
	// Older versions may carry v0 or v1 messages, or no records.
	RequireV2 bool
	// Verification is the guard that VerifyTransaction returned before the broker asked the
	// transaction coordinator. If RequireVerification is set, the first batch of a transaction
	// fails without a valid guard (INVALID_TXN_STATE).
	Verification        *VerificationGuard
	RequireVerification bool
	// MayFollowCopy allows a producer reset before the batch; FORMAT.md says when one is due.
	MayFollowCopy bool
	// Overtakes is set if the batch's producer has yet to retry an earlier batch. The batch is then out
	// of order even if the log does not know the producer.
	Overtakes bool
}

// VerificationGuard proves that the coordinator was asked whether a producer's transaction includes
// this partition (KIP-890).
type VerificationGuard producerstate.Guard

// RecordError identifies a record that caused its batch to be rejected (KIP-467).
type RecordError struct {
	BatchIndex int32
	Message    string
}

// AppendInfo is the result of an append.
type AppendInfo struct {
	FirstOffset          int64 // -1 when nothing was appended
	LastOffset           int64
	LogAppendTime        int64 // -1 unless the topic uses LogAppendTime
	LogStartOffset       int64
	MaxTimestamp         int64
	OffsetOfMaxTimestamp int64
	// The batch was already in the log; FirstOffset and LastOffset are from its first append.
	Duplicate    bool
	RecordErrors []RecordError
	ErrorMessage string
	Bytes        int
	Count        int
	End          Position // the log's end after the append
}

func (l *Log) nothingAppended() AppendInfo {
	return AppendInfo{
		FirstOffset: noOffset, LastOffset: noOffset, LogAppendTime: record.NoTimestamp, LogStartOffset: l.StartOffset(),
		MaxTimestamp: record.NoTimestamp, OffsetOfMaxTimestamp: noOffset, End: l.EndPosition(),
	}
}

// AppendAsLeader validates the records and appends them. It writes offsets, leader epoch and, for
// LogAppendTime, the timestamp into records in place. An error wraps the error code for the client,
// and comes with RecordErrors and ErrorMessage where Kafka sends those.
func (l *Log) AppendAsLeader(records []byte, leaderEpoch int32, o AppendOptions) (info AppendInfo, err error) {
	info = l.nothingAppended()
	if err = l.Err(); err != nil {
		return info, err
	}
	c := l.Config()
	ap := leaderAppend{l: l, c: c, epoch: leaderEpoch, AppendOptions: o}
	if magic, ok := record.PeekMagic(records); c.Format != FormatV2 || !o.RequireV2 && (!ok || magic != 2) {
		err = ap.appendLegacy(records, &info)
		if err == nil && magic != c.Format.Magic() {
			l.env.metrics.converted.Add(int64(info.Count))
		}
		return info, err
	}
	var res record.Result
	b, err := ap.parseSingleBatch(records)
	if err == nil {
		res, err = record.Validate(b, ap.validationRules(ap.limits()))
	}
	if err != nil {
		err = info.reject(err)
		return info, err
	}
	if ap.needsRecompression(b) {
		err = ap.appendRecompressed(b, res, &info)
	} else {
		err = ap.appendOne(b, res, &info)
	}
	return info, err
}

// leaderAppend is one call of AppendAsLeader. It uses one config throughout.
type leaderAppend struct {
	l     *Log
	c     *Config
	epoch int32
	AppendOptions
}

// appendOne appends a validated batch, and then flushes the log if flush.messages requires it.
func (ap *leaderAppend) appendOne(b record.Batch, res record.Result, info *AppendInfo) error {
	if err := ap.l.syncCreation(); err != nil {
		return err
	}
	flush, err := ap.appendBatch(b, res, info)
	if err != nil {
		return info.reject(err)
	}
	if flush {
		return ap.l.Flush()
	}
	return nil
}

// reject adds to info the record errors and the error message that Kafka sends with err, and
// returns err.
func (info *AppendInfo) reject(err error) error {
	inv, ok := errors.AsType[*record.Invalid](err)
	switch {
	case !ok:
	case inv.Err == kerr.MessageTooLarge: // Kafka has no such limit, so the code alone would mislead
		info.ErrorMessage = inv.Message + ". Send smaller batches, or raise max.message.bytes"
	case len(inv.Records) > 0:
		info.ErrorMessage = inv.Message
		for _, r := range inv.Records {
			info.RecordErrors = append(info.RecordErrors, RecordError{r.Index, r.Message})
		}
	}
	return err
}

// parseSingleBatch takes the single batch out of what a client sent and checks its size and CRC.
func (ap *leaderAppend) parseSingleBatch(records []byte) (record.Batch, error) {
	if magic, ok := record.PeekMagic(records); ok && magic != 2 {
		return nil, invalidRecord("Produce requests are only allowed to contain record batches with magic version 2")
	}
	b, rest, err := record.Next(records)
	switch {
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return nil, invalidRecord("Produce requests must have at least one record batch per partition")
	case err != nil:
		return nil, fmt.Errorf("%w: %w", kerr.CorruptMessage, err)
	case len(rest) > 0:
		return nil, invalidRecord("Produce requests are only allowed to contain exactly one record batch per partition")
	case b.Size() > int(ap.c.MaxMessageBytes):
		return nil, tooLarge(b.Size(), "the record batch size in the append to %s is %d bytes which exceeds the maximum configured value of %d",
			ap.l.tp, b.Size(), ap.c.MaxMessageBytes)
	}
	if err := b.CheckCRC(); err != nil {
		return nil, fmt.Errorf("%w: in the append to %s: %w", kerr.CorruptMessage, ap.l.tp, err)
	}
	return b, nil
}

func invalidRecord(message string) error {
	return &record.Invalid{Err: kerr.InvalidRecord, Message: message}
}

// TooLargeError refuses a batch or message that exceeds max.message.bytes.
type TooLargeError struct {
	Size   int // differs from the size that was sent if the broker has recompressed the batch
	detail string
}

func (e *TooLargeError) Error() string { return kerr.MessageTooLarge.Error() + ": " + e.detail }

// Unwrap returns the error code for clients.
func (e *TooLargeError) Unwrap() error { return kerr.MessageTooLarge }

func tooLarge(size int, format string, args ...any) error {
	return &TooLargeError{Size: size, detail: fmt.Sprintf(format, args...)}
}

// checkConvertedSize checks max.message.bytes for a batch or message that the broker has converted.
func (ap *leaderAppend) checkConvertedSize(size int) error {
	if size > int(ap.c.MaxMessageBytes) {
		return tooLarge(size, "message batch size is %d bytes in append to partition %s which exceeds the maximum configured size of %d",
			size, ap.l.tp, ap.c.MaxMessageBytes)
	}
	return nil
}

func (ap *leaderAppend) validationRules(limits record.Limits) record.Rules {
	return record.Rules{
		Partition:    filepath.Base(ap.l.Dir()), // the same as tp.String, without an allocation
		AllowControl: ap.Origin != Client, RequireKey: ap.c.CleanupCompact,
		CheckTimestamps: !ap.c.LogAppendTime, Now: ap.l.env.nowMs(), BeforeMax: ap.c.TimestampBefore, AfterMax: ap.c.TimestampAfter,
		Limits: limits,
	}
}

// checkLeaderEpoch rejects an append with a leader epoch older than the log's latest.
func (ap *leaderAppend) checkLeaderEpoch() error {
	if err := ap.l.Err(); err != nil {
		return err
	}
	if latest, ok := ap.l.LatestEpoch(); ok && ap.epoch < latest {
		return fmt.Errorf("%w: append to %s with leader epoch %d, but the log's latest epoch is %d",
			kerr.FencedLeaderEpoch, ap.l.tp, ap.epoch, latest)
	}
	return nil
}

// appendBatch is the part of a leader's append that holds the log's lock (step 2 above).
func (ap *leaderAppend) appendBatch(b record.Batch, res record.Result, info *AppendInfo) (flush bool, err error) {
	l := ap.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := ap.checkLeaderEpoch(); err != nil {
		return false, err
	}
	p, resets := &l.mu.producers, ap.followsCopy()
	if ap.Origin == Client {
		if b.HasProducerID() && l.damage.List().AwaitsProducers() {
			return false, l.damage.ErrStaleProducers()
		}
		if err := l.findEarlierBatchesLocked(b); err != nil {
			return false, err
		}
		if old, ok := p.Duplicate(b); ok && !resets {
			*info = l.nothingAppended()
			info.Duplicate, info.FirstOffset, info.LastOffset = true, old.FirstOffset(), old.LastOffset
			// As in Kafka, the response for a duplicate has this timestamp even if the topic uses
			// CreateTime.
			info.LogAppendTime = old.Timestamp
			return false, nil
		}
	}
	if ap.RequireVerification && b.IsTransactional() && !b.IsControl() {
		if !p.HasOpenTxn(b.ProducerID()) && !p.Verified(b.ProducerID(), (*producerstate.Guard)(ap.Verification)) {
			return false, fmt.Errorf("%w: record was not part of an ongoing transaction", kerr.InvalidTxnState)
		}
	}
	if err := ap.checkFitsSegment(b.Size()); err != nil {
		return false, err
	}
	if resets {
		if err := ap.resetProducersLocked(); err != nil {
			return false, err
		}
	}
	if ap.Overtakes {
		if err := p.RequireKnown(b); err != nil {
			return false, err
		}
	}
	end := l.end.Load()
	b.SetBaseOffset(end.Offset)
	b.SetPartitionLeaderEpoch(ap.epoch)
	maxTime, appendTime := res.MaxTimestamp, record.NoTimestamp
	if ap.c.LogAppendTime {
		appendTime = l.env.nowMs()
		maxTime = appendTime
	}
	b.SetMaxTimestamp(maxTime, ap.c.LogAppendTime)

	if err := l.writeLocked(b, []segment.AppendEntry{segment.BatchEntry(b, 0)}, ap.c, ap.Origin, 0); err != nil {
		return false, err
	}

	info.FirstOffset, info.LastOffset = b.BaseOffset(), b.LastOffset()
	info.LogAppendTime, info.LogStartOffset = appendTime, l.StartOffset()
	info.MaxTimestamp, info.OffsetOfMaxTimestamp = maxTime, b.BaseOffset()+int64(res.OffsetDeltaOfMax)
	if ap.c.LogAppendTime {
		info.OffsetOfMaxTimestamp = b.BaseOffset()
	}
	info.Bytes, info.Count, info.End = b.Size(), res.Count, l.EndPosition()
	return l.flushMessagesReached(ap.c), nil
}

// followsCopy reports whether this is the first append after a promotion or a change of name. Both
// raise the leader epoch far above the log's, and the leader leaves it to this append to start it.
func (ap *leaderAppend) followsCopy() bool {
	if !ap.MayFollowCopy || ap.epoch < record.MinProducerResetEpoch {
		return false
	}
	latest, _ := ap.l.LatestEpoch()
	return ap.epoch-max(latest, 0) >= record.MinProducerResetEpoch && ap.l.EndOffset() > 0
}

func (ap *leaderAppend) resetProducersLocked() error {
	l, end := ap.l, ap.l.EndOffset()
	b := record.NewProducerReset(l.env.stampMs(), end-l.StartOffset())
	b.SetBaseOffset(end)
	b.SetPartitionLeaderEpoch(ap.epoch)
	return l.writeLocked(b, []segment.AppendEntry{segment.BatchEntry(b, 0)}, ap.c, Replication, 0)
}

func (ap *leaderAppend) checkFitsSegment(size int) error {
	if size > int(ap.c.SegmentBytes) {
		return fmt.Errorf("%w: message batch size is %d bytes in append to partition %s, which exceeds the maximum configured segment size of %d",
			kerr.RecordListTooLarge, size, ap.l.tp, ap.c.SegmentBytes)
	}
	return nil
}

func (l *Log) flushMessagesReached(c *Config) bool {
	return c.FlushMessages < math.MaxInt64 && l.EndOffset()-l.RecoveryPoint() >= c.FlushMessages
}

// writeLocked rolls if necessary, validates the entries against the producer state, writes them and
// publishes the result. data is the entries' bytes, with their final offsets. After an error that
// leaves the log directory online, nothing has changed. For the origin Replication, arrivedMs is as for
// AppendFetched; entries of any other origin arrive now.
func (l *Log) writeLocked(data []byte, entries []segment.AppendEntry, c *Config, origin Origin, arrivedMs int64) error {
	s := l.active()
	if err := s.LoadForAppend(); err != nil {
		return l.fail(err)
	}
	nowMs := l.env.nowMs()
	facts, err := rollInputsOf(s, entries, int64(len(data)), nowMs)
	if err != nil {
		return l.fail(err)
	}
	if origin != Replication {
		arrivedMs = lateArrival(entries, l.env.clock.Stamp(nowMs), nowMs)
	}
	if arrivedMs > 0 {
		facts.lateFor = nowMs - s.Created
		if firstMs := l.arrivals.Load().Latest(s.Base, s.Base+1); firstMs > 0 {
			facts.lateFor = max(facts.lateFor, arrivedMs-firstMs)
		}
	}
	base, pos := s.Base, s.Size.Load()
	roll := facts.shouldRoll(c, s.Jitter)
	if roll {
		base, pos = nextBase(l.EndOffset(), entries), 0
	}
	var ch producerstate.Change
	for i := range entries {
		e := &entries[i]
		if e.Batch == nil {
			continue // v0 and v1 messages have no producer id
		}
		at := producerstate.Position{Offset: e.Base, SegmentBase: base, SegmentPos: pos + e.At}
		if err := l.mu.producers.Plan(&ch, e.Batch, at, producerstate.Origin(origin)); err != nil {
			return err
		}
	}
	if roll {
		if err := l.rollLocked(base); err != nil {
			return err
		}
		s = l.active()
	}
	if len(ch.Ended) > 0 {
		if err := l.loadAbortedLocked(s); err != nil {
			return l.readError(err)
		}
	}
	if c.Preallocate && pos == 0 && !s.Reserved && l.env.requireSpace(l.parent, int64(c.SegmentBytes)) == nil {
		if err := s.PreallocateDiskSpace(int64(c.SegmentBytes)); err != nil {
			return l.parent.Fail(err)
		}
	}
	if arrivedMs > 0 {
		l.noteArrivalLocked(arrival.Span{From: max(l.EndOffset(), s.Base), To: facts.lastOffset + 1, Ms: arrivedMs})
	}
	if err := l.saveArrivalsIfClockIsBehind(nowMs); err != nil {
		return l.fail(err)
	}
	epochs, changed, err := l.recordEpochsOf(entries)
	if err == nil {
		err = s.Append(data, entries, int64(c.IndexInterval), !l.isRecent(s, pos, nowMs))
	}
	if err != nil {
		l.setEpochs(l.epochList(), false)
		return l.fail(fmt.Errorf("append to %s: %w", l.segmentPath(s.Base, fileformat.LogSuffix), err))
	}
	end := Position{entries[len(entries)-1].Last + 1, base, pos + int64(len(data))}
	for _, a := range l.mu.producers.Apply(&ch, end.Offset) {
		if err := s.AddAborted(a); err != nil {
			return l.parent.Fail(err)
		}
	}
	l.publishProducerUsageLocked()
	if ch.AffectsTransactions() {
		l.updateUnstableLocked()
	}
	s.Modified = nowMs
	l.noteAppendLocked(s, pos, s.Modified)
	if changed {
		l.epochs.Store(new(epochs))
	}
	s.Size.Store(end.SegmentPos)
	l.end.Store(&end)
	l.queueForAllTasks()
	l.reserveAheadLocked(s, c, nowMs)
	l.warnOfFutureTimestamps(entries, c, nowMs)
	return nil
}

// futureWarningMs is how far a timestamp must be ahead of the broker's clock to cause a warning.
const futureWarningMs = 365 * 24 * 3600 * 1000

// warnOfFutureTimestamps warns once per log about timestamps so far in the future that retention.ms
// will not delete the records for years. The usual causes are a producer that sends microseconds,
// or a wrong clock (BR-050).
func (l *Log) warnOfFutureTimestamps(entries []segment.AppendEntry, c *Config, nowMs int64) {
	if l.mu.warned || !c.CleanupDelete || c.RetentionMs < 0 {
		return
	}
	for i := range entries {
		if ts := entries[i].MaxTime; ts-nowMs > futureWarningMs {
			l.mu.warned = true
			l.env.log.WithField("partition", l.tp.String()).WithField("segment", l.active().Base).
				Warnf("Record timestamp %d is more than a year in the future: retention.ms will not delete its segment before then", ts)
			return
		}
	}
}
