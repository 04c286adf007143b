package simulation

import (
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

const knownFailuresFile = "testdata/known_failures.json"

// knownFailure is a fault of the product that is not fixed yet, and seeds that show it.
type knownFailure struct {
	Why, Limit string
	Seeds      []savedSeed
}

// readKnownFailures returns the known failures by the name of their cause (see known_causes.go).
func readKnownFailures(t *testing.T) (known map[string]knownFailure) {
	data, err := os.ReadFile(knownFailuresFile)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(data, &known))
	require.NotContains(t, known, "")
	return known
}

func TestKnownFailuresStillFailAsListed(t *testing.T) {
	lane.Long(t)
	for cause, f := range readKnownFailures(t) {
		require.NotEmpty(t, f.Seeds, cause)
		for _, k := range f.Seeds {
			s, err := k.run()
			require.Error(t, err, "seed %d passes: if %q is fixed, move its seeds to %s; else list another seed", k.Seed, cause, seedsDir)
			assert.Equal(t, kindOf(errors.New(k.Found)), kindOf(err))
			assert.Equal(t, cause, s.knownCause, err)
		}
	}
}

// Controlled shutdowns just after a power cut, which afterPowerLoss forbids, end in the same
// violation as a fence does.
func TestKnownFailuresDoNotCoverTheSameViolationOfAnotherCause(t *testing.T) {
	lane.Long(t)
	only := scenario{kinds: []faultKind{}, adminOps: []func(*Sim){createTopic}, groups: &groupKinds{}, defaults: true, fencing: true}
	only.prepare = func(s *Sim) {
		s.faults = faults{every: time.Second}
		s.w.schedule(8*time.Second, func() {
			s.inject(powerCut, s.nodes[0])
			s.suspendedUntil = 0
			for _, n := range s.nodes[1:] {
				s.inject(controlledShutdown, n)
			}
		})
	}
	for seed := uint64(1); seed <= 30; seed++ {
		if s, err := runScenario(seed, nil, "", nil, only); err != nil && strings.Contains(err.Error(), "with a log that ends at") {
			t.Log(err)
			assert.Empty(t, s.knownCause)
			return
		}
	}
	assert.Fail(t, "no seed had the violation")
}
