package commitlog

import (
	"io"
	"sync"

	"barnabas/internal/host/memory"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
	"barnabas/internal/storage/record"
)

// Looking up offsets by time. The time index leads to a batch, the records of the batch
// (decompressed if necessary) to the exact record (BR-005).

// timeHit is a record found by its time.
type timeHit struct {
	offset, timestamp int64
	found             bool
}

// timeSearch finds records of a log by their timestamps.
type timeSearch struct{ l *Log }

// OffsetForTimestamp finds the first record at or after the log start offset whose timestamp is ts
// or later.
func (l *Log) OffsetForTimestamp(ts int64) (offset, timestamp int64, leaderEpoch int32, found bool, err error) {
	q := timeSearch{l}
	return q.lookupResult(q.retryLookup(func() (timeHit, error) {
		hit, err := q.searchTime(ts)
		// Fail the lookup if the first matching record may be in a damaged range. That is ruled out
		// only if an intact record after the range is still older than ts.
		for _, r := range l.damage.List().Ranges {
			if err == nil && (hit.found && r.From <= hit.offset && hit.offset <= r.To || !hit.found && r.To == l.EndOffset()) {
				err = r.Err()
			}
		}
		return hit, err
	}))
}

// MaxTimestampOffset finds the record with the largest timestamp, the first of them when there are
// several (KIP-734).
func (l *Log) MaxTimestampOffset() (offset, timestamp int64, leaderEpoch int32, found bool, err error) {
	q := timeSearch{l}
	return q.lookupResult(q.retryLookup(q.searchMax))
}

// OffsetsBefore implements ListOffsets version 0. It returns the base offsets of the segments last
// modified at or before ts, and the log end offset if ts is now or later. The result is in
// descending order, with at most limit offsets. ts may also be OffsetsLatest or OffsetsEarliest.
func (l *Log) OffsetsBefore(ts int64, limit int) []int64 {
	l.mu.Lock() // guards the active segment's modification time
	defer l.mu.Unlock()
	list, start := l.segmentList(), l.StartOffset()
	type place struct{ offset, changed int64 }
	places := make([]place, 0, len(list)+1)
	for _, s := range list {
		places = append(places, place{max(s.Base, start), s.Modified})
	}
	if l.tiered() {
		places[0].offset = start // a consumer that resets its offset must not skip the remote records
	}
	if l.active().Size.Load() > 0 {
		places = append(places, place{l.EndOffset(), l.env.nowMs()})
	}
	last := len(places) - 1
	switch ts {
	case OffsetsLatest:
	case OffsetsEarliest:
		last = 0
	default:
		for last >= 0 && places[last].changed > ts {
			last--
		}
	}
	found := []int64{}
	for ; last >= 0 && len(found) < limit; last-- {
		found = append(found, places[last].offset)
	}
	return found
}

// The special times of OffsetsBefore.
const (
	OffsetsLatest   int64 = -1
	OffsetsEarliest int64 = -2
)

func (q timeSearch) retryLookup(search func() (timeHit, error)) (timeHit, error) {
	for attempt := 1; ; attempt++ {
		if err := q.l.Err(); err != nil {
			return timeHit{}, err
		}
		truncations := q.l.truncations.Load()
		gaps := q.l.knownGaps()
		h, err := search()
		if err == nil && q.l.mayHavePassedGap(gaps) {
			continue
		}
		if err == nil || attempt >= readAttempts || !q.l.changedDuringRead(err, truncations) {
			return h, q.l.readError(err)
		}
	}
}

func (q timeSearch) lookupResult(h timeHit, err error) (offset, timestamp int64, leaderEpoch int32, found bool, _ error) {
	if err != nil || !h.found {
		return noOffset, record.NoTimestamp, leaderepoch.Undefined, false, err
	}
	epoch, _ := q.l.EpochAt(h.offset)
	return h.offset, h.timestamp, epoch, true, nil
}

func (q timeSearch) searchTime(ts int64) (timeHit, error) {
	end, start := q.l.EndPosition(), q.l.StartOffset()
	list := q.l.segmentList()
	first := segment.Floor(list, start)
	for i := first; i < len(list) && list[i].Base <= end.SegmentBase; i++ {
		s := list[i]
		if err := q.l.inspector.ensureTimeIndexed(s, ts); err != nil {
			return timeHit{}, err
		}
		newest, err := s.LargestTimestamp()
		if err != nil {
			return timeHit{}, err
		}
		if newest.Timestamp < ts {
			continue
		}
		h, err := q.searchSegment(s, end, boundOfSegment(list, i, end), start, ts)
		if err == nil && h.found && h.offset == s.Base && i > first {
			err = q.l.inspector.checkGapAfter(list[i-1], s.Base)
		}
		if err != nil || h.found {
			return h, err
		}
	}
	return timeHit{}, nil
}

