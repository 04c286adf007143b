package cluster

import (
	"fmt"
	"reflect"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/verdict"
	"barnabas/tools/plan"
)

func liveHeapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestAReadingKeepsLittleOfEachCommittedOffset(t *testing.T) {
	const partitions = 30
	for _, count := range []int{300, 3000} {
		before := liveHeapBytes()
		r, groups, reports := newReadings(), map[string][]GroupPartition{}, map[string]*verdict.Report{}
		for i := range count {
			list, report := make([]GroupPartition, partitions), &verdict.Report{}
			for p := range list {
				list[p] = GroupPartition{Partition: plan.Partition{Topic: "t", ID: int32(p)}, Current: 1, End: 2}
				report.Partitions = append(report.Partitions, verdict.Commits{Key: keyOf(list[p].Partition), LastMs: 7})
			}
			groups[fmt.Sprint(i)] = list
			reports[fmt.Sprint(i)] = report
		}
		r.observe(groups, nil, reports, time.Now(), 0)
		assert.Less(t, (liveHeapBytes()-before)/int64(count*partitions), int64(260), "bytes for each offset of %d groups", count)
		assert.EqualValues(t, 7, groups["0"][1].statusInput().Commits.LastMs)
		runtime.KeepAlive(r)
	}
}

func TestOnlyEqualCommitTimesAreShared(t *testing.T) {
	times, report := []int64{7, 7, 9, 7}, &verdict.Report{}
	list := make([]GroupPartition, len(times))
	for i, ms := range times {
		list[i].Partition.ID = int32(i)
		report.Partitions = append(report.Partitions, verdict.Commits{Key: keyOf(list[i].Partition), LastMs: ms})
	}
	newReadings().observe(map[string][]GroupPartition{"g": list}, nil, map[string]*verdict.Report{"g": report}, time.Now(), 0)
	for i, ms := range times {
		assert.Equal(t, ms, list[i].statusInput().Commits.LastMs)
	}
	assert.Same(t, list[0].history, list[1].history)
}

func TestAVerdictDoesNotCopyThePartitionsAnew(t *testing.T) {
	const rounds = 200
	list := make([]GroupPartition, 1000)
	newReadings().observe(map[string][]GroupPartition{"g": list}, nil, nil, time.Now(), 0)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range rounds {
		JudgeGroup("Empty", list, nil)
	}
	runtime.ReadMemStats(&after)
	assert.Less(t, int(after.TotalAlloc-before.TotalAlloc)/rounds/len(list), int(reflect.TypeFor[verdict.Partition]().Size()), "bytes for each partition")
}

func TestARateWindowFollowsItsPartition(t *testing.T) {
	at := func(id int32, offset int64) GroupPartition {
		return GroupPartition{Partition: plan.Partition{Topic: "t", ID: id}, Current: offset, End: 100}
	}
	var g observedGroup
	g.advanceWindows([]GroupPartition{at(1, 10), at(2, 20)}, 0)
	list := []GroupPartition{at(0, 5), at(1, 11), at(2, 21)}
	g.advanceWindows(list, time.Minute)
	assert.Zero(t, list[0].Window)
	assert.Equal(t, []int64{10, 20}, []int64{list[1].CurrentBefore, list[2].CurrentBefore})
}

func TestManyGroupsGetMoreTimeWithinTheCallers(t *testing.T) {
	assert.Equal(t, groupsTimeout, timeForGroups(100, time.Hour))
	assert.Equal(t, 30*time.Second, timeForGroups(10_000, time.Hour))
	assert.Equal(t, 20*time.Second, timeForGroups(10_000, 30*time.Second))
}
