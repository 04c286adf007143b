package compaction

import (
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/record"
)

// LastBatch identifies the batch that is retained for a producer: its last data batch or, if
// its epoch was bumped since, the marker that bumped it.
type LastBatch struct {
	Offset int64 // the batch's last offset; fileformat.NoOffset if this epoch has no batch
	Epoch  int16
}

// Filter decides what is retained of each batch while the cleaner copies a log.
type Filter struct {
	Keys              *OffsetMap
	Txns              *TxnTracker
	LastBatch         func(producerID int64) (_ LastBatch, known bool)
	Start             int64 // log start offset; earlier records are dropped
	End               int64 // high watermark; the batch before it is retained, or consumers would never get there
	NowMs             int64 // the time by which delete horizons pass
	StampMs           int64 // the time from which new delete horizons count
	DeleteRetentionMs int64 // delete.retention.ms, for tombstones
	MarkerRetentionMs int64 // the same for transaction markers
	// LegacyTombstones retains tombstones in v0 and v1 messages. They have no delete horizon, and
	// expire by the age of their segment.
	LegacyTombstones bool
	PurgeBelow       int64 // tombstones and markers expire only below this offset
	Purged           Purged

	Retainer record.Retainer
	hashes   []keyHash // key hashes of the records being filtered
	// KeptAborted is set by Entry for an abort marker whose transaction index entry is retained.
	KeptAborted *fileformat.AbortedTxn
	Stats       Stats
}

// Purged has the offsets after the last tombstone and the last marker that a cleaning has removed, or 0.
type Purged struct{ Tombstones, Markers int64 }

// Stats counts what a cleaning did.
type Stats struct {
	BytesRead, BytesWritten     int64
	RecordsRead, RecordsWritten int64
}

// Entry filters one batch or legacy message. It returns the same bytes, a rewritten batch, or nil.
// The result is valid until the next call.
func (f *Filter) Entry(whole []byte) ([]byte, error) {
	f.KeptAborted = nil
	if int8(whole[16]) != 2 {
		return f.filterLegacyMessage(whole)
	}
	b := record.Batch(whole)
	if b.IsControl() {
		return f.filterControlBatch(b)
	}
	if f.Txns.onDataBatch(b) {
		f.Stats.RecordsRead += int64(b.Count())
		return f.emptyBatchToRetain(b), nil
	}
	tombstonesStay := !f.horizonPassed(b)
	left, r, err := f.Retainer.Retain(b, func(run []record.Keyed, keep []bool) {
		f.hashes = f.Keys.hashRun(f.hashes[:0], run)
		for i := range run {
			keep[i] = f.keeps(&run[i], f.hashes[i], tombstonesStay)
		}
	})
	if err != nil {
		return nil, err
	}
	f.Stats.RecordsRead += int64(r.Read)
	f.Stats.RecordsWritten += int64(r.Kept)
	switch {
	case r.Kept == 0:
		return f.emptyBatchToRetain(b), nil
	case r.Tombstones && !b.HasDeleteHorizon():
		return left.WithDeleteHorizon(millis.After(f.StampMs, f.DeleteRetentionMs), f.Retainer.Limits)
	}
	return left, nil
}

// horizonPassed reports whether the batch's tombstones or marker may be removed. A negative delete
// horizon comes from an overflow in Kafka, and never passes.
func (f *Filter) horizonPassed(b record.Batch) bool {
	return b.HasDeleteHorizon() && b.BaseTimestamp() >= 0 && b.BaseTimestamp() <= f.NowMs
}

// keeps reports whether a record is retained. h is the hash of its key.
func (f *Filter) keeps(k *record.Keyed, h keyHash, tombstonesStay bool) bool {
	switch {
	case k.Offset < f.Start:
		return false
	case k.Offset > f.Keys.Latest:
		return true
	case k.Key == nil:
		return false // a record without a key, from before the topic was compacted
	case k.Offset < f.Keys.get(h):
		return false
	case k.Tombstone && !tombstonesStay && k.Offset < f.PurgeBelow:
		f.Purged.Tombstones = k.Offset + 1
		return false
	}
	return true
}

