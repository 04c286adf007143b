package pagecache

import (
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCachedWithAndWithoutCachestat(t *testing.T) {
	const hole = 8 << 20
	file, err := os.Create(filepath.Join(t.TempDir(), "0.log"))
	require.NoError(t, err)
	defer file.Close()
	if !isLocal(int(file.Fd())) {
		t.Skip("files are not observed on this file system")
	}
	// Dirty pages cannot be evicted, and those of a hole were never cached.
	_, err = file.WriteAt(make([]byte, 2*pageSize+1), hole)
	require.NoError(t, err)
	f := &File{File: file}
	defer noCachestat.Store(false)
	for _, without := range []bool{false, true} {
		noCachestat.Store(without)
		require.True(t, f.Cached(hole, 2*pageSize+1))
		require.True(t, f.Cached(hole+pageSize-1, 2))
		require.False(t, f.Cached(hole-1, 2))
		require.False(t, f.Cached(0, 1))
	}
}

func TestAnOpenIsSeenWhileOtherFilesReadTheEvents(t *testing.T) {
	var files []*File
	for range 4 {
		file, err := os.Create(filepath.Join(t.TempDir(), "0.log"))
		require.NoError(t, err)
		defer file.Close()
		f := &File{File: file, Size: new(atomic.Int64)}
		defer f.Unwatch()
		if !f.tryWatch(int(file.Fd())) {
			t.Skip("files are not observed on this file system")
		}
		files = append(files, f)
	}
	opens.Lock()
	readEvents()
	assert.False(t, files[0].Opened(), "without events, it needs no lock")
	opens.Unlock()

	var all sync.WaitGroup
	for _, f := range files {
		all.Go(func() {
			for range 2000 {
				_, err := os.ReadFile(f.File.Name())
				if !assert.NoError(t, err) || !assert.True(t, f.Opened()) || !assert.True(t, f.tryWatch(int(f.File.Fd()))) {
					return
				}
			}
		})
	}
	all.Wait()
}
