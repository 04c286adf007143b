package delivery

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/sharestate"
)

// fixture is a partition with a log, and a store that takes every write at once.
type fixture struct {
	*Partition
	t     *testing.T
	rules Rules
	log   []Batch
	state sharestate.State
	nowMs int64
}

// newFixture has 100 batches of ten records.
func newFixture(t *testing.T, stored ...sharestate.Range) *fixture {
	f := &fixture{t: t, rules: Rules{LockMs: 100, DeliveryLimit: 5, MaxLocks: 50, MayRenew: true}, state: sharestate.State{Ranges: stored}}
	for i := range int64(100) {
		f.log = append(f.log, Batch{First: 10 * i, Last: 10*i + 9})
	}
	f.Partition = Load(&f.state, 0, f.rules)
	return f
}

func (f *fixture) store() {
	if u, ok := f.NextWrite(); ok {
		f.state.Apply(&u)
		f.Written(true)
	}
}

// fetch expects ranges as "first-last×count". A negative limit is strict.
func (f *fixture) fetch(member string, limit int64, want string) {
	f.t.Helper()
	f.store()
	var got []string
	req := Request{member, max(limit, -limit), 20, limit < 0}
	if first, _, ok := f.NextRead(req.MaxRecords, f.rules); ok {
		from := slices.IndexFunc(f.log, func(b Batch) bool { return b.Last >= first })
		for _, r := range f.Acquire(f.nowMs, req, f.rules, first, f.log[from:]) {
			got = append(got, fmt.Sprintf("%d-%d×%d", r.First, r.Last, r.Count))
		}
	}
	require.Equal(f.t, want, strings.Join(got, " "))
}

func (f *fixture) try(member string, first, last int64, types ...int8) error {
	return f.Acknowledge(f.nowMs, member, []Acknowledgement{{first, last, types}}, f.rules)
}

func (f *fixture) ack(member string, first, last int64, types ...int8) {
	f.t.Helper()
	require.NoError(f.t, f.try(member, first, last, types...))
}

func TestAcquireModesAndTheLockLimit(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 25, "0-19×1 20-29×1")
	f.fetch("b", -3, "30-32×1")
	f.fetch("c", 1, "33-39×1")
	f.fetch("c", 500, "40-49×1")
	f.ack("c", 33, 49, Accept)
	f.fetch("c", 500, "")
	f.ack("b", 30, 32, Accept, Release, Reject)
	f.fetch("c", 500, "31-31×2")
	f.ack("a", 0, 29, Accept)
	f.store()
	assert.EqualValues(t, []int64{31, 18, 1}, []int64{f.state.Start, f.state.Finished(), f.state.Dead})
}

func TestAcknowledgementsApplyAllOrNone(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	f.fetch("b", 10, "10-19×1")
	assert.ErrorIs(t, f.try("a", 0, 10, Accept), kerr.InvalidRecordState)
	assert.ErrorIs(t, f.try("b", 10, math.MaxInt64, Accept), kerr.InvalidRequest)
	assert.Equal(t, f.Stored(), f.Version())
}

func TestAPoisonRecordIsIsolatedAndItsDeadLetterSurvivesAFailover(t *testing.T) {
	f := newFixture(t)
	f.rules.DeadLetters = true
	for _, want := range []string{"0-9×1", "0-9×2", "0-9×3", "0-4×4", "0-0×5"} {
		f.fetch("a", 10, want)
		f.ReleaseAll("a", f.rules)
	}
	assert.Empty(t, f.NextDeadLetters(9), "before the state is stored")
	f.store()
	f.Partition = Load(&f.state, 0, f.rules)
	assert.Equal(t, []DeadLetters{{Range: sharestate.Range{State: sharestate.Archiving, Count: 5}}}, f.NextDeadLetters(9))
	assert.Zero(t, f.Start())
	f.EndDeadLetters(0, 0, true)
	assert.EqualValues(t, 1, f.Start())
}

func TestALockExpiresUnlessItIsRenewed(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	f.nowMs = 60
	f.ack("a", 0, 3, Renew)
	assert.Zero(t, f.Expire(99, f.rules))
	assert.EqualValues(t, 6, f.Expire(100, f.rules))
	next, _ := f.NextExpiry()
	assert.EqualValues(t, 160, next)
	f.fetch("b", 1, "4-9×2")
	assert.ErrorIs(t, f.try("a", 4, 4, Accept), kerr.InvalidRecordState)
}

func TestNothingIsAcquiredBeforeTheStartOffsetIsStored(t *testing.T) {
	f := newFixture(t)
	f.Partition = Load(&sharestate.State{Start: sharestate.None}, 15, f.rules)
	for range 2 {
		_, _, ok := f.NextRead(1, f.rules)
		assert.False(t, ok)
		f.NextWrite()
		f.Written(false)
	}
	f.fetch("a", 1, "15-19×1")
	assert.EqualValues(t, 15, f.state.Start)
}

// KAFKA-17351.
func TestReleasedRecordsThatCompactionRemovedAreFinished(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 20, "0-19×1")
	f.ack("a", 0, 19, Release)
	f.log = []Batch{{First: 1 << 40, Last: 1 << 40}}
	f.fetch("a", 1, "1099511627776-1099511627776×1")
	assert.EqualValues(t, 1, f.Pending())
}

// KAFKA-18494.
func TestHolesInALoadedStateAreDelivered(t *testing.T) {
	f := newFixture(t, sharestate.Range{First: 5, Last: 14, State: sharestate.Acknowledged, Count: 1}, sharestate.Range{First: 18, Last: 19, Count: 2})
	f.fetch("a", 11, "0-4×1 15-17×1 18-19×3 20-29×1")
	f.ack("a", 0, 4, Accept)
	assert.EqualValues(t, 15, f.Start())
}

// KAFKA-19476.
func TestLocksBelowANewLogStartDoNotReturn(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 20, "0-19×1")
	f.ack("a", 0, 2, Release)
	f.NextWrite()
	f.SetLogStart(15)
	f.Written(false)
	f.ack("a", 10, 15, Accept)
	assert.EqualValues(t, 4, f.Expire(100, f.rules))
	f.fetch("b", 1, "16-19×2")
	assert.EqualValues(t, 16, f.state.Start)
}

func TestAbortedBatchesAreFinishedUndelivered(t *testing.T) {
	f := newFixture(t)
	f.log[0].Aborted, f.log[2].Aborted = true, true
	f.fetch("a", -1, "")
	f.fetch("a", -25, "10-19×1 30-34×1")
	f.ack("a", 10, 19, Accept)
	assert.EqualValues(t, 30, f.Start())
}

func TestATruncatedLogRestartsDelivery(t *testing.T) {
	s := &sharestate.State{Start: 10, Ranges: []sharestate.Range{{First: 15, Last: 19, State: sharestate.Acknowledged}}}
	for epochEnd, want := range map[int64]int64{5: 5, 19: 10, 20: -1, -1: -1} {
		restart, truncated := Truncated(s, 0, epochEnd)
		if assert.Equal(t, want >= 0, truncated, epochEnd); truncated {
			assert.Equal(t, want, restart)
		}
	}
}
