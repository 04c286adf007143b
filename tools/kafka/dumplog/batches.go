package dumplog

import (
	"errors"
	"io"

	"barnabas/internal/storage/record"
)

// Batch describes one batch of a log file, or one message of an older format.
type Batch struct {
	Position, Size         int64
	BaseOffset, LastOffset int64
	Count                  int32 // 0: unknown, for a message that may wrap others
	Magic                  int8
	Codec                  string
	MaxTimestamp           int64 // milliseconds; -1: none
	LogAppendTime          bool
	LeaderEpoch            int32 // -1: none
	ProducerID             int64 // -1: none
	ProducerEpoch          int16
	BaseSequence           int32
	Transactional, Control bool
	Valid                  bool // the checksum matches

	entry *batch
}

// Batches calls f for each batch of a segment file, until f returns an error. rest is the number of
// bytes after the last complete batch. The error for a corrupt file names the position.
func Batches(name string, f func(Batch) error) (rest int64, err error) {
	s, err := openSegment(name)
	if err != nil {
		return 0, withoutClass(err)
	}
	defer s.close()
	position := int64(0)
	for {
		b, err := s.at(position)
		if err == io.EOF {
			return s.size - position, nil
		}
		if err != nil {
			return s.size - position, withoutClass(err)
		}
		exported, err := b.exported()
		if err != nil {
			return s.size - position, withoutClass(err)
		}
		if err := f(exported); err != nil {
			return s.size - position, err
		}
		position += b.size()
	}
}

// withoutClass removes the Java exception class from an error.
func withoutClass(err error) error {
	if named, ok := errors.AsType[*exception](err); ok {
		return errors.New(named.message)
	}
	return err
}

func (b *batch) exported() (Batch, error) {
	t := Batch{Position: b.position, Size: b.size(), LastOffset: b.lastOffset(), Magic: b.magic(),
		Codec: b.codec().String(), MaxTimestamp: -1, LogAppendTime: b.timestampType() == "LogAppendTime",
		LeaderEpoch: record.NoLeaderEpoch, ProducerID: record.NoProducerID,
		ProducerEpoch: record.NoProducerEpoch, BaseSequence: record.NoSequence, Valid: b.valid(), entry: b}
	if t.Magic > 0 {
		t.MaxTimestamp = b.maxTimestamp()
	}
	if v := b.v2; v != nil {
		t.BaseOffset, t.Count, t.LeaderEpoch, t.ProducerID, t.ProducerEpoch, t.BaseSequence, t.Transactional,
			t.Control = v.BaseOffset(), v.Count(), v.PartitionLeaderEpoch(), v.ProducerID(), v.ProducerEpoch(), v.BaseSequence(),
			v.IsTransactional(), v.IsControl()
		return t, nil
	}
	t.BaseOffset = t.LastOffset
	if t.Valid {
		first, err := b.firstOffset()
		t.BaseOffset = first
		return t, err
	}
	return t, nil
}

// Records calls f for the records of the batch. A record's bytes are valid only until f returns.
func (b Batch) Records(f func(record.Record) error) error {
	return withoutClass(b.entry.each(func(r logRecord) error { return f(r.Record) }))
}
