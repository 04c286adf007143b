package tieredstorage

import (
	"math"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config"
)

func TestTieredStorageFitsTheMemoryLimit(t *testing.T) {
	budget := func(set map[string]string) tieringBudget {
		set["rsm.config.storage.s3.bucket.name"], set["rsm.config.compression.enabled"] = "logs", "true"
		v, err := config.New(set)
		require.NoError(t, err)
		c, err := remoteStorageConfig(v)
		require.NoError(t, err)
		return fitTiering(v, c)
	}
	const size, class = "rsm.config.fetch.chunk.cache.size", "rsm.config.fetch.chunk.cache.class"
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	assert.Equal(t, tieringBudget{256 << 20, 10, 10}, budget(map[string]string{}))

	debug.SetMemoryLimit(1 << 30)
	fitted := tieringBudget{64 << 20, 3, 4}
	assert.Equal(t, fitted, budget(map[string]string{size: "-1"}))
	assert.Equal(t, fitted, budget(map[string]string{size: "17179869184", class: "io.aiven.kafka.tieredstorage.fetch.cache.DiskChunkCache"}))
	assert.Equal(t, tieringBudget{1 << 29, 8, 9},
		budget(map[string]string{size: "536870912", "remote.log.manager.thread.pool.size": "8", "remote.log.reader.threads": "9"}))
}
