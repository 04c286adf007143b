package delivery

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/sharestate"
)

func TestNothingIsAcquiredBeforeTheStartOffsetIsStored(t *testing.T) {
	f := newFixture(t)
	f.state.Start = sharestate.None
	f.Partition = Load(&f.state, 15, f.rules)
	for range 2 {
		_, _, ok := f.NextRead(1, f.rules)
		assert.False(t, ok)
		f.startWrite()
		f.acquireFromWholeLog("a", 1, "")
		f.Written(false)
	}
	f.store()
	assert.EqualValues(t, 15, f.state.Start)
	f.fetch("a", 1, "15-19×1")
}

// A new leader would not know of the release, so the delivery count could fall.
func TestAReleasedRecordIsNotDeliveredBeforeItsStateIsStored(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	f.ack("a", 0, 9, Release)
	f.fetch("b", 10, "10-19×1")
	update := f.startWrite()
	f.fetch("b", 10, "20-29×1")
	f.acquireFromWholeLog("b", 10, "30-39×1")
	f.finishWrite(update)
	f.fetch("b", 10, "0-9×2")
}

func TestAWriteConfirmsOnlyTheChangesBeforeIt(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	f.ack("a", 0, 4, Release)
	confirmed := f.Version()
	update := f.startWrite()
	f.ack("a", 5, 9, Release)
	_, due := f.NextWrite()
	assert.False(t, due, "a write is in flight")

	f.finishWrite(update)
	assert.Equal(t, confirmed, f.Stored())
	assert.Greater(t, f.Version(), f.Stored())
	f.fetch("b", 5, "0-4×2")
	assert.Equal(t, []sharestate.Range{released(5, 9, 1)}, f.startWrite().Ranges)
}

func TestAFailedWriteConfirmsNothingAndIsRepeated(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	f.ack("a", 3, 4, Accept)
	f.startWrite()
	f.Written(false)
	assert.Zero(t, f.Stored())
	f.fetch("b", 10, "")
	f.acquireFromWholeLog("b", 10, "")

	f.ack("a", 7, 7, Release)
	update := f.startWrite()
	assert.Equal(t, []sharestate.Range{accepted(3, 4), released(7, 7, 1)}, update.Ranges)
	f.finishWrite(update)
	assert.Equal(t, f.Version(), f.Stored())
	f.fetch("b", 1, "7-7×2")
}

func TestAnAcquisitionIsNotStored(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	f.ack("a", 0, 9, Renew)
	_, due := f.NextWrite()
	assert.False(t, due)
}

func TestVerifyCausesAWriteWithoutAChange(t *testing.T) {
	f := newFixture(t)
	f.Verify()
	assert.Equal(t, sharestate.State{}, f.startWrite())
}

func TestANewLeaderWritesAtOnceOnlyWhatTheStateLacks(t *testing.T) {
	for name, c := range map[string]struct {
		state sharestate.State
		want  bool
	}{
		"a start offset":              {state: sharestate.State{Start: sharestate.None, LogEpoch: sharestate.None}, want: true},
		"the epoch of its offset":     {state: sharestate.State{Start: 1, LogEpoch: sharestate.None}, want: true},
		"nothing":                     {state: sharestate.State{Start: 9, LogEpoch: 2}},
		"no record precedes offset 0": {state: sharestate.State{Start: 0, LogEpoch: sharestate.None}},
	} {
		_, due := Load(&c.state, 0, Rules{}).NextWrite()
		assert.Equal(t, c.want, due, name)
	}
}

func TestANewLeaderPassesTheFinishedRecordsAtTheStartOffset(t *testing.T) {
	f := newFixture(t, accepted(0, 4), released(5, 5, 1), accepted(7, 9))
	assert.Equal(t, "start 5: 5-6 available, 7-9 acknowledged", f.describe())
	_, hasLocks := f.NextExpiry()
	assert.False(t, hasLocks)
}

// KAFKA-18494.
func TestHolesInALoadedStateAreDelivered(t *testing.T) {
	f := newFixture(t, accepted(5, 14), released(18, 19, 2))
	f.fetch("a", 11, "0-4×1 15-17×1 18-19×3 20-29×1")
	f.ack("a", 0, 4, Accept)
	assert.EqualValues(t, 15, f.Start())
}

func TestTheStateHasTheHighestEpochThatWasRead(t *testing.T) {
	f := newFixture(t)
	f.state.LogEpoch = 2
	f.failOver()
	f.log = []Batch{{First: 0, Last: 9, Epoch: 1}, {First: 10, Last: 19, Epoch: 3}, {First: 20, Last: 29, Epoch: 4}}
	f.fetch("a", 10, "0-9×1")
	f.ack("a", 0, 9, Accept)
	update := f.startWrite()
	assert.EqualValues(t, 2, update.LogEpoch)
	f.finishWrite(update)
	f.fetch("a", 20, "10-29×1")
	f.ack("a", 10, 29, Accept)
	assert.EqualValues(t, 4, f.startWrite().LogEpoch)
}

