package broker

import (
	"cmp"
	"math"

	"barnabas/config"
	"barnabas/internal/base/memlimit"
	"barnabas/internal/engine/tiering/remotesegment"
)

// queuedMaxBytes bounds the memory of requests in progress. Kafka's default is unlimited; this
// default fits a small machine without slowing a busy one. A single larger request is still read.
func queuedMaxBytes(v *config.Values) int64 {
	const sane = 256 << 20
	if n := v.Int("queued.max.request.bytes"); n > 0 {
		return n
	}
	return memlimit.Fit(max(sane, 2*v.Int("socket.request.max.bytes")))
}

// dedupeBytes returns log.cleaner.dedupe.buffer.size. Under a small memory limit the default is
// reduced, and the cleaner then needs more passes over a log.
func dedupeBytes(v *config.Values) int64 {
	const key = "log.cleaner.dedupe.buffer.size"
	if _, set := v.Lookup(key); set {
		return v.Int(key)
	}
	return memlimit.Fit(v.Int(key))
}

// tieringBudget is what determines the memory of tiered storage.
type tieringBudget struct {
	cacheBytes       int64
	copiers, readers int
}

// fitTiering lowers the defaults of tiered storage so that together they fit the memory limit. The
// cache gets a quarter of the budget, and may need another one and a quarter times its size for
// stalled responses and indexes. Uploads get a quarter, and downloads an eighth.
func fitTiering(v *config.Values, c *remotesegment.Config) tieringBudget {
	total := memlimit.Fit(math.MaxInt64)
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

func (b *Broker) logMemoryBudgets() {
	b.log.Infof("Memory budgets: queued.max.request.bytes=%d, log.cleaner.dedupe.buffer.size=%d", queuedMaxBytes(b.values), dedupeBytes(b.configs.Values()))
}
