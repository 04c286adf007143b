package remoteread

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// ErrCorrupt means that a remote segment was downloaded, and has bytes that its upload did not have.
var ErrCorrupt = errors.New("the records are corrupt")

// EpochAt returns the leader epoch of an offset, which is negative if it is unknown, and the offset
// at which the next epoch starts.
type EpochAt func(offset int64) (epoch int32, end int64)

// matches tells whether a batch has its offsets' leader epoch, which no CRC covers.
func (at EpochAt) matches(e record.Entry) bool {
	b, ok := e.Batch()
	want, _ := at(e.LastOffset())
	return !ok || b.PartitionLeaderEpoch() < 0 || want < 0 || b.PartitionLeaderEpoch() == want
}

const verifyBlockBytes = 1<<20 - peekBytes

// readFrom passes an extent's verified batches to visit, without the cache. It returns where the
// unread batches begin.
func readFrom(ctx context.Context, src Source, s Segment, at extent, blockBytes int64, visit func(record.Entry) error) (extent, error) {
	body, err := src.Open(ctx, s, at.pos, at.end)
	if err != nil {
		return at, err
	}
	defer body.Close()
	s.Size = at.end // a truncated object has nothing to peek at
	for in := (&stream{ReadCloser: body, segment: s, blockBytes: blockBytes, at: at}); err == nil && at.pos < s.Size; at = in.at {
		var data []byte
		if data, err = in.next(s.Size); err != nil {
			break
		}
		for rest := data; len(rest) > 0 && err == nil; {
			e := firstEntry(rest)
			rest, err = rest[len(e):], visit(e)
		}
		wire.PutBuffer(data)
	}
	return at, err
}

// Verify downloads a whole segment with its indexes, and checks it as a read would. It calls pace with
// the size of each batch.
func Verify(ctx context.Context, src Source, s Segment, epochs EpochAt, pace func(bytes int) error) error {
	for kind := OffsetIndex; kind <= LeaderEpochs; kind++ {
		if _, err := src.Index(ctx, s, kind); err != nil {
			return err
		}
	}
	_, err := readFrom(ctx, src, s, extent{end: s.Size, offset: s.Base, exact: true}, verifyBlockBytes, func(e record.Entry) error {
		if !epochs.matches(e) {
			return fmt.Errorf("%w: the batch at offset %d has a wrong leader epoch", ErrCorrupt, firstOffset(e))
		}
		return pace(len(e))
	})
	return err
}

// Salvage builds the segment that replaces the offsets From to To of a damaged one, when an operator
// skips them. It has the batches that can still be read. Empty batches, such as compaction leaves,
// take the place of the others, so that every broker and client passes them.
type Salvage struct {
	Source   Source
	Segment  Segment
	From, To int64
	Epochs   EpochAt
	IsDamage func(error) bool // tells damage from a failure that may pass
}

// Salvaged describes the segment that a Salvage has written.
type Salvaged struct {
	Base, Size            int64
	Lost                  int64 // the number of offsets without a batch
	OffsetIndex, TxnIndex []byte
}

// salvageWriter writes batches without gaps between them.
type salvageWriter struct {
	Salvaged
	w             io.Writer
	epochs        EpochAt
	aborted       commitlog.AbortedIndex
	next, indexed int64 // the next offset; the position of the last index entry
}

// Run writes the records of the new segment.
func (s Salvage) Run(ctx context.Context, w io.Writer) (Salvaged, error) {
	out := &salvageWriter{w: w, epochs: s.Epochs, next: s.From}
	offsets, err := s.Source.Index(ctx, s.Segment, OffsetIndex)
	if err != nil && !s.IsDamage(err) {
		return Salvaged{}, err
	}
	txns, err := s.Source.Index(ctx, s.Segment, TxnIndex)
	if err != nil && !s.IsDamage(err) {
		return Salvaged{}, err
	} else if err == nil {
		out.aborted, err = commitlog.ParseAbortedIndex(txns, s.Segment.Base)
	}
	outcomesKnown := err == nil // Otherwise records of aborted transactions would pass for committed.
	keep := func(e record.Entry) error {
		b, ok := e.Batch()
		if e.LastOffset() < out.next || e.LastOffset() >= s.To || !s.Epochs.matches(e) || ok && b.IsTransactional() && !b.IsControl() && !outcomesKnown {
			return nil
		}
		return errors.Join(out.fill(firstOffset(e)), out.write(e))
	}
	if err := s.readIntact(ctx, offsets, keep); err != nil {
		return Salvaged{}, err
	}
	err = out.fill(s.To)
	for _, a := range out.aborted {
		if s.From <= a.Last && a.Last < s.To {
			out.TxnIndex = append(out.TxnIndex, a.Encode()...)
		}
	}
	return out.Salvaged, err
}

func (o *salvageWriter) write(e record.Entry) error {
	const indexInterval = 4096
	if o.Size == 0 {
		o.Base = min(o.next, firstOffset(e))
	} else if o.Size-o.indexed >= indexInterval {
		o.OffsetIndex = binary.BigEndian.AppendUint32(o.OffsetIndex, uint32(e.LastOffset()-o.Base))
		o.OffsetIndex, o.indexed = binary.BigEndian.AppendUint32(o.OffsetIndex, uint32(o.Size)), o.Size
	}
	o.Size, o.next = o.Size+int64(len(e)), e.LastOffset()+1
	_, err := o.w.Write(e)
	return err
}

// fill writes empty batches up to an offset. It writes a lost abort marker again: without it, a
// consumer would drop the producer's later transactions too.
func (o *salvageWriter) fill(until int64) (err error) {
	for o.next < until && err == nil {
		epoch, end := o.epochs(o.next)
		var b record.Batch
		for _, a := range o.aborted {
			if a.Last == o.next {
				b = record.NewEndTxnBatch(record.EndTxnMarker{Type: record.Abort}, a.ProducerID, 0, record.NoTimestamp)
			} else if a.Last > o.next {
				end = min(end, a.Last)
			}
		}
		if b == nil {
			count := min(end, until) - o.next
			b, o.Lost = emptyBatch(count), o.Lost+count
		}
		b.SetBaseOffset(o.next)
		b.SetPartitionLeaderEpoch(epoch)
		err = o.write(record.Entry(b))
	}
	return err
}

func emptyBatch(offsets int64) record.Batch {
	b := (&kmsg.RecordBatch{Length: record.HeaderSize - record.Overhead, Magic: 2, LastOffsetDelta: int32(offsets - 1), FirstTimestamp: -1,
		MaxTimestamp: -1, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1}).AppendTo(nil)
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[crcEnd:], castagnoli))
	return b
}