func TestATruncatedLogRestartsDelivery(t *testing.T) {
	// The state starts at 10, and ends at 20.
	for name, c := range map[string]struct {
		logEpoch           int32
		logStart, epochEnd int64
		wantTruncated      bool
		wantRestart        int64
	}{
		"below the start offset":       {epochEnd: 5, wantTruncated: true, wantRestart: 5},
		"to an empty log":              {epochEnd: 0, wantTruncated: true, wantRestart: 0},
		"by the last offset":           {epochEnd: 19, wantTruncated: true, wantRestart: 10},
		"below the log start offset":   {logStart: 8, epochEnd: 5, wantTruncated: true, wantRestart: 8},
		"the log has all offsets":      {epochEnd: 20},
		"all offsets are deleted":      {logStart: 20, epochEnd: 5},
		"the epoch's end is unknown":   {epochEnd: -1},
		"the state's epoch is unknown": {logEpoch: sharestate.None, epochEnd: 5},
	} {
		state := &sharestate.State{Start: 10, LogEpoch: c.logEpoch, Ranges: []sharestate.Range{accepted(15, 19)}}
		restart, truncated := Truncated(state, c.logStart, c.epochEnd)
		assert.Equal(t, c.wantTruncated, truncated, name)
		if c.wantTruncated {
			assert.Equal(t, c.wantRestart, restart, name)
		}
	}
}

// twoEpochs is a log with epoch 1 from offset 10 on, and epoch 3 from offset 20 on.
type twoEpochs struct{ start int64 }

func (l twoEpochs) StartOffset() int64 { return l.start }

func (twoEpochs) HighWatermark() int64 { return 30 }

func (twoEpochs) EpochAt(offset int64) (int32, bool) {
	switch {
	case offset >= 20:
		return 3, true
	case offset >= 10:
		return 1, true
	}
	return 0, false
}

func TestTheEpochOfAStateIsThatOfItsLastOffset(t *testing.T) {
	for name, c := range map[string]struct {
		end, logStart     int64
		leaderEpoch, want int32
	}{
		"the last offset of an epoch":     {end: 20, leaderEpoch: 3, want: 1},
		"the first offset of an epoch":    {end: 21, leaderEpoch: 3, want: 3},
		"at the high watermark":           {end: 30, leaderEpoch: 3, want: 3},
		"deleted":                         {end: 5, logStart: 10, leaderEpoch: 3, want: 1},
		"beyond the high watermark":       {end: 31, leaderEpoch: 3, want: sharestate.None},
		"before the first known epoch":    {end: 5, leaderEpoch: 3, want: sharestate.None},
		"written by a later leader epoch": {end: 21, leaderEpoch: 2, want: sharestate.None},
	} {
		assert.Equal(t, c.want, EpochBefore(c.end, twoEpochs{start: c.logStart}, c.leaderEpoch), name)
	}
}

func TestAnUpdateGetsTheEpochOfOffsetsThatWereNeverRead(t *testing.T) {
	update := sharestate.State{Start: 15, Ranges: []sharestate.Range{accepted(20, 24)}, LogEpoch: 1, LeaderEpoch: 3}
	CoverEnd(&update, twoEpochs{})
	assert.EqualValues(t, 3, update.LogEpoch)

	update = sharestate.State{Start: 15, LogEpoch: 2, LeaderEpoch: 3}
	CoverEnd(&update, twoEpochs{})
	assert.EqualValues(t, 2, update.LogEpoch, "the epoch never falls")
}

func waitsForLetter(first, last int64, count int16) sharestate.Range {
	return sharestate.Range{First: first, Last: last, State: sharestate.Archiving, Count: count}
}

func TestADeadLetterIsWrittenAfterItsStateIsStoredAndSurvivesAFailover(t *testing.T) {
	f := newFixture(t, released(0, 0, 4))
	f.rules.DeadLetters = true
	f.fetch("a", 1, "0-0×5")
	f.fetch("a", 1, "1-9×1")
	f.ack("a", 0, 1, Release, Reject)
	assert.Empty(t, f.NextDeadLetters(9), "before the state is stored")

	f.store()
	want := []DeadLetters{{Range: waitsForLetter(0, 0, 5)}, {Range: waitsForLetter(1, 1, 1), Rejected: true}}
	assert.Equal(t, want, f.NextDeadLetters(9))
	f.failOver()
	assert.Equal(t, want, f.NextDeadLetters(9))
	assert.Zero(t, f.Start())
	f.EndDeadLetters(0, 0, true)
	assert.Equal(t, "start 1: 1-1 archiving", f.describe())
}

func TestDeadLettersComeInOrderUpToALimit(t *testing.T) {
	f := newFixture(t, waitsForLetter(0, 2, 5), released(3, 4, 1), waitsForLetter(5, 9, 5))
	assert.Equal(t, []DeadLetters{{Range: waitsForLetter(0, 2, 5)}}, f.NextDeadLetters(3))
	assert.Equal(t, []DeadLetters{{Range: waitsForLetter(0, 2, 5)}, {Range: waitsForLetter(5, 5, 5)}}, f.NextDeadLetters(4))
}

func TestOnlyRefusedDeadLettersCountAsUnsent(t *testing.T) {
	f := newFixture(t, waitsForLetter(0, 9, 5))
	f.EndDeadLetters(0, 2, true)
	f.EndDeadLetters(3, 6, false)
	f.store()
	assert.EqualValues(t, 4, f.state.Unsent)
	assert.EqualValues(t, 7, f.state.Start)
}

func TestTheStatusNamesTheMemberThatHoldsTheStartOffset(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	f.fetch("b", 10, "10-19×1")
	f.ack("b", 10, 12, Accept)
	records, holder := f.InFlight()
	assert.EqualValues(t, 17, records)
	assert.Equal(t, "a", holder)
	assert.True(t, f.Holds("a"))

	f.ack("a", 0, 9, Release)
	records, holder = f.InFlight()
	assert.EqualValues(t, 7, records)
	assert.Empty(t, holder)
	assert.False(t, f.Holds("a"))
	assert.True(t, f.Holds("b"))
}
