package commitlog

import (
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/millis"
)

// The logs of a deleted topic are kept for a while, so that it can be undeleted. Such a log has the
// usual name of a deleted one, so Kafka and earlier releases delete it, and a file that holds what
// the checkpoints had about it.

const (
	keptFile         = "kept.json"
	keptVersion      = 1
	maxKeptFileBytes = 4 << 10
	// A sweep syncs at most so many kept logs, so that it delays no other job for long.
	keptSyncsPerSweep = 20
)

// KeptLog describes the log of a deleted topic.
type KeptLog struct {
	Version   int              `json:"version"`
	Name      string           `json:"directory"` // the file is valid only in the directory with this name
	Topic     string           `json:"topic"`
	TopicID   topicref.TopicID `json:"topic_id"`
	Partition int32            `json:"partition"`
	Deletion  int64            `json:"deletion"` // tells the deletions of one topic id apart
	SinceMs   int64            `json:"since_ms"`
	UntilMs   int64            `json:"until_ms"`
	Bytes     int64            `json:"bytes"`
	// Sound means that the broker had no sign that the log had lost records.
	Sound         bool  `json:"sound"`
	Start         int64 `json:"log_start_offset"`
	End           int64 `json:"log_end_offset"`
	HighWatermark int64 `json:"high_watermark"`
	RecoveryPoint int64 `json:"recovery_point"`
	Cleaned       int64 `json:"cleaner_offset"`

	Dir string `json:"-"` // the log directory

	parent *logDir
	takes  vfs.Space
	synced bool
}

func (k *KeptLog) path() string { return filepath.Join(k.Dir, k.Name) }

// keptLogs lists the kept logs. One that is taken from the list belongs to the taker.
type keptLogs struct {
	mu   sync.Mutex
	list []*KeptLog
}

func (s *keptLogs) add(k *KeptLog) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, k)
}

