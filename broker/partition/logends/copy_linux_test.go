package logends

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestACopyCountsOnlyAsItsProcessLeftIt(t *testing.T) {
	for name, change := range map[string]func(*Table, *copyFile) error{
		"untouched":             func(*Table, *copyFile) error { return nil },
		"another boot or mount": func(_ *Table, c *copyFile) error { c.scope += "1"; return nil },
		"a failed directory":    func(table *Table, _ *copyFile) error { table.Invalidate(); table.SaveCopy(); return nil },
		"a torn write":          func(_ *Table, c *copyFile) error { return os.Truncate(c.path, 56) },
		"emptied":               func(_ *Table, c *copyFile) error { return os.Truncate(c.path, 0) },
		"restored in place":     func(_ *Table, c *copyFile) error { return c.write(time.Now().Add(-time.Minute), c.Load()) },
		"copied": func(_ *Table, c *copyFile) error {
			data, err := os.ReadFile(c.path)
			require.NoError(t, err)
			c.path += ".copy"
			return os.WriteFile(c.path, data, 0o644)
		},
	} {
		file := &copyFile{path: t.TempDir() + "/" + copyName}
		first := New(&Heap{})
		first.UseCopy(file)
		first.Reset()
		cell := first.Track("a", 0, 1)
		first.Track("deleted", 0, 1)
		first.SetGeneration(3)
		first.Forget("deleted", 0)
		cell.Set(7)
		first.SaveCopy()
		require.NoError(t, change(first, file), name)

		for range 2 { // a start that ends before its first generation leaves the copy
			next := New(&Heap{})
			next.UseCopy(file)
			next.SaveCopy()
			end, known := next.Previous().End(3, "a", 0)
			require.Equal(t, name == "untouched", known, name)
			require.Equal(t, known, end == 7 && !next.Previous().Exact(), name)
		}
	}
}

func TestAFileSystemThatDoesNotShowItsMountsGetsNoCopy(t *testing.T) {
	_, err := OpenCopy("broker", []string{"/dev/shm", "/proc"})
	require.ErrorContains(t, err, "/proc: the file system is not on a block device")
}
