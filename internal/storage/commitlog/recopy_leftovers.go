package commitlog

import (
	"slices"

	"barnabas/internal/storage/commitlog/internal/millis"
)

// The leftovers of recopies are the logs that they have replaced, and the copies that were discarded.
// They are deleted like other logs, but are counted, and can go early if their space is needed.

func (m *Manager) removeLeftoverLater(d *logDir, delayMs int64, l *Log) {
	ds, bytes := &m.dirAt(d.Path).deletions, l.Size()+smallestLog.Bytes
	ds.leftoverBytes.Add(bytes)
	ds.add(deletion{dueMs: millis.After(m.env.nowMs(), delayMs), dir: d, leftoverBytes: bytes}, []string{l.Dir()})
}

// RecopyLeftovers returns about how many bytes the leftovers in a log directory take.
func (m *Manager) RecopyLeftovers(dir string) int64 {
	return m.dirAt(dir).deletions.leftoverBytes.Load()
}

// RemoveRecopyLeftovers deletes the leftovers in a log directory without waiting for file.delete.delay.ms.
func (m *Manager) RemoveRecopyLeftovers(dir string) {
	for _, d := range m.dirAt(dir).deletions.takeLeftovers() {
		m.removeNow(d)
	}
}

func (ds *deletions) takeLeftovers() (taken []deletion) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.waiting = slices.DeleteFunc(ds.waiting, func(d deletion) bool {
		if d.leftoverBytes > 0 {
			taken = append(taken, d)
		}
		return d.leftoverBytes > 0
	})
	return taken
}
