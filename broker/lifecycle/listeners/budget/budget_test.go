package budget

import (
	"math"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config"
)

func TestDefaultBudgetsFitTheMemoryLimit(t *testing.T) {
	defaults, err := config.New(nil)
	require.NoError(t, err)
	explicit, err := config.New(map[string]string{"queued.max.request.bytes": "209715200", "log.cleaner.dedupe.buffer.size": "134217728"})
	require.NoError(t, err)

	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	assert.EqualValues(t, 256<<20, QueuedMaxBytes(defaults))
	assert.EqualValues(t, 128<<20, DedupeBytes(defaults))

	debug.SetMemoryLimit(200 << 20)
	assert.EqualValues(t, 40<<20, QueuedMaxBytes(defaults))
	assert.EqualValues(t, 20<<20, DedupeBytes(defaults))
	assert.EqualValues(t, 200<<20, QueuedMaxBytes(explicit))
	assert.EqualValues(t, 128<<20, DedupeBytes(explicit))
}
