package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/producerstate"
)

// The files of producer snapshots. A missing, unreadable or invalid one is a *CorruptionError.

// LoadSnapshot replaces p with the snapshot for an offset in the partition directory dir, without
// the producers that x covers. After an error p is unchanged.
func LoadSnapshot(f vfs.FS, dir string, offset int64, p *producerstate.State, x producerstate.Expiry) error {
	return readSnapshot(f, dir, offset, func(src producerstate.Source) error { return p.Load(src, offset, x) })
}

// CheckSnapshot returns the error that LoadSnapshot would, and keeps no producer in memory.
func CheckSnapshot(f vfs.FS, dir string, offset int64) error {
	return readSnapshot(f, dir, offset, producerstate.Source.Check)
}

func readSnapshot(f vfs.FS, dir string, offset int64, read func(producerstate.Source) error) error {
	path := filepath.Join(dir, fileformat.FileName(offset, fileformat.SnapshotSuffix))
	h, err := f.OpenFile(path, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return fileformat.CorruptAt(path, -1, "the file is missing")
	}
	if err != nil {
		return err
	}
	defer h.Close()
	return fileformat.CorruptionIn(path, read(producerstate.Source{ReaderAt: snapshotReader{h}, Size: h.Size()}))
}

// snapshotReader reports an unreadable block as corruption, since the log can replace the snapshot.
type snapshotReader struct{ file vfs.File }

func (r snapshotReader) ReadAt(p []byte, pos int64) (int, error) {
	n, err := r.file.ReadAt(p, pos)
	if n == len(p) {
		return n, nil
	}
	err = logdir.ShortRead(err)
	if logdir.IsUnreadable(err) {
		return n, fileformat.CorruptAt(r.file.Name(), pos+int64(n), "%v", err)
	}
	return n, fmt.Errorf("%s: %w", r.file.Name(), err)
}

// WriteSnapshot writes a snapshot to path, unsynced. After an error it leaves no file, which a start
// would report as damage.
func WriteSnapshot(f vfs.FS, path string, producers producerstate.View) error {
	h, err := f.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	err = producers.WriteSnapshot(func(piece []byte) error { return h.Append(piece) })
	err = errors.Join(err, h.Close())
	if err != nil {
		_ = f.Remove(path)
	}
	return err
}
