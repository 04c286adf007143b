package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"barnabas/internal/base/topicref"
)

// ReadCheckpoint returns the offsets in a checkpoint file of a log directory. A missing file has
// none, and invalid lines are left out.
func ReadCheckpoint(dir, name string) (map[topicref.TopicPartition]int64, error) {
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading a checkpoint: %w", err)
	}
	offsets := map[topicref.TopicPartition]int64{}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) == 3 {
			partition, errPartition := strconv.ParseInt(fields[1], 10, 32)
			offset, errOffset := strconv.ParseInt(fields[2], 10, 64)
			if errPartition == nil && errOffset == nil {
				offsets[topicref.TopicPartition{Topic: fields[0], Partition: int32(partition)}] = offset
			}
		}
	}
	return offsets, nil
}
