package sharing

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/sharestate"
)

func TestLocksSurviveOnlyIfNoOtherBrokerCanHaveLed(t *testing.T) {
	const queueEpoch = 5
	for name, c := range map[string]struct {
		leads bool
		epoch int32
		want  bool
	}{
		"the same epoch":           {leads: true, epoch: 5, want: true},
		"a late notification":      {leads: true, epoch: 4, want: true},
		"a follower has stopped":   {leads: true, epoch: 6, want: true},
		"an epoch is missing":      {leads: true, epoch: 7},
		"another broker now leads": {epoch: 6},
	} {
		assert.Equal(t, c.want, survivesRole(queueEpoch, c.leads, c.epoch), name)
	}
}

func TestAQueueStaysOpenForItsMembersAndItsWrites(t *testing.T) {
	assert.False(t, queueUse{}.keepsQueueOpen())
	assert.True(t, queueUse{members: 1}.keepsQueueOpen())
	assert.True(t, queueUse{unstoredChanges: true}.keepsQueueOpen())
	assert.True(t, queueUse{sendingDeadLetters: true}.keepsQueueOpen())
}

func TestOnlyAResetThatAsksForItGetsALogPosition(t *testing.T) {
	const none = sharestate.None
	for name, c := range map[string]struct {
		action sharestate.Action
		state  sharestate.State
		want   bool
	}{
		"it asks":         {action: sharestate.Reset, state: sharestate.State{Start: 0, LeaderEpoch: none}, want: true},
		"it does not ask": {action: sharestate.Reset, state: sharestate.State{Start: 5, LeaderEpoch: 0}},
		"no start offset": {action: sharestate.Reset, state: sharestate.State{Start: none, LeaderEpoch: none}},
		"a creation":      {action: sharestate.Create, state: sharestate.State{Start: 5, LeaderEpoch: none}},
	} {
		assert.Equal(t, c.want, needsLogPosition(sharestate.Operation{Action: c.action, State: c.state}), name)
	}
}

func TestAResetGetsWhatTheLeaderKnows(t *testing.T) {
	for name, c := range map[string]struct {
		status    *sharestate.Status
		wantEpoch int32
		wantFloor int64
	}{
		"no response":           {wantEpoch: -1},
		"the epoch":             {status: &sharestate.Status{LogStart: 5, StartEpoch: new(int32(3))}, wantEpoch: 3},
		"the offset is deleted": {status: &sharestate.Status{LogStart: 6}, wantEpoch: -1, wantFloor: 6},
	} {
		got := withLogPosition(sharestate.State{Start: 5, LogEpoch: -1}, c.status)
		assert.Equal(t, sharestate.State{Start: 5, LogEpoch: c.wantEpoch, Losses: sharestate.Losses{Floor: c.wantFloor}}, got, name)
	}
}

func TestOnlyALaterLeaderOrAResetFencesAQueue(t *testing.T) {
	assert.True(t, isFenced(kerr.FencedLeaderEpoch))
	assert.True(t, isFenced(kerr.FencedStateEpoch))
	assert.False(t, isFenced(kerr.NotCoordinator))
	assert.False(t, isFenced(nil))
}
