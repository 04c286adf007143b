package sharestate

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyALastingFaultIsStuck(t *testing.T) {
	const hour = 3_600_000
	for name, c := range map[string]struct {
		lag    int64
		status Status
		want   Stall
	}{
		"idle":                    {0, Status{IdleMs: hour, AssignedMs: hour}, NotStuck},
		"failover":                {9, Status{Problem: "p", ProblemMs: 30_000, StalledMs: hour}, NotStuck},
		"a poison record":         {9, Status{WindowFull: true, Holder: "m", InFlight: 1, StalledMs: 160_000}, NotStuck},
		"a long job":              {9, Status{Holder: "m", InFlight: 1, StalledMs: hour}, NotStuck},
		"nothing waits behind it": {1, Status{WindowFull: true, Holder: "m", InFlight: 1, StalledMs: hour}, NotStuck},
		"records wait behind it":  {9, Status{WindowFull: true, Holder: "m", InFlight: 1, StalledMs: 300_000}, WindowFull},
		"late once":               {9, Status{InFlight: 9, LateMs: 200}, NotStuck},
		"always late":             {9, Status{InFlight: 9, LateMs: 50_000}, LocksExpire},
		"hung members":            {9, Status{StalledMs: hour}, NotFetched},
		"stopped fetching":        {9, Status{IdleMs: hour, AssignedMs: hour}, NotFetched},
		"a pause":                 {9, Status{IdleMs: 200_000, AssignedMs: hour}, NotStuck},
		"a new member":            {9, Status{IdleMs: hour, AssignedMs: 2000}, NotStuck},
		"no longer subscribed":    {9, Status{IdleMs: hour}, NotStuck},
		"all of it is deleted":    {9, Status{IdleMs: hour, AssignedMs: hour, LogStart: 100}, NotStuck},
		"an open transaction":     {9, Status{IdleMs: hour, AssignedMs: hour, LastStable: -9}, NotStuck},
		"failing":                 {9, Status{Problem: "p", ProblemMs: 60_000}, Failing},
		"missing":                 {-1, Status{Missing: true}, StateMissing},
	} {
		c.status.End = 100
		c.status.LastStable += c.status.End
		cause, _ := c.status.Stuck(Expectation{Lag: c.lag, HasMembers: true, ReadCommitted: true, RetriesMs: 150_000})
		assert.Equal(t, c.want, cause, name)
	}
}
