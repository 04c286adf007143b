package diskspace

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/purecore"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/protocol/extension"
)

func TestTheCoresDoNoIO(t *testing.T) { purecore.Check(t, ".", "gauge.go", "roles.go", "peers.go") }

const gib = 1 << 30

var defaults = Limits{MinFree: Auto, Reserve: Auto}

func TestDefaultSizes(t *testing.T) {
	for _, c := range []struct {
		total            int64
		logs             int
		minFree, reserve int64
	}{
		{8 * mib, 2, mib / 2, mib / 2}, {64 * mib, 2, mib, mib}, {1000 * mib, 2, 10 * mib, 4 * mib},
		{4000 * gib, 2, 256 * mib, 4 * mib}, {4000 * gib, 20_000, 256 * mib, 160 * mib},
	} {
		g := gauge{limits: defaults}
		d := g.observe(sample{total: c.total, free: c.total / 2, logs: c.logs}, Records, 0)
		assert.Equal(t, [2]int64{c.minFree, c.reserve}, [2]int64{d.minFree, d.reserve}, "%+v", c)
	}
}

func TestClassesAreRefusedInOrderAndResumeLater(t *testing.T) {
	g := gauge{limits: defaults}
	for _, step := range []struct {
		free    int64
		refused Class
		release bool
	}{
		{30 * gib, 0, false}, {256 * mib, 0, false}, {255 * mib, Replication, false}, {511 * mib, Replication, false}, {512 * mib, 0, false},
		{191 * mib, Coordination, false}, {2 * mib, Coordination, false}, {2*mib - 1, RemoteMetadata, false}, {0, classes, true},
		{4 * mib, Coordination, false}, {287 * mib, Coordination, false}, {288 * mib, Replication, false},
		{515 * mib, Replication, false}, {516 * mib, 0, false}, // with space for the reserve file
	} {
		d := g.observe(sample{total: 1000 * gib, free: step.free}, Records, 0)
		require.Equal(t, step.refused, g.refused, "%+v", step)
		require.Equal(t, step.release, d.release, "%+v", step)
	}
}

func TestARefusedAppendMustFitBeforeWritesResume(t *testing.T) {
	g, s := gauge{limits: defaults}, sample{total: 64 * mib, free: 3 * mib}
	g.observe(s, Records, 5*mib/2)
	g.observe(s, Records, 0)
	require.Equal(t, Replication, g.refused)
	s.free = 9 * mib / 2
	g.observe(s, Records, 0)
	require.Zero(t, g.refused)
}

// fakeVolume is a file system with a size. Its only file is the reserve file.
type fakeVolume struct {
	vfs.FS
	total        int64
	used         atomic.Int64
	reserved     int64
	measurements atomic.Int64
	err          error
}

type reserveFile struct {
	vfs.File
	v *fakeVolume
}

func (v *fakeVolume) ReadDir(string) ([]fs.DirEntry, error) { return nil, nil }

func (v *fakeVolume) Space(string) (int64, int64, error) {
	v.measurements.Add(1)
	return v.total, v.total - v.used.Load() - v.reserved, v.err
}

func (v *fakeVolume) Remove(string) error {
	if v.reserved == 0 {
		return fs.ErrNotExist
	}
	v.reserved = 0
	return nil
}

func (v *fakeVolume) OpenFile(string, int, fs.FileMode) (vfs.File, error) {
	return reserveFile{v: v}, nil
}
func (f reserveFile) Reserve(size int64) { f.v.reserved = size }
func (f reserveFile) Close() error       { return nil }

func guardOf(disk vfs.FS, path string, limits Limits) *Guard {
	log := logrus.New()
	log.SetOutput(io.Discard)
	return New(Config{Limits: limits, FS: disk, Dirs: []string{path}, Log: logrus.NewEntry(log)})
}

func TestConcurrentAppendsStopAtTheLimitWithFewMeasurements(t *testing.T) {
	const size = 64 << 10
	v := &fakeVolume{total: 1000 * mib}
	d := guardOf(v, "/d", defaults).Dir("/d")
	var producers sync.WaitGroup
	for range 8 {
		producers.Go(func() {
			for d.Admit(Records, size) {
				v.used.Add(size)
				d.Done(size)
			}
		})
	}
	producers.Wait()
	assert.InDelta(t, 10*mib, v.total-v.used.Load(), mib)
	assert.Less(t, v.measurements.Load(), int64(100), "for %d appends", v.used.Load()/size)
	assert.True(t, d.Admit(Replication, size))
	assert.True(t, d.Admit(Coordination, 100))
}

