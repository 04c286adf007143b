package ledger

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
)

// State is what the ledger says about a log as a whole. It is replaced, never modified.
type State struct {
	leaderepoch.History // without the epoch of a leader that has written nothing
	TopicID             [16]byte
	Start               int64 // the log start offset
	Cleaned             int64 // the cleaner has not gone beyond this offset
}

// Content is what a ledger's file holds.
type Content struct {
	State    *State // the last valid one, or nil
	Segments Segments
	Damaged  bool // a line is invalid
	Bytes    int
}

// The first field of a line says what the others are.
const (
	segmentLine = 1
	stateLine   = 2
)

func appendLine(out []byte, fields ...int64) []byte {
	start := len(out)
	for _, field := range fields {
		out = append(strconv.AppendInt(out, field, 10), ' ')
	}
	return fmt.Appendf(out, "%08x\n", crc32.Checksum(out[start:len(out)-1], fileformat.Castagnoli))
}

// parseLine returns the fields of a line, or nil if it is invalid.
func parseLine(line []byte) (fields []int64) {
	for text := range bytes.FieldsSeq(line[:bytes.LastIndexByte(line, ' ')+1]) {
		field, _ := strconv.ParseInt(string(text), 10, 64)
		fields = append(fields, field)
	}
	if len(fields) == 0 || !bytes.Equal(line, appendLine(nil, fields...)) {
		return nil
	}
	return fields
}

// Encode returns the segments' lines.
func (l Segments) Encode() (out []byte) {
	for _, e := range l {
		out = appendLine(out, segmentLine, e.Base, e.End, e.Next, e.Size)
	}
	return out
}

// stateFields is the number of fields before the epochs.
const stateFields = 7

func (s *State) encode() []byte {
	high, low := binary.BigEndian.Uint64(s.TopicID[:]), binary.BigEndian.Uint64(s.TopicID[8:])
	fields := []int64{stateLine, int64(high), int64(low), s.Start, s.Cleaned, s.Imported, s.Restart}
	for _, e := range s.Epochs {
		fields = append(fields, int64(e.Epoch), e.Start)
	}
	return appendLine(nil, fields...)
}

func stateOf(f []int64) *State {
	s := &State{Start: f[3], Cleaned: f[4], History: leaderepoch.History{Imported: f[5], Restart: f[6]}}
	binary.BigEndian.PutUint64(s.TopicID[:], uint64(f[1]))
	binary.BigEndian.PutUint64(s.TopicID[8:], uint64(f[2]))
	for f = f[stateFields:]; len(f) >= 2; f = f[2:] {
		s.Epochs = append(s.Epochs, leaderepoch.Entry{Epoch: int32(f[0]), Start: f[1]})
	}
	return s
}

// Parse returns what the valid lines of a file say.
func Parse(data []byte) Content {
	c := Content{Bytes: len(data)}
	for line := range bytes.Lines(data) {
		switch f := parseLine(line); {
		case len(f) == 5 && f[0] == segmentLine && slices.IsSorted(f[1:4]):
			c.Segments = append(c.Segments, Segment{Base: f[1], End: f[2], Next: f[3], Size: f[4]})
		case len(f) >= stateFields && f[0] == stateLine:
			c.State = stateOf(f)
		default:
			c.Damaged = true
		}
	}
	c.Segments = Segments{}.With(c.Segments)
	for i := 1; i < len(c.Segments); i++ {
		if c.Segments[i].Base < c.Segments[i-1].Next {
			c.Segments, c.Damaged = nil, true
		}
	}
	return c
}

// StartOffset returns the log start offset, given those of Kafka's two checkpoints. Neither has a
// checksum, and one wrong digit would delete records on all replicas, so they count only together.
func (c Content) StartOffset(checkpointed int64, epochs leaderepoch.List) int64 {
	switch s := c.State; {
	case s == nil && len(epochs) == 0:
		return checkpointed
	case s == nil:
		return min(checkpointed, epochs[0].Start)
	case len(epochs) == 0 || epochs[0].Start != checkpointed:
		return s.Start
	case len(s.Epochs) > 0 && s.Epochs[0] == epochs[0]:
		return s.Start // the entry has not moved: old messages without epochs may precede it
	default:
		return max(s.Start, checkpointed)
	}
}

// For returns the part that can describe a log with a topic id and a cleaner's checkpoint. The file
// may have been restored from a deleted topic of the same name, or from before a compaction.
func (c Content) For(id [16]byte, cleaned int64) Content {
	if c.State == nil {
		return c
	}
	differences := 0 // a few are damage in partition.metadata
	for i := range id {
		if id[i] != c.State.TopicID[i] {
			differences++
		}
	}
	if bothKnown := id != [16]byte{} && c.State.TopicID != [16]byte{}; bothKnown && differences > len(id)/2 {
		return Content{Damaged: true, Bytes: c.Bytes}
	}
	if cleaned > c.State.Cleaned {
		c.Segments, c.Damaged = c.Segments.Without(0, cleaned), true
	}
	return c
}
