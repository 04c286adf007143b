package damage

import (
	"bytes"
	"errors"
	"path/filepath"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/recovery"
)

// Read reads a partition's damage list. A missing file is an empty list.
func Read(f vfs.FS, dir string) (*damagelist.List, error) {
	path := filepath.Join(dir, fileformat.DamageFile)
	data, err := logdir.ReadFile(f, path, logdir.MaxCheckpointBytes)
	if err != nil || data == nil {
		return &noDamage, err
	}
	d, err := damagelist.Parse(data)
	if err != nil {
		return &noDamage, fileformat.CorruptAt(path, -1, "%v", err)
	}
	return d, nil
}

// Load reads the damage file. If that is corrupt itself, all segments are suspected.
func (dt *Tracker) Load(plan recovery.FilePlan) error {
	if !plan.HasDamageFile {
		return nil
	}
	list, err := Read(dt.l.FS(), dt.l.Dir())
	saved := list
	if fileformat.IsCorruption(err) {
		dt.ReportRebuilt("the list of damaged offsets", err)
		dt.ListLost.Store(true)
		for _, base := range plan.Segments {
			dt.Suspect(base)
		}
		saved, err = nil, nil
	}
	dt.with(func(d *damageState) {
		d.list.Store(list)
		d.saved.Store(saved)
	})
	return err
}

// Stored returns what the damage file should have, or nil if that is unknown.
func (dt *Tracker) Stored() *damagelist.List {
	if d := dt.state.Load(); d != nil {
		return d.saved.Load()
	}
	return nil
}

// Save writes a result of List to the damage file, if it differs. One goroutine at a time may call it.
func (dt *Tracker) Save(list *damagelist.List) (err error) {
	l, d, saved := dt.l, dt.state.Load(), dt.Stored()
	if d == nil {
		return nil
	}
	switch {
	case list == saved || saved != nil && bytes.Equal(list.Encode(), saved.Encode()):
	case !list.Empty():
		err = logdir.ReplaceFile(l.FS(), l.Dir(), fileformat.DamageFile, list.Encode())
	default:
		err = errors.Join(logdir.RemoveIfExists(l.FS(), l.PathOf(fileformat.DamageFile)), l.FS().SyncDir(l.Dir()))
	}
	if err == nil {
		d.saved.Store(list)
	}
	return err
}
