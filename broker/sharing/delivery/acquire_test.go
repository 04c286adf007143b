package delivery

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/sharestate"
)

func TestAcquireModesAndTheLockLimit(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 25, "0-19×1 20-29×1")
	f.fetchStrictly("b", 3, "30-32×1")
	f.fetch("c", 1, "33-39×1")
	f.fetch("c", 500, "40-49×1")
	f.ack("c", 33, 49, Accept)
	f.fetch("c", 500, "")
	f.ack("b", 30, 32, Accept, Release, Reject)
	f.store()
	f.fetch("c", 500, "31-31×2")
	f.ack("a", 0, 29, Accept)
	f.store()
	assert.EqualValues(t, 31, f.state.Start)
	assert.EqualValues(t, 18, f.state.Finished())
	assert.EqualValues(t, 1, f.state.Dead)
}

func TestNextReadCoversWhatAFetchCanAcquire(t *testing.T) {
	// The lock limit is 50.
	for name, c := range map[string]struct {
		stored     []sharestate.Range
		maxRecords int64
		want       string
	}{
		"one new record":                {maxRecords: 1, want: "0-0"},
		"new records up to the limit":   {maxRecords: 500, want: "0-49"},
		"a released unit as a whole":    {stored: []sharestate.Range{released(0, 9, 1), released(10, 19, 1)}, maxRecords: 1, want: "0-9"},
		"exactly one released unit":     {stored: []sharestate.Range{released(0, 9, 1), released(10, 19, 1)}, maxRecords: 10, want: "0-9"},
		"two released units":            {stored: []sharestate.Range{released(0, 9, 1), released(10, 19, 1)}, maxRecords: 11, want: "0-19"},
		"a part of a hole":              {stored: []sharestate.Range{accepted(10, 19)}, maxRecords: 3, want: "0-2"},
		"released and new records":      {stored: []sharestate.Range{released(0, 4, 1), accepted(5, 19)}, maxRecords: 8, want: "0-22"},
		"released records at the limit": {stored: []sharestate.Range{released(0, 4, 1), accepted(5, 49)}, maxRecords: 500, want: "0-4"},
		"nothing at the limit":          {stored: []sharestate.Range{waitsForLetter(0, 49, 5)}, maxRecords: 500},
	} {
		f := newFixture(t, c.stored...)
		got := ""
		if first, last, ok := f.NextRead(c.maxRecords, f.rules); ok {
			got = fmt.Sprintf("%d-%d", first, last)
		}
		assert.Equal(t, c.want, got, name)
	}
}

func TestAResetToAHugeOffsetDoesNotOverflow(t *testing.T) {
	f := newFixture(t)
	f.state.Start = math.MaxInt64 - 5
	f.failOver()
	_, last, ok := f.NextRead(50, f.rules)
	assert.True(t, ok)
	assert.EqualValues(t, math.MaxInt64-1, last)
}

func TestAnOutdatedReadAcquiresOnlyAvailableRecords(t *testing.T) {
	f := newFixture(t)
	f.rules.DeadLetters = true
	f.fetch("a", 20, "0-19×1")
	f.ack("a", 0, 4, Accept)
	f.ack("a", 10, 13, Accept, Reject, Gap, Release)
	f.store()
	f.acquireFromWholeLog("b", 2, "13-13×2 20-29×1")
}

func TestAnOutdatedReadDoesNotDeliverOffsetsThatWereFinishedUndelivered(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	afterCompaction := []Batch{{First: 20, Last: 29}}
	f.Acquire(0, Request{Member: "a", MaxRecords: 10}, f.rules, 10, afterCompaction)
	f.store()
	f.acquireFromWholeLog("b", 10, "30-39×1")
}

func TestAHoleIsAcquiredByBatchesLikeNewRecords(t *testing.T) {
	f := newFixture(t, accepted(30, 39))
	f.acquireFromWholeLog("a", 5, "0-9×1")
}

