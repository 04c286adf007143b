package record

import "fmt"

// ValidateMessages checks a message set of format v0 or v1 before it is appended. It makes the
// checks of Kafka 3.9's LogValidator, except for the checksums of the outer messages (see
// Message.CheckCRC). It calls step for every record, with the offset that the producer gave it. The
// record is valid only until step returns. The error is an *Invalid or *Corrupt; the caller must
// then discard the records passed to step.
//
// As in Kafka, validation stops at the first message that has an invalid record.
func ValidateMessages(set []Message, r Rules, step func(*Record)) (Result, error) {
	v := validation{rules: r}
	v.res.MaxTimestamp = NoTimestamp
	// All records reuse rec, since a variable per record would escape to the heap through step.
	var rec LegacyRecord
	for _, m := range set {
		switch {
		case m.Codec() != None && len(set) > 1:
			return Result{}, invalid("Compressed outer record has more than one batch")
		case m.Codec() > Zstd:
			return Result{}, unknownCodec(m.Codec())
		case m.Magic() != set[0].Magic():
			return Result{}, WrongMagic.errorf("Batch magic %d is not the same as the first batch's magic byte %d in topic partition %s",
				m.Magic(), set[0].Magic(), r.Partition)
		}
		if err := v.checkMessages(m, &rec, step); err != nil {
			return Result{}, err
		}
		if v.rejectedRecords > 0 {
			return Result{}, v.rejectionError()
		}
	}
	return v.res, nil
}

// checkMessages validates the messages in a wrapper, or m itself if it is not one.
func (v *validation) checkMessages(m Message, rec *LegacyRecord, step func(*Record)) error {
	i := int32(-1)
	for read, err := range m.Messages(v.rules.Limits) {
		if err != nil {
			return err
		}
		*rec = read
		i++
		if m.Codec() != None {
			if err := rec.Message.CheckCRC(); err != nil {
				return err
			}
		}
		v.checkMessage(i, m, rec)
		if v.rejectedRecords == 0 {
			if rec.Timestamp > v.res.MaxTimestamp {
				v.res.MaxTimestamp, v.res.OffsetDeltaOfMax = rec.Timestamp, int32(v.res.Count)
			}
			v.res.Count++
			step(&rec.Record)
		}
	}
	return nil
}

func (v *validation) checkMessage(i int32, m Message, rec *LegacyRecord) {
	switch {
	case rec.Message.Magic() != m.Magic():
		v.rejectRecord(i, WrongMagic, fmt.Sprintf("Record %d's magic does not match outer magic %d in topic partition %s", i, m.Magic(), v.rules.Partition))
	case rec.Key == nil && v.rules.RequireKey:
		v.rejectRecord(i, MissingKey, missingKeyMessage+v.rules.Partition)
	case v.rules.CheckTimestamps && rec.Timestamp != NoTimestamp:
		v.checkTime(i, rec.Timestamp, rec.Offset)
	case m.IsLogAppendTime():
		v.hasInvalidTimestamp = true
		v.rejectRecord(i, OtherReason, fmt.Sprintf("Invalid timestamp type in message %d. Producer should not set timestamp type to LogAppendTime.", i))
	}
}
