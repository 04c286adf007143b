package limits

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/memory"
)

func TestTheHeapMakesWayForSockets(t *testing.T) {
	defer setSoftLimit(debug.SetMemoryLimit(-1))
	heap := func() int64 { return debug.SetMemoryLimit(-1) }
	setSoftLimit(noLimit)
	AddSocketBytes(100 << 20)
	require.EqualValues(t, noLimit, heap())

	setSoftLimit(600 << 20)
	require.EqualValues(t, 500<<20, heap())
	require.EqualValues(t, 120<<20, memory.Requests.Pool().Bound())
	AddSocketBytes(900 << 20)
	require.EqualValues(t, 400<<20, heap())
	AddSocketBytes(-1000 << 20)
	require.EqualValues(t, 600<<20, heap())
}
