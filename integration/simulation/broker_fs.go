package simulation

import (
	"io/fs"

	"barnabas/broker/vfs"
)

// brokerFS is the disk as a broker's logs see it: reads can hang or fail, and appends are observed.
type brokerFS struct {
	vfs.FS
	b *broker
}

func (d brokerFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return brokerFile{f, d.b}, nil
}

type brokerFile struct {
	vfs.File
	b *broker
}

func (f brokerFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.b.hung.read(); err != nil {
		return 0, &fs.PathError{Op: "read", Path: f.Name(), Err: err}
	}
	return f.File.ReadAt(p, off)
}

func (f brokerFile) Append(p ...[]byte) error {
	err := f.File.Append(p...)
	if err == nil {
		f.b.n.noteAppend(f.Name(), p)
	}
	return err
}
