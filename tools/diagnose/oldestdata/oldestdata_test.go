package oldestdata

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/cleanup"
)

func TestPartitionsWithTheSameReasonShareARow(t *testing.T) {
	var waits []cleanup.Wait
	for id, reason := range []cleanup.Reason{"empty", "empty", "empty", "uncommitted", "empty", "uncommitted", "of_a_later_release"} {
		waits = append(waits, cleanup.Wait{Partition: int32(id), Policy: cleanup.Delete, Reason: reason})
	}
	waits[5].Bytes, waits[5].Offset, waits[5].Overdue = 100, 42, true
	var lines []string
	for _, r := range Rows(waits) {
		lines = append(lines, r.Subject()+": "+r.Text())
	}
	assert.Equal(t, []string{
		"partitions 3,5: the high watermark is at offset 42, and later records stay until they are committed (in partition 5)",
		"partitions 0-2,4: the log is empty",
		"partition 6: of_a_later_release",
	}, lines)
}

func TestAReasonOfBothPoliciesIsShownOnce(t *testing.T) {
	assert.Len(t, Rows([]cleanup.Wait{{Policy: cleanup.Delete, Reason: cleanup.Empty}, {Policy: cleanup.Compact, Reason: cleanup.Empty}}), 1)
	assert.Len(t, Rows([]cleanup.Wait{{Policy: cleanup.Delete, Reason: cleanup.Due}, {Policy: cleanup.Compact, Reason: cleanup.Due}}), 2)
}

func TestTheTextSaysWhichConfigsHaveNoEffect(t *testing.T) {
	w := cleanup.Wait{Policy: cleanup.Compact, Reason: cleanup.ActiveSegment}
	assert.NotContains(t, Text(w), ";")
	w.OnlyCompacted, w.Timestamp = true, 1_700_000_000_000_000
	assert.Regexp(t, "; only segment.bytes rolls it.*the year 55840.*; retention.ms and retention.bytes do not apply", Text(w))
}

func TestATimestampInMicrosecondsIsShownAsAYear(t *testing.T) {
	assert.Equal(t, "2023-11-14 22:13:20 UTC", Time(1_700_000_000_000))
	assert.Equal(t, "the year 55840", Time(1_700_000_000_000_000))
}

func TestOnlyWhatFollowsFromTheConfigsIsOrdinary(t *testing.T) {
	for _, reason := range []cleanup.Reason{cleanup.Empty, cleanup.WithinRetention, cleanup.ActiveSegment, cleanup.Compacted, cleanup.Mirror} {
		assert.True(t, IsOrdinary(cleanup.Wait{Reason: reason}), reason)
	}
	for _, reason := range append([]cleanup.Reason{cleanup.Unknown, cleanup.Damage, cleanup.Clock, cleanup.Drill, "of_a_later_release"}, cleanup.Obstacles...) {
		assert.False(t, IsOrdinary(cleanup.Wait{Reason: reason}), reason)
	}
	assert.False(t, IsOrdinary(cleanup.Wait{Reason: cleanup.ActiveSegment, Timestamp: 1 << 50}), "segment.ms does not roll it")
}
