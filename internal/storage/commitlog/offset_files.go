package commitlog

import (
	"errors"
	"slices"
	"sort"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// The offset checkpoints of a log directory. Kafka's format has no way to change one line, so each
// file is rewritten whole, from a copy of its lines in memory.

// offsetFile is one kind of checkpoint.
type offsetFile struct {
	name  string
	task  task                     // the periodic task that writes the file, if there is one
	value func(*Log) (int64, bool) // returns a log's offset, or false if the log gets no line
}

var (
	highWatermarks = offsetFile{fileformat.HighWatermarkFile, highWatermarkTask, func(l *Log) (int64, bool) {
		return l.highWatermarkToCheckpoint(), true
	}}
	recoveryPoints = offsetFile{fileformat.RecoveryPointFile, recoveryPointTask, func(l *Log) (int64, bool) {
		return l.recoveryPointToCheckpoint(), true
	}}

	// Every log with a start offset above 0 gets a line. Kafka omits a log that starts at the base
	// offset of its first segment. Here that line is needed too: a power failure may restore
	// deleted segments, and the loss of a first segment must be detectable. As in Kafka, a
	// tiered log always gets a line.
	startOffsets = offsetFile{fileformat.StartOffsetFile, startOffsetTask, func(l *Log) (int64, bool) {
		start := min(l.ledger.State().Start, l.ledger.Synced().Start)
		return start, start > 0 || l.Config().Tiered
	}}

	cleanedOffsets = offsetFile{name: fileformat.CleanerOffsetFile, value: func(l *Log) (int64, bool) {
		cleaned := l.cleanerCheckpoint.Load()
		return cleaned, cleaned >= 0 && l.replacement.Load() == nil
	}}
)

type offsetLine struct {
	tp     topicref.TopicPartition
	offset int64
}

// offsetLines are sorted by partition, so that equal states give equal files. Kafka does not sort
// them.
type offsetLines []offsetLine

func linesOf(offsets map[topicref.TopicPartition]int64) offsetLines {
	tps := make([]topicref.TopicPartition, 0, len(offsets))
	for tp := range offsets {
		tps = append(tps, tp)
	}
	slices.SortFunc(tps, topicref.TopicPartition.Compare)
	lines := make(offsetLines, len(tps))
	for i, tp := range tps {
		lines[i] = offsetLine{tp, offsets[tp]}
	}
	return lines
}

func (s offsetLines) find(tp topicref.TopicPartition) *offsetLine {
	i := sort.Search(len(s), func(i int) bool { return s[i].tp.Compare(tp) >= 0 })
	if i == len(s) || s[i].tp != tp {
		return nil
	}
	return &s[i]
}

// encode returns the file's content: the version, the number of lines, then "topic partition
// offset" for each line.
func (s offsetLines) encode() []byte {
	size := 16
	for i := range s {
		size += len(s[i].tp.Topic) + 12
	}
	out := fileformat.AppendCheckpointHeader(make([]byte, 0, size), len(s))
	for i := range s {
		out = fileformat.AppendOffsetLine(out, s[i].tp.Topic, s[i].tp.Partition, s[i].offset)
	}
	return out
}

// writtenFile is what a checkpoint holds on disk.
type writtenFile struct {
	lines offsetLines
	// The Manager.logsVersion at which the lines were built; 0 if they were read from the file.
	version int64
}

// writtenOffset returns a partition's line in a checkpoint on disk. read is false if the content of
// the file is not known.
func (d *managedDir) writtenOffset(name string, tp topicref.TopicPartition) (offset int64, listed, read bool) {
	d.checkpoint.Lock()
	defer d.checkpoint.Unlock()
	file, read := d.written[name]
	if line := file.lines.find(tp); line != nil {
		return line.offset, true, true
	}
	return 0, false, read
}

// writtenAbove reports whether a checkpoint on disk may have an offset above the given one for the
// partition.
func (d *managedDir) writtenAbove(name string, tp topicref.TopicPartition, offset int64) bool {
	written, _, read := d.writtenOffset(name, tp)
	return !read || written > offset
}

// checkpointDir writes all checkpoints of a directory.
func (m *Manager) checkpointDir(d *managedDir) error {
	return errors.Join(m.writeOffsets(d, recoveryPoints), m.writeOffsets(d, startOffsets), m.writeOffsets(d, highWatermarks))
}

// writeOffsets reads all logs of a directory and writes a checkpoint if it differs. Future logs are
// listed too, as in Kafka: a directory holds one log of a partition at most.
func (m *Manager) writeOffsets(d *managedDir, f offsetFile) error {
	d.checkpoint.Lock()
	defer d.checkpoint.Unlock()
	instance := d.instance.Load()
	if err := instance.Err(); err != nil {
		return err
	}
	return m.rebuildCheckpointLocked(d, instance, f, false)
}

// rebuildCheckpointLocked recomputes and writes a checkpoint. A corrupt log keeps its previous
// line. unsaved means that the lines in memory are newer than the file.
func (m *Manager) rebuildCheckpointLocked(d *managedDir, instance *logDir, f offsetFile, unsaved bool) error {
	last, read := d.written[f.name]
	next := writtenFile{version: m.logsVersion.Load(), lines: make(offsetLines, 0, len(last.lines))}
	logs := m.logsIn(instance)
	// logsIn lists the future logs last, so the list has to be sorted again.
	slices.SortFunc(logs, compareLogs)
	for i, l := range logs {
		if i > 0 && logs[i-1].tp == l.tp {
			continue
		}
		if l.corrupt.Load() == nil {
			if offset, listed := f.value(l); listed {
				next.lines = append(next.lines, offsetLine{l.tp, offset})
			}
		} else if line := last.lines.find(l.tp); line != nil {
			next.lines = append(next.lines, *line)
		}
	}
	if cap(next.lines) > len(next.lines)+len(next.lines)/8 {
		next.lines = slices.Clone(next.lines)
	}
	if unsaved || !read || !slices.Equal(last.lines, next.lines) {
		if err := logdir.ReplaceFile(m.cfg.FS, d.path, f.name, next.lines.encode()); err != nil {
			return instance.Fail(err)
		}
	}
	d.written[f.name] = next
	return nil
}

// updateOffsets is like writeOffsets, but for periodic checkpoints. It reads only the logs that
// changed, unless a line has to be added or removed. It returns no error, since any error takes the
// directory offline.
func (m *Manager) updateOffsets(d *managedDir, f offsetFile) {
	d.checkpoint.Lock()
	defer d.checkpoint.Unlock()
	instance := d.instance.Load()
	changed := instance.taskQueues.dequeue(f.task, 0)
	if instance.Err() != nil {
		return
	}
	file := d.written[f.name]
	rebuild, unsaved := file.version != m.logsVersion.Load(), false
	for _, l := range changed {
		if rebuild {
			break
		}
		if l.corrupt.Load() != nil || m.lookup(l.tp, l.IsFuture()) != l {
			// Leave the line as it is: the log is corrupt, or was deleted and its line may belong
			// to a new log by now.
			continue
		}
		offset, listed := f.value(l)
		if line := file.lines.find(l.tp); listed != (line != nil) {
			rebuild = true
		} else if listed && line.offset != offset {
			line.offset, unsaved = offset, true
		}
	}
	if rebuild {
		_ = m.rebuildCheckpointLocked(d, instance, f, unsaved)
	} else if unsaved {
		_ = instance.Fail(logdir.ReplaceFile(m.cfg.FS, d.path, f.name, file.lines.encode()))
	}
	if instance.Err() != nil {
		// The write may have failed, so the lines in memory may no longer match the file.
		delete(d.written, f.name)
	}
}

func (s dirSet) updateAllOffsets(f offsetFile) {
	for _, d := range s.dirs {
		s.m.updateOffsets(d, f)
	}
}

// CheckpointHighWatermarks writes the high watermarks of all logs now. It writes the leader epochs
// first, because a checkpointed high watermark never passes an unsaved epoch
// (highWatermarkToCheckpoint).
func (m *Manager) CheckpointHighWatermarks() { m.checkpointHighWatermarks() }

func (s dirSet) checkpointHighWatermarks() {
	s.syncLedgers()
	s.updateAllOffsets(highWatermarks)
}

func (s dirSet) checkpointRecoveryPoints() { s.updateAllOffsets(recoveryPoints) }

// checkpointStartOffsets writes the log start offsets of all logs. It syncs the ledgers first, since
// the checkpoint has only what they have.
func (s dirSet) checkpointStartOffsets() {
	s.syncLedgers()
	s.updateAllOffsets(startOffsets)
}

func (m *Manager) checkpointStart(l *Log) error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	return m.writeStart(l)
}

