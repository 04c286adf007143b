package measure

import (
	"slices"

	"barnabas/broker/metrics"
	"barnabas/internal/host/memory"
	"barnabas/internal/protocol/extension"
)

func (c *Collector) measureMemory(s *metrics.Scrape, short []extension.MemoryShortage) {
	for _, kind := range memory.Kinds() {
		// The configs of these two size their buffers, and no pool counts them.
		if kind == memory.Cleaner || kind == memory.Tiering {
			continue
		}
		r := c.src.Server.ReadMemory(kind)
		of := s.With(metrics.Label{Name: "kind", Value: kind.String()})
		of.Set(&memoryUsed, float64(r.Used))
		if kind != memory.Connections || memory.Limited() {
			of.Set(&memoryBound, float64(r.Bound))
		}
		of.Set(&memoryWaiting, float64(r.Waiting))
		of.Set(&memoryWaited, r.Waited.Seconds())
		if slices.Contains(memory.ClientFacing, kind) {
			isKind := func(m extension.MemoryShortage) bool { return m.Kind == kind.String() }
			of.Set(&memoryShort, boolValue(slices.ContainsFunc(short, isKind)))
		}
	}
}
