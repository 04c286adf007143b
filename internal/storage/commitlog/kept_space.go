package commitlog

import (
	"cmp"
	"slices"
	"strings"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/eviction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// This file measures the kept logs and their volumes. Package eviction decides which logs stay.

// smallestLog is about what the log of one record takes.
var smallestLog = vfs.Space{Bytes: 32 << 10, Inodes: 10}

// measured sets what a kept log takes. Its deleted segments do not count, since they go soon.
func (m *Manager) measured(k *KeptLog) *KeptLog {
	if m.cfg.Volumes != nil {
		k.takes = m.cfg.Volumes.Usage(k.path(), fileformat.DeletedSuffix)
	}
	k.takes.Bytes = max(k.takes.Bytes, k.Bytes) // ZFS allocates the blocks of a write seconds later
	return k
}

// keptOn returns the kept logs of a volume, the oldest first.
func (m *Manager) keptOn(device string) (logs []*KeptLog) {
	shares := map[*logDir]bool{}
	for _, dir := range m.dirs {
		shares[dir.instance.Load()] = m.volumeOf(dir) == device
	}
	m.kept.take(func(k *KeptLog) bool {
		if shares[k.parent] {
			logs = append(logs, k)
		}
		return false
	})
	return logs
}

// volumeOf returns the device of a log directory, or its path if that is not known.
func (m *Manager) volumeOf(d *managedDir) string {
	device, _, _ := strings.Cut(m.lockIdentity(d), ":")
	return cmp.Or(device, d.path)
}

// keptBudget measures the volume of a directory, which has the given kept logs.
func (m *Manager) keptBudget(dir string, logs []*KeptLog) eviction.Budget {
	var total, free vfs.Space
	var err error
	// FS comes first, because it limits the threads that wait for a stalled disk.
	if total.Bytes, free.Bytes, err = m.cfg.FS.Space(dir); err == nil && m.cfg.Volumes != nil {
		total, free, err = m.cfg.Volumes.Stat(dir)
	}
	if err != nil {
		total = vfs.Space{}
	}
	for _, k := range logs {
		free = free.Plus(k.takes)
	}
	return eviction.NewBudget(total, free, int64(m.cfg.KeptMinFreePercent))
}

// keptInTheWay returns the kept logs whose space is needed. That of the logs whose time is over
// counts as free.
func (m *Manager) keptInTheWay(nowMs int64) map[*KeptLog]bool {
	inTheWay, keeps, seen := map[*KeptLog]bool{}, map[*logDir]bool{}, map[string]bool{}
	m.kept.take(func(k *KeptLog) bool {
		if keeps[k.parent] = true; m.env.isFull(k.parent) {
			inTheWay[k] = true
		}
		return false
	})
	for _, dir := range m.dirs {
		if !keeps[dir.instance.Load()] || seen[m.volumeOf(dir)] {
			continue
		}
		seen[m.volumeOf(dir)] = true
		logs := m.keptOn(m.volumeOf(dir))
		budget := m.keptBudget(dir.path, logs)
		logs = slices.DeleteFunc(logs, func(k *KeptLog) bool { return k.UntilMs <= nowMs })
		sizes := make([]eviction.KeptLog, len(logs))
		for i, k := range logs {
			sizes[i] = eviction.KeptLog{Topic: k.TopicID, Takes: k.takes}
		}
		for i, stays := range budget.Keeps(sizes) {
			if !stays {
				inTheWay[logs[i]] = true
			}
		}
	}
	return inTheWay
}

// KeptBytes returns what the kept logs take of a log directory's volume.
func (m *Manager) KeptBytes(path string) (bytes int64) {
	if i := slices.IndexFunc(m.dirs, func(d *managedDir) bool { return d.path == path }); i >= 0 {
		for _, k := range m.keptOn(m.volumeOf(m.dirs[i])) {
			bytes += k.takes.Bytes
		}
	}
	return bytes
}

// KeptLimits returns the log directories that would not keep logs of every size, each with the bytes
// that it would keep.
func (m *Manager) KeptLimits() map[string]int64 {
	limits := map[string]int64{}
	for _, dir := range m.dirs {
		d := dir.instance.Load()
		if d.Err() != nil && !d.Full() {
			continue
		}
		switch budget := m.keptBudget(dir.path, m.keptOn(m.volumeOf(dir))); {
		case m.env.isFull(d) || !smallestLog.Within(budget.All):
			limits[d.Path] = 0
		case budget.Short:
			limits[d.Path] = budget.All.Bytes
		}
	}
	return limits
}

// DirsTooFullToKeep returns the log directories that would not keep the log of a deleted topic.
func (m *Manager) DirsTooFullToKeep() (paths []string) {
	limits := m.KeptLimits()
	for _, dir := range m.dirs {
		if limit, limited := limits[dir.path]; limited && limit == 0 {
			paths = append(paths, dir.path)
		}
	}
	return paths
}

// reportEvicted logs one line for each topic.
func (m *Manager) reportEvicted(evicted []*KeptLog) {
	reported := map[topicref.TopicID]bool{}
	for _, k := range evicted {
		if !reported[k.TopicID] {
			m.log.Infof("Not keeping logs of the deleted topic %s, so an undelete may not be possible: %s has too little free space, "+
				"too few free inodes or too many kept logs (barnabas.deleted.topic.min.free.percent=%d)", k.Topic, k.Dir, m.cfg.KeptMinFreePercent)
		}
		reported[k.TopicID] = true
	}
}
