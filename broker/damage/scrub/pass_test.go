package scrub

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/purecore"
	"barnabas/internal/protocol/extension"
)

func TestTheScheduleIsACore(t *testing.T) { purecore.Check(t, ".", "schedule.go") }

func lastScrub(s *Scrubber, dir string) int64 {
	ms, _ := s.Status(extension.LogDirsQuery{}).LastScrub(dir)
	return ms
}

func TestAPassIsSpreadOverEachPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLogs(t, "/a", "/b")
		f.add("/a", "orders", 10, 20, 8*mib)
		f.add("/b", "payments", 4, 50, 8*mib)
		s := f.start(t, defaults)
		time.Sleep(9 * time.Minute)
		assert.Zero(t, s.BytesRead(), "a broker that has just started is left alone")
		for d := 1; d <= 6; d++ {
			time.Sleep(day)
			assert.InDelta(t, 400*float64(d)/6.3, f.segmentsByCheckCount()[1], 4, "day %d", d)
			assert.Zero(t, lastScrub(s, ""))
		}
		time.Sleep(day - 9*time.Minute)
		assert.Equal(t, map[int]int{1: 400}, f.segmentsByCheckCount())
		first := lastScrub(s, "")
		assert.InDelta(t, 0.7, time.Since(time.UnixMilli(first)).Hours()/24, 0.1)

		time.Sleep(week)
		assert.Equal(t, map[int]int{2: 400}, f.segmentsByCheckCount())
		assert.InDelta(t, week.Milliseconds(), lastScrub(s, "")-first, float64(time.Hour.Milliseconds()))
		f.withLock(func() { assert.GreaterOrEqual(t, f.checkpoints, 2) })
	})
}

func TestTheMaximumRateHoldsWhenThePeriodIsTooShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLogs(t, "/a")
		f.add("/a", "orders", 3, 10, 10*mib)
		s := f.start(t, Config{true, time.Minute, 2 * mib})
		for second := int64(1); second <= 140; second++ {
			time.Sleep(time.Second)
			require.LessOrEqual(t, s.BytesRead(), (2*second+1)*mib)
		}
		assert.Zero(t, lastScrub(s, ""))
		time.Sleep(12 * time.Second)
		assert.NotZero(t, lastScrub(s, ""), "300 MiB take 150 s")
	})
}

func TestAPassResumesAfterARestartAndMakesUpForTheDowntime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLogs(t, "/a")
		f.add("/a", "orders", 2, 50, 8*mib)
		s := f.start(t, defaults)
		time.Sleep(2 * day)
		s.Close()
		require.InDelta(t, 32, f.segmentsByCheckCount()[1], 2, "in the middle of the first log")
		time.Sleep(3 * day)
		s = f.start(t, defaults)
		time.Sleep(2 * day)
		assert.Equal(t, map[int]int{1: 100}, f.segmentsByCheckCount())
		completed := lastScrub(s, "")
		require.NotZero(t, completed)
		s.Close()
		assert.Equal(t, completed, lastScrub(f.start(t, defaults), ""))
	})
}

func TestADamagedProgressFileStartsANewPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLogs(t, "/a")
		l := f.add("/a", "orders", 1, 10, mib)[0]
		s := f.start(t, defaults)
		time.Sleep(3 * day)
		s.Close()
		file, err := f.fs.OpenFile("/a/.scrub", os.O_RDWR, 0)
		require.NoError(t, err)
		_, err = file.WriteAt([]byte("7"), 25)
		require.NoError(t, errors.Join(err, file.Close()))
		s = f.start(t, defaults)
		assert.Contains(t, f.logged(), "Ignoring the scrubber's progress in /a/.scrub; a new pass will start map[error:checksum mismatch]")
		time.Sleep(week)
		f.withLock(func() { assert.Len(t, l.checked[0], 2) })
		assert.NotZero(t, lastScrub(s, ""))
	})
}

func TestProgressFileMatchesTheDocumentedExample(t *testing.T) {
	page, err := os.ReadFile("../../../internal/storage/commitlog/FORMAT.md")
	require.NoError(t, err)
	p := progress{1798300000000, 1798240000000, 0, &cursor{"orders", 3, 1200, 5000, 1052672, 9474048, 0}}
	data := encodeProgress(p)
	assert.True(t, strings.Contains(string(page), string(data)), "FORMAT.md lacks\n%s", data)
	got, err := decodeProgress(data)
	require.NoError(t, err)
	assert.Equal(t, p, got)
	for i := range data {
		_, err := decodeProgress(data[:i])
		require.Error(t, err, "%d bytes", i)
		for bit := range 8 {
			flipped := slices.Clone(data)
			flipped[i] ^= 1 << bit
			_, err := decodeProgress(flipped)
			require.Error(t, err, "byte %d", i)
		}
	}
	newer := []byte(`{"version":2}`)
	_, err = decodeProgress(slices.Concat(newer, []byte("\n"), checksum(newer)))
	assert.EqualError(t, err, "unknown version 2")
}

