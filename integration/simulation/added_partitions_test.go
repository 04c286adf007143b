package simulation

import "testing"

// A topic grows while coordinators fail and load, and a client fetches the new partitions' offsets at once.
func TestH53_AGroupReadsAnAddedPartitionFromItsStart(t *testing.T) {
	requirePasses(t, 10, "H53-growth", func(d Tally) int { return d.AddedStarts })
	requireDetected(t, 10, scenarios["H53-growth"], plantedUnseenGrowth)
}
