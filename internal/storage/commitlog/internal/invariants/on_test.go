//go:build invariants

package invariants

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLocksInTheWrongOrderPanic(t *testing.T) {
	var flush Mutex[Flush]
	var log Mutex[Log]
	log.Lock()
	require.PanicsWithValue(t, "lock order: invariants.Flush is taken while invariants.Log is held", flush.Lock)
	log.Unlock()
	flush.Lock()
	require.NotPanics(t, log.Lock)
	log.Unlock()
	flush.Unlock()
}
