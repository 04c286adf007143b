package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/protocol/verdict"
	"barnabas/tools/cluster/queues"
)

func TestAQueueThatLostRecordsIsNotCaughtUp(t *testing.T) {
	const twoDays = 48 * 3_600_000
	for _, c := range []struct {
		state  string
		lag    int64
		losses sharestate.LossReport
		status verdict.Status
		bad    bool
		reason string
	}{
		{"Stable", 0, sharestate.LossReport{}, verdict.CaughtUp, false, "caught up"},
		{"Stable", 0, sharestate.LossReport{Expired: 990}, verdict.LostRecords, true, "no record waits; lost records: 990 expired"},
		{"Empty", 0, sharestate.LossReport{Dropped: 2}, verdict.LostRecords, true, "no record waits; lost records: 2 died without a dead letter"},
		{"Stable", 0, sharestate.LossReport{Dropped: 4, Redriven: 4}, verdict.CaughtUp, false, "caught up"},
		{"Empty", 5, sharestate.LossReport{Expired: 990}, verdict.NoMembers, true, "no members; lost records: 990 expired"},
		{"Stable", 0, sharestate.LossReport{Expired: 990, ExpiredAgoMs: twoDays}, verdict.CaughtUp, false, "no record waits; earlier, 990 expired"},
	} {
		q := &queues.Partition{Group: &queues.Group{}, Lag: c.lag, Status: &sharestate.Status{End: 1000, Losses: &c.losses}}
		v := JudgeGroup(c.state, []GroupPartition{{Current: 1000 - c.lag, End: 1000, Queue: q}}, nil)
		assert.Equal(t, c.reason, v.Reason)
		assert.Equal(t, c.status, v.Status, c.reason)
		assert.Equal(t, c.bad, v.Bad, c.reason)
	}
}
