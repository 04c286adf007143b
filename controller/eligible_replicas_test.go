package controller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/elr"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/zkstate/liveness"
)

func TestANewControllerKeepsOnlyLimitsThatTheLeaderObeys(t *testing.T) {
	c := newCluster(5)
	c.brokers[1], c.brokers[2], c.brokers[4] = &broker{epoch: 77}, &broker{epoch: 78}, &broker{epoch: 79}
	for name, test := range map[string]struct {
		leader, writer int32
		ignored        bool
	}{
		"the same process":          {1, 4, false},
		"a leader that is down":     {3, 4, false},
		"a restarted leader":        {2, 4, true},
		"the controller itself":     {4, 4, false},
		"a controller in between":   {1, 3, true},
		"no leader for a long time": {noLeader, 1, false},
	} {
		state := leadership{leader: test.leader, controllerEpoch: test.writer, limit: &elr.Limit{BrokerEpoch: 77}}
		assert.Equal(t, test.ignored, c.mayIgnoreLimit(state, 4), name)
	}
}

func TestALimitForAnEarlierControllerIsNotStored(t *testing.T) {
	tags := (&elr.Limit{Offset: 3, Controller: 4}).Tags()
	assert.Equal(t, &elr.Limit{Offset: 3, Controller: 4, BrokerEpoch: 77}, newCluster(4).proposedLimit(&tags, 77))
	assert.Nil(t, newCluster(6).proposedLimit(&tags, 77))
}

func TestAnEligibleReplicaIsElectedUnlessSomethingSpeaksAgainstIt(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*candidate, reportedLogs)
		leader int32 // 0: none
	}{
		"nothing":                 {func(*candidate, reportedLogs) {}, 2},
		"a trusted member":        {func(c *candidate, _ reportedLogs) { c.online = c.replicas }, 1},
		"the limit is gone":       {func(c *candidate, _ reportedLogs) { c.current.limit = nil }, 0},
		"a fence":                 {func(c *candidate, _ reportedLogs) { c.fences.Fences = []liveness.Fence{{Broker: 2}} }, 0},
		"a higher high watermark": {func(_ *candidate, logs reportedLogs) { logs[3] = logreport.Log{End: 6, HighWatermark: 6} }, 0},
	} {
		in := candidate{current: leadership{leader: noLeader, isr: []int32{1}, limit: &elr.Limit{}}, replicas: []int32{1, 3, 2}, online: []int32{3, 2}}
		logs := reportedLogs{2: {End: 5, Eligible: true}, 3: {End: 9}}
		test.change(&in, logs)
		r := checkAfterTimeout(in, logs).Elect(in.forCheck(false), time.Time{})
		assert.Equal(t, test.leader, r.Leader, name)
		assert.Empty(t, r.Loss, name)
	}
}
