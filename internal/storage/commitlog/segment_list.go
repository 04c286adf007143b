package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/filecache"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/invariants"
	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// The ledger lists a log's sealed segments. A listed segment that is missing or shorter is damage, and
// the offset gap after a listed segment is none. The segments of a log without a ledger are read in the
// background, and their gaps compared with other replicas.

// listSegments adds the flushed segments to the ledger. Unless that has to be replaced, it syncs
// nothing, so that it does not delay a flush for which a producer waits.
func (l *Log) listSegments() error {
	if err := l.saveDamage(); err != nil { // an unverified gap is stored before its segment is listed
		return err
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	var added ledger.Segments
	list, kept, start := l.segmentList(), l.ledger.Segments(), l.StartOffset()
	for i := l.firstToList(list, kept, start); i < len(list)-1; i++ {
		s := list[i]
		e := ledger.Segment{Base: s.Base, End: s.End.Load(), Next: list[i+1].Base, Size: s.Size.Load()}
		old, listed := kept.At(s.Base)
		// A changed size stays listed as it was, until the segment has been examined.
		unchanged := listed && old.Next == e.Next
		flushed := e.End != noOffset && start < e.Next && e.Next <= l.RecoveryPoint()
		if !unchanged && flushed && l.damage.List().First(e.Base, e.Next) == nil {
			added = append(added, e)
		}
	}
	err := l.ledger.Add(added, list[0].Base)
	if invariants.Enabled && err == nil {
		l.checkLedgerAgainstDirectory()
	}
	if logdir.IsResourceShortage(err) {
		return nil // the next update lists the segments
	}
	return l.fail(err)
}

// firstToList returns the index of the first segment that the ledger may lack. After a roll it lacks
// only the newest, which shows in that it has as many entries as there are segments before those.
func (l *Log) firstToList(list []*segment.Segment, kept ledger.Segments, start int64) int {
	first := segment.Floor(list, start)
	kept = kept.From(start)
	next := first + len(kept)
	// The entry of a lost segment could make up for a segment without an entry.
	if len(kept) == 0 || next >= len(list) || !l.damage.List().Empty() {
		return first
	}
	if last := kept[len(kept)-1]; last.Base != list[next-1].Base || last.Next != list[next].Base {
		return first
	}
	return next
}

// checkLedgerAgainstDirectory panics if the next start would find a listed segment missing or
// changed, although this process has removed or changed its file. Tests damage files too, so a file
// counts only if the log's own state agrees with it.
func (l *Log) checkLedgerAgainstDirectory() {
	list := l.segmentList()
	for _, e := range l.ledger.Segments() {
		s := list[segment.Floor(list, e.Base)]
		if e.End <= l.LocalStartOffset() || l.NeedsRepair() || !l.damage.List().Empty() {
			continue
		}
		info, err := l.env.fs.Stat(l.segmentPath(e.Base, fileformat.LogSuffix))
		differs := errors.Is(err, fs.ErrNotExist) && s.Base != e.Base || err == nil && info.Size() != e.Size && s.Size.Load() != e.Size
		if e.Size > 0 && differs || s.Base == e.Base && s == list[len(list)-1] {
			panic(fmt.Sprintf("%s does not have the listed segment %+v", l.Dir(), e))
		}
	}
}

// surveySegments finds the ends of at most limit unlisted segments and lists them. It reports whether there
// are more. A segment that cannot be read stays unlisted, and is examined.
func (l *Log) surveySegments(limit int) (more bool, _ error) {
	truncations, list := l.truncations.Load(), l.segmentList()
	for i, s := range list[:len(list)-1] {
		bound := list[i+1].Base
		if s.End.Load() != noOffset || bound <= l.StartOffset() || l.damage.IsSuspected(s.Base) {
			continue
		}
		if more = limit == 0; more {
			break
		}
		limit--
		end, err := l.checkedEnd(s, bound)
		for _, h := range []*filecache.Handle{&s.File, &s.Offsets.Handle, &s.Times.Handle} {
			h.CloseIfIdle() // or a broker with many segments would run out of file descriptors
		}
		switch {
		case !l.rewriter.stillHasSegments(list[i:i+1], truncations):
		case err != nil && !l.damage.ScheduleScan(err):
			return false, l.readError(err)
		case err != nil:
		case !l.inspector.gapExplained(s, end, bound):
			l.damage.Suspect(s.Base)
		default:
			l.adoptEnd(s, end, bound)
		}
	}
	err := l.listSegments()
	return more && err == nil, err
}

// adoptEnd takes end for the end of an unlisted segment. Compaction may have made the gap after it, so
// reads pass that gap as they do on Kafka, until a comparison shows that records are missing.
func (l *Log) adoptEnd(s *segment.Segment, end, bound int64) {
	if s.End.Load() == noOffset {
		l.damage.MarkUnverified(damagelist.Span{From: end, To: bound})
		s.End.CompareAndSwap(noOffset, end)
	}
}

// hasUnlisted reports whether surveySegments has work.
func (l *Log) hasUnlisted() bool {
	list := l.segmentList()
	return slices.ContainsFunc(list[:len(list)-1], func(s *segment.Segment) bool { return s.End.Load() == noOffset })
}

// checkedEnd returns the offset after the last batch of a sealed segment, having checked the last
// batches. bound is the next segment's base offset.
func (l *Log) checkedEnd(s *segment.Segment, bound int64) (int64, error) {
	f, err := s.Open()
	if err != nil {
		return 0, err
	}
	defer s.File.Release()
	r := segmentRead{l: l, s: s, f: f, from: bound - 1, size: s.Size.Load(), bound: bound, damage: l.damage.List()}
	return r.checkBefore(r.size)
}

// OffsetRange is the offsets from From up to, but without, To.
type OffsetRange = damagelist.Span

// GapCheck is a compacted log with offset gaps that may come from compaction or from a lost segment.
// Another broker or release made them, so they are not in the ledger.
type GapCheck struct {
	Log  *Log
	Gaps []OffsetRange // sorted and disjoint
}

// GapChecks returns the gaps that have to be compared with the other replicas, in a fixed order.
func (m *Manager) GapChecks() (checks []GapCheck) {
	r := &m.env.damage
	r.mu.Lock()
	maps.DeleteFunc(r.unverified, func(l *Log, _ bool) bool { return l.Err() != nil || len(l.damage.List().Unverified) == 0 })
	logs := slices.Collect(maps.Keys(r.unverified))
	r.mu.Unlock()
	slices.SortFunc(logs, compareLogs)
	for _, l := range logs {
		if gaps := l.damage.List().Unverified; len(gaps) > 0 && m.Get(l.tp) == l {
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
		if slices.Contains(l.damage.List().Unverified, gap) { // unless it was truncated meanwhile
			gap.From = max(gap.From, l.StartOffset())
			l.damage.MarkLost(gap, l.Dir(), "the other replicas have records there that compaction keeps")
		}
	}
	l.damage.Change(func(d *damagelist.List) {
		d.Unverified = slices.DeleteFunc(d.Unverified, func(gap OffsetRange) bool { return slices.Contains(c.Gaps, gap) })
	})
	return l.saveDamage()
}

// gapExplained reports whether reads may pass the offset gap [from, to) between the last batch of
// sealed segment s and the next segment.
func (in inspector) gapExplained(s *segment.Segment, from, to int64) bool {
	from = max(from, in.l.StartOffset())
	if from >= to || in.l.damage.List().Knows(from, to) {
		return true
	}
	if end := s.End.Load(); end != noOffset {
		return from >= end
	}
	return in.l.mayBeCompacted()
}

// checkGapAfter returns an error if segment s has lost its end, or the next one is missing. The
// cleaner and retention call it first, because their work would hide that.
func (in inspector) checkGapAfter(s *segment.Segment, bound int64) error {
	end, err := in.l.checkedEnd(s, bound)
	if err == nil && !in.gapExplained(s, end, bound) {
		return fileformat.CorruptAt(in.l.segmentPath(s.Base, fileformat.LogSuffix), -1, "%s", inspect.GapCause(end, bound))
	}
	return err
}
