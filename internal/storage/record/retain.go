package record

import "encoding/binary"

// Keyed is the part of a record that compaction needs: its offset, its key and whether it has a
// value. Key is nil for a record without one.
type Keyed struct {
	Offset    int64
	Key       []byte
	Tombstone bool // the value is null: the key is deleted

	raw            []byte // the whole record
	timestampDelta int64
}

func (s *scannedRecord) keyed(base int64, raw []byte) Keyed {
	k := Keyed{Offset: base + int64(s.offsetDelta), Tombstone: s.valueLen < 0, raw: raw, timestampDelta: s.timestampDelta}
	if s.keyLen >= 0 {
		k.Key = raw[s.keyAt : s.keyAt+s.keyLen : s.keyAt+s.keyLen]
	}
	return k
}

// recordsPerCallback is how many records Runs passes to its callback at once: enough for a batched
// key lookup to pay off, few enough for the L1 cache.
const recordsPerCallback = 64

// Retainer removes records from batches, for compaction. It reuses its buffers: what it returns is
// valid until the next call.
type Retainer struct {
	Limits Limits
	run    []Keyed
	keep   []bool // for each record of the batch
	kept   []byte // kept records that are not compressed yet
	out    []byte
}

// Runs passes the records of b to step in groups, until step returns false. The records are valid
// only until step returns.
func (t *Retainer) Runs(b Batch, step func(run []Keyed) (more bool)) error {
	count := b.Count()
	if count == 0 && len(b.Payload()) == 0 {
		return nil
	}
	if count < 0 {
		return invalidf("Found invalid record count %d in magic v2 batch", count)
	}
	var (
		src stream
		s   scannedRecord
	)
	if err := src.open(b.Codec(), b.Payload(), t.Limits); err != nil {
		return err
	}
	defer src.close()
	base := b.BaseOffset()
	t.run = t.run[:0]
	for i := range count {
		raw, err := src.next(&s)
		if err != nil {
			return err
		}
		t.run = append(t.run, s.keyed(base, raw))
		if len(t.run) < recordsPerCallback && i+1 < count && src.fullyBuffered() {
			continue
		}
		if !step(t.run) {
			return nil
		}
		t.run = t.run[:0]
	}
	if more, err := src.hasTrailingBytes(); err != nil {
		return err
	} else if more {
		return errLeftOver
	}
	return nil
}

// Retained is the result of Retain.
type Retained struct {
	Read, Kept int
	Tombstones bool // one of the kept records has no value
}

// Retain returns a batch with the records of b for which choose sets keep (initially false). It
// returns b itself if all are kept, and nil if none is. The records' offsets, the batch's first and
// last offset, the sequence numbers, the codec, the timestamp type and the delete horizon do not
// change. The maximum timestamp becomes that of the remaining records.
func (t *Retainer) Retain(b Batch, choose func(run []Keyed, keep []bool)) (Batch, Retained, error) {
	var r Retained
	t.kept = t.kept[:0]
	t.keep = t.keep[:0]
	// A large batch is read a second time rather than held, and only if it has to be rewritten.
	large := false
	baseTime, maxTime := b.BaseTimestamp(), NoTimestamp
	err := t.Runs(b, func(run []Keyed) bool {
		t.keep = append(t.keep, make([]bool, len(run))...)
		keep := t.keep[r.Read:]
		choose(run, keep)
		large = b.Codec() != None && len(t.kept) > maxPendingBytes
		for i := range run {
			if k := &run[i]; keep[i] {
				r.Kept++
				r.Tombstones = r.Tombstones || k.Tombstone
				maxTime = max(maxTime, baseTime+k.timestampDelta)
				if !large {
					t.kept = append(t.kept, k.raw...)
				}
			}
		}
		r.Read += len(run)
		return true
	})
	switch {
	case err != nil:
		return nil, r, err
	case r.Kept == 0:
		return nil, r, nil
	case r.Kept == r.Read:
		return b, r, nil
	}
	e := encoder{codec: b.Codec(), out: append(t.out[:0], b[:HeaderSize]...)}
	if large {
		if err := t.writeKept(b, &e); err != nil {
			return nil, r, err
		}
	}
	out, err := e.finish(t.kept)
	if err != nil {
		return nil, r, err
	}
	t.out = out
	if !b.IsLogAppendTime() {
		binary.BigEndian.PutUint64(out[offMaxTimestamp:], uint64(maxTime))
	}
	binary.BigEndian.PutUint32(out[offLength:], uint32(len(out)-Overhead))
	binary.BigEndian.PutUint32(out[offCount:], uint32(r.Kept))
	Batch(out).setCRC()
	return out, r, nil
}

// writeKept passes the records that t.keep selects to e, except for the last, which stay in t.kept.
func (t *Retainer) writeKept(b Batch, e *encoder) error {
	t.kept = t.kept[:0]
	keep := t.keep
	return t.Runs(b, func(run []Keyed) bool {
		for i := range run {
			if keep[i] {
				t.kept = append(t.kept, run[i].raw...)
			}
		}
		keep = keep[len(run):]
		if len(t.kept) > maxPendingBytes {
			e.write(t.kept)
			t.kept = t.kept[:0]
		}
		return true
	})
}

// WithDeleteHorizon returns b with the time (ms) from which its tombstones or its marker may be
// removed. That time replaces the base timestamp, so the records' deltas are relative to it
// (KIP-534).
func (b Batch) WithDeleteHorizon(horizon int64, l Limits) (Batch, error) {
	epoch := b.PartitionLeaderEpoch()
	o := BuilderOptions{
		Codec: b.Codec(), BaseOffset: b.BaseOffset(), Control: b.IsControl(), LeaderEpoch: &epoch, DeleteHorizon: &horizon,
		Producer: &Producer{
			ID: b.ProducerID(), Epoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence(), Transactional: b.IsTransactional(),
		},
	}
	if b.IsLogAppendTime() {
		at := b.MaxTimestamp()
		o.AppendTime = &at
	}
	build := NewBuilder(o)
	for r, err := range b.Records(l) {
		if err != nil {
			return nil, err
		}
		build.AppendRecord(r)
	}
	build.SetLastOffset(b.LastOffset())
	return build.Build()
}
