package producerstate

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"

	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// A producer snapshot is the producer state at one offset, in a file named after that offset. The
// FORMAT.md of package commitlog has the layout. A snapshot can have hundreds of megabytes, so it is
// written and read in pieces.

const (
	snapshotVersion    = 1
	snapshotHeader     = 2 + 4 + 4
	snapshotEntry      = 8 + 2 + 4 + 8 + 4 + 8 + 4 + 8
	snapshotCRCOffset  = 2
	snapshotDataOffset = 6

	pieceEntries = 4096
)

// SnapshotBytes returns the size of a snapshot with so many producers.
func SnapshotBytes(producers int) int64 { return snapshotHeader + int64(producers)*snapshotEntry }

// WriteSnapshot passes the snapshot of v to write, in pieces that are valid only during the call.
func (v View) WriteSnapshot(write func([]byte) error) error {
	buffer := make([]byte, 0, SnapshotBytes(min(v.count, pieceEntries)))
	// The CRC precedes the entries, so they are encoded twice.
	crc := crc32.New(fileformat.Castagnoli)
	_ = v.encode(buffer, func(piece []byte) error {
		_, err := crc.Write(piece)
		return err
	})
	buffer = binary.BigEndian.AppendUint16(buffer, snapshotVersion)
	buffer = binary.BigEndian.AppendUint32(buffer, crc.Sum32())
	return v.encode(buffer, write)
}

// encode appends the number of producers and their entries to out. It passes out to write whenever
// out is full, and at the end.
func (v View) encode(out []byte, write func([]byte) error) error {
	out = binary.BigEndian.AppendUint32(out, uint32(v.count))
	for e := range entriesOf(v.leaves) {
		if len(out)+snapshotEntry > cap(out) {
			if err := write(out); err != nil {
				return err
			}
			out = out[:0]
		}
		last := noBatch
		if e.count > 0 {
			last = e.last
		}
		out = binary.BigEndian.AppendUint64(out, uint64(e.id))
		out = binary.BigEndian.AppendUint16(out, uint16(e.epoch))
		out = binary.BigEndian.AppendUint32(out, uint32(last.LastSeq))
		out = binary.BigEndian.AppendUint64(out, uint64(last.LastOffset))
		out = binary.BigEndian.AppendUint32(out, uint32(last.delta))
		out = binary.BigEndian.AppendUint64(out, uint64(e.lastTimestamp))
		out = binary.BigEndian.AppendUint32(out, uint32(e.coordinatorEpoch))
		out = binary.BigEndian.AppendUint64(out, uint64(e.txnStart))
	}
	return write(out)
}

// Snapshot returns the snapshot of v in one piece.
func (v View) Snapshot() []byte {
	out := make([]byte, 0, SnapshotBytes(v.count))
	_ = v.WriteSnapshot(func(piece []byte) error {
		out = append(out, piece...)
		return nil
	})
	return out
}

// Source is a snapshot that is yet to be read.
type Source struct {
	io.ReaderAt
	Size int64
}

// InMemory returns data as a Source.
func InMemory(data []byte) Source { return Source{bytes.NewReader(data), int64(len(data))} }

// Check returns a *fileformat.Error if the snapshot is invalid, or the error of a read.
func (src Source) Check() error { return src.scan(func([]byte, int64) {}) }

// Load replaces the state with that of a snapshot at offset end. The producers that x covers take no
// memory at any time. After an error, which is as for Check, the state is unchanged.
func (s *State) Load(src Source, end int64, x Expiry) error {
	var b tableBuilder
	keepsAll := x.InDoubt && src.Size < int64(SnapshotBytes(ManyProducers))
	err := src.scan(func(encoded []byte, remaining int64) {
		p := decodeProducer(encoded)
		if last, _ := p.Last(); keepsAll || !x.covers(p.LastTimestamp, last.LastOffset, p.TxnStart) {
			b.add(&p, remaining)
		}
	})
	if err != nil {
		return err
	}
	s.Reset(end, x)
	s.table = b.table()
	for e := range entriesOf(s.table.leaves) {
		if e.txnStart != fileformat.NoOffset {
			s.open = insertTxn(s.open, OpenTxn{
				producerID: e.id, first: Position{e.txnStart, fileformat.NoOffset, 0}, last: fileformat.NoOffset,
			})
		}
	}
	return nil
}

// scan passes each entry to take, with the number of entries after it. The CRC is checked last, so
// the caller must discard the entries after an error.
func (src Source) scan(take func(encoded []byte, remaining int64)) error {
	if src.Size < snapshotHeader {
		return fileformat.ErrorAt(0, "%d bytes are too few for a producer snapshot", src.Size)
	}
	buffer := make([]byte, min(src.Size, SnapshotBytes(pieceEntries)))
	if n, err := src.ReadAt(buffer, 0); n < len(buffer) {
		return err
	}
	if v := binary.BigEndian.Uint16(buffer); v != snapshotVersion {
		return fileformat.ErrorAt(0, "unknown version %d", v)
	}
	want := binary.BigEndian.Uint32(buffer[snapshotCRCOffset:])
	remaining := int64(binary.BigEndian.Uint32(buffer[snapshotDataOffset:]))
	if remaining*snapshotEntry != src.Size-snapshotHeader {
		return fileformat.ErrorAt(snapshotDataOffset, "%d producers announced in %d bytes", remaining, src.Size)
	}
	got := crc32.Checksum(buffer[snapshotDataOffset:], fileformat.Castagnoli)
	for piece := buffer[snapshotHeader:]; remaining > 0; piece = piece[snapshotEntry:] {
		if len(piece) == 0 {
			piece = buffer[:min(remaining, pieceEntries)*snapshotEntry]
			if n, err := src.ReadAt(piece, src.Size-remaining*snapshotEntry); n < len(piece) {
				return err
			}
			got = crc32.Update(got, fileformat.Castagnoli, piece)
		}
		remaining--
		take(piece[:snapshotEntry], remaining)
	}
	if got != want {
		return fileformat.ErrorAt(snapshotCRCOffset, "crc is %d, computed %d", want, got)
	}
	return nil
}

func decodeProducer(at []byte) Producer {
	p := NewProducer(int64(binary.BigEndian.Uint64(at)))
	p.Epoch = int16(binary.BigEndian.Uint16(at[8:]))
	last := Batch{
		LastSeq:    int32(binary.BigEndian.Uint32(at[10:])),
		LastOffset: int64(binary.BigEndian.Uint64(at[14:])),
		delta:      int32(binary.BigEndian.Uint32(at[22:])),
		Timestamp:  int64(binary.BigEndian.Uint64(at[26:])),
	}
	p.LastTimestamp = last.Timestamp
	p.CoordinatorEpoch = int32(binary.BigEndian.Uint32(at[34:]))
	p.TxnStart = max(int64(binary.BigEndian.Uint64(at[38:])), fileformat.NoOffset)
	if last.LastOffset >= 0 {
		p.Add(last)
		p.lacksEarlier = true
	}
	return p
}