func TestALargeReadDoesNotPassTheLockLimit(t *testing.T) {
	f := newFixture(t)
	f.acquireFromWholeLog("a", 500, "0-19×1 20-39×1 40-49×1")
	f.acquireFromWholeLog("b", 500, "")
	f.ack("a", 40, 49, Release)
	f.store()
	f.acquireFromWholeLog("b", 500, "40-49×2")
	f.ack("a", 0, 0, Accept)
	f.acquireFromWholeLog("b", 500, "50-59×1") // one lock is free, and a batch is not split
}

func TestOnlyOffsetsThatWereReadAreAcquired(t *testing.T) {
	f := newFixture(t, released(0, 19, 1))
	f.log = f.log[:1]
	f.fetch("a", 30, "0-9×2")

	f = newFixture(t)
	f.log = []Batch{{First: 0, Last: 0}}
	f.fetch("a", 30, "0-0×1")
}

func TestRangesEndWithBatchesOnceTheyHaveTheBatchSize(t *testing.T) {
	for batchSize, want := range map[int64]string{
		0:  "0-9×1 10-19×1 20-29×1",
		10: "0-9×1 10-19×1 20-29×1",
		11: "0-19×1 20-29×1",
		30: "0-29×1",
	} {
		f := newFixture(t)
		f.batchSize = batchSize
		f.fetch("a", 21, want)
	}
}

func TestAStrictLimitHoldsWithinABatchAndAUnit(t *testing.T) {
	f := newFixture(t)
	f.fetchStrictly("a", 25, "0-24×1")
	f.ack("a", 0, 4, Release, Release, Accept, Release, Release)
	f.store()
	f.fetchStrictly("b", 1, "0-0×2")
	f.fetchStrictly("b", 1, "1-1×2")
	f.fetchStrictly("b", 3, "3-4×2 25-25×1")
}

func TestAUnitIsRedeliveredAsAWhole(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 30, "0-19×1 20-29×1")
	f.ack("a", 0, 1, Release)
	f.ack("a", 2, 2, Accept)
	f.ack("a", 3, 9, Release)
	f.ack("a", 10, 29, Release)
	f.store()
	f.fetch("b", 2, "0-1×2 3-19×2")
	f.fetch("b", 2, "20-29×2")
}

func TestAHugeBatchIsAcquiredInParts(t *testing.T) {
	f := newFixture(t)
	f.log = []Batch{{First: 0, Last: 29_999}}
	f.fetch("a", 10, "0-20009×1")
	f.fetch("b", 10, "")
	f.ack("a", 0, 20_009, Accept)
	f.fetch("b", 10, "20010-29999×1")
}

func TestAPoisonRecordIsIsolatedByItsLastDelivery(t *testing.T) {
	for limit, deliveries := range map[int16][]string{
		2:  {"0-15×1", "0-15×2"},
		3:  {"0-15×1", "0-15×2", "0-0×3"},
		4:  {"0-15×1", "0-15×2", "0-7×3", "0-0×4"},
		5:  {"0-15×1", "0-15×2", "0-15×3", "0-7×4", "0-0×5", "1-1×5"},
		10: {"0-15×1", "0-15×2", "0-15×3", "0-15×4", "0-15×5", "0-7×6", "0-3×7", "0-1×8", "0-0×9", "0-0×10"},
	} {
		f := newFixture(t)
		f.rules.DeliveryLimit = limit
		f.log = []Batch{{First: 0, Last: 15}}
		for _, want := range deliveries {
			f.fetch("a", 16, want)
			f.ReleaseAll("a", f.rules)
			f.store()
		}
	}
}

func TestRecordsThatHaveUsedHalfOfTheirDeliveriesComeWithoutOtherUnits(t *testing.T) {
	f := newFixture(t, released(0, 9, 2), released(10, 19, 3), released(20, 29, 1))
	f.fetch("a", 50, "0-9×3")
	f.fetch("a", 50, "10-14×4")
	f.fetch("a", 50, "15-19×4")
	f.fetch("a", 20, "20-29×2 30-39×1")
}

