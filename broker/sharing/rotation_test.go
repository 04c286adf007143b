package sharing

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

func sourcesOf(partitions int) (sources []*source) {
	for i := range int32(partitions) {
		sources = append(sources, &source{PartitionID: PartitionID{Index: i}})
	}
	return sources
}

func rotationOf(partitions int) *rotation {
	r := &rotation{}
	for _, s := range sourcesOf(partitions) {
		r.placeLast(s)
		r.add(s)
	}
	return r
}

// offer returns how many records a partition delivers if a fetch still wants so many.
type offer func(partition int32, wanted int64) int64

func backlog(_ int32, wanted int64) int64 { return wanted }

// runFetches returns the records that each partition has delivered.
func runFetches(r *rotation, fetches int, maxRecords int64, gives offer) []int64 {
	totals := make([]int64, len(r.ready))
	for range fetches {
		var turns []turn
		for wanted := maxRecords; wanted > 0 && len(r.ready) > 0; {
			s := r.take()
			records := gives(s.Index, wanted)
			turns = append(turns, turn{s, records})
			totals[s.Index] += records
			wanted -= records
		}
		r.putBack(turns)
	}
	return totals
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
			totals := runFetches(rotationOf(partitions), 1000, 100, gives)
			assert.LessOrEqual(t, slices.Max(totals)-slices.Min(totals), int64(largestTurn), "%s: %v", name, totals)
		}
	}
}

func TestAQuietPartitionGetsNoCredit(t *testing.T) {
	for _, quiet := range []int64{0, 1} {
		r := rotationOf(3)
		totals := runFetches(r, 1000, 100, func(partition int32, wanted int64) int64 {
			if partition == 2 {
				return quiet
			}
			return wanted
		})
		assert.InDelta(t, totals[0], totals[1], 100, "the others share its turns")
		totals = runFetches(r, 30, 100, backlog)
		assert.InDeltaSlice(t, []int64{1000, 1000, 1000}, totals, 100)
	}
}

func TestAPartitionThatWasLeftOutComesFirst(t *testing.T) {
	r := rotationOf(3)
	r.putBack([]turn{{r.take(), 1}, {r.take(), 0}, {r.take(), 1}})
	assert.EqualValues(t, 1, r.take().Index)
}

func TestNewMembersStartAtDifferentPartitions(t *testing.T) {
	const members, partitions = 600, 6
	firsts := make([]int, partitions)
	for i := range members {
		firsts[startedFor(fmt.Sprint("member-", i), sourcesOf(partitions))[0].Index]++
	}
	assert.Greater(t, slices.Min(firsts), members/partitions/2, firsts)
	assert.Empty(t, startedFor("member", nil))
}
