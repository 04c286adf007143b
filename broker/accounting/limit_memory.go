package accounting

import (
	"fmt"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"

	"barnabas/internal/host/memory"
)

// liveMemory returns the bytes that the process cannot free by a garbage collection, and the number
// of collections so far. Like the soft memory limit, the bytes include stacks and the runtime's tables.
func liveMemory() (bytes int64, collections uint64) {
	samples := []metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/memory/classes/metadata/other:bytes"},
	}
	metrics.Read(samples)
	for _, s := range samples[1:] {
		bytes += int64(s.Value.Uint64())
	}
	return bytes, samples[0].Value.Uint64()
}

// memoryLimit returns the soft memory limit. Without one, Go lets the heap grow to twice its live
// size, so the limit of live memory is half the machine's memory. It returns 0 if that is unknown too.
func memoryLimit() (bytes int64, ofMachine bool) {
	if memory.Limited() {
		return debug.SetMemoryLimit(-1), false
	}
	return machineMemory() / 2, true
}

// machineMemory returns the machine's memory on Linux, and otherwise 0.
var machineMemory = sync.OnceValue(func() int64 {
	text, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return 0
	}
	var kib int64
	_, _ = fmt.Sscanf(string(text), "MemTotal: %d kB", &kib) // kib stays 0 after an error
	return kib << 10
})
