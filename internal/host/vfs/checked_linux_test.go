package vfs

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"barnabas/internal/host/pagecache"
)

const megabyte = 1 << 20

// appendChecked appends megabytes as a log does. They stay dirty, so the kernel cannot evict them.
func appendChecked(t *testing.T, f File, megabytes int) {
	for range megabytes {
		check := pagecache.Of(f).BeginAppend(f.Size(), true)
		require.NoError(t, f.Append(make([]byte, megabyte)))
		check.Passed(f.Size())
	}
}

func isChecked(f File, off int64) bool { return pagecache.Of(f).Length(off, megabyte, megabyte) > 0 }

// checkedFile returns a file of 4 MiB. All but the first are checked.
func checkedFile(t *testing.T) *osFile {
	f, err := OS.OpenFile(filepath.Join(t.TempDir(), "0.log"), os.O_RDWR|os.O_CREATE, 0o644)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, f.Close()) })
	if appendChecked(t, f, 4); !pagecache.Of(f).Active() {
		t.Skip("files cannot be watched on this file system")
	}
	require.True(t, isChecked(f, 2*megabyte))
	require.False(t, isChecked(f, 0))
	return f.(*osFile)
}

func evict(t *testing.T, f *osFile) {
	require.NoError(t, f.Sync())
	require.NoError(t, unix.Fadvise(int(f.f.Fd()), 0, 0, unix.FADV_DONTNEED))
	if f.pages.Cached(2*megabyte, megabyte) {
		t.Skip("this file system evicts no page")
	}
}

// zeroLastByte changes the file without opening it, and leaves its size and its cached pages.
func zeroLastByte(t *testing.T, f *osFile) {
	time.Sleep(25 * time.Millisecond) // a file's times advance only with the kernel's ticks
	require.NoError(t, os.Truncate(f.Name(), f.Size()-1))
	require.NoError(t, os.Truncate(f.Name(), f.Size()))
}

func TestBytesThatMayHaveChangedAreNotChecked(t *testing.T) {
	buf := make([]byte, 4*megabyte)
	for name, disturb := range map[string]func(*testing.T, *osFile) error{
		"another open":                  func(_ *testing.T, f *osFile) error { _, err := os.ReadFile(f.Name()); return err },
		"a truncation by name":          func(_ *testing.T, f *osFile) error { return os.Truncate(f.Name(), 4*megabyte-1) },
		"a truncation and an extension": func(t *testing.T, f *osFile) error { zeroLastByte(t, f); return nil },
		"a write in place":              func(_ *testing.T, f *osFile) error { _, err := f.WriteAt([]byte{1}, 0); return err },
		"a truncation":                  func(_ *testing.T, f *osFile) error { return f.Truncate(3 * megabyte) },
		"an eviction":                   func(t *testing.T, f *osFile) error { evict(t, f); return nil },
		"a read after an eviction":      func(t *testing.T, f *osFile) error { evict(t, f); _, err := f.ReadAt(buf, 0); return err },
		"a send after an eviction": func(t *testing.T, f *osFile) (err error) {
			evict(t, f)
			r := NewRange(f, 0, f.Size(), nil)
			r.WhileReading(func() { _, err = r.OSFile().ReadAt(buf, 0) })
			return err
		},
		"another's read after an eviction": func(t *testing.T, f *osFile) error { evict(t, f); _, err := os.ReadFile(f.Name()); return err },
	} {
		t.Run(name, func(t *testing.T) {
			f := checkedFile(t)
			require.NoError(t, disturb(t, f))
			require.False(t, isChecked(f, 2*megabyte))
			appendChecked(t, f, 2)
			require.True(t, isChecked(f, f.Size()-megabyte))
			require.False(t, isChecked(f, 2*megabyte))
		})
	}
}

func TestNothingIsCheckedWhileAFileIsOpenElsewhere(t *testing.T) {
	f := checkedFile(t)
	other, err := os.Open(f.Name())
	require.NoError(t, err)
	require.False(t, isChecked(f, 2*megabyte))
	appendChecked(t, f, 2)
	require.False(t, isChecked(f, 5*megabyte))
	require.NoError(t, other.Close())
	for range 100 {
		pagecache.Of(f).BeginCheck(0)
	}
	appendChecked(t, f, 1)
	require.True(t, isChecked(f, 6*megabyte))
}

func TestAnAppendHidesNoChangeOfTheLastPage(t *testing.T) {
	for name, disturb := range map[string]func(*testing.T, *osFile){
		"an eviction":                   evict,
		"a truncation and an extension": zeroLastByte,
		"a truncation by name":          func(t *testing.T, f *osFile) { require.NoError(t, os.Truncate(f.Name(), f.Size()-1)) },
	} {
		t.Run(name, func(t *testing.T) {
			f := checkedFile(t)
			appendSmall(t, f)
			disturb(t, f)
			appendSmall(t, f)
			require.Zero(t, f.checked.Length(4*megabyte, 1, 100))
		})
	}
}

func TestACheckReadsTheFileAndNotACopyOfItsTail(t *testing.T) {
	f := checkedFile(t)
	NewRange(f, f.Size(), 0, nil)
	appendSmall(t, f)
	_, err := f.f.WriteAt([]byte{1}, 4*megabyte)
	require.NoError(t, err)
	f.checked.BeginCheck(4 * megabyte)
	got := make([]byte, 1)
	_, err = f.ReadAt(got, 4*megabyte)
	require.NoError(t, err)
	require.Equal(t, []byte{1}, got)
}

func appendSmall(t *testing.T, f *osFile) {
	check := f.checked.BeginAppend(f.Size(), true)
	require.NoError(t, f.Append(make([]byte, 100)))
	check.Passed(f.Size())
}
