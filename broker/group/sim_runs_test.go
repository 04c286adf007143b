package group

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/broker/coordinator"
	"barnabas/broker/group/consumergroup"
	"barnabas/integration/lane"
)

// plantedFault is a defect that the simulation adds around the core, to show that its checks work.
type plantedFault string

const (
	ackBeforeCommit           plantedFault = "an append is acknowledged before it is committed"
	failedAppendTakenAsAbsent plantedFault = "a failed append is taken to be absent from the log"
	assignmentsNotStored      plantedFault = "current assignments are not stored"
	targetsNotStored          plantedFault = "target assignments are not stored"
	revocationNotAwaited      plantedFault = "revocation is not awaited"
	shortSessions             plantedFault = "sessions end early"
	noTimers                  plantedFault = "timers do not fire"
	staleMetadata             plantedFault = "topic changes are not seen"
	noDowngrade               plantedFault = "a group of classic members is not downgraded"
	guardIgnored              plantedFault = "the write guard is ignored"
)

func (f plantedFault) dropsRecord(r coordinator.KeyValue) bool {
	const targetRecord, currentRecord = 7, 8
	_, key, ok := consumergroup.DecodeKey(r.Key)
	return ok && (f == assignmentsNotStored && key.Kind == currentRecord || f == targetsNotStored && key.Kind == targetRecord)
}

func tracedSim(seed uint64) *sim {
	s := newSim(seed, "")
	s.trace = []string{}
	_ = s.run() // the error is kept in s.err
	return s
}

func TestSimulatedConsumerGroups(t *testing.T) {
	seeds, err := strconv.Atoi(os.Getenv("BARNABAS_GROUP_SEEDS"))
	if err != nil {
		seeds = lane.Count(30, 200)
	}
	counts := map[string]int{}
	for seed := range uint64(seeds) {
		s := newSim(seed, "")
		if err := s.run(); err != nil {
			t.Fatalf("%s\nseed %d: %v", strings.Join(tracedSim(seed).trace, "\n"), seed, err)
		}
		for what, n := range s.counts {
			counts[what] += n
		}
	}
	t.Logf("%d seeds: %v", seeds, counts)
	for _, what := range []string{
		"kill", "resignation", "truncation", "compaction", "rejected append", "failed append that stays in the log", "lost request", "lost response",
		"duplicate heartbeat", "stall", "topic change", "commit", "online change to consumer", "online change to classic",
	} {
		require.Greater(t, counts[what], seeds/10, what)
	}
}

func TestTheSimulationIsDeterministic(t *testing.T) {
	for seed := range uint64(2) {
		require.Equal(t, tracedSim(seed).trace, tracedSim(seed).trace)
	}
}

func TestTheSimulationFindsPlantedFaults(t *testing.T) {
	for fault, want := range map[plantedFault]string{
		ackBeforeCommit: "lost offset", failedAppendTakenAsAbsent: "reload differs", assignmentsNotStored: "two owners", targetsNotStored: "reload differs",
		revocationNotAwaited: "two owners", shortSessions: "two owners", noTimers: "no convergence", staleMetadata: "no convergence",
		noDowngrade: "no convergence", guardIgnored: "guard",
	} {
		t.Run(string(fault), func(t *testing.T) {
			for seed := range uint64(300) {
				if err := newSim(seed, fault).run(); err != nil && strings.HasPrefix(err.Error(), want) {
					t.Logf("seed %d: %.80q", seed, err)
					return
				}
			}
			t.Fatalf("no seed reports %q", want)
		})
	}
}
