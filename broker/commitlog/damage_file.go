package commitlog

import (
	"bytes"
	"errors"
	"path/filepath"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/vfs"
)

// readDamage reads a partition's damage list. A missing file is an empty list.
func readDamage(f vfs.FS, dir string) (*damagelist.List, error) {
	path := filepath.Join(dir, fileformat.DamageFile)
	data, err := readSmallFile(f, path, maxCheckpointBytes)
	if err != nil || data == nil {
		return &noDamage, err
	}
	d, err := damagelist.Parse(data)
	if err != nil {
		return &noDamage, corruptAt(path, -1, "%v", err)
	}
	return d, nil
}

func (dt *damageTracker) save() error {
	if d := dt.state.Load(); d != nil && d.belowStart.Load() {
		dt.l.env.prepareStartOffsets(dt.l)
	}
	dt.l.flushMu.Lock()
	defer dt.l.flushMu.Unlock()
	if err := dt.l.Err(); err != nil {
		return err
	}
	return dt.saveLocked()
}

// saveLocked writes the damage list if it has changed. The caller holds flushMu.
func (dt *damageTracker) saveLocked() error {
	l := dt.l
	d := dt.state.Load()
	if d == nil {
		return nil
	}
	list, saved := d.list.Load(), d.saved.Load()
	if d.belowStart.Swap(false) {
		if err := l.env.writeStart(l); err != nil {
			d.belowStart.Store(true)
			return err
		}
	}
	var err error
	switch {
	case list == saved || saved != nil && bytes.Equal(list.Encode(), saved.Encode()):
	case !list.Empty():
		err = logdir.ReplaceFile(l.env.fs, l.Dir(), fileformat.DamageFile, list.Encode())
	default:
		err = errors.Join(logdir.RemoveIfExists(l.env.fs, l.files.PathOf(fileformat.DamageFile)), l.env.fs.SyncDir(l.Dir()))
	}
	if err == nil {
		d.saved.Store(list)
	}
	return l.fail(err)
}
