package scrub

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"barnabas/internal/host/pagecache"
)

// eachMode runs a test with O_DIRECT, where the file system has it, and with the fallback.
func eachMode(t *testing.T, size int, test func(t *testing.T, f *linuxFile, plain *os.File, content []byte)) {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	for _, mode := range []string{"direct", "fallback"} {
		t.Run(mode, func(t *testing.T) {
			plain, err := os.Create(filepath.Join(t.TempDir(), "0.log"))
			require.NoError(t, err)
			defer plain.Close()
			_, err = plain.Write(content)
			require.NoError(t, err)
			opened, err := openUncached(plain.Name())
			require.NoError(t, err)
			defer opened.Close()
			f := opened.(*linuxFile)
			if mode == "fallback" {
				f.disableDirectIO()
			}
			test(t, f, plain, content)
			t.Logf("O_DIRECT: %v", f.direct)
		})
	}
}

func TestReadsAtAnyOffsetAndLength(t *testing.T) {
	const size = 3*mib + 777
	eachMode(t, size, func(t *testing.T, f *linuxFile, _ *os.File, content []byte) {
		assert.EqualValues(t, size, f.Size())
		for _, off := range []int64{0, 1, 4095, 4096, mib - 1, size - 777, size - 1, size, size + 5000} {
			for _, length := range []int{1, 61, 4096, mib, 2*mib + 3} {
				got, want := make([]byte, length), make([]byte, length)
				n, err := f.ReadAt(got, off)
				wantN, wantErr := bytes.NewReader(content).ReadAt(want, off)
				require.Equal(t, []any{wantN, wantErr}, []any{n, err}, "%d bytes at %d", length, off)
				require.True(t, bytes.Equal(want, got), "%d bytes at %d", length, off)
			}
		}
	})
}

func TestReadsLeaveThePageCacheAsItIs(t *testing.T) {
	const size, hot = 16 * mib, 4 * mib
	eachMode(t, size, func(t *testing.T, f *linuxFile, plain *os.File, _ []byte) {
		cached := func(start int64, length int) (n int) {
			pages := pagecache.Pages(plain, start, length)
			require.NotNil(t, pages)
			for _, b := range pages {
				n += int(b & 1)
			}
			return n
		}
		fd := int(plain.Fd())
		require.NoError(t, errors.Join(plain.Sync(), unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED), unix.Fadvise(fd, 0, 0, unix.FADV_RANDOM)))
		if cached(0, size) > size/os.Getpagesize()/2 {
			t.Log("this file system keeps its files in memory; there is no cache to protect")
			return
		}
		_, err := plain.ReadAt(make([]byte, hot), size-hot)
		require.NoError(t, err)
		before := cached(size-hot, hot)

		_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, io.NewSectionReader(f, 0, size), make([]byte, mib-13))
		require.NoError(t, err)
		cold, after := cached(0, size-hot), cached(size-hot, hot)
		t.Logf("cached pages: %d of %d cold ones; %d of %d hot ones", cold, (size-hot)/os.Getpagesize(), after, before)
		// The bounds are loose, because the kernel may ignore the advice to drop pages, and other
		// processes compete for the cache.
		assert.Less(t, cold, (size-hot)/os.Getpagesize()/10)
		assert.GreaterOrEqual(t, after, before/2)
	})
}
