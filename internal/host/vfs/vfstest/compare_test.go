package vfstest

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs"
)

// fsPair runs the same calls on a temporary directory of the real file system and on a CrashFS, and
// requires the same results.
type fsPair struct {
	t     *testing.T
	root  string
	crash *CrashFS
	files []filePair
	trace []string
}

type filePair struct{ os, crash vfs.File }

// errorClass reduces an error to what a caller can act on, without file names or message text.
func errorClass(err error) string {
	var no syscall.Errno
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, fs.ErrNotExist):
		return "no such file"
	case errors.Is(err, fs.ErrExist):
		return "exists"
	case errors.Is(err, fs.ErrClosed):
		return "closed"
	case errors.Is(err, vfs.ErrFlag):
		return "flag"
	case errors.As(err, &no):
		return no.Error()
	}
	return err.Error()
}

func (w *fsPair) requireSameError(call string, osErr, crashErr error) {
	w.trace = append(w.trace, call)
	require.Equal(w.t, errorClass(osErr), errorClass(crashErr), "%s\nos: %v\ncrash: %v\n%s", call, osErr, crashErr, strings.Join(w.trace, "\n"))
}

func TestCrashFSBehavesLikeTheOperatingSystem(t *testing.T) {
	steps := 0
	for seed := range uint64(60) {
		w := &fsPair{t: t, root: t.TempDir(), crash: NewCrashFS()}
		rng := rand.New(rand.NewPCG(seed, 1))
		for range 150 {
			w.step(rng)
			steps++
		}
		w.compareTrees("/")
		for _, f := range w.files {
			f.os.Close() // the file may be closed already, so the error is ignored
		}
	}
	t.Logf("%d calls", steps)
}

func (w *fsPair) name(rng *rand.Rand) string {
	parts := []string{"a", "b", "c"}
	name := "/"
	for range 1 + rng.IntN(3) {
		name = path.Join(name, parts[rng.IntN(len(parts))])
	}
	return name
}

func (w *fsPair) step(rng *rand.Rand) {
	name := w.name(rng)
	at := filepath.Join(w.root, name)
	if k := rng.IntN(24); k < 12 && len(w.files) > 0 {
		w.fileStep(rng, w.files[rng.IntN(len(w.files))], k)
		return
	}
	switch rng.IntN(9) {
	case 0, 1, 2:
		flag := []int{os.O_RDONLY, os.O_RDWR, os.O_WRONLY}[rng.IntN(3)]
		for _, extra := range []int{os.O_CREATE, os.O_EXCL | os.O_CREATE, os.O_TRUNC, os.O_APPEND} {
			if rng.IntN(4) == 0 && (extra != os.O_TRUNC || flag != os.O_RDONLY) {
				flag |= extra
			}
		}
		f1, err1 := vfs.OS.OpenFile(at, flag, 0o644)
		f2, err2 := w.crash.OpenFile(name, flag, 0o644)
		w.requireSameError(fmt.Sprintf("open %s %x", name, flag), err1, err2)
		if err1 == nil {
			w.files = append(w.files, filePair{f1, f2})
		}
	case 3:
		to := w.name(rng)
		w.requireSameError("rename "+name+" "+to, vfs.OS.Rename(at, filepath.Join(w.root, to)), w.crash.Rename(name, to))
	case 4:
		w.requireSameError("remove "+name, vfs.OS.Remove(at), w.crash.Remove(name))
	case 5:
		if rng.IntN(4) == 0 {
			w.requireSameError("removeall "+name, vfs.OS.RemoveAll(at), w.crash.RemoveAll(name))
		}
	case 6:
		w.requireSameError("mkdirall "+name, vfs.OS.MkdirAll(at, 0o755), w.crash.MkdirAll(name, 0o755))
	case 7:
		i1, err1 := vfs.OS.Stat(at)
		i2, err2 := w.crash.Stat(name)
		w.requireSameError("stat "+name, err1, err2)
		if err1 == nil {
			w.sameInfo(i1, i2)
		}
	case 8:
		_, err1 := vfs.OS.ReadDir(at)
		_, err2 := w.crash.ReadDir(name)
		w.requireSameError("readdir "+name, err1, err2)
	}
}

