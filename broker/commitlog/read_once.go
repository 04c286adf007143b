package commitlog

import "barnabas/internal/base/pagecache"

// Deciding which reads need no check. A batch is checked when it arrives, and again only if it may
// have come from the disk or been changed since. Package pagecache finds that out.

// recentMs is how long after an append that is taken for granted. So reads at the log end make no
// system call for it, and are not checked where the system cannot tell.
const recentMs = 500

// recentAppends has two sampled positions in the active segment, each with the time at which it was
// appended. The newer one is first. They give an upper bound for the age of the batches after them.
type recentAppends struct {
	segment *segment
	marks   [2]struct{ pos, ms int64 }
}

// noteAppendLocked records the time of an append at pos, every recentMs/2.
func (l *Log) noteAppendLocked(s *segment, pos, nowMs int64) {
	old := l.recent.Load()
	if old != nil && old.segment == s && uint64(nowMs-old.marks[0].ms) < recentMs/2 {
		return
	}
	next := &recentAppends{s, [2]struct{ pos, ms int64 }{{pos, nowMs}, {pos, nowMs}}}
	if old != nil && old.segment == s {
		next.marks[1] = old.marks[0]
	}
	l.recent.Store(next)
}

// isRecent reports whether the batch at pos is known to be at most recentMs old.
func (l *Log) isRecent(s *segment, pos int64) bool {
	if appends := l.recent.Load(); appends != nil && appends.segment == s {
		for _, mark := range appends.marks {
			if pos >= mark.pos {
				return uint64(l.env.nowMs()-mark.ms) <= recentMs
			}
		}
	}
	return false
}

// beginAppend is called before an append at pos, whose bytes then count as checked. After a pause the
// last page may have been evicted, and the kernel reads it again to append to it.
func (s *segment) beginAppend(checked *pagecache.Checked, pos int64) pagecache.Check {
	if checked.Active() && !s.files.log.isRecent(s, pos) {
		checked.Length(pos-1, 1, 1)
	}
	return checked.Begin(pos)
}

// sendable returns how many of the n bytes from a batch on may be sent, and checks them if necessary.
func (r *segmentRead) sendable(first batchStart, n int64) (int64, error) {
	if r.l.isRecent(r.s, first.pos) {
		return n, nil
	}
	checked := pagecache.Of(r.f)
	// A first batch after the requested offset may come from a damaged index, and skip records.
	if first.offset <= r.from && r.l.damage.list().First(r.from, r.bound) == nil {
		// A checked range ends with a whole batch. A read that ends just after it can stop there.
		if good := checked.Length(first.pos, min(n, max(first.size, n-n/8)), n); good > 0 {
			return good, nil
		}
	}
	check := checked.Begin(first.pos)
	n, whole, err := r.check(first.pos, n)
	check.Passed(first.pos + whole)
	return n, err
}
