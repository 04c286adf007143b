package segment

import (
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/millis"
)

// A time index gets an entry only when the largest timestamp grows. So if one ends long before its
// segment does, either no later batch is newer, or the file has lost entries. Only the batches in
// between tell which. Recovery does not read those below a resume point, and leaves them to the first
// lookup or deletion that depends on them.

// uncheckedTimes is a range of offsets in which the time index claims that no timestamp exceeds largest.
type uncheckedTimes struct{ from, to, largest int64 }

// TimeIndexHides reports whether the time index has lost the entry of a batch whose timestamp may be
// ts or later. It must then be rebuilt. The batch headers are read at most once.
func (s *Segment) TimeIndexHides(ts int64) (bool, error) {
	u := s.uncheckedTimes.Load()
	if u == nil || ts <= u.largest {
		return false, nil
	}
	err := s.Scan(u.from, u.to, s.Size.Load(), millis.Never, SeekWindow, func(_ *Scanner, e fileformat.Entry, _ int64) error {
		if e.MaxTime > u.largest {
			return errWrongTimes
		}
		return nil
	})
	if err == errWrongTimes {
		return true, nil
	}
	if err == nil {
		s.uncheckedTimes.CompareAndSwap(u, nil)
	}
	return false, err
}

// truncateUncheckedTimes drops the offsets from end on, which new batches will get.
func (s *Segment) truncateUncheckedTimes(end int64) {
	if u := s.uncheckedTimes.Load(); u != nil && end < u.to {
		s.uncheckedTimes.Store(&uncheckedTimes{from: min(u.from, end), to: end, largest: u.largest})
	}
}
