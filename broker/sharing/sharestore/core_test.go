package sharestore

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/record"
)

// fixture is a core with a log. A failed append still reaches the log.
type fixture struct {
	*Core
	log          []record.Entry
	start, nowMs int64
	failure      error
}

func newFixture() *fixture {
	return &fixture{Core: NewCore(Config{UpdatesPerSnapshot: 7, PruneRecords: 50, LeaderEpoch: func(sharestate.Key) int32 { return 1 }})}
}

func (f *fixture) do(group string, action sharestate.Action, s sharestate.State) (result sharestate.Result) {
	f.Do(f.nowMs, &sharestate.Operation{Action: action, Key: sharestate.Key{Group: group}, State: s}, func(r sharestate.Result) { result = r })
	for {
		out, below := f.Take()
		f.start = max(f.start, below)
		for _, reply := range out.Answers {
			reply()
		}
		if len(out.Appends) == 0 {
			return result
		}
		for _, a := range out.Appends {
			b := record.NewBuilder(record.BuilderOptions{})
			b.Append(0, a.Records[0].Key, a.Records[0].Value)
			batch, _ := b.Build()
			batch.SetBaseOffset(int64(len(f.log)))
			f.log = append(f.log, record.Entry(batch))
			a.Ended(f.nowMs, batch.BaseOffset(), f.failure)
		}
	}
}

func (f *fixture) reload() {
	l := NewLoader(record.Limits{})
	for _, e := range f.log[f.start:] {
		l.Add(e)
	}
	f.Core = NewCore(f.cfg)
	l.Load(f.Core, 0)
}

func (f *fixture) read(group string) *sharestate.State {
	return f.do(group, sharestate.Read, sharestate.State{}).State
}

// KAFKA-19695.
func TestPruningBoundsTheLogAndKeepsIdleKeys(t *testing.T) {
	f := newFixture()
	for _, group := range []string{"idle", "busy", "deleted"} {
		f.do(group, sharestate.Create, sharestate.State{})
		f.do(group, sharestate.Write, sharestate.State{Start: 3})
	}
	f.do("deleted", sharestate.Delete, sharestate.State{})
	for start := int64(4); start < 500; start++ {
		require.NoError(t, f.do("busy", sharestate.Write, sharestate.State{Start: start}).Err)
		f.reload()
		require.Less(t, len(f.log[f.start:]), 60)
		require.Equal(t, start, f.read("busy").Start)
		require.EqualValues(t, 3, f.read("idle").Start)
		require.Nil(t, f.read("deleted"))
	}
}

func TestAFailedAppendIsOverwritten(t *testing.T) {
	f := newFixture()
	f.do("g", sharestate.Create, sharestate.State{})
	f.failure = kerr.RequestTimedOut
	require.Error(t, f.do("g", sharestate.Delete, sharestate.State{}).Err)
	f.failure = nil
	require.NoError(t, f.do("g", sharestate.Write, sharestate.State{Start: 5}).Err)
	f.reload()
	assert.EqualValues(t, 5, f.read("g").Start)
}

func TestAResetAfterATruncationKeepsTheEpochs(t *testing.T) {
	f := newFixture()
	f.do("g", sharestate.Create, sharestate.State{Start: 9})
	f.do("g", sharestate.Claim, sharestate.State{LeaderEpoch: 5})
	assert.ErrorIs(t, f.do("g", sharestate.Reset, sharestate.State{StateEpoch: 1, LeaderEpoch: 4}).Err, kerr.FencedLeaderEpoch)
	require.NoError(t, f.do("g", sharestate.Reset, sharestate.State{StateEpoch: 1, Start: 7, LeaderEpoch: 5, LogEpoch: 2}).Err)
	assert.EqualValues(t, 2, f.read("g").LogEpoch)
	assert.ErrorIs(t, f.do("g", sharestate.Claim, sharestate.State{LeaderEpoch: 4}).Err, kerr.FencedLeaderEpoch)
}

