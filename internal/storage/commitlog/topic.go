package commitlog

import (
	"bytes"
	"fmt"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// partitionHash spreads partitions evenly (FNV-1a).
func partitionHash(tp topicref.TopicPartition) uint32 {
	h := uint32(2166136261)
	for i := range len(tp.Topic) {
		h = (h ^ uint32(tp.Topic[i])) * 16777619
	}
	return h + uint32(tp.Partition)
}

// isRandomID distinguishes a generated id from a handwritten one, which is mostly zeros.
func isRandomID(id topicref.TopicID) bool { return bytes.Count(id[:], []byte{0}) < len(id)/2 }

// TopicID returns the id in partition.metadata, zero when there is none.
func (l *Log) TopicID() topicref.TopicID {
	if p := l.topicID.Load(); p != nil {
		return *p
	}
	return topicref.TopicID{}
}

// SetTopicID writes partition.metadata for a log that has none. It returns INCONSISTENT_TOPIC_ID if
// the log has another id.
func (l *Log) SetTopicID(id topicref.TopicID) error {
	if err := l.Err(); err != nil {
		return err
	}
	if known := l.TopicID(); !known.IsZero() || id.IsZero() {
		if known == id {
			return nil
		}
		return fmt.Errorf("%w: %s has topic id %s, not %s", kerr.InconsistentTopicID, l.tp, known, id)
	}
	l.flushMu.Lock() // keeps the directory from being renamed
	defer l.flushMu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	if err := logdir.ReplaceFile(l.env.fs, l.Dir(), fileformat.PartitionMetadataFile,
		fileformat.EncodePartitionMetadata(id)); err != nil {
		return l.parent.Fail(err)
	}
	l.topicID.Store(&id)
	l.recordTopicID()
	if l.creationUnsynced.Load() {
		return nil
	}
	return l.fail(l.ledger.Write())
}

// RestoreTopicID adopts the controller's topic id if the log has another one only because
// partition.metadata is damaged. That is so if the ledger has the controller's id, or if
// the ids differ in one character: random ones are never that similar.
func (l *Log) RestoreTopicID(id topicref.TopicID) error {
	if l.TopicID().IsZero() || id.IsZero() {
		return nil
	}
	if l.TopicID() == id {
		if !l.creationUnsynced.Load() {
			l.recordTopicID() // an operator may have changed partition.metadata
		}
		return nil
	}
	own, want, differences := l.TopicID().String(), id.String(), 0
	for i := range len(own) {
		if own[i] != want[i] {
			differences++
		}
	}
	if (differences != 1 || !isRandomID(id)) && l.ledger.State().TopicID != id {
		return nil
	}
	l.damage.ReportRebuilt(fileformat.PartitionMetadataFile,
		fmt.Errorf("%s has topic id %s instead of %s", l.files.PathOf(fileformat.PartitionMetadataFile), own, want))
	l.topicID.Store(nil)
	return l.SetTopicID(id)
}

// ReadTopicIDCopy returns the topic id in the ledger of a partition's directory, or zero.
func ReadTopicIDCopy(f vfs.FS, dir string) topicref.TopicID {
	if c, _ := ledger.Read(f, dir, fileformat.LedgerFile); c.State != nil {
		return c.State.TopicID
	}
	return readOldTopicIDCopy(f, dir)
}

func readOldTopicIDCopy(f vfs.FS, dir string) topicref.TopicID {
	data, _ := logdir.ReadFile(f, filepath.Join(dir, fileformat.TopicIDCopyFile), logdir.MaxSmallFile)
	id, _ := fileformat.ParsePartitionMetadata(data)
	return id
}

func (l *Log) recordTopicID() {
	l.ledger.Edit(func(s *ledger.State) { s.TopicID = l.TopicID() })
}

// PartitionOfDir returns the partition that a directory name belongs to, and whether it is a future
// replica. ok is false for deleted and stray replicas, and for other names.
func PartitionOfDir(name string) (tp topicref.TopicPartition, future, ok bool) {
	tp, state, ok := parseDirName(name)
	return tp, state == fileformat.FutureDir, ok && (state == fileformat.CurrentDir || state == fileformat.FutureDir)
}

func parseDirName(name string) (topicref.TopicPartition, fileformat.DirState, bool) {
	topic, partition, state, ok := fileformat.ParseDirName(name)
	return topicref.TopicPartition{Topic: topic, Partition: partition}, state, ok
}