func TestThePortionOfAUnitWithDifferentDeliveryCounts(t *testing.T) {
	// The unit has ten records, and the delivery limit is 10. So the portion is five records after five
	// deliveries, two after six, and one from then on.
	for name, c := range map[string]struct {
		unit []sharestate.Range
		want string
	}{
		"earlier records count towards the portion": {[]sharestate.Range{released(0, 1, 1), released(2, 9, 5)}, "0-1×2 2-4×6"},
		"the first count sets the portion":          {[]sharestate.Range{released(0, 0, 5), released(1, 9, 6)}, "0-0×6 1-4×7"},
		"a full portion ends the delivery":          {[]sharestate.Range{released(0, 1, 6), released(2, 9, 1)}, "0-1×7"},
		"a portion that is already full is ignored": {[]sharestate.Range{released(0, 4, 1), released(5, 9, 5)}, "0-4×2 5-9×6"},
		"a portion is never empty":                  {[]sharestate.Range{released(0, 9, 8)}, "0-0×9"},
		"a last delivery does not follow others":    {[]sharestate.Range{released(0, 0, 1), released(1, 9, 9)}, "0-0×2"},
		"no others follow a last delivery":          {[]sharestate.Range{released(0, 0, 9), released(1, 9, 1)}, "0-0×10"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, c.unit...)
			f.rules.DeliveryLimit = 10
			for i := range f.spans {
				f.spans[i].unit = unit{first: 0, end: 10}
			}
			f.fetch("a", 50, c.want)
		})
	}
}

// KAFKA-17351.
func TestReleasedRecordsThatCompactionRemovedAreFinished(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 20, "0-19×1")
	f.ack("a", 0, 19, Release)
	f.store()
	f.log = []Batch{{First: 1 << 40, Last: 1 << 40}}
	f.fetch("a", 1, "1099511627776-1099511627776×1")
	assert.EqualValues(t, 1, f.Pending())
}

func TestCompactionFinishesOnlyTheAvailableOffsetsThatTheReadHasPassed(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 20, "0-19×1")
	f.ack("a", 0, 1, Release)
	f.ack("a", 5, 6, Release)
	f.ack("a", 10, 19, Release)
	f.store()
	acquired := f.Acquire(0, Request{Member: "b", MaxRecords: 10}, f.rules, 5, []Batch{{First: 10, Last: 19}})
	assert.Equal(t, "10-19×2", rangesText(acquired))
	assert.Equal(t, "start 0: 0-1 available, 2-4 acquired, 5-6 archived, 7-19 acquired", f.describe())
}

func TestAbortedBatchesAreFinishedUndelivered(t *testing.T) {
	f := newFixture(t)
	f.log[0].Aborted = true
	f.log[2].Aborted = true
	f.fetchStrictly("a", 1, "")
	assert.Equal(t, "start 10:", f.describe())
	f.fetchStrictly("a", 25, "10-19×1 30-34×1")
	f.ack("a", 10, 19, Accept)
	assert.EqualValues(t, 30, f.Start())
}

func TestAnAbortedBatchIsRemovedOnlyFromTheRangeThatHasIt(t *testing.T) {
	// Each batch has one record, and each range three.
	for aborted, want := range map[int]string{
		0: "1-2×1 3-5×1",
		1: "0-0×1 2-2×1 3-5×1",
		2: "0-1×1 3-5×1",
		3: "0-2×1 4-5×1",
		5: "0-2×1 3-4×1",
	} {
		f := newFixture(t)
		f.batchSize = 3
		f.log = nil
		for offset := range int64(6) {
			f.log = append(f.log, Batch{First: offset, Last: offset})
		}
		f.log[aborted].Aborted = true
		f.fetch("a", 6, want)
	}
}
