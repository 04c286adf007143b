package simulation

import (
	"slices"
	"strings"
	"time"

	"barnabas/broker/partition"
	"barnabas/internal/host/pagecache"
	"barnabas/internal/storage/record"
)

// The planted bugs of compaction, repair and read errors.
const (
	plantedEarlyExpiry     = "tombstones expire at once"
	plantedHiddenPurges    = "followers are not told of removed tombstones"
	plantedUnsyncedSwap    = "cleaned segments are not synced"
	plantedHiddenTombstone = "a repair leaves out tombstones"
	plantedNoSegmentList   = "the list of segments is ignored"
	plantedZeros           = "a failed read returns zeros"
	plantedUnwatchedFile   = "checked bytes stay so when another process opens the file"
)

// logPlants holds the scenario that exposes each of those bugs.
var logPlants = map[string]string{
	plantedEarlyExpiry: "H48", plantedHiddenPurges: "H48-returns", plantedUnsyncedSwap: "H48", plantedHiddenTombstone: "H48-damage",
	plantedNoSegmentList: "H48-damage", plantedZeros: "H47-reads", plantedUnwatchedFile: "H48-damage",
}

// useLogScenario gives a run the scenario of its planted bug.
func (p bugInjector) useLogScenario(s *Sim) {
	name, planted := logPlants[p.name]
	if !planted {
		return
	}
	s.only = scenarios[name]
	s.only.groups, s.faults = &groupKinds{}, faults{kinds: s.only.kinds, every: 500 * time.Millisecond}
	switch p.name {
	case plantedHiddenPurges:
		p.useTopicIDs(s)
		s.faults.kinds, s.faults.every = []faultKind{pause}, 2*time.Second
	case plantedUnsyncedSwap:
		s.faults.kinds, s.flush = []faultKind{powerCut}, partition.FlushAlways
	}
}

// skipsSync reports whether a file's Sync does nothing.
func (p bugInjector) skipsSync(file string) bool {
	return p.name == plantedUnsyncedSwap && strings.HasSuffix(file, ".cleaned")
}

// hidePurges makes a leader respond as Kafka does.
func (p bugInjector) hidePurges(r *partition.FetchResult) {
	if p.name == plantedHiddenPurges {
		r.Purges = nil
	}
}

// blindObserver is plantedUnwatchedFile.
type blindObserver struct{ pagecache.Observer }

func (blindObserver) Opened() bool { return false }

// withoutTombstones removes the batches that have a tombstone, apart from the last batch.
func withoutTombstones(batches []byte) (kept []byte) {
	for {
		b, rest, err := record.Next(batches)
		if err != nil || len(rest) == 0 {
			return append(kept, batches...)
		}
		if entries, _, _ := appendEntries(nil, b, 0); !slices.ContainsFunc(entries, func(e entry) bool { return e.tombstone }) {
			kept = append(kept, b...)
		}
		batches = rest
	}
}
