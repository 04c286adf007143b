package objectstore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
)

// Directory is a Store whose objects are the files below an existing directory. Neither a key nor
// a symbolic link can lead outside it. Each operation opens the directory anew and none creates it,
// so that objects are not written to the disk underneath a network file system that is unmounted.
//
// Contexts are checked between system calls; a call that hangs in the kernel is not interrupted.
type Directory string

// unfinishedSuffix marks the file that Put writes before it renames it.
const unfinishedSuffix = ".unfinished"

// File systems allow maxNameBytes in a name, and a topic's name with its id may be longer. Such a
// name is split into two directories, the first of which ends in continued.
const (
	maxNameBytes = 255
	continued    = "+/"
)

// fileOf returns the path of the file or directory for a key or a prefix.
func fileOf(key string) string {
	names := strings.Split(key, "/")
	for i, name := range names[:len(names)-1] {
		if at := len(name) / 2; len(name) > maxNameBytes {
			names[i] = name[:at] + continued + name[at:]
		}
	}
	return strings.Join(names, "/")
}

func (d Directory) String() string { return "directory " + string(d) }

func (Directory) Close() {}

func (d Directory) within(ctx context.Context, do func(*os.Root) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	root, err := os.OpenRoot(string(d))
	if err != nil {
		return err
	}
	defer root.Close()
	return do(root)
}

func (d Directory) Put(ctx context.Context, key string, r io.Reader) (size int64, err error) {
	key = fileOf(key)
	err = d.within(ctx, func(root *os.Root) error {
		temporary := key + unfinishedSuffix
		file, err := create(root, temporary)
		if err != nil {
			return err
		}
		// The struct hides the file's ReadFrom, which would copy in pieces of 32 KiB.
		size, err = io.CopyBuffer(struct{ io.Writer }{file}, contextReader{ctx, r}, make([]byte, 256<<10))
		if err == nil {
			err = file.Sync()
		}
		if err = errors.Join(err, file.Close()); err == nil {
			err = root.Rename(temporary, key)
		}
		if err != nil {
			return errors.Join(err, remove(root, temporary))
		}
		// Any of the parent directories may be new, so all of them are synced.
		for dir := key; dir != "." && err == nil; {
			dir = path.Dir(dir)
			err = syncDir(root, dir)
		}
		return err
	})
	return size, err
}

// create retries because a concurrent deletion removes directories that it finds empty.
func create(root *os.Root, name string) (file *os.File, err error) {
	for range 100 {
		if err = root.MkdirAll(path.Dir(name), 0o770); err == nil {
			file, err = root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o664)
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return file, err
}

func syncDir(root *os.Root, name string) error {
	dir, err := root.Open(name)
	if err != nil {
		return err
	}
	defer dir.Close()
	// Some network file systems cannot sync a directory; their servers commit a rename at once.
	if err := dir.Sync(); !errors.Is(err, syscall.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}

func (d Directory) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	var file *os.File
	err := d.within(ctx, func(root *os.Root) (err error) {
		file, err = root.Open(fileOf(key))
		return missingAs(err, ErrNotFound)
	})
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err == nil && length == Whole {
		position, length = 0, info.Size()
	}
	if err == nil && position+length > info.Size() {
		err = ErrTooShort
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &fileRange{ctx, file, position, position + length}, nil
}

type fileRange struct {
	ctx           context.Context
	file          *os.File
	position, end int64
}

func (r *fileRange) Read(p []byte) (int, error) {
	if r.position == r.end {
		return 0, io.EOF
	}
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.file.ReadAt(p[:min(int64(len(p)), r.end-r.position)], r.position)
	r.position += int64(n)
	if err == io.EOF {
		err = ErrTooShort
	}
	return n, err
}

func (r *fileRange) Close() error { return r.file.Close() }

func (d Directory) Size(ctx context.Context, key string) (size int64, err error) {
	err = d.within(ctx, func(root *os.Root) error {
		info, err := root.Stat(fileOf(key))
		if err == nil {
			size = info.Size()
		}
		return missingAs(err, ErrNotFound)
	})
	return size, err
}

func (d Directory) Delete(ctx context.Context, key string) error {
	return d.within(ctx, func(root *os.Root) error { return remove(root, fileOf(key)) })
}

func (d Directory) Abort(ctx context.Context, key string) error {
	return d.Delete(ctx, key+unfinishedSuffix)
}

// remove durably deletes a file, and then the directories that this leaves empty.
func remove(root *os.Root, name string) error {
	if err := root.Remove(name); err != nil {
		return missingAs(err, nil)
	}
	err := missingAs(syncDir(root, path.Dir(name)), nil)
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		// Remove would also delete a symbolic link to a directory that still has files.
		if info, err := root.Lstat(dir); err != nil || !info.IsDir() || root.Remove(dir) != nil {
			break
		}
	}
	return err
}

func (d Directory) List(ctx context.Context, prefix string, visit func(Object)) error {
	return d.within(ctx, func(root *os.Root) error {
		entries, err := fs.ReadDir(root.FS(), path.Clean(fileOf(prefix)))
		if err != nil {
			return missingAs(err, nil)
		}
		for _, entry := range entries {
			info, err := entry.Info()
			if err := errors.Join(missingAs(err, nil), ctx.Err()); err != nil {
				return err
			}
			if err == nil && !info.IsDir() {
				name, unfinished := strings.CutSuffix(entry.Name(), unfinishedSuffix)
				visit(Object{Key: prefix + name, Size: info.Size(), Unfinished: unfinished})
			}
		}
		return nil
	})
}

// missingAs replaces the error of a missing file, and returns other errors unchanged.
func missingAs(err, replacement error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return replacement
	}
	return err
}

type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (c contextReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}
