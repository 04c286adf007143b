package cleanup

import "encoding/binary"

// PurgesTag is the tag of a Fetch response's partition that has a Purges.
const PurgesTag = 0x4261

// Purges tells a follower that is behind what compaction has done to the leader's log. To purge is to
// remove a tombstone or a transaction marker after delete.retention.ms.
type Purges struct {
	Below int64 // the log may lack tombstones and markers below this offset
	// TombstonesBelow is Below for tombstones alone, and is never above it.
	TombstonesBelow int64
	Clean           int64 // the log has no record that is aborted or overwritten below this offset
	// Compacted is the offset below which records may have made compaction remove earlier ones.
	Compacted int64
	// Version changes whenever the log loses a tombstone or marker. It is 0 if that happened during the read.
	Version int64
	// JoinOffset is the lowest fetch offset with which the follower could join the ISR.
	JoinOffset int64
	// Unconfirmed means that the follower lacks committed records, and that the leader no longer has the
	// follower's last batch to compare its leader epoch.
	Unconfirmed bool
	Damaged     bool // the log waits for a repair
	// Epochs are the leader epochs that start between the fetch offset and Compacted. Compaction may have
	// removed their first batches, or all of them.
	Epochs []EpochStart
}

// EpochStart is a leader epoch with its first offset.
type EpochStart struct {
	Epoch int32
	Start int64
}

const (
	requiredBytes = 5*8 + 1 // 1.6.0 sends no more
	epochBytes    = 4 + 8

	unconfirmedFlag = 1 << 0
	damagedFlag     = 1 << 1
)

// Encode returns the value of the tagged field.
func (p *Purges) Encode() []byte {
	data := make([]byte, 0, requiredBytes+8+4+len(p.Epochs)*epochBytes)
	for _, n := range [...]int64{p.Below, p.Clean, p.Compacted, p.Version, p.JoinOffset} {
		data = binary.BigEndian.AppendUint64(data, uint64(n))
	}
	var flags byte
	if p.Unconfirmed {
		flags |= unconfirmedFlag
	}
	if p.Damaged {
		flags |= damagedFlag
	}
	data = append(data, flags)
	data = binary.BigEndian.AppendUint64(data, uint64(p.TombstonesBelow))
	data = binary.BigEndian.AppendUint32(data, uint32(len(p.Epochs)))
	for _, e := range p.Epochs {
		data = binary.BigEndian.AppendUint32(data, uint32(e.Epoch))
		data = binary.BigEndian.AppendUint64(data, uint64(e.Start))
	}
	return data
}

// DecodePurges returns nil for a value that is too short, and ignores the rest of a longer one.
func DecodePurges(data []byte) *Purges {
	if len(data) < requiredBytes {
		return nil
	}
	at := func(i int) int64 { return int64(binary.BigEndian.Uint64(data[8*i:])) }
	flags := data[requiredBytes-1]
	p := &Purges{
		Below: at(0), TombstonesBelow: at(0), Clean: at(1), Compacted: at(2), Version: at(3), JoinOffset: at(4),
		Unconfirmed: flags&unconfirmedFlag != 0, Damaged: flags&damagedFlag != 0,
	}
	if rest := data[requiredBytes:]; len(rest) >= 8 {
		p.TombstonesBelow = int64(binary.BigEndian.Uint64(rest))
		p.Epochs = decodeEpochs(rest[8:])
	}
	return p
}

// decodeEpochs returns nil unless the list is complete.
func decodeEpochs(data []byte) (epochs []EpochStart) {
	if len(data) < 4 {
		return nil
	}
	count, data := binary.BigEndian.Uint32(data), data[4:]
	if uint64(count) > uint64(len(data)/epochBytes) {
		return nil
	}
	for range count {
		epochs = append(epochs, EpochStart{int32(binary.BigEndian.Uint32(data)), int64(binary.BigEndian.Uint64(data[4:]))})
		data = data[epochBytes:]
	}
	return epochs
}
