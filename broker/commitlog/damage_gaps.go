package commitlog

import (
	"maps"
	"slices"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
)

// OffsetRange is the offsets from From up to, but without, To.
type OffsetRange = damagelist.Span

// GapCheck is a compacted log with offset gaps that may come from compaction or from a lost segment.
// Another broker or release made them, so they are not in the list of segments.
type GapCheck struct {
	Log  *Log
	Gaps []OffsetRange // sorted and disjoint
}

// GapChecks returns the gaps that have to be compared with the other replicas, in a fixed order.
func (m *Manager) GapChecks() (checks []GapCheck) {
	r := &m.env.damage
	r.mu.Lock()
	maps.DeleteFunc(r.unverified, func(l *Log, _ bool) bool { return l.Err() != nil || len(l.damage.list().Unverified) == 0 })
	logs := slices.Collect(maps.Keys(r.unverified))
	r.mu.Unlock()
	slices.SortFunc(logs, compareLogs)
	for _, l := range logs {
		if gaps := l.damage.list().Unverified; len(gaps) > 0 && m.Get(l.tp) == l {
			checks = append(checks, GapCheck{l, gaps})
		}
	}
	return checks
}

// Settle ends the check. lost are the gaps in which all other replicas have records that compaction
// cannot have removed. They become damage.
func (c GapCheck) Settle(lost []OffsetRange) error {
	l := c.Log
	for _, gap := range lost {
		if slices.Contains(l.damage.list().Unverified, gap) { // unless it was truncated meanwhile
			gap.From = max(gap.From, l.StartOffset())
			l.damage.markLost(gap, l.Dir(), "the other replicas have records there that compaction keeps")
		}
	}
	l.damage.change(func(d *damagelist.List) {
		d.Unverified = slices.DeleteFunc(d.Unverified, func(gap OffsetRange) bool { return slices.Contains(c.Gaps, gap) })
	})
	return l.damage.save()
}

func (dt *damageTracker) markUnverified(gap OffsetRange) {
	if from := max(gap.From, dt.l.StartOffset()); from < gap.To && !dt.list().Knows(from, gap.To) {
		dt.change(func(d *damagelist.List) { d.AddUnverified(gap) })
	}
}

// markLost lists and reports offsets that the log is known to have had.
func (dt *damageTracker) markLost(lost OffsetRange, file, cause string) {
	if lost.From < lost.To && !dt.list().IsLost(lost.From, lost.To) {
		d := Damage{From: lost.From, To: lost.To, File: file, Cause: cause, Since: dt.l.env.now()}
		dt.change(func(list *damagelist.List) {
			list.Add(damagelist.Range{Damage: d, Kind: damagelist.Lost, Presumed: true, Reported: true})
		})
		dt.reportFound(d, "fetching these offsets from another replica")
	}
}

// gapExplained reports whether reads may pass the offset gap [from, to) between the last batch of
// sealed segment s and the next segment.
func (dt *damageTracker) gapExplained(s *segment, from, to int64) bool {
	from = max(from, dt.l.StartOffset())
	if from >= to || dt.list().Knows(from, to) {
		return true
	}
	if end := s.end.Load(); end != noOffset {
		return from >= end
	}
	return dt.l.mayBeCompacted()
}

// checkGapAfter returns an error if segment s has lost its end, or the next one is missing. The
// cleaner and retention call it first, because their work would hide that.
func (dt *damageTracker) checkGapAfter(s *segment, bound int64) error {
	end, err := s.checkedEnd(bound)
	if err == nil && !dt.gapExplained(s, end, bound) {
		return corruptAt(dt.l.segmentPath(s.base, fileformat.LogSuffix), -1, "%s", gapCause(end, bound))
	}
	return err
}
