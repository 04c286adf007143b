package simulation

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// Brokers are paused, cut off in one or both directions, and fenced for no reason.
func TestH58_FencingLosesNoRecord(t *testing.T) {
	requirePasses(t, 10, "H58", func(d Tally) int { return d.Fenced })
}

func TestH58_HungReadsAndRoleChangesLoseNoRecord(t *testing.T) {
	requirePasses(t, 10, "H58-hangs", func(d Tally) int { return min(d.HungReads, d.HungRoleChanges) })
}

// The victim keeps its session, so only fencing can move its leaderships.
func TestH58_AHalfDeadBrokerStopsLeading(t *testing.T) {
	lane.Long(t)
	for name, fault := range map[string]func(*Sim, *node){
		"disk": func(_ *Sim, n *node) { n.stalledUntil = faultPhase },
		"cut from all": func(s *Sim, n *node) {
			for _, other := range s.nodes {
				s.cutLink(n, other, faultPhase, faultPhase)
			}
		},
		"heard by nobody": func(s *Sim, n *node) {
			for _, other := range s.nodes {
				s.oneWay[[2]int32{n.id, other.id}] = other != n
			}
		},
	} {
		for seed := uint64(1); seed <= 2; seed++ {
			var led, stillLed []string
			wasController := false
			only := scenario{kinds: []faultKind{}, adminOps: []func(*Sim){createTopic}, groups: &groupKinds{}, fencing: true}
			only.prepare = func(s *Sim) {
				// This test loses no files. It sets losesFiles only because that gives topics three
				// replicas.
				s.faults, s.losesFiles, s.zk.maxLag = faults{every: time.Second}, true, time.Millisecond
				s.w.schedule(10*time.Second, func() {
					victim := s.activeController()
					wasController = seed == 1
					if !wasController {
						victim = s.nodes[int(victim.id)%len(s.nodes)]
					}
					ledBy := func(path string) bool { return s.facts.states[path].Leader == victim.id }
					led = slices.DeleteFunc(slices.Collect(maps.Keys(s.facts.states)), func(path string) bool { return !ledBy(path) })
					fault(s, victim)
					s.w.schedule(2*failureTimeout, func() {
						stillLed = slices.DeleteFunc(slices.Clone(led), func(path string) bool { return !ledBy(path) })
						s.check(s.activeController() != victim, "the victim is still the controller")
					})
				})
			}
			_, err := runScenario(seed, nil, "", nil, only)
			require.NoError(t, err, name)
			require.NotEmpty(t, led, "%s, seed %d", name, seed)
			require.Empty(t, stillLed, "%s; the victim was the controller: %v", name, wasController)
		}
	}
}

func TestH58_ABrokerThatWaitsForTheControllerIsFound(t *testing.T) {
	only := scenario{kinds: []faultKind{}, adminOps: []func(*Sim){createTopic}, groups: &groupKinds{}, fencing: true}
	for seed := uint64(1); seed <= 100; seed++ {
		if _, err := runScenario(seed, nil, plantedNoStates, nil, only); err != nil {
			require.ErrorContains(t, err, "but would in Kafka")
			t.Log(err)
			return
		}
	}
	t.Fatal("no seed finds it")
}
