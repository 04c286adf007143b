package simulation

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestH63_AQueueSkipsNoRecordAndRepeatsNoConfirmedOne(t *testing.T) {
	requirePasses(t, 10, "H63", func(d Tally) int {
		return min(d.Confirmed/50, d.DeadLetters, d.LocksExpired, d.Prunes, d.QueuesKept, d.JobsExpired, 10*d.QueuesFenced)
	})
	requirePasses(t, 15, "H63-unclean", func(d Tally) int { return 15 * d.QueuesReset })
}

func TestASeedWithAQueueReplaysExactly(t *testing.T) {
	only := scenarios["H63"]
	only.digests = true
	a, err := runScenario(1, nil, "", nil, only)
	require.NoError(t, err)
	b, _ := runScenario(1, nil, "", nil, only)
	require.Positive(t, a.Done.Confirmed)
	require.Equal(t, a.w.digest, b.w.digest)
}
