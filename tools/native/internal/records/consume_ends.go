package records

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// endOffsets returns the partitions' end offsets. A new leader refuses to list one until its high
// watermark has caught up, which below min ISR lasts until another replica is back. It still serves
// the older records, so these are printed before the command fails.
func (k *consumption) endOffsets(all []plan.Partition, starts map[plan.Partition]int64) (map[plan.Partition]int64, error) {
	ends, failed, err := k.Cluster.Offsets(k.Ctx, all, cluster.Latest)
	if err != nil {
		return nil, err
	}
	for _, p := range k.parts {
		refusal := failed[p.partition]
		if refusal == nil {
			continue
		}
		if !errors.Is(refusal, kerr.OffsetNotAvailable) || k.needsExactEnds() {
			return nil, fmt.Errorf("partition %v: %w", p.partition, refusal)
		}
		first, err := k.Cluster.Read(k.Ctx, p.leader, p.partition, starts[p.partition], 1)
		if err != nil {
			return nil, fmt.Errorf("partition %v: %w", p.partition, err)
		}
		ends[p.partition] = first.End
		k.incomplete = fmt.Errorf("partition %v may have records from offset %d on that cannot be read yet: %w", p.partition, first.End, refusal)
	}
	return ends, nil
}

// needsExactEnds reports whether an end offset that is too low could select the wrong records.
func (k *consumption) needsExactEnds() bool {
	return slices.ContainsFunc([]string{"from", "since", "tail", "group"}, k.IsSet)
}