func (w *fsPair) fileStep(rng *rand.Rand, f filePair, k int) {
	data := make([]byte, rng.IntN(9000))
	for i := range data {
		data[i] = byte(rng.Uint32())
	}
	off := rng.Int64N(12000)
	switch k {
	case 0, 1, 2, 3:
		cut := rng.IntN(len(data) + 1)
		err1, err2 := f.os.Append(data[:cut], data[cut:]), f.crash.Append(data[:cut], data[cut:])
		w.requireSameError(fmt.Sprintf("append %s %d", f.crash.Name(), len(data)), err1, err2)
	case 4, 5:
		n1, err1 := f.os.WriteAt(data, off)
		n2, err2 := f.crash.WriteAt(data, off)
		w.requireSameError(fmt.Sprintf("write %s %d+%d", f.crash.Name(), off, len(data)), err1, err2)
		require.Equal(w.t, n1, n2)
	case 6, 7:
		p1, p2 := make([]byte, len(data)), make([]byte, len(data))
		n1, err1 := f.os.ReadAt(p1, off)
		n2, err2 := f.crash.ReadAt(p2, off)
		w.requireSameError(fmt.Sprintf("read %s %d+%d", f.crash.Name(), off, len(data)), err1, err2)
		require.Equal(w.t, p1[:n1], p2[:n2])
	case 8:
		size := off - 100
		w.requireSameError(fmt.Sprintf("truncate %s %d", f.crash.Name(), size), f.os.Truncate(size), f.crash.Truncate(size))
	case 9:
		w.requireSameError("sync "+f.crash.Name(), f.os.Sync(), f.crash.Sync())
	case 10:
		if rng.IntN(4) == 0 {
			w.requireSameError("close "+f.crash.Name(), f.os.Close(), f.crash.Close())
		}
	}
	require.Equal(w.t, f.os.Size(), f.crash.Size(), strings.Join(w.trace, "\n"))
}

func (w *fsPair) sameInfo(a, b fs.FileInfo) {
	require.Equal(w.t, a.Name(), b.Name())
	require.Equal(w.t, a.IsDir(), b.IsDir())
	if !a.IsDir() {
		require.Equal(w.t, a.Size(), b.Size())
	}
}

func (w *fsPair) compareTrees(name string) {
	d1, err := vfs.OS.ReadDir(filepath.Join(w.root, name))
	require.NoError(w.t, err)
	d2, err := w.crash.ReadDir(name)
	require.NoError(w.t, err)
	require.Len(w.t, d2, len(d1), name)
	for i := range d1 {
		require.Equal(w.t, d1[i].Name(), d2[i].Name())
		require.Equal(w.t, d1[i].IsDir(), d2[i].IsDir())
		child := path.Join(name, d1[i].Name())
		if d1[i].IsDir() {
			w.compareTrees(child)
			continue
		}
		want, err := os.ReadFile(filepath.Join(w.root, child))
		require.NoError(w.t, err)
		require.Equal(w.t, string(want), read(w.t, w.crash, child), strings.Join(w.trace, "\n"))
	}
}

// read returns the bytes of a file.
func read(t *testing.T, fs vfs.FS, name string) string {
	t.Helper()
	f, err := fs.OpenFile(name, os.O_RDONLY, 0)
	require.NoError(t, err)
	defer f.Close()
	p, err := vfs.NewRange(f, 0, f.Size(), nil).ReadAll()
	require.NoError(t, err)
	return string(p)
}

func TestLockHasOneHolder(t *testing.T) {
	for _, fs := range []vfs.FS{vfs.OS, NewCrashFS()} {
		dir := t.TempDir()
		require.NoError(t, fs.MkdirAll(dir, 0o755))
		name := filepath.Join(dir, ".lock")
		l, err := fs.Lock(name)
		require.NoError(t, err)
		_, err = fs.Lock(name)
		require.ErrorIs(t, err, vfs.ErrLocked)
		_, err = fs.Lock(name)
		require.ErrorIs(t, err, vfs.ErrLocked, "a failed attempt must not free it")
		require.NoError(t, l.Close())
		l, err = fs.Lock(name)
		require.NoError(t, err)
		require.NoError(t, l.Close())
	}
}

func TestARangeOfACrashFSHasNoOSFile(t *testing.T) {
	require.Nil(t, vfs.NewRange(open(t, NewCrashFS(), "/x"), 0, 0, nil).OSFile())
}

func open(t *testing.T, fs vfs.FS, name string) vfs.File {
	t.Helper()
	f, err := fs.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	require.NoError(t, err)
	// the error is ignored, since some tests close the file themselves
	t.Cleanup(func() { f.Close() })
	return f
}