// addFound adds the logs that a scan has found. They replace those that were listed at the same paths
// before a Reopen.
func (s *keptLogs) addFound(found []*KeptLog) {
	paths := make(map[string]bool, len(found))
	for _, k := range found {
		paths[k.path()] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.DeleteFunc(s.list, func(old *KeptLog) bool { return paths[old.path()] })
	s.list = append(s.list, found...)
}

// take removes the logs that match. It visits the oldest first, in a fixed order.
func (s *keptLogs) take(match func(*KeptLog) bool) (taken []*KeptLog) {
	s.mu.Lock()
	defer s.mu.Unlock()
	slices.SortStableFunc(s.list, func(a, b *KeptLog) int {
		return cmp.Or(cmp.Compare(a.SinceMs, b.SinceMs), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	s.list = slices.DeleteFunc(s.list, func(k *KeptLog) bool {
		if !match(k) {
			return false
		}
		taken = append(taken, k)
		return true
	})
	return taken
}

// Kept returns the kept logs of the directories that are online, except those that the next sweep
// deletes for their space.
func (m *Manager) Kept() (all []KeptLog) {
	inTheWay := m.keptInTheWay(m.env.expiryMs())
	m.kept.take(func(k *KeptLog) bool {
		if !inTheWay[k] && k.parent.Err() == nil {
			all = append(all, *k)
		}
		return false
	})
	return all
}

// Keep is like Delete, but keeps the files for keepMs. It syncs only leader epochs that have just
// changed, and the sweep the rest. A log whose description cannot be written is deleted.
func (m *Manager) Keep(tp topicref.TopicPartition, deletion, keepMs int64, sound bool) error {
	l := m.forget(tp, false)
	if l == nil {
		return nil
	}
	if err := l.parent.Err(); err != nil {
		return err
	}
	if l.corrupt.Load() != nil || m.env.isFull(l.parent) {
		l.warnf("Cannot keep the log of the deleted topic: it is corrupt, or its disk is full")
		return m.closeAndRename(l, fileformat.DeletedDir)
	}
	l.syncLedger() // before the high watermark and the log start offset, as for the checkpoints
	name, err := fileformat.DirName(tp.Topic, tp.Partition, fileformat.DeletedDir)
	if err != nil {
		return err
	}
	k := l.describeForKeeping(sound)
	k.Name, k.Deletion, k.UntilMs = name, deletion, millis.After(m.env.stampMs(), keepMs)
	if err := m.writeKept(l.Dir(), k); err != nil {
		l.warnf("Cannot keep the log of the deleted topic: %v", err)
		return m.closeAndRename(l, fileformat.DeletedDir)
	}
	if _, err = m.retire(l, name); err == nil {
		m.kept.add(m.measured(k))
	}
	return err
}

func (l *Log) describeForKeeping(sound bool) *KeptLog {
	return &KeptLog{
		Version: keptVersion, Topic: l.tp.Topic, TopicID: l.TopicID(), Partition: l.tp.Partition,
		SinceMs: l.env.stampMs(), Bytes: l.Size(), Sound: sound, Dir: l.parent.Path, parent: l.parent,
		Start: l.StartOffset(), End: l.EndOffset(), HighWatermark: l.HighWatermark(),
		RecoveryPoint: l.recoveryPointToCheckpoint(), Cleaned: l.cleanerCheckpoint.Load(),
	}
}

// MarkRestored makes a log that has missed its deletion count as restored.
func (l *Log) MarkRestored(sound bool) error {
	l.restored.Store(l.describeForKeeping(sound))
	return l.Flush()
}

func (m *Manager) writeKept(dir string, k *KeptLog) error {
	f, err := m.cfg.FS.OpenFile(filepath.Join(dir, keptFile), openCreate|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	data, err := json.Marshal(k)
	return errors.Join(err, f.Append(data), f.Close())
}

// foundDeleted handles the deleted logs that a scan of their log directory has found.
func (m *Manager) foundDeleted(d *logDir, names []string) {
	var kept []*KeptLog
	for _, name := range names {
		if k := m.readKept(d, name); k != nil {
			kept = append(kept, m.measured(k))
		} else {
			m.removeLater(d, m.cfg.Default.FileDeleteDelayMs, []string{filepath.Join(d.Path, name)})
		}
	}
	m.kept.addFound(kept)
}

// readKept returns the description of a deleted log, or nil if it has no valid one.
func (m *Manager) readKept(d *logDir, name string) *KeptLog {
	k, path := &KeptLog{Dir: d.Path, parent: d}, filepath.Join(d.Path, name)
	files, _ := m.cfg.FS.ReadDir(path)
	if !slices.ContainsFunc(files, func(f os.DirEntry) bool { return f.Name() == keptFile }) {
		return nil
	}
	data, err := logdir.ReadFile(m.cfg.FS, filepath.Join(path, keptFile), maxKeptFileBytes)
	if err != nil || json.Unmarshal(data, k) != nil || k.Version != keptVersion || k.Name != name {
		return nil
	}
	return k
}

// EraseKept deletes the kept logs of a topic id now.
func (m *Manager) EraseKept(id topicref.TopicID) (err error) {
	for _, k := range m.kept.take(func(k *KeptLog) bool { return k.TopicID == id }) {
		err = errors.Join(err, m.removeKept(k))
	}
	return err
}

// removeKept removes the description first, so that a crash leaves no part of a log as kept.
func (m *Manager) removeKept(k *KeptLog) error {
	err := m.cfg.FS.RemoveAll(filepath.Join(k.path(), keptFile))
	_ = m.cfg.FS.SyncDir(k.path()) // a log that returns in part is not taken for whole
	if err = errors.Join(err, m.cfg.FS.RemoveAll(k.path())); err != nil {
		m.log.Warnf("Cannot delete %s: %v", k.path(), err)
	}
	return err
}

// sweepKept deletes the kept logs whose time is over or whose space is needed, and syncs new ones.
func (m *Manager) sweepKept(now time.Time) {
	expiryMs := m.env.clock.Expiry(now.UnixMilli())
	inTheWay := m.keptInTheWay(expiryMs)
	var unsynced []string
	expired := m.kept.take(func(k *KeptLog) bool { return k.UntilMs <= expiryMs })
	evicted := m.kept.take(func(k *KeptLog) bool {
		if inTheWay[k] {
			return true
		}
		if !k.synced && k.parent.Err() == nil && len(unsynced) < keptSyncsPerSweep {
			k.synced, unsynced = true, append(unsynced, k.path())
		}
		return false
	})
	for _, k := range expired {
		m.removeLater(k.parent, 0, []string{k.path()})
	}
	for _, k := range evicted {
		_ = m.removeKept(k)
	}
	m.reportEvicted(evicted)
	for _, path := range unsynced {
		m.syncKept(path)
	}
}

// syncKept ignores errors. The log may have been restored meanwhile, and a restore checks it anyway.
func (m *Manager) syncKept(path string) {
	files, _ := m.cfg.FS.ReadDir(path)
	for _, file := range files {
		if name := file.Name(); name == keptFile || name == fileformat.PartitionMetadataFile || strings.HasSuffix(name, fileformat.LogSuffix) {
			_ = logdir.SyncIfExists(m.cfg.FS, filepath.Join(path, name))
		}
	}
	_ = m.cfg.FS.SyncDir(path)
}

// Restore makes the kept logs of some partitions the current logs of a topic, which has none. It
// recovers them as after a crash. A partition without a usable kept log is left out.
func (m *Manager) Restore(id topicref.TopicID, deletion int64, topic string, partitions []int32) error {
	newest := map[int32]*KeptLog{}
	for _, k := range m.kept.take(func(k *KeptLog) bool {
		return k.TopicID == id && k.Deletion == deletion && k.parent.Err() == nil && slices.Contains(partitions, k.Partition)
	}) {
		if older := newest[k.Partition]; older != nil {
			m.removeLater(older.parent, 0, []string{older.path()})
		}
		newest[k.Partition] = k
	}
	var failed error
	var loaded []*Log
	for _, partition := range partitions {
		if k := newest[partition]; k != nil {
			l, err := m.loadKept(k, topicref.TopicPartition{Topic: topic, Partition: partition})
			if failed = errors.Join(failed, err); l != nil {
				loaded = append(loaded, l)
			} else {
				m.kept.add(k)
			}
		}
	}
	// The checkpoints come before the names: a log that a start found without its log start offset
	// would serve deleted records.
	for _, d := range m.dirs {
		if slices.ContainsFunc(loaded, func(l *Log) bool { return l.parent == d.instance.Load() }) {
			failed = errors.Join(failed, m.checkpointDir(d), m.writeOffsets(d, cleanedOffsets))
		}
	}
	for _, l := range loaded {
		path, err := l.rename(l.tp.String(), false)
		if failed = errors.Join(failed, err); err == nil {
			_ = m.cfg.FS.Remove(filepath.Join(path, keptFile)) // it is not valid under this name
		}
	}
	return failed
}

func (m *Manager) loadKept(k *KeptLog, tp topicref.TopicPartition) (*Log, error) {
	if _, err := m.cfg.FS.Stat(filepath.Join(k.path(), keptFile)); err != nil {
		return nil, nil // removed by hand
	}
	defer m.trackCreation(tp)()
	only := func(offset int64) map[topicref.TopicPartition]int64 {
		return map[topicref.TopicPartition]int64{tp: offset}
	}
	found := foundDir{recoveryPoints: only(k.RecoveryPoint), starts: only(k.Start), checkpointedHWs: only(k.HighWatermark), cleaned: only(k.Cleaned)}
	l := m.loadLog(k.parent, foundLog{tp: tp, name: k.Name}, &found)
	if l == nil || l.corrupt.Load() != nil {
		return nil, k.parent.Err()
	}
	if err := errors.Join(l.RestoreTopicID(k.TopicID), l.SetTopicID(k.TopicID), l.Flush()); err != nil {
		l.markClosed()
		return nil, err
	}
	l.restored.Store(k)
	m.mu.Lock()
	k.parent.logs++
	m.mu.Unlock()
	if err := m.register(l); err != nil {
		l.markClosed()
		return nil, err
	}
	return l, nil
}

// Restored returns the description from which this process has restored the log, or nil. whole
// means that the log has lost no record.
func (l *Log) Restored() (k *KeptLog, whole bool) {
	k = l.restored.Load()
	return k, k != nil && k.Sound && l.EndOffset() >= k.End && !l.LacksCommitted() && !l.NeedsRepair()
}
