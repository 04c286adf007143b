package fileformat

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// CheckpointVersion is the first line of every text checkpoint.
const CheckpointVersion = 0

// ParseCheckpoint parses the layout that all of Kafka's text checkpoints share (version, count,
// entries) and passes each entry's fields to entry.
func ParseCheckpoint(data []byte, entry func(fields []string) error) error {
	lines := strings.Split(string(bytes.TrimRight(data, "\n")), "\n")
	if len(lines) < 2 {
		return errors.New("missing version and entry count")
	}
	if v, err := strconv.Atoi(strings.TrimSpace(lines[0])); err != nil || v != CheckpointVersion {
		return fmt.Errorf("unknown version %q", lines[0])
	}
	n, err := strconv.Atoi(strings.TrimSpace(lines[1]))
	if err != nil || n != len(lines)-2 {
		return fmt.Errorf("expected %q entries, found %d", lines[1], len(lines)-2)
	}
	for i, line := range lines[2:] {
		if err := entry(strings.Fields(line)); err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
	}
	return nil
}

// AppendCheckpointHeader appends the version and the number of entries of a checkpoint.
func AppendCheckpointHeader(out []byte, entries int) []byte {
	out = append(strconv.AppendInt(out, CheckpointVersion, 10), '\n')
	return append(strconv.AppendInt(out, int64(entries), 10), '\n')
}

// ParseOffsets parses an offset checkpoint and passes each line to add.
func ParseOffsets(data []byte, add func(topic string, partition int32, offset int64)) error {
	return ParseCheckpoint(data, func(fields []string) error {
		if len(fields) != 3 {
			return errors.New("want topic, partition and offset")
		}
		p, err := strconv.ParseInt(fields[1], 10, 32)
		if err != nil || p < 0 {
			return fmt.Errorf("bad partition %q", fields[1])
		}
		o, err := strconv.ParseInt(fields[2], 10, 64)
		if err != nil || o < 0 {
			return fmt.Errorf("bad offset %q", fields[2])
		}
		add(fields[0], int32(p), o)
		return nil
	})
}

// AppendOffsetLine appends one entry of an offset checkpoint.
func AppendOffsetLine(out []byte, topic string, partition int32, offset int64) []byte {
	out = append(append(out, topic...), ' ')
	out = append(strconv.AppendInt(out, int64(partition), 10), ' ')
	return append(strconv.AppendInt(out, offset, 10), '\n')
}
