package sharestate

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAStatusCountsWhatExpiredBeforeAnyFetch(t *testing.T) {
	state := &State{StateEpoch: 2, Start: 10, Losses: Losses{Expired: 4, ExpiredMs: 700}, Ranges: []Range{
		{First: 10, Last: 11, State: Available, Count: 1}, {First: 12, Last: 12, State: Archiving}, {First: 15, Last: 29, State: Acknowledged},
	}}
	for name, c := range map[string]struct {
		status         Status
		expired, agoMs int64
	}{
		"nothing more is deleted":         {Status{LogStart: 10}, 4, 300},
		"no member fetches":               {Status{LogStart: 20}, 4 + 4, 0},
		"members hold or have finished":   {Status{LogStart: 20, InMemory: &InMemory{StateEpoch: 2, Expired: 4}}, 4, 300},
		"the leader has not seen a reset": {Status{LogStart: 10, InMemory: &InMemory{StateEpoch: 1, Expired: 99}}, 4, 300},
	} {
		c.status.AddState(state, 1000)
		assert.Equal(t, c.expired, c.status.Losses.Expired, name)
		assert.Equal(t, c.agoMs, c.status.Losses.ExpiredAgoMs, name)
	}
	assert.Zero(t, (&State{Start: None}).ExpiredBelow(50), "the group has no position yet")
	assert.EqualValues(t, 10, (&State{Losses: Losses{Floor: 40}}).ExpiredBelow(50))
}
