package delivery

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/sharestate"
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
	f.failOver()
	assert.Equal(t, Loss{Records: 10, First: 100, Last: 109}, f.SetLogStart(110))
	f.store()
	assert.EqualValues(t, 98, f.state.Expired)
}

func TestWhatWasDeletedBeforeAResetHasNotExpired(t *testing.T) {
	f := newFixture(t)
	f.state.Floor = 30
	f.failOver()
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

func TestTheCountsOfLossesAddUpOverLeaders(t *testing.T) {
	f := newFixture(t)
	f.state.Dead = 7
	f.state.Unsent = 2
	f.state.Dropped = 5
	f.state.Expired = 3
	f.failOver()
	assert.EqualValues(t, 3, f.Expired(0))
	f.fetch("a", 10, "0-9×1")
	f.ack("a", 0, 3, Reject)
	update := f.startWrite()
	assert.EqualValues(t, 11, update.Dead)
	assert.EqualValues(t, 2, update.Unsent)
	assert.Equal(t, sharestate.Losses{Expired: 3, Dropped: 9}, update.Losses)
}

func TestDroppedRecordsAreReportedWithTheirLowestAndHighestOffset(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	assert.False(t, f.HasDropped())
	f.ack("a", 8, 8, Reject)
	assert.True(t, f.HasDropped())
	f.ack("a", 3, 4, Reject)
	assert.Equal(t, Loss{Records: 3, First: 3, Last: 8}, f.TakeDropped())
}

func TestTheRecordAtTheLogStartOffsetIsNotLost(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	assert.Equal(t, Loss{Records: 4, First: 0, Last: 3}, f.SetLogStart(4))
	assert.Equal(t, "start 4: 4-9 acquired", f.describe())
	assert.EqualValues(t, 4, f.Expired(2), "a log start offset below the start offset adds nothing")
}

func TestADeletedRecordStillGetsTheDeadLetterThatItWaitsFor(t *testing.T) {
	f := newFixture(t)
	f.rules.DeadLetters = true
	f.fetch("a", 10, "0-9×1")
	f.ack("a", 0, 0, Reject)
	assert.Equal(t, Loss{Records: 4, First: 1, Last: 4}, f.SetLogStart(5))
	assert.Equal(t, "start 0: 0-0 archiving, 1-4 archived, 5-9 acquired", f.describe())

	f.SetLogStart(2) // an outdated offset
	f.ack("a", 1, 9, Accept)
	assert.Equal(t, "start 0: 0-0 archiving, 1-4 archived, 5-9 acknowledged", f.describe())
}