// searchSegment finds a segment's first record with an offset of at least start and a timestamp of
// at least ts.
func (q timeSearch) searchSegment(s *segment.Segment, end Position, bound, start, ts int64) (timeHit, error) {
	limit := q.l.readableSize(s, end)
	if limit == 0 {
		return timeHit{}, nil
	}
	f, err := s.Open()
	if err != nil {
		return timeHit{}, err
	}
	defer s.File.Release()
	from, err := s.SearchStartForTime(f, ts)
	if err != nil {
		return timeHit{}, err
	}
	pos, err := s.Lookup(f, max(from, start))
	if err != nil {
		return timeHit{}, err
	}
	sc := s.ValidatingScanner(segment.NewScanner(f, pos, limit, 4*segment.SeekWindow), bound)
	var hit timeHit
	isBefore := func(r record.Record) bool {
		if r.Offset >= start && r.Timestamp >= ts {
			hit = timeHit{r.Offset, r.Timestamp, true}
		}
		return !hit.found
	}
	for !hit.found {
		e, at, err := sc.NextHeader()
		if err == io.EOF {
			break
		}
		if err == nil {
			err = checkAndSearch(sc.Scanner, e, at, q.l.env.storedLimits, e.MaxTime >= ts && e.Last >= start, isBefore)
		}
		if err != nil {
			return timeHit{}, err
		}
	}
	return hit, nil
}

// entryScanners pools the scanners that read an entry of up to maxPooledEntry bytes in one piece.
var entryScanners = sync.Pool{New: func() any { return new(segment.Scanner) }}

const maxPooledEntry = 2 << 20

// checkAndSearch checks the CRC of the entry at pos, and goes over its records if they are wanted. It
// waits for the memory, since any number of clients may search at once, and may then pass the first
// records to yield a second time.
func checkAndSearch(sc *segment.Scanner, e fileformat.Entry, pos int64, limits record.Limits, wanted bool, yield func(record.Record) bool) error {
	// A smaller entry fits the scanner's window, and the length of a larger one may be damaged.
	pooled := e.Size > int64(sc.Window) && e.Size <= maxPooledEntry
	if !pooled {
		if err := sc.CheckCRC(e, pos); err != nil || !wanted {
			return err
		}
	}
	work := record.Expansion{Pool: memory.Recompression.Pool(), InputBytes: int(e.Size), HeldBytes: int(e.Size)}
	return limits.Expand(work, func(limits record.Limits, lease *memory.Lease) error {
		reader := sc
		if pooled {
			reader = entryScanners.Get().(*segment.Scanner)
			*reader = segment.Scanner{F: sc.F, Name: sc.Name, Limit: pos + e.Size, Window: int(e.Size), Buf: reader.Buf[:0]}
			defer func() { reader.F = nil; entryScanners.Put(reader) }()
		}
		stop := lease.ReleaseIfStalled()
		whole, err := reader.EntryBytes(pos, e.Size)
		stop()
		if err == nil && pooled {
			err = reader.CheckCRC(e, pos)
		}
		if err != nil || !wanted {
			return err
		}
		if err := fileformat.EachRecord(whole, limits, yield); err != nil {
			return fileformat.CorruptAt(sc.Name, pos, "%v", err)
		}
		return nil
	})
}

func (q timeSearch) searchMax() (timeHit, error) {
	if listed := q.l.damage.List().First(0, never); listed != nil {
		return timeHit{}, listed.Err()
	}
	end, start := q.l.EndPosition(), q.l.StartOffset()
	list := q.l.segmentList()
	list = list[segment.Floor(list, start):]
	var best *segment.Segment
	newest := segmentindex.TimeOffset{Timestamp: record.NoTimestamp}
	for _, s := range list {
		if s.Base > end.SegmentBase {
			break
		}
		if err := q.l.inspector.ensureTimeIndexed(s, never); err != nil {
			return timeHit{}, err
		}
		n, err := s.LargestTimestamp()
		if err != nil {
			return timeHit{}, err
		}
		if n.Timestamp > newest.Timestamp {
			best, newest = s, n
		}
	}
	if best == nil {
		return timeHit{}, nil
	}
	if newest.Offset >= start {
		bound := boundOfSegment(list, segment.Floor(list, best.Base), end)
		if h, err := q.searchSegment(best, end, bound, start, newest.Timestamp); err != nil || h.found {
			return h, err
		}
	}
	// The record with the largest timestamp is below the log start offset, in the first segment:
	// scan all remaining records.
	return q.scanMax(list, end, start)
}

func (q timeSearch) scanMax(list []*segment.Segment, end Position, start int64) (timeHit, error) {
	var best timeHit
	for _, s := range list {
		if s.Base > end.SegmentBase {
			break
		}
		if err := q.scanSegmentMax(s, end, start, &best); err != nil {
			return timeHit{}, err
		}
	}
	return best, nil
}

func (q timeSearch) scanSegmentMax(s *segment.Segment, end Position, start int64, best *timeHit) error {
	if q.l.readableSize(s, end) == 0 {
		return nil
	}
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	return findMaxTimestampFrom(f, s, start, q.l.readableSize(s, end), q.l.env.storedLimits, best)
}

func findMaxTimestampFrom(f vfs.File, s *segment.Segment, start, limit int64, limits record.Limits, best *timeHit) error {
	pos, err := s.Lookup(f, start)
	if err != nil {
		return err
	}
	sc := s.ValidatingScanner(segment.NewScanner(f, pos, limit, segment.WalkWindow), never)
	for {
		e, at, err := sc.NextHeader()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		wanted := e.Last >= start && (!best.found || e.MaxTime > best.timestamp)
		err = checkAndSearch(sc.Scanner, e, at, limits, wanted, func(r record.Record) bool {
			if r.Offset >= start && r.Timestamp >= 0 && (!best.found || r.Timestamp > best.timestamp) {
				*best = timeHit{r.Offset, r.Timestamp, true}
			}
			return true
		})
		if err != nil {
			return err
		}
	}
}
