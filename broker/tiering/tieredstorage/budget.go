package tieredstorage

import (
	"cmp"

	"barnabas/config"
	"barnabas/internal/host/memory"
	"barnabas/internal/storage/remotesegment"
)

// tieringBudget is what determines the memory of tiered storage.
type tieringBudget struct {
	cacheBytes       int64
	copiers, readers int
}

// fitTiering lowers the defaults of tiered storage so that together they fit the memory limit. The
// cache gets a quarter of the budget, and may need another one and a quarter times its size for
// stalled responses and indexes. Uploads get a quarter, and downloads an eighth.
func fitTiering(v *config.Values, c *remotesegment.Config) tieringBudget {
	total := memory.Tiering.Bound()
	workers := func(n int, each, bytes int64, keys ...string) int {
		for _, key := range keys {
			if _, set := v.Lookup(key); set {
				return n
			}
		}
		return int(max(1, min(int64(n), bytes/max(each, 1))))
	}
	const copierKey, readerKey = "remote.log.manager.copier.thread.pool.size", "remote.log.reader.threads"
	upload, download := c.BufferBytes()
	return tieringBudget{
		cacheBytes: cmp.Or(c.CacheBytes, min(256<<20, total/4)),
		copiers:    workers(tieringWorkers(v, copierKey), upload, total/4, copierKey, "remote.log.manager.thread.pool.size"),
		readers:    workers(int(v.Int(readerKey)), download, total/8, readerKey),
	}
}

// tieringWorkers returns the size of one of the remote log manager's thread pools.
func tieringWorkers(v *config.Values, key string) int {
	if n := v.Int(key); n > 0 {
		return int(n)
	}
	return int(v.Int("remote.log.manager.thread.pool.size"))
}