// filterControlBatch filters a transaction marker. A marker that is no longer needed gets a delete
// horizon, and is removed once that has passed.
func (f *Filter) filterControlBatch(b record.Batch) ([]byte, error) {
	f.Stats.RecordsRead += int64(b.Count())
	removable, kept, err := f.Txns.onControlBatch(b)
	if err != nil {
		return nil, err
	}
	f.KeptAborted = kept
	switch {
	case b.Count() == 0:
		return f.emptyBatchToRetain(b), nil
	case removable && f.horizonPassed(b) && b.LastOffset() < f.PurgeBelow:
		f.Purged.Markers = b.LastOffset() + 1
		return f.emptyBatchToRetain(b), nil
	case removable && !b.HasDeleteHorizon():
		f.Stats.RecordsWritten += int64(b.Count())
		return b.WithDeleteHorizon(millis.After(f.StampMs, f.MarkerRetentionMs), f.Retainer.Limits)
	}
	f.Stats.RecordsWritten += int64(b.Count())
	return b, nil
}

// emptyBatchToRetain returns what is retained of a batch without surviving records: its header if
// it is the last batch of the log or of its producer, else nil.
func (f *Filter) emptyBatchToRetain(b record.Batch) []byte {
	if b.NextOffset() == f.End {
		return b.WithoutRecords()
	}
	if !b.HasProducerID() {
		return nil
	}
	last, ok := f.LastBatch(b.ProducerID())
	switch {
	case !ok:
		return nil
	case last.Offset == fileformat.NoOffset && (!b.IsControl() || b.ProducerEpoch() != last.Epoch):
		return nil
	case last.Offset != fileformat.NoOffset && b.LastOffset() != last.Offset:
		return nil
	}
	return b.WithoutRecords()
}

// filterLegacyMessage filters a v0 or v1 message, which may be a compressed wrapper of others.
func (f *Filter) filterLegacyMessage(whole []byte) ([]byte, error) {
	m, _, err := record.NextMessage(whole)
	if err != nil {
		return nil, err
	}
	var left []record.LegacyRecord
	read := 0
	for r, err := range m.Messages(f.Retainer.Limits) {
		if err != nil {
			return nil, err
		}
		read++
		k := record.Keyed{Offset: r.Offset, Key: r.Key, Tombstone: r.Value == nil}
		if r.Offset == f.End-1 || f.keeps(&k, f.Keys.hash(k.Key), f.LegacyTombstones) {
			r.Key, r.Value = fileformat.CloneOrNil(r.Key), fileformat.CloneOrNil(r.Value)
			left = append(left, r)
		}
	}
	f.Stats.RecordsRead += int64(read)
	f.Stats.RecordsWritten += int64(len(left))
	switch len(left) {
	case 0:
		return nil, nil
	case read:
		return whole, nil
	}
	return rewrap(m, left)
}

// rewrap compresses the retained messages of wrapper m into a new wrapper.
func rewrap(m record.Message, left []record.LegacyRecord) ([]byte, error) {
	o := record.MessageOptions{Magic: m.Magic(), Codec: m.Codec()}
	if m.IsLogAppendTime() {
		at := m.Timestamp()
		o.AppendTime = &at
	}
	build := record.NewMessageBuilder(nil, nil, o)
	for i := range left {
		build.Append(&left[i].Record)
	}
	return build.Build()
}

// Fill adds the keys of one batch or message to the offset map. It returns false if the map is
// full; the map then ends at the last record that fitted.
func (f *Filter) Fill(whole []byte, last, from int64) (more bool, err error) {
	more = true
	if int8(whole[16]) == 2 {
		b := record.Batch(whole)
		switch {
		case b.IsControl():
			_, _, err = f.Txns.onControlBatch(b)
		case !f.Txns.onDataBatch(b):
			err = f.Retainer.Runs(b, func(run []record.Keyed) bool {
				f.hashes = f.Keys.hashRun(f.hashes[:0], run)
				for i := range run {
					if k := &run[i]; more && k.Key != nil && k.Offset >= from {
						more = f.Keys.put(f.hashes[i], k.Offset)
					}
				}
				return more
			})
		}
	} else {
		err = fileformat.EachRecord(whole, f.Retainer.Limits, func(r record.Record) bool {
			if r.Key != nil && r.Offset >= from {
				more = f.Keys.put(f.Keys.hash(r.Key), r.Offset)
			}
			return more
		})
	}
	if err == nil && more && last >= from {
		f.Keys.Latest = last
	}
	return more, err
}
