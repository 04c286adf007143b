// Package budget sizes a broker's largest buffers from its config and the memory limit.
package budget

import (
	"barnabas/config"
	"barnabas/internal/host/memory"
)

// QueuedMaxBytes bounds the memory of requests in progress. Kafka's default is unlimited; this
// default fits a small machine without slowing a busy one. A single larger request is still read.
func QueuedMaxBytes(v *config.Values) int64 {
	if n := v.Int("queued.max.request.bytes"); n > 0 {
		return n
	}
	return max(memory.Requests.Bound(), min(2*v.Int("socket.request.max.bytes"), memory.Requests.Share()))
}

// DedupeBytes returns log.cleaner.dedupe.buffer.size. Under a small memory limit the default is
// reduced, and the cleaner then needs more passes over a log.
func DedupeBytes(v *config.Values) int64 {
	const key = "log.cleaner.dedupe.buffer.size"
	if _, set := v.Lookup(key); set {
		return v.Int(key)
	}
	return min(v.Int(key), memory.Cleaner.Bound())
}

// MaxDecompressedBytes bounds the decompressed size of one batch: well above the largest batch, and
// small compared with the available memory.
func MaxDecompressedBytes(v *config.Values) int {
	return int(min(max(64<<20, 20*v.Int("message.max.bytes")), 1<<30))
}
