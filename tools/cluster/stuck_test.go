package cluster

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/plan"
)

// The clock is simulated. Each log ends at offset 1,000.
func TestOnlyAHighWatermarkThatStaysBehindIsStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, epoch := time.Now(), int32(0)
		highs := map[string]func(passed time.Duration) (offset int64, leads bool){
			"idle":     func(time.Duration) (int64, bool) { return 1000, true },
			"busy":     func(d time.Duration) (int64, bool) { return d.Milliseconds() / 10, true },
			"slow":     func(d time.Duration) (int64, bool) { return int64(d / (4 * time.Second)), true },
			"moved":    func(d time.Duration) (int64, bool) { return 0, d < time.Second },
			"stuck":    func(time.Duration) (int64, bool) { return 0, true },
			"withheld": func(time.Duration) (int64, bool) { return -1, true },
		}
		watch := func(before map[plan.Partition]watermark, topics ...string) (map[plan.Partition]watermark, time.Duration) {
			var partitions []plan.Partition
			for _, topic := range topics {
				partitions = append(partitions, plan.Partition{Topic: topic})
			}
			start := time.Now()
			stuck, err := watchWatermarks(t.Context(), partitions, before, func(plan.Partition) Leadership { return Leadership{1, epoch} },
				func(some []plan.Partition, replica int32) (map[plan.Partition]int64, error) {
					offsets := map[plan.Partition]int64{}
					for _, p := range some {
						if high, leads := highs[p.Topic](time.Since(began)); replica != consumerReplica {
							offsets[p] = 1000
						} else if leads {
							offsets[p] = high
						}
					}
					return offsets, nil
				})
			require.NoError(t, err)
			return stuck, time.Since(start)
		}
		stuck, took := watch(nil, "idle", "busy")
		assert.Empty(t, stuck)
		assert.Equal(t, firstStuckPause, took)

		stuck, took = watch(nil, slices.Collect(maps.Keys(highs))...)
		assert.ElementsMatch(t, []plan.Partition{{Topic: "stuck"}, {Topic: "withheld"}}, slices.Collect(maps.Keys(stuck)))
		assert.GreaterOrEqual(t, took, StuckAfter)

		stuck, took = watch(stuck, "stuck")
		assert.Len(t, stuck, 1)
		assert.Zero(t, took, "the next snapshot does not wait again")

		epoch++
		_, took = watch(stuck, "stuck")
		assert.GreaterOrEqual(t, took, StuckAfter, "a new leader starts anew")
	})
}
