package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

// memoryUses says what fills each kind of memory.
var memoryUses = map[string]string{
	"requests":        "large requests, queued.max.request.bytes",
	"responses":       "large responses, such as Metadata of all topics",
	"down_conversion": "converting records for old consumers",
	"recompression":   "decompressing and recompressing batches",
	"codecs":          "compression codecs",
}

func memoryFindings(s *cluster.Snapshot) (found []finding.Finding) {
	for _, id := range slices.Sorted(maps.Keys(s.Liveness)) {
		l := s.Liveness[id]
		// Requests pile up behind a stalled disk, and more memory would not help them.
		if len(l.Memory) == 0 || len(l.Current.Stalled) > 0 || l.Broker != nil && *l.Broker != id {
			continue
		}
		var kinds []string
		for _, m := range l.Memory {
			kinds = append(kinds, shortageText(m))
		}
		found = append(found, finding.Finding{Rule: "memory_short", Subjects: []string{brokerText(id)}, About: finding.Brokers(id),
			Summary: fmt.Sprintf("broker %d slows clients for lack of memory: in the last minute, %s", id, strings.Join(kinds, "; "))})
	}
	return found
}

func shortageText(m extension.MemoryShortage) string {
	use, known := memoryUses[m.Kind]
	if !known {
		use = m.Kind
	}
	return fmt.Sprintf("up to %s waited up to %.1f s (%s: %d MiB)", phrase.Count(m.Waiting, "request"), float64(m.LongestMs)/1000, use, m.Bound>>20)
}
