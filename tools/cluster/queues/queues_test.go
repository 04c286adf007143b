package queues

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/sharestate"
	"barnabas/tools/plan"
)

func TestOnlyTheMembersOfAnUnfetchedPartitionAreNamed(t *testing.T) {
	jobs := plan.Partition{Topic: "jobs"}
	p := Partition{Lag: 9, Group: &Group{
		Clients:  map[string]string{"a": "hung", "b": "busy"},
		Assigned: map[string][]plan.Partition{"a": {jobs}, "b": {{Topic: "jobs", ID: 1}}},
	}}
	cause, _ := p.Stall(jobs)
	assert.Equal(t, sharestate.NotStuck, cause, "Kafka reports no status")
	p.Status = &sharestate.Status{End: 9, IdleMs: 360_000, AssignedMs: 900_000}
	_, why := p.Stall(jobs)
	assert.Equal(t, "no member has fetched its waiting records for 6 min; it is assigned to hung", why)
}

func TestUnknownCountsStayUnknownInASum(t *testing.T) {
	status := &sharestate.Status{InFlight: 2, Archiving: 1, Retried: 3, Dead: 4, Unsent: 1, Losses: &sharestate.LossReport{Expired: 5, Dropped: 2}}
	known := (&Partition{Lag: 9, Status: status}).Counts()
	assert.Equal(t, Counts{new(int64(12)), new(int64(4)), new(int64(6)), new(int64(8)), new(int64(6)), new(int64(10))}, known.Plus(known))
	assert.Zero(t, known.Plus((&Partition{Lag: 9}).Counts()))
	assert.Nil(t, known.Plus((&Partition{Lag: 9, Status: &sharestate.Status{}}).Counts()).Expired, "the leader has not loaded the state")
}
