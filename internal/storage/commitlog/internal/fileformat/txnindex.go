package fileformat

import "encoding/binary"

// A segment's transaction index lists the aborted transactions whose marker is in the segment, in
// marker order. The file exists only if there is such a transaction.

// AbortedTxnBytes is the size of one entry of a transaction index.
const AbortedTxnBytes = 2 + 4*8

const abortedVersion = 0

// AbortedTxn is one entry of a .txnindex.
type AbortedTxn struct {
	ProducerID  int64
	First, Last int64 // offsets of the first record and of the marker
	Stable      int64 // last stable offset when the transaction was aborted
}

// StableAfter returns the last stable offset at the time of the abort, capped at the offset after
// the marker. The stored value can be too high: a Kafka follower that gets the marker and the start
// of a later transaction in one fetch stores the start of that transaction. A search for aborted
// transactions stops at this offset, so without the cap it could miss entries.
func (a AbortedTxn) StableAfter() int64 { return min(a.Stable, a.Last+1) }

// Encode returns the entry as it is stored.
func (a AbortedTxn) Encode() []byte {
	out := make([]byte, 0, AbortedTxnBytes)
	out = binary.BigEndian.AppendUint16(out, abortedVersion)
	out = binary.BigEndian.AppendUint64(out, uint64(a.ProducerID))
	out = binary.BigEndian.AppendUint64(out, uint64(a.First))
	out = binary.BigEndian.AppendUint64(out, uint64(a.Last))
	return binary.BigEndian.AppendUint64(out, uint64(a.Stable))
}

// ParseTxnIndex parses the .txnindex of the segment at base. Its errors are of type *Error.
func ParseTxnIndex(data []byte, base int64) ([]AbortedTxn, error) {
	if len(data)%AbortedTxnBytes != 0 {
		return nil, ErrorAt(int64(len(data)), "size %d is not a multiple of the entry size", len(data))
	}
	list := make([]AbortedTxn, 0, len(data)/AbortedTxnBytes)
	last := base - 1
	for pos := int64(0); len(data) > 0; pos, data = pos+AbortedTxnBytes, data[AbortedTxnBytes:] {
		if v := binary.BigEndian.Uint16(data); v != abortedVersion {
			return nil, ErrorAt(pos, "unknown version %d", v)
		}
		a := AbortedTxn{
			ProducerID: int64(binary.BigEndian.Uint64(data[2:])),
			First:      int64(binary.BigEndian.Uint64(data[10:])),
			Last:       int64(binary.BigEndian.Uint64(data[18:])),
			Stable:     int64(binary.BigEndian.Uint64(data[26:])),
		}
		if a.Last <= last || a.First > a.Last {
			return nil, ErrorAt(pos, "transaction from %d to %d follows offset %d", a.First, a.Last, last)
		}
		// Zeros pass for offsets only in the first entry of a log. A marker at offset 0 has Stable 1.
		if a.Last == 0 && a.Stable == 0 {
			return nil, ErrorAt(pos, "the offsets of producer %d are zeros", a.ProducerID)
		}
		last = a.Last
		list = append(list, a)
	}
	return list, nil
}
