package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
)

// MaxSmallFile bounds the size of a metadata file that is read.
const MaxSmallFile = 1 << 20

// MaxCheckpointBytes bounds the size of a checkpoint that is read.
const MaxCheckpointBytes = 64 << 20

// ReadFile returns the content of a file of at most limit bytes, and nil when there is no such
// file.
func ReadFile(f vfs.FS, path string, limit int64) ([]byte, error) {
	h, err := f.OpenFile(path, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer h.Close()
	size := h.Size()
	if size > limit {
		return nil, fileformat.CorruptAt(path, -1, "the file is too large (%d bytes)", size)
	}
	data := make([]byte, size)
	if n, err := h.ReadAt(data, 0); n < len(data) {
		if err = ShortRead(err); IsUnreadable(err) {
			return nil, fileformat.CorruptAt(path, int64(n), "%v", err)
		}
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return data, nil
}

// ReadOffsets reads a checkpoint of a log directory. A missing file has no entries, and neither has an
// empty one: Kafka creates the files before it has anything to write.
func ReadOffsets[K comparable](f vfs.FS, dir, name string, key func(topic string, partition int32) K) (map[K]int64, error) {
	path, offsets := filepath.Join(dir, name), map[K]int64{}
	data, err := ReadFile(f, path, MaxCheckpointBytes)
	if err != nil || len(data) == 0 {
		return offsets, err
	}
	err = fileformat.ParseOffsets(data, func(topic string, partition int32, offset int64) { offsets[key(topic, partition)] = offset })
	if err != nil {
		return map[K]int64{}, fileformat.CorruptAt(path, -1, "%v", err)
	}
	return offsets, nil
}

// ReadTopicID returns the topic id of a partition's directory, zero when it has none.
func ReadTopicID(f vfs.FS, dir string) ([16]byte, error) {
	path := filepath.Join(dir, fileformat.PartitionMetadataFile)
	data, err := ReadFile(f, path, MaxSmallFile)
	if err != nil || len(data) == 0 {
		// An empty file is no error: the broker crashed before the log's creation was synced.
		return [16]byte{}, err
	}
	id, err := fileformat.ParsePartitionMetadata(data)
	if err != nil {
		return [16]byte{}, fileformat.CorruptAt(path, -1, "%v", err)
	}
	return id, nil
}

// ReadEpochs reads a partition's leader-epoch-checkpoint; an absent one is empty.
func ReadEpochs(f vfs.FS, dir string) (leaderepoch.List, error) {
	path := filepath.Join(dir, fileformat.EpochFile)
	data, err := ReadFile(f, path, MaxCheckpointBytes)
	if err != nil || data == nil {
		return nil, err
	}
	list, err := leaderepoch.Parse(data)
	if err != nil {
		return nil, fileformat.CorruptAt(path, -1, "%v", err)
	}
	return list, nil
}
