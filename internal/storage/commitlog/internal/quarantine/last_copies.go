package quarantine

// Files whose records may exist nowhere else: an operator lists and deletes them, and they outlast a
// move of their log.

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"barnabas/internal/storage/commitlog/internal/eviction"
)

// currentFiles lists the quarantine now. It costs nothing for a log that has none.
func (q *Dir) currentFiles() (files []eviction.File) {
	if _, has := q.set.logs.Load(q); !has {
		return nil
	}
	q.set.mu.Lock()
	defer q.set.mu.Unlock()
	q.refresh()
	q.markHeld()
	q.markProtected()
	for _, f := range q.files {
		files = append(files, *f)
	}
	return files
}

// isDeletableLastCopy leaves out the files that a repair still reads.
func isDeletableLastCopy(f *eviction.File) bool { return f.LastCopy() && !f.Held }

// LastCopies returns the bytes of last copies in each directory of the quarantine that has some.
func (q *Dir) LastCopies() map[string]int64 {
	sizes := map[string]int64{}
	for _, f := range q.currentFiles() {
		if isDeletableLastCopy(&f) {
			sizes[filepath.Dir(f.Path)] += f.Bytes
		}
	}
	return sizes
}

// DeleteLastCopies deletes those of one directory, whatever protects them.
func (q *Dir) DeleteLastCopies(dir string) error {
	q.NoteChange()
	q.set.withFiles(func(_ []*Dir, files quarantineFiles) {
		for _, f := range slices.Clone(q.files) {
			if files[f] == q && isDeletableLastCopy(f) && filepath.Dir(f.Path) == dir {
				files.evict("an operator has asked for it", f)
			}
		}
	})
	if _, left := q.LastCopies()[dir]; left {
		return fmt.Errorf("files are left in %s; the broker's log has the cause", dir)
	}
	return nil
}

// OutlastsLog reports whether the quarantine has a file that must not be deleted with a moved log.
func (q *Dir) OutlastsLog() bool {
	return slices.ContainsFunc(q.currentFiles(), func(f eviction.File) bool { return f.Outlasts() })
}

// MoveInto durably moves the quarantine into a new directory beside its log's.
func (q *Dir) MoveInto(dir string) error {
	fsys := q.l.FS()
	if err := fsys.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	if err := fsys.SyncDir(q.l.ParentDir()); err != nil {
		return err
	}
	defer q.NoteChange()
	if err := fsys.Rename(q.l.PathOf(Name), filepath.Join(dir, Name)); err != nil {
		return err
	}
	return errors.Join(fsys.SyncDir(dir), fsys.SyncDir(q.l.Dir()))
}
