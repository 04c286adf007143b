package commitlog

import "barnabas/internal/base/pagecache"

// Deciding which reads need no check. A batch is checked when it arrives, and again only if it may
// have come from the disk or been changed since. Package pagecache finds that out.

// recentMs is how long after its append a batch is assumed to be unchanged. So reads at the log end
// make no system call for that, and need no check on any system.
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

// sendable returns how many of the n bytes from a batch on may be sent, and checks them if necessary.
func (r *segmentRead) sendable(first batchStart, n int64) (int64, error) {
	if r.l.isRecent(r.s, first.pos) {
		return n, nil
	}
	checked := pagecache.Of(r.f)
	// A first batch after the requested offset may come from a damaged index, and skip records.
	if first.offset <= r.from && r.l.damage.list().First(r.from, r.bound) == nil {
		// A check leaves out a partial last batch. Send a little less, and not check it all again.
		if good := checked.Length(first.pos, min(n, max(first.size, n-n/8)), n); good > 0 {
			return good, nil
		}
	}
	check := checked.BeginCheck(first.pos)
	n, whole, err := r.check(first.pos, n)
	check.Passed(first.pos + whole)
	return n, err
}
