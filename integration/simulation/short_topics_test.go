package simulation

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

func TestShortTopicsGetThreeReplicasAndLoseNothing(t *testing.T) {
	seeds, raised, cancelled := lane.Count(2, 30), 0, 0
	for seed := range uint64(seeds) {
		s, err := savedSeed{Scenario: "short-topics", Seed: seed + 1, Waits: true, Eligible: true, Handovers: true, Fencing: seed%2 == 0}.run()
		require.NoError(t, err)
		raised += s.short.raised
		cancelled += s.short.cancelled
	}
	t.Logf("%d seeds: %d topics raised, %d reassignments cancelled", seeds, raised, cancelled)
	assert.GreaterOrEqual(t, raised, seeds/2)
	assert.GreaterOrEqual(t, cancelled, seeds/10)
}

func TestTheSimulationNoticesAShortTopicThatIsNotRaised(t *testing.T) {
	only := shortTopicsScenario
	only.kinds, only.adminOps = []faultKind{}, []func(*Sim){electByAPI}
	only.prepare = func(s *Sim) {
		// The topics are written before the first event, and then no broker shows its release.
		s.w.schedule(0, func() { s.only.shortTopics = false })
	}
	_, err := runScenario(1, nil, "", nil, only)
	assert.ErrorContains(t, err, "is still marked as short")
}