// writeStart writes l's leader epochs and start offset. The caller holds its flushMu.
func (m *Manager) writeStart(l *Log) error {
	if err := l.syncLedgerLocked(); err != nil {
		return err
	}
	return m.writeOffsets(m.dirOf(l), startOffsets)
}

func (s dirSet) checkpointMovedStarts() {
	for _, d := range s.dirs {
		if d.instance.Load().startMoved.Swap(false) {
			s.syncLedgers()
			s.m.updateOffsets(d, startOffsets)
		}
	}
}

// CheckpointRemovals drops removed logs from the checkpoints, and touches no other log directory.
// After a crash, a line without a directory counts as a lost replica, also of a new topic with the
// same name.
func (m *Manager) CheckpointRemovals() { m.checkpointRemovals() }

func (s dirSet) checkpointRemovals() {
	for _, d := range s.dirs {
		if d.instance.Load().logRemoved.Swap(false) {
			s.m.updateOffsets(d, recoveryPoints)
			s.m.updateOffsets(d, highWatermarks)
		}
	}
}

func (s dirSet) checkpointAfterRolls() {
	for _, d := range s.dirs {
		if d.instance.Load().rolledSegmentFlushed.Swap(false) {
			s.m.updateOffsets(d, recoveryPoints)
		}
	}
}

func readOffsetCheckpoint(f vfs.FS, dir, name string) (map[topicref.TopicPartition]int64, error) {
	return logdir.ReadOffsets(f, dir, name, func(topic string, partition int32) topicref.TopicPartition {
		return topicref.TopicPartition{Topic: topic, Partition: partition}
	})
}
