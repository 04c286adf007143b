package sharing

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

func rotationOf(partitions int) (r rotation) {
	for i := range int32(partitions) {
		r = append(r, place{sessionPartition: &sessionPartition{PartitionID: PartitionID{Index: i}}})
	}
	return r
}

// offer returns how many records a partition delivers if a fetch still wants so many.
type offer func(partition int32, wanted int64) int64

func backlog(_ int32, wanted int64) int64 { return wanted }

// runFetches returns the next rotation, and the records that each partition has delivered.
func runFetches(r rotation, fetches int, maxRecords int64, gives offer) (rotation, []int64) {
	totals := make([]int64, len(r))
	for range fetches {
		delivered := map[PartitionID]int64{}
		wanted := maxRecords
		for _, p := range r {
			if wanted > 0 {
				delivered[p.PartitionID] = gives(p.Index, wanted)
				totals[p.Index] += delivered[p.PartitionID]
				wanted -= delivered[p.PartitionID]
			}
		}
		r = r.after(delivered)
	}
	return r, totals
}

func TestPartitionsWithABacklogDeliverEqually(t *testing.T) {
	const largestTurn = 1000
	for name, gives := range map[string]offer{
		"each fills a response":            backlog,
		"the lock limit leaves one record": func(_ int32, wanted int64) int64 { return min(wanted, 99) },
		"one partition has large batches": func(partition int32, wanted int64) int64 {
			if partition == 1 {
				return largestTurn
			}
			return wanted
		},
	} {
		for partitions := 2; partitions <= 12; partitions++ {
			_, totals := runFetches(rotationOf(partitions), 1000, 100, gives)
			assert.LessOrEqual(t, slices.Max(totals)-slices.Min(totals), int64(largestTurn), "%s: %v", name, totals)
		}
	}
}

func TestAQuietPartitionGetsNoCredit(t *testing.T) {
	for _, quiet := range []int64{0, 1} {
		r, totals := runFetches(rotationOf(3), 1000, 100, func(partition int32, wanted int64) int64 {
			if partition == 2 {
				return quiet
			}
			return wanted
		})
		assert.InDelta(t, totals[0], totals[1], 100, "the others share its turns")
		_, totals = runFetches(r, 30, 100, backlog)
		assert.InDeltaSlice(t, []int64{1000, 1000, 1000}, totals, 100)
	}
}

func TestAPartitionThatWasLeftOutComesFirst(t *testing.T) {
	before := rotationOf(3)
	next := before.after(map[PartitionID]int64{{Index: 0}: 1, {Index: 2}: 1})
	assert.EqualValues(t, 1, next[0].Index)
	assert.Equal(t, rotationOf(3), before, "a running fetch may still read it")
}

func TestNewMembersStartAtDifferentPartitions(t *testing.T) {
	const members, partitions = 600, 6
	firsts := make([]int, partitions)
	for i := range members {
		firsts[rotationOf(partitions).startedFor(fmt.Sprint("member-", i))[0].Index]++
	}
	assert.Greater(t, slices.Min(firsts), members/partitions/2, firsts)
	assert.Empty(t, rotationOf(0).startedFor("member"))
}
