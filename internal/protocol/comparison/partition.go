package comparison

// This file decides whether the offsets of one partition, and of a group in it, count as equal.

import (
	"fmt"

	"barnabas/internal/base/topicref"
)

// partition is one partition on both sides.
type partition struct {
	originalName, name topicref.TopicPartition // name is the copy's
	original, copied   Range
	firstRetained      int64 // see Topic.FirstRetained
	purged             bool  // an application of the copy has read all that the copy has deleted
	expires            bool  // the original is about to delete what the copy has deleted
	following          bool  // see Options.Following
}

// String returns the copy's name of the partition, such as "orders-3".
func (p partition) String() string { return fmt.Sprint(p.name.Topic, "-", p.name.Partition) }

// subject returns a Difference that names the partition, and a group unless that is empty, for a
// verdict to complete.
func (p partition) subject(kind Kind, group string) Difference {
	return Difference{Kind: kind, Topic: p.name.Topic, Partition: &p.name.Partition, Group: group}
}

// endsUnknown reports whether the end offset of either side could not be read.
func (p partition) endsUnknown() bool { return p.original.End < 0 || p.copied.End < 0 }

// judgeEnd decides whether the copy lacks the newest records of the original, by their end offsets.
func (p partition) judgeEnd() verdict {
	const text = "%s ends at offset %d instead of %d"
	switch {
	case p.endsUnknown():
		return differs(Unknown, "the end offset of %s could not be compared", p)
	case p.copied.End == p.original.End:
		return agree
	case p.following:
		return agree // the sides were read at different times
	case p.copied.End < p.original.End:
		return differs(Skips, text, p, p.copied.End, p.original.End)
	}
	// The copy is longer: it has transaction markers or records of its own.
	return differs(Harmless, text, p, p.copied.End, p.original.End)
}

// judgeStart decides whether the copy lacks the oldest records of the original, by their start
// offsets. That is harmful only for records that the original's retention still keeps.
func (p partition) judgeStart() verdict {
	switch {
	case p.endsUnknown():
		return agree // judgeEnd has reported the partition
	case p.original.Start < 0 || p.copied.Start < 0:
		return differs(Unknown, "the start offset of %s could not be compared", p)
	case p.copied.Start == p.original.Start:
		return agree
	case p.copied.Start < p.original.Start && p.following:
		return agree // the copy has yet to follow a deletion
	case p.lostRetainedRecords():
		// Even if no group needs them now, a new group or a reset would.
		return differs(Skips, "%s lacks offsets %d to %d, which the source has and which have not expired",
			p, p.firstRetained, p.copied.Start-1)
	}
	// Retention runs at different times on each side. judgeOffset finds the groups that this harms.
	return differs(Harmless, "%s starts at offset %d instead of %d", p, p.copied.Start, p.original.Start)
}

// lostRetainedRecords reports whether the copy has deleted, without a good reason, records that the
// original has and that have not expired there.
func (p partition) lostRetainedRecords() bool {
	switch {
	case p.following:
		return false // the sides were read at different times, so the records may have expired since
	case p.purged:
		return false // an application has deleted what it had read, as Kafka Streams does
	case p.firstRetained < p.original.Start:
		return false // no record is known to be retained, or the original has deleted it too
	}
	return p.firstRetained < p.copied.Start
}

// position is a group's committed offset of a partition, in the original and in the copy.
type position struct {
	group              string
	original, copied   int64
	inOriginal, inCopy bool // whether the group has an offset on that side
	resumed            bool // see Group.Resumed
	incomplete         bool // not all of the copy's offsets could be read
}

// finalEnd returns the offset at which the copy ends or, while it follows, will end once it has
// caught up. It is -1 if that is unknown.
func (p partition) finalEnd() int64 {
	if p.following {
		return max(p.copied.End, p.original.End)
	}
	return p.copied.End
}

// highestWithoutSkips returns the highest offset at which a group can resume in the copy without
// skipping a record that it would have read in the original, where it has the offset committed.
func (p partition) highestWithoutSkips(committed int64) int64 {
	// The records below the original's start are gone there too.
	highest := max(committed, p.original.Start)
	if p.original.Start < 0 || p.expires || p.following {
		// The original's start is unknown or still moves, so it may reach the copy's.
		highest = max(highest, p.copied.Start)
	}
	return highest
}

// lowestWithoutRepeats returns the lowest offset at which a group can resume in the copy without
// repeating a record that it has read in the original, where it has the offset committed.
func (p partition) lowestWithoutRepeats(committed int64) int64 {
	// There is no record to repeat beyond either end. judgeEnd reports what a short copy lacks.
	lowest := committed
	if p.original.End >= 0 {
		lowest = min(lowest, p.original.End)
	}
	if end := p.finalEnd(); end >= 0 {
		lowest = min(lowest, end)
	}
	return lowest
}

// skipsFutureRecords reports whether a group's offset in the copy is beyond the copy's end, so that
// the group would skip the next records that are written.
func (p partition) skipsFutureRecords(g position) bool {
	end := p.finalEnd()
	switch {
	case end < 0 || g.copied <= end:
		return false
	case g.resumed:
		return false // it may have consumed records that were written after the end was read
	case g.inOriginal && g.copied == g.original && g.original > p.original.End:
		return false // it is beyond the original's end too, and behaves as it would there
	}
	return true
}

// judgeOffset decides whether a group that resumes at its offset in the copy would skip or repeat
// records, compared with resuming in the original.
func (p partition) judgeOffset(g position) verdict {
	switch {
	case !g.inCopy:
		return p.judgeAbsentOffset(g)
	case p.skipsFutureRecords(g):
		return differs(Skips, "group %s has offset %d for %s, which ends at %d", g.group, g.copied, p, p.finalEnd())
	case !g.inOriginal:
		return agree // only the copy has this group
	}

	const text = "group %s has offset %d instead of %d for %s"
	highest := p.highestWithoutSkips(g.original)
	// Records below the copy's start cannot be read, whatever the group's offset is.
	resumesAt := max(g.copied, p.copied.Start)
	switch {
	case g.copied > highest && g.resumed:
		// It has not skipped the records in between, but consumed them from the copy.
		return differs(Harmless, "group %s has consumed %s from offset %d to %d here", g.group, p, g.original, g.copied)
	case p.copied.Start > highest && g.copied <= p.copied.Start:
		// The cause is the deletion, also if the offset was raised to the copy's start.
		return differs(Skips, "group %s has yet to read offsets %d to %d of %s, which are deleted here",
			g.group, highest, p.copied.Start-1, p)
	case g.copied > highest:
		return differs(Skips, text, g.group, g.copied, g.original, p)
	case p.following:
		return agree // a later sync raises an offset that is too low
	case resumesAt < p.lowestWithoutRepeats(g.original):
		return differs(Repeats, text, g.group, g.copied, g.original, p)
	}
	return agree
}

// judgeAbsentOffset decides whether it matters that a group has no offset for the partition in the
// copy, where auto.offset.reset would then choose its position.
func (p partition) judgeAbsentOffset(g position) verdict {
	switch {
	case !g.inOriginal:
		return agree // the group reads other partitions
	case p.following:
		return agree // a later sync sets it
	case g.incomplete:
		return agree // it may have one that could not be read, which Compare reports as unknown
	}
	return differs(Resets, "group %s has no offset instead of %d for %s", g.group, g.original, p)
}
