package tier

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAFollowerReplacesADamagedSegmentThatTheLeaderNoLongerHas(t *testing.T) {
	damaged := segment(2, 10, 20, first)
	all := []Segment{segment(1, 0, 10, first), damaged, segment(3, 20, 30, first)}
	leader, follower := finished(all...), finished(all...)
	ofLeader, ofFollower := logOf(0, 30, 30, first), logOf(0, 8, 30, first, 10, 15, 22)
	ofFollower.Expired = 22
	both := func(s Segment, states ...State) {
		leader.record(s, states...)
		follower.record(s, states...)
	}

	follower.Judge(damaged.ID, &Fault{Since: 5})
	bound, _ := follower.Releasable(ofFollower)
	assert.EqualValues(t, 10, bound)
	require.Len(t, follower.Announcements(), 1)
	both(damaged, CopyFinished)
	assert.Empty(t, follower.Announcements())
	_, early := follower.NextRepair(ofFollower, 4)
	assert.False(t, early, "the leader goes first")

	for n := 4; n <= 5; n++ {
		next, found := follower.NextRepair(ofFollower, 5)
		require.True(t, found)
		next.ID = idOf(n)
		both(next, CopyStarted)
		assert.Empty(t, leader.Cleanup(ofLeader, 0, notOwn), "the upload must not pass for a duplicate")
		if checks := leader.Checks(ofLeader, true, 1); n == 4 {
			require.Equal(t, damaged.ID, checks[0].ID)
			leader.Judge(damaged.ID, &Fault{})
		}
		d := leader.Damage(ofLeader.History, 0)
		assert.Equal(t, []any{1, next.Start, int64(20), true}, []any{len(d), d[0].From, d[0].Until, d[0].Uploading})
		both(next, CopyFinished)
	}
	assert.Empty(t, leader.Damage(ofLeader.History, 0))
	jobs := leader.Cleanup(ofLeader, 0, notOwn)
	require.Len(t, jobs, 3)
	assert.Equal(t, []Step{CheckObjects}, jobs[0].Steps)
	assert.Equal(t, damaged.ID, jobs[2].Segment.ID)
}

func TestReplacingASegmentDoesNotMoveTheLogStartOffset(t *testing.T) {
	damaged := segment(2, 10, 20, first)
	s := finished(damaged, segment(3, 10, 20, first)) // The metadata of the first offsets is lost.
	s.record(damaged, CopyFinished, DeleteStarted, DeleteFinished)
	assert.Zero(t, s.NextStart(logOf(0, 20, 30, first), 0))
}

func TestTheScrubberChecksEachSegmentOncePerPeriodAndDownloadsThemInTurns(t *testing.T) {
	s := finished(segment(100, 0, 10, first), segment(5000, 10, 20, first), segment(77777, 20, 30, first))
	checks, downloads := map[ID]int{}, map[ID]int{}
	for now := int64(10); now <= 4000; now += 10 {
		for _, c := range s.Scrub(now-10, now, 1000, 100) {
			if checks[c.ID]++; c.Download {
				downloads[c.ID]++
			}
		}
	}
	for segment := range s.All() {
		assert.Equal(t, []int{4, 1}, []int{checks[segment.ID], downloads[segment.ID]})
	}
}

// The deletion of an upload that seemed a duplicate may be recorded after the upload has finished.
func TestADamagedSegmentIsNotReplacedAtOnceByAnEarlierDuplicate(t *testing.T) {
	damaged, l := segment(1, 0, 10, first), logOf(0, 10, 10, first)
	s := finished(damaged, segment(2, 0, 10, first))
	s.Judge(damaged.ID, &Fault{Since: 5})
	assert.Empty(t, s.Cleanup(l, 4+lateRecordMs, notOwn))
	jobs := s.Cleanup(l, 5+lateRecordMs, notOwn)
	require.Len(t, jobs, 2)
	assert.Equal(t, damaged.ID, jobs[1].Segment.ID)
}