func TestAStartOnAFullDiskReleasesTheReserve(t *testing.T) {
	v := &fakeVolume{total: 1000 * mib}
	guardOf(v, "/d", defaults).Dir("/d").Check()
	require.EqualValues(t, 4*mib, v.reserved)
	v.used.Store(v.total - v.reserved)

	g := guardOf(v, "/d", defaults)
	require.Zero(t, v.reserved)
	require.True(t, g.Full("/d"))
	require.False(t, g.Fits("/d", 1))
	require.True(t, g.Dir("/d").Admit(Coordination, 100))

	v.used.Store(0)
	g.Dir("/d").Check()
	require.False(t, g.Full("/d"))
	require.True(t, g.Fits("/d", 900*mib))
	require.EqualValues(t, 4*mib, v.reserved)
}

func TestTheDefaultLimitIgnoresTheSpaceOfOtherFiles(t *testing.T) {
	for logBytes, minFree := range map[int64]int64{0: 16 * mib, 9800 * mib: 100 * mib, 59 * gib: 256 * mib} {
		v := &fakeVolume{total: 60 * gib}
		v.used.Store(v.total - 200*mib)
		cfg := guardOf(v, "/d", defaults).cfg
		cfg.LogBytes = func(string) int64 { return logBytes }
		d := New(cfg).Dir("/d")
		d.Check()
		assert.Equal(t, minFree, d.Margin())
		assert.Equal(t, minFree < 200*mib, d.Admit(Records, 1))
	}
}

func TestNothingIsRefusedWithoutALimitOrAMeasurement(t *testing.T) {
	off := &fakeVolume{total: mib, reserved: 100}
	off.used.Store(mib - 100)
	assert.True(t, guardOf(off, "/d", Limits{}).Dir("/d").Admit(Records, gib))
	assert.Zero(t, off.reserved)
	for _, v := range []*fakeVolume{{total: mib, err: syscall.EIO}, {total: 0}} {
		assert.True(t, guardOf(v, "/d", defaults).Dir("/d").Admit(Records, gib))
	}
}

func TestTheReserveFileIsEmpty(t *testing.T) {
	dir := t.TempDir()
	guardOf(vfs.OS, dir, defaults).Dir(dir).Check()
	info, err := os.Stat(filepath.Join(dir, ReserveFile))
	require.NoError(t, err)
	assert.Zero(t, info.Size())
}

var orders = topicref.TopicPartition{Topic: "orders"}

func TestALeaderResignsOnlyForAFollowerWithSpace(t *testing.T) {
	full, free, behind := Follower{2, NoSpace, true}, Follower{3, HasSpace, true}, Follower{4, NoSpace, false}
	for name, c := range map[string]struct {
		followers []Follower
		resign    bool
		passOver  []int32
	}{
		"alone":                       {},
		"all are full":                {followers: []Follower{full, behind}},
		"the first has space":         {followers: []Follower{free, full}, resign: true},
		"full ones would be elected":  {followers: []Follower{full, behind, free}, passOver: []int32{2, 4}},
		"the successor lacks records": {followers: []Follower{{3, HasSpace, false}}},
		"another lacks records":       {followers: []Follower{free, behind}},
	} {
		resign, passOver := new(Roles).Resign(orders, c.followers)
		assert.Equal(t, c.resign, resign, name)
		assert.Equal(t, c.passOver, passOver, name)
	}
}

func TestWithoutKnowledgeALeaderResignsOnce(t *testing.T) {
	var r Roles
	denied := PeerOf(&kmsg.DescribeLogDirsResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code})
	for _, want := range []bool{true, false} {
		resign, _ := r.Resign(orders, []Follower{{2, denied.Space(orders), true}})
		require.Equal(t, want, resign)
	}
}

func TestAPeerHasSpaceInTheDirectoryOfItsReplica(t *testing.T) {
	dir := func(topic string, future bool) kmsg.DescribeLogDirsResponseDir {
		return kmsg.DescribeLogDirsResponseDir{Topics: []kmsg.DescribeLogDirsResponseDirTopic{
			{Topic: topic, Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{{IsFuture: future}}}}}
	}
	resp := &kmsg.DescribeLogDirsResponse{Version: 4, Dirs: []kmsg.DescribeLogDirsResponseDir{dir("full", false), dir("full", true), dir("orders", false)}}
	extension.MarkFull(&resp.Dirs[0])
	received := &kmsg.DescribeLogDirsResponse{Version: 4}
	require.NoError(t, received.ReadFrom(resp.AppendTo(nil)))
	assert.Equal(t, HasSpace, PeerOf(received).Space(orders))
	assert.Equal(t, NoSpace, PeerOf(received).Space(topicref.TopicPartition{Topic: "full"}))
	assert.Equal(t, NoSpace, Peer{}.Space(orders))
}

func TestAFollowerLeavesTheISROnlyWhileTheLeaderMayWait(t *testing.T) {
	var r Roles
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	require.False(t, r.LeaveISR(at(0), orders, 10, 11))
	var tries []int64
	for s := range int64(60) {
		if r.LeaveISR(at(s), orders, 10, 10) {
			tries = append(tries, s)
		}
	}
	require.Equal(t, []int64{0, 2, 4}, tries)
	require.True(t, r.LeaveISR(at(60), orders, 20, 20), "it has caught up in between")
}
