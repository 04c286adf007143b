package scrub

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
)

var disabled = Config{Period: week, MaxRate: 10 * mib}

func jobOf(s *Scrubber, id string) *extension.ScrubJob {
	return s.Status(extension.LogDirsQuery{Job: id}).Job
}

func TestARequestedScrubChecksItsScopeAtItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLogs(t, "/a", "/b")
		orders := f.add("/a", "orders", 2, 5, 10*mib)
		f.add("/b", "payments", 1, 10, 10*mib)
		f.counts.Found = 3
		s := f.start(t, disabled)
		one := extension.Scrub{ID: "one", Scope: extension.Scope{Topic: "orders", Partition: new(int32(1))}, Rate: mib}
		require.NoError(t, s.Scrub(one))
		require.NoError(t, s.Scrub(one), "a retry")
		time.Sleep(25 * time.Second)
		assert.InDelta(t, 25*mib, jobOf(s, "one").BytesRead, mib)
		assert.False(t, jobOf(s, "one").Done)
		time.Sleep(26 * time.Second)
		assert.Equal(t, &extension.ScrubJob{Done: true, Replicas: 1, ReplicasDone: 1, Bytes: 50 * mib, BytesRead: 50 * mib, Before: extension.Counts{Found: 3}}, jobOf(s, "one"))
		assert.Equal(t, map[int]int{1: 5}, f.segmentsByCheckCount(orders[1]))
		assert.Equal(t, map[int]int{0: 15, 1: 5}, f.segmentsByCheckCount())
		assert.Zero(t, lastScrub(s, "/a"), "a part is no complete scrub")

		require.NoError(t, s.Scrub(extension.Scrub{ID: "all"}))
		time.Sleep(11 * time.Second)
		assert.True(t, jobOf(s, "all").Done, "the directories are read at the same time")
		assert.Equal(t, map[int]int{1: 15, 2: 5}, f.segmentsByCheckCount())
		f.withLock(func() { assert.Equal(t, 2, f.checkpoints) })
		assert.Nil(t, jobOf(s, "other"))
		s.Close()
		assert.NotZero(t, lastScrub(f.start(t, disabled), ""))
	})
}

func TestARequestedScrubNamesWhatItCouldNotCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLogs(t, "/a", "/b")
		f.dirs[1].Err = errors.New("input/output error")
		for _, l := range f.add("/a", "orders", 31, 1, mib)[1:] {
			l.beforeSegment = func() error { return errors.New("too many open files") }
		}
		s := f.start(t, disabled)
		require.NoError(t, s.Scrub(extension.Scrub{ID: "j"}))
		time.Sleep(time.Minute)
		j := jobOf(s, "j")
		assert.Equal(t, []any{true, 1, 31}, []any{j.Done, j.ReplicasDone, j.Failed})
		require.Len(t, j.Failures, extension.MaxFailures)
		assert.Equal(t, []string{"log directory /b is offline", "orders-1: too many open files"}, j.Failures[:2])
		assert.Zero(t, lastScrub(s, ""))
	})
}

func TestJobsAreLimitedAndCanBeCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLogs(t, "/a")
		f.add("/a", "orders", 1, 100, mib)
		s := f.start(t, disabled)
		slow := func(id string) error { return s.Scrub(extension.Scrub{ID: id, Rate: 1000}) }
		for i := range maxRunningJobs {
			require.NoError(t, slow(fmt.Sprint(i)))
		}
		assert.EqualError(t, slow("late"), "4 scrubs are running already; wait for one to finish")
		s.Cancel("0")
		synctest.Wait()
		assert.Equal(t, []string{"the scrub was cancelled on request"}, jobOf(s, "0").Failures)
		require.NoError(t, slow("late"))

		time.Sleep(abandonedAfter)
		assert.False(t, jobOf(s, "1").Done)
		require.NoError(t, slow("later"))
		assert.False(t, jobOf(s, "1").Done, "its client still asks")
		assert.True(t, jobOf(s, "2").Done)

		s.Cancel("3")
		for i := range 2 * maxKeptJobs {
			synctest.Wait()
			require.NoError(t, s.Scrub(extension.Scrub{ID: fmt.Sprint("none", i), Scope: extension.Scope{Topic: "none"}}))
		}
		assert.Nil(t, jobOf(s, "0"))
		s.Close()
		assert.Equal(t, []string{"the scrub was cancelled because the broker is shutting down"}, jobOf(s, "1").Failures)
		assert.Error(t, slow("closed"))
		assert.Zero(t, lastScrub(s, ""))
	})
}

func TestTheStatusListsALimitedNumberOfRanges(t *testing.T) {
	f := newLogs(t, "/a")
	for _, l := range f.add("/a", "orders", extension.MaxRanges+5, 1, mib) {
		l.damage = []commitlog.Damage{{From: 5, To: 9, File: "f", Cause: "c", Since: time.UnixMilli(7), NoCopy: true}}
	}
	f.add("/a", "unconfirmed", 1, 1, mib)[0].damage = []commitlog.Damage{}
	s := f.start(t, disabled)
	all := s.Status(extension.LogDirsQuery{})
	assert.Equal(t, 1, all.Suspect)
	assert.Len(t, all.Ranges, extension.MaxRanges)
	assert.Equal(t, extension.MaxRanges+5, all.Unrepaired)
	last := s.Status(extension.LogDirsQuery{Scope: extension.Scope{Topic: "orders", Partition: new(int32(1004))}})
	assert.Equal(t, []extension.DamagedRange{{Topic: "orders", Partition: 1004, From: 5, To: 9, File: "f", Cause: "c", Since: 7, NoCopy: true}}, last.Ranges)
}

func TestSkippingADamagedRangeThatMayBeRepairedNeedsForce(t *testing.T) {
	f := newLogs(t, "/a")
	l := f.add("/a", "orders", 1, 1, mib)[0]
	l.damage = []commitlog.Damage{{From: 5, To: 9, NoCopy: true}, {From: 20, To: 30}}
	s := f.start(t, disabled)
	assert.EqualError(t, s.Skip(extension.Skip{Topic: "orders", From: 20, To: 30}), "offsets 20-29 of orders-0 may still be repaired from another replica")
	assert.EqualError(t, s.Skip(extension.Skip{Topic: "orders", From: 5, To: 8}), "offsets 5-7 of orders-0 are not a damaged range on this broker")
	assert.EqualError(t, s.Skip(extension.Skip{Topic: "other", From: 5, To: 9}), "this broker has no replica of other-0")
	assert.NoError(t, s.Skip(extension.Skip{Topic: "orders", From: 5, To: 9}))
	assert.NoError(t, s.Skip(extension.Skip{Topic: "orders", From: 20, To: 30, Force: true}))
	assert.Equal(t, [][2]int64{{5, 9}, {20, 30}}, l.skipped)
}
