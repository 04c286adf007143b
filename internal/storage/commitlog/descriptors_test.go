package commitlog

import (
	"io/fs"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
)

// fileLimitFS limits the number of open files.
type fileLimitFS struct {
	vfs.FS
	free int
}

type fileLimitFile struct {
	vfs.File
	of *fileLimitFS
}

func (s *fileLimitFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if s.free <= 0 {
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.EMFILE}
	}
	f, err := s.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	s.free--
	return fileLimitFile{f, s}, nil
}

func (f fileLimitFile) Close() error {
	f.of.free++
	return f.File.Close()
}

func TestALogRecoversFromALackOfFileDescriptors(t *testing.T) {
	disk, clk := &fileLimitFS{vfstest.NewCrashFS(), 10}, newClock()
	m, err := load(withoutPeriodicJobs(ManagerConfig{Dirs: []string{"/data"}, FS: disk, Default: compactedConfig()}, clk))
	require.NoError(t, err)
	l, err := m.GetOrCreate(tp0, topicref.TopicID{}, false)
	require.NoError(t, err)
	for o := range int64(20) {
		replicateAt(t, l, o)
		require.NoError(t, l.Flush(), "idle files make room")
	}
	m.checkpointRecoveryPoints()

	disk.free -= 10
	_, err = l.Read(0, ReadOptions{MaxBytes: 1, UpTo: 20})
	require.ErrorIs(t, err, syscall.EMFILE)
	require.True(t, m.cleanOnce())
	require.NoError(t, l.CleanerError())
	require.NoError(t, l.Err())

	_, err = l.AppendAsFollower(batchAt(t, 20, 1500))
	require.ErrorIs(t, err, syscall.EMFILE)
	require.ErrorIs(t, m.Reopen("/data"), ErrNoSpace)
	disk.free += 10
	require.NoError(t, m.Reopen("/data"))
	require.Len(t, readAll(t, m.Get(tp0), 0, 20), 20)
}
