package liveness

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSlowReadsAreNoStallButAHungOneIs(t *testing.T) {
	const patience = 3
	var d disk
	reads := Writes{Pending: mostPending, Patience: patience, MayBeSlow: true}
	run := func(long time.Duration) {
		for range long / time.Second {
			d.observe(reads, time.Second, timeout)
		}
	}
	for range 20 {
		reads.Round++
		run(patience * timeout)
		require.False(t, d.stalled)
	}
	run(time.Second)
	require.True(t, d.stalled)
	reads.Pending = 0
	run(timeout)
	require.False(t, d.stalled)
}
