package commitlog

import (
	"io/fs"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
)

// devices puts each log directory on a device of a million bytes.
type devices struct {
	vfs.FS
	of     map[string]string
	usable int64
}

type deviceLock struct {
	vfs.Lock
	identity string
}

func (l deviceLock) Identity() string { return l.identity }

func (d *devices) Lock(name string) (vfs.Lock, error) {
	l, err := d.FS.Lock(name)
	return deviceLock{l, d.of[filepath.Dir(name)] + ":" + name}, err
}

func (d *devices) Space(string) (total, usable int64, err error) { return 1e6, d.usable, nil }

func TestKeptLogsGiveUpNoMoreSpaceThanTheirVolumeLacks(t *testing.T) {
	for name, c := range map[string]struct {
		second string // the device of the second directory
		lastMs int64  // how long the newest log is kept
		lacks  int64  // in logs
		left   []int32
	}{
		"enough space":                {"1", 1e6, 0, []int32{0, 1, 2, 3}},
		"one volume":                  {"1", 1e6, 1, []int32{1, 2, 3}},
		"two volumes":                 {"2", 1e6, 1, []int32{2, 3}},
		"an expired log is enough":    {"1", 1, 1, []int32{0, 1, 2}},
		"an expired log is too small": {"1", 1, 2, []int32{1, 2}},
		"one on another volume":       {"2", 1, 1, []int32{1, 2}},
	} {
		disks := &devices{FS: vfstest.NewCrashFS(), of: map[string]string{"/a": "1", "/b": c.second}, usable: 1e6}
		m := openWith(t, ManagerConfig{Dirs: []string{"/a", "/b"}, FS: disks, Default: smallConfig(), KeptMinFreePercent: 30}, newClock())
		var size int64
		for p := range int32(4) {
			l, err := m.GetOrCreate(topicref.TopicPartition{Topic: "t", Partition: p}, topicref.TopicID{1}, false)
			require.NoError(t, err)
			require.Equal(t, []string{"/a", "/b"}[p%2], l.parent.Path)
			produce(t, l, batchSpec{size: 5000})
			size = l.Size()
		}
		for p, keepMs := range []int64{1e6, 1e6, 1e6, c.lastMs} {
			require.NoError(t, m.Keep(topicref.TopicPartition{Topic: "t", Partition: int32(p)}, 1, keepMs, true))
		}
		require.NoError(t, m.Close())

		m.clock.advance(time.Second)
		d, err := OpenDriven(withoutPeriodicJobs(m.cfg, m.clock), m.clock.now())
		require.NoError(t, err)
		disks.usable = 300_000 - c.lacks*size
		d.sweepKept(m.clock.now())
		disks.usable = 1e6
		var left []int32
		for _, k := range d.Kept() {
			left = append(left, k.Partition)
		}
		assert.Equal(t, c.left, left, name)
	}
}

// A log whose saved leader epochs end below its saved high watermark counts as damaged.
func TestALogThatIsKeptJustAfterALeaderChangeIsRestoredWhole(t *testing.T) {
	d, _ := openWithoutGoroutines(t, vfstest.NewCrashFS(), smallConfig(), newClock())
	l, err := d.GetOrCreate(tp0, topicref.TopicID{1}, false)
	require.NoError(t, err)
	produce(t, l, batchSpec{size: 10})
	require.NoError(t, l.Flush())
	_, err = l.AppendAsLeader(batchSpec{size: 10}.build(t), 1, AppendOptions{})
	require.NoError(t, err)
	l.SetHighWatermark(2)

	require.NoError(t, d.Keep(tp0, 1, 1e6, true))
	require.NoError(t, d.Restore(topicref.TopicID{1}, 1, tp0.Topic, []int32{0}))
	l = d.Get(tp0)
	_, whole := l.Restored()
	assert.True(t, whole)
	assert.Len(t, readAll(t, l, 0, 2), 2)
	assert.Empty(t, l.Damage())
}

func TestDeletedSegmentsAreRemovedFromARenamedDirectory(t *testing.T) {
	for name, rename := range map[string]func(*Driven) error{
		"kept":  func(d *Driven) error { return d.Keep(tp0, 1, 1e9, true) },
		"stray": func(d *Driven) error { return d.MarkStray(tp0) },
	} {
		disk, clock, config := vfstest.NewCrashFS(), newClock(), smallConfig()
		config.RetentionBytes = 1
		d, _ := openWithoutGoroutines(t, disk, config, clock)
		l, err := d.GetOrCreate(tp0, topicref.TopicID{1}, false)
		require.NoError(t, err)
		for range 3 {
			produce(t, l, batchSpec{size: 10_000})
		}
		l.SetHighWatermark(l.EndOffset())
		hasDeleted := func() bool {
			files, err := disk.ReadDir(l.Dir())
			require.NoError(t, err)
			return slices.ContainsFunc(files, func(f fs.DirEntry) bool { return f.Name()[0] != '.' && filepath.Ext(f.Name()) == ".deleted" })
		}
		d.applyRetention(clock.now())
		require.NoError(t, rename(d))
		require.True(t, hasDeleted(), name)
		d.removeDue(clock.now().Add(time.Minute))
		assert.False(t, hasDeleted(), name)
	}
}
