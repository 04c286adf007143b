package partition

import (
	"cmp"
	"errors"
	"slices"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog"
)

// LogDirs describes the log directories in the order of the configuration, and the logs in each
// ordered by name. The caller filters out the partitions that were not requested.
func (m *Manager) LogDirs() []LogDirDescription {
	dirs := m.logs.Dirs()
	out := make([]LogDirDescription, len(dirs))
	at := make(map[string]int, len(dirs))
	for i, d := range dirs {
		out[i] = LogDirDescription{Path: d.Path, Total: None, Usable: None}
		at[d.Path] = i
		if d.Err != nil {
			out[i].Err, out[i].Full = kerr.KafkaStorageError, d.Full && (errors.Is(d.Err, syscall.ENOSPC) || errors.Is(d.Err, syscall.EDQUOT))
			continue
		}
		out[i].Full = m.cfg.Space.Full(d.Path)
		if total, usable, err := m.cfg.FS.Space(d.Path); err == nil {
			out[i].Total, out[i].Usable = total, usable
		}
	}
	for _, log := range slices.Concat(m.logs.All(), m.logs.AllFuture()) {
		m.describe(out, at, log)
	}
	for i := range out {
		slices.SortFunc(out[i].Partitions, func(a, b LogDirPartition) int {
			return cmp.Or(cmp.Compare(a.TP.Topic, b.TP.Topic), cmp.Compare(a.TP.Partition, b.TP.Partition))
		})
	}
	return out
}

// describe adds one log to the description of its directory in out.
func (m *Manager) describe(out []LogDirDescription, at map[string]int, log *commitlog.Log) {
	i, ok := at[log.ParentDir()]
	if !ok || out[i].Err != nil {
		return
	}
	described := LogDirPartition{TP: log.TP(), Size: log.Size(), OffsetLag: None, IsFuture: log.IsFuture()}
	if p := m.lookup(log.TP()); p != nil {
		if current := p.Log(); current != nil {
			// The lag of a future log is measured from the current log's end, and that of a current
			// log from its high watermark.
			described.OffsetLag = max(0, current.HighWatermark()-log.EndOffset())
			if log.IsFuture() {
				described.OffsetLag = current.EndOffset() - log.EndOffset()
			} else {
				described.Recopy = p.Recopy()
			}
		}
	}
	out[i].Partitions = append(out[i].Partitions, described)
}
