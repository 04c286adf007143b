package commitlog

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
)

// fullDirs is a DiskSpace with the directories that are full.
type fullDirs map[string]bool

func (f fullDirs) Full(dir string) bool          { return f[dir] }
func (f fullDirs) Shortfall(string) int64        { return 1 }
func (f fullDirs) Filling(string) bool           { return false }
func (f fullDirs) Fits(dir string, _ int64) bool { return !f[dir] }

func TestH46AFullDirectoryFreesSpaceWithoutDelay(t *testing.T) {
	for name, remedy := range map[string]func(*Driven, *Log) error{
		"retention": func(m *Driven, l *Log) error {
			c := *l.Config()
			c.RetentionMs = 1
			m.UpdateTopicConfigs(map[string]Config{tp0.Topic: c})
			return nil
		},
		"deleted records": func(_ *Driven, l *Log) error {
			_, err := l.AdvanceStartOffset(l.EndOffset(), "DeleteRecords")
			return err
		},
		"deleted topic": func(m *Driven, _ *Log) error { return m.Delete(tp0) },
	} {
		t.Run(name, func(t *testing.T) {
			disk, full, clk, c := vfstest.NewCrashFS(), fullDirs{}, newClock(), smallConfig()
			c.RetentionMs, c.FileDeleteDelayMs = -1, 60_000
			m, err := OpenDriven(ManagerConfig{Dirs: []string{"/a"}, FS: disk, Default: c, DiskSpace: full, Now: clk.now, Log: discardLogger()}, clk.now())
			require.NoError(t, err)
			l, err := m.GetOrCreate(tp0, topicref.TopicID{}, false)
			require.NoError(t, err)
			for range 40 {
				produce(t, l, batchSpec{size: 10_000, ts: 1})
			}
			l.SetHighWatermark(l.EndOffset())
			usedAfterThreeSeconds := func() (used int64) {
				for range 3 {
					clk.advance(fileRemovalInterval)
					m.Work(clk.now())
				}
				dirs, _ := disk.ReadDir("/a")
				for _, dir := range dirs {
					files, _ := disk.ReadDir("/a/" + dir.Name())
					for _, f := range files {
						info, err := f.Info()
						require.NoError(t, err)
						used += info.Size()
					}
				}
				return used
			}
			require.NoError(t, remedy(m, l))
			require.Greater(t, usedAfterThreeSeconds(), int64(400_000))
			full["/a"] = true
			require.Less(t, usedAfterThreeSeconds(), int64(10_000), "not one batch is left")
		})
	}
}

func TestH46ANewLogAvoidsAFullDirectory(t *testing.T) {
	cfg := ManagerConfig{Dirs: []string{"/a", "/b"}, FS: vfstest.NewCrashFS(), Default: smallConfig(), DiskSpace: fullDirs{"/a": true}}
	m := openWith(t, cfg, newClock())
	for p := range int32(2) {
		l, err := m.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: p}, topicref.TopicID{}, false)
		require.NoError(t, err)
		require.Equal(t, "/b", l.ParentDir())
	}
}

func TestH46OpenSucceedsIfNothingCanBeWritten(t *testing.T) {
	disk := vfstest.NewCrashFS()
	require.NoError(t, disk.MkdirAll("/a", 0o755))
	disk.Inject(failingWith("/a", syscall.ENOSPC, spaceConsumingOps...))
	m := openManager(t, disk, smallConfig(), newClock(), "/a")
	require.True(t, m.Dirs()[0].Full)
	disk.Inject(nil)
	require.NoError(t, m.Reopen("/a"))
	produce(t, m.log(), batchSpec{ts: 1})
}

func TestH46ATopicIDIsRestoredFromItsCopyOnAFullDisk(t *testing.T) {
	disk, id := vfstest.NewCrashFS(), topicref.TopicID{7}
	m := openManager(t, disk, smallConfig(), newClock(), "/a")
	l, err := m.GetOrCreate(tp0, id, false)
	require.NoError(t, err)
	produce(t, l, batchSpec{ts: 1})
	require.NoError(t, m.Close())
	f, err := disk.OpenFile(l.Dir()+"/partition.metadata", os.O_RDWR, 0)
	require.NoError(t, err)
	require.NoError(t, errors.Join(f.Truncate(3), f.Close()))

	disk.Inject(failingWith(l.Dir()+"/partition.metadata", syscall.ENOSPC, spaceConsumingOps...))
	m = openManager(t, disk, smallConfig(), newClock(), "/a")
	require.NoError(t, m.Dirs()[0].Err)
	require.Equal(t, id, m.Get(tp0).TopicID())
}
