package inspect

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/damage"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// ErrOverflow is the cause for an offset that does not fit into an index entry.
var ErrOverflow = errors.New("too far from the segment's base (KAFKA-6264)")

// BatchOrder tracks which offsets the next batch of a log may have.
type BatchOrder struct {
	Base int64 // base offset of the segment
	Next int64 // the lowest valid offset for the next batch
}

// CheckOffsets returns an error if e's offsets are not valid for the next batch.
func (o *BatchOrder) CheckOffsets(e fileformat.Entry) error {
	switch {
	case e.FirstInOrder() < o.Next:
		return fmt.Errorf("offsets %d to %d where %d is next", e.Base, e.Last, o.Next)
	case e.Last-o.Base > math.MaxInt32:
		return fmt.Errorf("offset %d is %w", e.Last, ErrOverflow)
	}
	return nil
}

// Density records whether the batches scanned so far in a segment had offset gaps, which are a sign
// of compaction.
type Density struct {
	Compact bool // the topic's cleanup.policy includes compact
	Sparse  bool // the scan has seen an offset gap
	Batches int
}

// RulesOutGap reports whether an offset gap before the log's last batch is taken as a corrupt base
// offset. This is a guess, since no later batch can confirm it. If the guess is wrong, a follower
// of a compacted log loses one batch and fetches it again.
func (d Density) RulesOutGap() bool { return !d.Sparse && (!d.Compact || d.Batches >= 2) }

// BatchFollows looks for a good batch of format v2 at or after pos, with an offset that may follow.
func BatchFollows(f vfs.File, pos, size, offset int64) (bool, error) {
	buf := make([]byte, segment.WalkWindow)
	for ; pos+record.HeaderSize <= size; pos += int64(len(buf)) - record.HeaderSize + 1 {
		n := min(int64(len(buf)), size-pos)
		if got, err := f.ReadAt(buf[:n], pos); int64(got) < n {
			return false, &damage.ReadFailure{File: f.Name(), Pos: pos, Err: logdir.ShortRead(err)}
		}
		for i := int64(0); i+record.HeaderSize <= n; i++ {
			if buf[i+16] != 2 || int64(binary.BigEndian.Uint64(buf[i:])) < offset {
				continue
			}
			e, err := fileformat.ParseEntry(buf[i : i+record.HeaderSize])
			if err != nil || e.Size > size-pos-i || e.Base-offset > math.MaxInt32 {
				continue
			}
			whole := make([]byte, e.Size)
			if got, err := f.ReadAt(whole, pos+i); int64(got) < e.Size {
				return false, &damage.ReadFailure{File: f.Name(), Pos: pos, Err: logdir.ShortRead(err)}
			}
			if fileformat.CheckEntry(whole) == nil {
				return true, nil
			}
		}
	}
	return false, nil
}

// GapCause describes a gap between two segments.
func GapCause(from, to int64) string {
	return fmt.Sprintf("it ends before offset %d, and the next segment begins at %d", from, to)
}
