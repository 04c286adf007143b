package comparison

// This file decides whether the offsets of one partition, and of a group in it, count as equal.

import (
	"fmt"

	"barnabas/internal/base/topicref"
)

// partition is one partition on both sides.
type partition struct {
	old, name     topicref.TopicPartition
	was, is       Range
	firstRetained int64 // see Topic.FirstRetained
	purged        bool  // an application of the copy has read all that the copy has deleted
	expires       bool  // the original is about to delete what the copy has deleted
	following     bool  // see Options.Following
}

func (p partition) String() string { return fmt.Sprint(p.name.Topic, "-", p.name.Partition) }

func (p partition) difference(kind Kind, group string) Difference {
	return Difference{Kind: kind, Topic: p.name.Topic, Partition: &p.name.Partition, Group: group}
}

// verdict is the effect and the text of a difference.
type verdict struct {
	effect Effect
	text   string
}

// agree is the verdict that there is no difference.
var agree verdict

func differs(effect Effect, format string, args ...any) verdict {
	return verdict{effect, fmt.Sprintf(format, args...)}
}

func (p partition) endsUnknown() bool { return p.was.End < 0 || p.is.End < 0 }

func (p partition) judgeEnd() verdict {
	switch {
	case p.endsUnknown():
		return differs(Unknown, "the end offset of %s could not be compared", p)
	case p.is.End == p.was.End:
		return agree
	case p.following:
		return agree // the sides were read at different times
	case p.is.End < p.was.End:
		return differs(Skips, "%s ends at offset %d instead of %d", p, p.is.End, p.was.End)
	}
	// The copy has markers or records of its own.
	return differs(Harmless, "%s ends at offset %d instead of %d", p, p.is.End, p.was.End)
}

func (p partition) judgeStart() verdict {
	lacksRetained := p.was.Start <= p.firstRetained && p.firstRetained < p.is.Start
	switch {
	case p.endsUnknown():
		return agree // judgeEnd has reported the partition
	case p.was.Start < 0 || p.is.Start < 0:
		return differs(Unknown, "the start offset of %s could not be compared", p)
	case p.is.Start == p.was.Start:
		return agree
	case p.is.Start < p.was.Start && p.following:
		return agree // the copy has yet to follow a deletion
	case lacksRetained && !p.following && !p.purged:
		// Even if no group needs them now, a new group or a reset would.
		return differs(Skips, "%s lacks offsets %d to %d, which the source has and which have not expired", p, p.firstRetained, p.is.Start-1)
	}
	// Retention runs at different times on each side. judgeOffset finds the groups that this harms.
	return differs(Harmless, "%s starts at offset %d instead of %d", p, p.is.Start, p.was.Start)
}

// position is a group's committed offset of a partition, in the original and in the copy.
type position struct {
	group      string
	was, is    int64
	had, has   bool
	resumed    bool // see Group.Resumed
	incomplete bool // not all of the copy's offsets could be read
}

// resumable returns the offsets at which a group resumes correctly, since no record lies between them
// and its offset in the original. end is where the copy ends, or will end, or -1.
func (p partition) resumable(was int64) (first, last, end int64) {
	// The records below the original's start are gone there too.
	last = max(was, p.was.Start)
	if p.was.Start < 0 || p.expires || p.following {
		// So may be those below the copy's start, now or soon.
		last = max(last, p.is.Start)
	}
	end = p.is.End
	if p.following {
		end = max(end, p.was.End)
	}
	// An offset beyond an end is lowered to it. judgeEnd reports the records that a short copy lacks.
	first = was
	for _, limit := range []int64{p.was.End, end} {
		if limit >= 0 {
			first = min(first, limit)
		}
	}
	return first, last, end
}

func (p partition) judgeOffset(g position) verdict {
	first, last, end := p.resumable(g.was)
	beyondEnd := end >= 0 && g.is > end
	sameInOriginal := g.had && g.is == g.was && g.was > p.was.End
	switch {
	case !g.has && !g.had:
		return agree // the group reads other partitions
	case !g.has && p.following:
		return agree // a later sync sets it
	case !g.has && g.incomplete:
		return agree // Compare has reported that as unknown
	case !g.has:
		return differs(Resets, "group %s has no offset instead of %d for %s", g.group, g.was, p)
	case beyondEnd && !g.resumed && !sameInOriginal:
		// It would skip the next records. A group that has resumed may have read past the end that
		// was listed, and one that is as far beyond the original's end behaves as it would there.
		return differs(Skips, "group %s has offset %d for %s, which ends at %d", g.group, g.is, p, end)
	case !g.had:
		return agree // only the copy has this group
	case g.is > last && g.resumed:
		return differs(Harmless, "group %s has consumed %s from offset %d to %d here", g.group, p, g.was, g.is)
	case p.is.Start > last && g.is <= p.is.Start:
		// The cause is the deletion, also if the offset was raised to the copy's start.
		return differs(Skips, "group %s has yet to read offsets %d to %d of %s, which are deleted here", g.group, last, p.is.Start-1, p)
	case g.is > last:
		return differs(Skips, "group %s has offset %d instead of %d for %s", g.group, g.is, g.was, p)
	case p.following:
		return agree // a later sync raises it
	case max(g.is, p.is.Start) < first:
		// Records below the copy's start cannot be read again.
		return differs(Repeats, "group %s has offset %d instead of %d for %s", g.group, g.is, g.was, p)
	}
	return agree
}
