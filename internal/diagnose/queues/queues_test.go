package queues

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/sharestate"
)

func TestOnlyALastingFaultIsStuck(t *testing.T) {
	type status = sharestate.Status
	const hour = 3_600_000
	for name, c := range map[string]struct {
		lag    int64
		status *status
		want   Cause
	}{
		"Kafka":                   {9, nil, NotStuck},
		"idle":                    {0, &status{}, NotStuck},
		"failover":                {9, &status{Problem: "p", ProblemMs: 30_000, StalledMs: hour}, NotStuck},
		"a poison record":         {9, &status{WindowFull: true, Holder: "m", InFlight: 1, StalledMs: 160_000}, NotStuck},
		"a long job":              {9, &status{Holder: "m", InFlight: 1, StalledMs: hour}, NotStuck},
		"nothing waits behind it": {1, &status{WindowFull: true, Holder: "m", InFlight: 1, StalledMs: hour}, NotStuck},
		"records wait behind it":  {9, &status{WindowFull: true, Holder: "m", InFlight: 1, StalledMs: 300_000}, WindowFull},
		"late once":               {9, &status{InFlight: 9, LateMs: 200}, NotStuck},
		"always late":             {9, &status{InFlight: 9, LateMs: 50_000}, LocksExpire},
		"hung members":            {9, &status{StalledMs: hour}, NotFetched},
		"failing":                 {9, &status{Problem: "p", ProblemMs: 60_000}, Failing},
		"missing":                 {-1, &status{Missing: true}, StateMissing},
	} {
		p := Partition{Group: &Group{RetriesMs: 150_000, Clients: map[string]string{"m": "client"}}, Lag: c.lag, Status: c.status}
		cause, _ := p.Stuck()
		assert.Equal(t, c.want, cause, name)
	}
}

func TestUnknownCountsStayUnknownInASum(t *testing.T) {
	known := (&Partition{Lag: 9, Status: &sharestate.Status{InFlight: 2, Archiving: 1, Retried: 3, Dead: 4}}).Counts()
	assert.Equal(t, Counts{new(int64(12)), new(int64(4)), new(int64(6)), new(int64(8))}, known.Plus(known))
	assert.Zero(t, known.Plus((&Partition{Lag: 9}).Counts()))
}