func TestStaleOperationsAreFenced(t *testing.T) {
	type state = sharestate.State
	f := newFixture()
	for i, step := range []struct {
		action sharestate.Action
		arg    state
		want   error
	}{
		{sharestate.Claim, state{}, kerr.GroupIDNotFound},
		{sharestate.Create, state{}, nil},
		{sharestate.Claim, state{LeaderEpoch: 2}, nil},
		{sharestate.Claim, state{LeaderEpoch: 1}, kerr.FencedLeaderEpoch},
		{sharestate.Write, state{LeaderEpoch: 1}, kerr.FencedLeaderEpoch},
		{sharestate.Reset, state{StateEpoch: 1, Start: 4}, nil},
		{sharestate.Reset, state{StateEpoch: 1, Start: 4}, nil},
		{sharestate.Write, state{LeaderEpoch: 2, Start: 99}, kerr.FencedStateEpoch},
		{sharestate.Write, state{LeaderEpoch: 2, StateEpoch: 1, Start: 6}, nil},
		{sharestate.Reset, state{StateEpoch: 1, Start: 4}, kerr.FencedStateEpoch},
		{sharestate.Create, state{Start: sharestate.None}, nil},
		{sharestate.Delete, state{CreateMs: 9}, kerr.FencedStateEpoch},
	} {
		require.Equal(t, step.want, f.do("g", step.action, step.arg).Err, "step %d", i)
	}
	f.reload() // as after recover, when the metadata has a lower leader epoch
	assert.Error(t, f.do("g", sharestate.Claim, state{LeaderEpoch: 0}).Err)
	assert.EqualValues(t, 6, f.do("g", sharestate.Claim, state{LeaderEpoch: 1}).State.Start)
}

func TestLossesAreDatedAndOutlastAllButAnOperatorsReset(t *testing.T) {
	type state = sharestate.State
	f := newFixture()
	f.do("g", sharestate.Create, state{})
	for nowMs, update := range []state{{}, {Losses: sharestate.Losses{Expired: 9}}, {Unsent: 1}, {Unsent: 1, Losses: sharestate.Losses{Expired: 9}}} {
		f.nowMs = int64(nowMs)
		require.NoError(t, f.do("g", sharestate.Write, update).Err)
	}
	f.reload()
	want := sharestate.Losses{Expired: 9, ExpiredMs: 1, DroppedMs: 2}
	assert.Equal(t, want, f.read("g").Losses)
	require.NoError(t, f.do("g", sharestate.Reset, state{StateEpoch: 1, LeaderEpoch: 5}).Err)
	assert.Equal(t, want, f.read("g").Losses, "after a truncation")
	require.NoError(t, f.do("g", sharestate.Reset, state{StateEpoch: 2}).Err)
	assert.Zero(t, f.read("g").Losses)
}

func TestOnlyLostRecordsThatWereSentAgainCountAsRedriven(t *testing.T) {
	type state = sharestate.State
	f := newFixture()
	f.do("g", sharestate.Create, state{})
	redrive := func(first, last, sent int64) int64 {
		forget := state{Exhausted: sharestate.Spans{{First: first, Last: last}}, Redriven: sharestate.Redriven{Records: sent}}
		require.NoError(t, f.do("g", sharestate.Forget, forget).Err)
		f.reload()
		return f.read("g").Redriven.Records
	}
	spans := sharestate.Spans{{First: 0, Last: 3}, {First: 10, Last: 19, Mixed: true}, {First: 30, Last: 31}}
	require.NoError(t, f.do("g", sharestate.Write, state{Start: 40, Losses: sharestate.Losses{Dropped: 9}, Exhausted: spans}).Err)
	assert.EqualValues(t, 3, redrive(0, 3, 3), "one was skipped")
	assert.EqualValues(t, 3, redrive(0, 3, 3), "a repeated request")
	assert.EqualValues(t, 3, redrive(10, 19, 10), "some of these were accepted")
	require.NoError(t, f.do("g", sharestate.Reset, state{StateEpoch: 1, Start: 35, LeaderEpoch: 1}).Err)
	assert.EqualValues(t, 3, f.read("g").Redriven.Records, "after a truncation")

	require.NoError(t, f.do("g", sharestate.Reset, state{StateEpoch: 2, Start: 35}).Err)
	later := state{StateEpoch: 2, Start: 50, Losses: sharestate.Losses{Dropped: 5}, Exhausted: sharestate.Spans{{First: 40, Last: 40}}}
	require.NoError(t, f.do("g", sharestate.Write, later).Err)
	assert.Zero(t, redrive(30, 31, 2), "they died before the reset")
	assert.EqualValues(t, 1, redrive(40, 40, 1))
}

func TestAResetStoresOnlyAnEpochThatItsSenderKnows(t *testing.T) {
	type state = sharestate.State
	f := newFixture()
	f.do("g", sharestate.Reset, state{StateEpoch: 1, Start: 9}) // without epochs
	assert.EqualValues(t, sharestate.None, f.read("g").LogEpoch)
	f.do("g", sharestate.Reset, state{StateEpoch: 2, Start: 9, LeaderEpoch: sharestate.None, Losses: sharestate.Losses{Floor: 12}})
	f.reload()
	assert.EqualValues(t, 0, f.read("g").LogEpoch)
	assert.EqualValues(t, 12, f.read("g").Floor)
}
