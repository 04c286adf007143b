package delivery

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/sharestate"
)

func TestDeletedRecordsAreCountedOnceAndSurviveAFailover(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 20, "0-19×1")
	f.ack("a", 0, 4, Release)
	f.ack("a", 5, 16, Accept)
	assert.EqualValues(t, 5+80, f.Expired(100), "the member may still accept 17 to 19")
	assert.Equal(t, Loss{Records: 5 + 3 + 80, First: 0, Last: 99}, f.SetLogStart(100))
	assert.Zero(t, f.SetLogStart(100))
	f.store()
	f.Partition = Load(&f.state, 0, f.rules)
	assert.Equal(t, Loss{Records: 10, First: 100, Last: 109}, f.SetLogStart(110))
	f.store()
	assert.EqualValues(t, 98, f.state.Expired)
}

func TestWhatWasDeletedBeforeAResetHasNotExpired(t *testing.T) {
	f := newFixture(t)
	f.state.Floor = 30
	f.Partition = Load(&f.state, 0, f.rules)
	assert.Zero(t, f.Expired(30))
	assert.Equal(t, Loss{Records: 5, First: 30, Last: 34}, f.SetLogStart(35))
	assert.EqualValues(t, 35, f.Start())
}

func TestRecordsThatDieWithoutADeadLetterTopicAreCounted(t *testing.T) {
	f := newFixture(t)
	f.rules.DeliveryLimit = 1
	f.fetch("a", 10, "0-9×1")
	f.ack("a", 2, 5, Reject, Accept, Release, Accept)
	f.rules.DeadLetters = true
	f.ack("a", 6, 6, Reject)
	f.store()
	assert.EqualValues(t, 3, f.state.Dead)
	assert.EqualValues(t, 2, f.state.Dropped)
	assert.Equal(t, Loss{Records: 2, First: 2, Last: 4}, f.TakeDropped())
	assert.False(t, f.HasDropped())
}

func TestAHugeBatchIsAcquiredInParts(t *testing.T) {
	f := newFixture(t)
	f.log = []Batch{{First: 0, Last: 29_999}}
	f.fetch("a", 10, "0-20009×1")
	f.fetch("b", 10, "")
	f.ack("a", 0, 20_009, Accept)
	f.fetch("b", 10, "20010-29999×1")
}

func TestAStateWithoutAnEpochIsWrittenAtOnce(t *testing.T) {
	_, writes := Load(&sharestate.State{Start: 9, LogEpoch: sharestate.None}, 0, Rules{}).NextWrite()
	require.True(t, writes)
	_, writes = Load(&sharestate.State{Start: 9, LogEpoch: 2}, 0, Rules{}).NextWrite()
	require.False(t, writes)
}