func TestAPassRestartsIfItsStartTimeIsInTheFuture(t *testing.T) {
	now := time.UnixMilli(1798300000000)
	p := progress{}.begin(now)
	assert.False(t, p.due(defaults, now.Add(2*week)), "an overdue pass is finished first")
	assert.True(t, p.due(defaults, now.Add(-time.Hour)))
}

func TestALogThatOutgrowsTheRateDoesNotHoldUpThePass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLogs(t, "/a")
		busy, quiet := f.add("/a", "busy", 1, 5, mib)[0], f.add("/a", "quiet", 1, 5, mib)
		busy.beforeSegment = func() error {
			f.withLock(func() { busy.segments += 2 })
			return nil
		}
		s := f.start(t, defaults)
		time.Sleep(week)
		assert.Equal(t, map[int]int{1: 5}, f.segmentsByCheckCount(quiet...))
		assert.NotZero(t, lastScrub(s, ""))
	})
}

func TestAPassThatCouldNotCheckALogIsNotComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLogs(t, "/a", "/b")
		logs, deleted := f.add("/a", "orders", 3, 2, mib), f.add("/b", "old", 1, 2, mib)[0]
		logs[1].beforeSegment = func() error { return errors.New("too many open files") }
		deleted.beforeSegment = func() error {
			f.withLock(func() { f.logs = f.logs[:3] })
			return errors.New("the log is closed")
		}
		s := f.start(t, defaults)
		time.Sleep(week)
		assert.Equal(t, map[int]int{1: 4}, f.segmentsByCheckCount(logs[0], logs[2]))
		assert.Zero(t, lastScrub(s, "/a"))
		assert.Equal(t, 1, s.Status(extension.LogDirsQuery{}).Dirs[0].Unchecked)
		assert.Contains(t, f.logged(), "Could not scrub partition orders-1 in log directory /a")
		assert.NotZero(t, lastScrub(s, "/b"), "a deleted log needs no check")
	})
}

func TestAStalledDirectoryDelaysNeitherOthersNorTheShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLogs(t, "/a", "/b")
		f.stall = make(chan struct{})
		f.add("/a", "stalled", 1, 2, mib)[0].beforeSegment = func() error {
			<-f.stall
			return nil
		}
		others := f.add("/b", "orders", 2, 5, mib)
		s := f.start(t, defaults)
		time.Sleep(2 * week)
		require.NoError(t, s.Scrub(extension.Scrub{ID: "j"}))
		time.Sleep(time.Minute)
		assert.Equal(t, map[int]int{3: 10}, f.segmentsByCheckCount(others...))
		assert.False(t, jobOf(s, "j").Done)

		began := time.Now()
		s.Close()
		assert.Equal(t, closeWait, time.Since(began))
		close(f.stall)
		synctest.Wait()
		_, err := f.fs.Stat("/a/.scrub")
		assert.ErrorIs(t, err, os.ErrNotExist, "nothing is written after Close")
	})
}

func TestAnOfflineDirectoryIsLeftAloneUntilItIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLogs(t, "/a")
		f.add("/a", "orders", 1, 4, mib)
		f.dirs[0].Err = errors.New("no space left")
		s := f.start(t, defaults)
		time.Sleep(week)
		assert.Zero(t, s.BytesRead())
		assert.Empty(t, s.Status(extension.LogDirsQuery{}).Dirs)
		f.withLock(func() { f.dirs[0].Err = nil })
		time.Sleep(week - time.Hour)
		assert.Equal(t, map[int]int{1: 4}, f.segmentsByCheckCount())
	})
}

func TestConfigsApplyWhileASegmentIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLogs(t, "/a")
		f.add("/a", "orders", 1, 2, 1000*mib)
		s := f.start(t, defaults)
		time.Sleep(11 * time.Minute)
		s.Configure(Config{false, week, 16 * mib})
		synctest.Wait()
		read := s.BytesRead()
		assert.InDelta(t, 60*mib, read, 2*mib, "a minute at the lowest rate")
		time.Sleep(2 * week)
		assert.Equal(t, read, s.BytesRead())

		s.Configure(Config{true, time.Hour, 100 * mib})
		time.Sleep(21 * time.Second)
		assert.Equal(t, map[int]int{1: 2}, f.segmentsByCheckCount())
	})
}

func TestEmptyLogsCostOneWakeupInTenMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLogs(t, "/a")
		f.add("/a", "empty", 30_000, 1, 0)
		f.start(t, defaults)
		time.Sleep(time.Hour + time.Minute)
		f.withLock(func() { assert.Equal(t, 6, f.listed) })
		assert.InDelta(t, 30_000/(6.3*24), f.segmentsByCheckCount()[1], 2)
	})
}
