package scrub

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	mib  = 1 << 20
	day  = 24 * time.Hour
	week = 7 * day
)

var defaults = Config{Enabled: true, Period: week, MaxRate: 16 * mib}

// fakeLogs records what is read, and when. The tests run on synctest's clock.
type fakeLogs struct {
	fs    vfs.FS
	lines *test.Hook

	mu          sync.Mutex
	dirs        []commitlog.DirInfo
	logs        []*fakeLog
	listed      int // calls of All
	checkpoints int
	counts      commitlog.DamageCounts
	stall       chan struct{} // if set, the scrub of checkpoint files blocks on it
}

// fakeLog is a Log in which each segment holds exactly one offset.
type fakeLog struct {
	owner       *fakeLogs
	tp          topicref.TopicPartition
	dir         string
	segmentSize int64

	segments      int
	checked       map[int64][]time.Time // when each segment was checked
	beforeSegment func() error          // runs before each segment, without the lock
	damage        []commitlog.Damage
	skipped       [][2]int64
}

func newLogs(t *testing.T, dirs ...string) *fakeLogs {
	f := &fakeLogs{fs: vfstest.NewCrashFS()}
	for _, dir := range dirs {
		require.NoError(t, f.fs.MkdirAll(dir, 0o755))
		f.dirs = append(f.dirs, commitlog.DirInfo{Path: dir})
	}
	return f
}

func (f *fakeLogs) withLock(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *fakeLogs) add(dir, topic string, partitions, segments int, segmentSize int64) (added []*fakeLog) {
	for i := range int32(partitions) {
		added = append(added, &fakeLog{owner: f, tp: topicref.TopicPartition{Topic: topic, Partition: i}, dir: dir,
			segments: segments, segmentSize: segmentSize, checked: map[int64][]time.Time{}})
	}
	f.withLock(func() { f.logs = append(f.logs, added...) })
	return added
}

func (f *fakeLogs) start(t *testing.T, c Config) *Scrubber {
	logger, lines := test.NewNullLogger()
	f.lines = lines
	s := New(f, f.fs, c, logrus.NewEntry(logger))
	s.Start()
	t.Cleanup(s.Close)
	return s
}

// segmentsByCheckCount returns a histogram: for each n, how many segments were checked n times.
func (f *fakeLogs) segmentsByCheckCount(logs ...*fakeLog) map[int]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if logs == nil {
		logs = f.logs
	}
	times := map[int]int{}
	for _, l := range logs {
		for i := range int64(l.segments) {
			times[len(l.checked[i])]++
		}
	}
	return times
}

func (f *fakeLogs) logged() (text string) {
	for _, e := range f.lines.AllEntries() {
		text += fmt.Sprintln(e.Message, e.Data)
	}
	return text
}

func (f *fakeLogs) Dirs() (dirs []commitlog.DirInfo) {
	f.withLock(func() { dirs = slices.Clone(f.dirs) })
	return dirs
}

func (f *fakeLogs) matching(match func(*fakeLog) bool) (logs []Log) {
	f.withLock(func() {
		for _, l := range f.logs {
			if match(l) {
				logs = append(logs, l)
			}
		}
	})
	return logs
}

func (f *fakeLogs) All() []Log {
	f.withLock(func() { f.listed++ })
	return f.matching(func(*fakeLog) bool { return true })
}

func (f *fakeLogs) ToRepair() []Log {
	return f.matching(func(l *fakeLog) bool { return l.damage != nil })
}

func (f *fakeLogs) Get(tp topicref.TopicPartition) Log {
	if found := f.matching(func(l *fakeLog) bool { return l.tp == tp }); found != nil {
		return found[0]
	}
	return nil
}

func (f *fakeLogs) DamageCounts() (n commitlog.DamageCounts) {
	f.withLock(func() { n = f.counts })
	return n
}

func (f *fakeLogs) ScrubCheckpoints() error {
	if f.stall != nil {
		<-f.stall
	}
	f.withLock(func() { f.checkpoints++ })
	return nil
}

func (l *fakeLog) TP() topicref.TopicPartition { return l.tp }
func (l *fakeLog) ParentDir() string           { return l.dir }
func (l *fakeLog) Size() int64                 { return l.EndOffset() * l.segmentSize }
func (l *fakeLog) EndOffset() int64            { return int64(l.Segments()) }
func (l *fakeLog) Damage() []commitlog.Damage  { return l.damage }

func (l *fakeLog) Segments() (n int) {
	l.owner.withLock(func() { n = l.segments })
	return n
}

func (l *fakeLog) SkipDamage(from, to int64) error {
	l.skipped = append(l.skipped, [2]int64{from, to})
	return nil
}

func (l *fakeLog) Scrub(from int64, _ func(string) (commitlog.ScrubFile, error), pace func(int) error) (int64, bool, error) {
	if l.beforeSegment != nil {
		if err := l.beforeSegment(); err != nil {
			return from, false, err
		}
	}
	for left := l.segmentSize; left > 0; left -= mib {
		if err := pace(int(min(left, mib))); err != nil {
			return from, false, err
		}
	}
	l.owner.withLock(func() { l.checked[from] = append(l.checked[from], time.Now()) })
	return from + 1, from+1 >= l.EndOffset(), nil
}
