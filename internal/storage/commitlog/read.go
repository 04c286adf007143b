package commitlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
	"barnabas/internal/storage/record"
)

// ReadOptions bounds a read.
type ReadOptions struct {
	MaxBytes    int
	MinOneBatch bool // return the first batch even when it is larger than MaxBytes
	// UpTo is the exclusive end of the read: the high watermark, last stable offset or log end
	// offset.
	UpTo int64
}

// ReadResult is a byte range of one segment, starting with the batch that contains the requested
// offset. The caller releases Range.
type ReadResult struct {
	Range                vfs.FileRange // zero when there is nothing to read below UpTo
	Bytes                int
	FirstEntryIncomplete bool // the first batch is larger than MaxBytes
	StartPos             Position

	log  *Log
	list []*segment.Segment // the segment list at the time of the read
}

// readAttempts limits how often a read restarts because its segment was deleted or truncated
// concurrently.
const readAttempts = 4

// largeBatch is the batch size from which a read omits a last batch that MaxBytes would truncate.
// Clients discard a partial batch and fetch it again: with 256 KiB batches and 1 MiB fetches, that
// is a quarter of all bytes sent. For smaller batches, sending the partial one is cheaper than
// finding its start.
const largeBatch = 32 << 10

// Read returns batches from an offset on, or OFFSET_OUT_OF_RANGE. For an offset that is only in
// remote storage it returns OFFSET_MOVED_TO_TIERED_STORAGE. It does not take the append lock.
//
// It loads the log end once and bounds the whole read by it, so it never returns a batch at or
// after UpTo, despite concurrent appends (H42). The range ends with a whole batch unless MaxBytes
// truncates it (see largeBatch), and may then be a little shorter than that.
func (l *Log) Read(from int64, o ReadOptions) (ReadResult, error) {
	for attempt := 1; ; attempt++ {
		truncations := l.truncations.Load()
		gaps := l.knownGaps()
		r, err := l.read(from, o)
		if err == nil && l.mayHavePassedGap(gaps) {
			r.Range.Release()
			continue
		}
		if err == nil || attempt >= readAttempts || !l.changedDuringRead(err, truncations) {
			return r, l.readError(err)
		}
	}
}

// gapState is what tells a read to stop at the gap that damage has left in a segment.
type gapState struct {
	swaps  int64
	damage *damagelist.List
}

func (l *Log) knownGaps() gapState {
	return gapState{swaps: l.rewriter.swaps.Load(), damage: l.damage.List()}
}

// mayHavePassedGap reports whether a read that began at before may have skipped offsets. It keeps
// its segment's file open, but sees the current damage list. That loses a range when a repair
// replaces the segment, or when the segment is deleted.
func (l *Log) mayHavePassedGap(before gapState) bool {
	now := l.knownGaps()
	if now.swaps != before.swaps {
		return true
	}
	return len(before.damage.Ranges) > 0 && now.damage != before.damage
}

// changedDuringRead reports whether a read may have failed only because a segment was deleted or
// the log was truncated meanwhile, which is no damage.
func (l *Log) changedDuringRead(err error, truncations int64) bool {
	return errors.Is(err, fs.ErrNotExist) || l.truncations.Load() != truncations
}

// readError handles an error of a read. It schedules damage for examination, and takes the log
// directory offline only for errors that indicate a disk failure.
func (l *Log) readError(err error) error {
	if err == nil {
		return nil
	}
	damaged := l.damage.ScheduleScan(err)
	if ke := (*kerr.Error)(nil); errors.As(err, &ke) {
		return err
	}
	if damaged || errors.Is(err, segmentindex.ErrMismatch) {
		return l.damage.Retriable(err)
	}
	if l.closed.Load() || errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.ErrUnexpectedEOF) || logdir.LacksDescriptors(err) {
		return fmt.Errorf("%w: %s: %w", kerr.KafkaStorageError, l.tp, err)
	}
	return l.parent.Fail(err)
}

func (l *Log) read(from int64, o ReadOptions) (ReadResult, error) {
	if err := l.Err(); err != nil {
		return ReadResult{}, err
	}
	end := *l.end.Load()
	list := l.segmentList()
	if start := l.StartOffset(); from < start || from > end.Offset {
		return ReadResult{}, fmt.Errorf("%w: requested offset %d of %s, but the log has offsets %d to %d",
			kerr.OffsetOutOfRange, from, l.tp, start, end.Offset)
	}
	if from < list[0].Base && l.tiered() {
		return ReadResult{}, l.tier.errNotLocal(from, list[0].Base)
	}
	if from == end.Offset {
		return ReadResult{StartPos: end}, nil
	}
	upTo, err := l.boundOf(o.UpTo, end)
	if err != nil {
		return ReadResult{}, err
	}
	if from == upTo.Offset {
		return ReadResult{StartPos: upTo}, nil
	}
	if from > upTo.Offset {
		p, err := l.positionIn(list, from, end)
		return ReadResult{StartPos: p}, err
	}
	if listed := l.damage.List().First(from, from+1); listed != nil {
		return ReadResult{}, listed.Err()
	}
	for i := segment.Floor(list, from); i < len(list) && list[i].Base <= upTo.SegmentBase; i++ {
		r, found, err := l.readSegment(list, i, from, upTo, end, o)
		if err != nil || found {
			return r, err
		}
	}
	return ReadResult{StartPos: upTo}, nil
}

// boundOf returns the position of offset upTo, or the log end if that is lower. The usual values of
// upTo (log end offset, high watermark, last stable offset) have cached positions and need no index
// lookup.
func (l *Log) boundOf(upTo int64, end Position) (Position, error) {
	if upTo >= end.Offset {
		return end, nil
	}
	if h := l.highWatermarkPos.Load(); h.Offset == upTo && h.reusable() {
		return *h, nil
	}
	if u := l.firstUnstable.Load(); u != nil && u.Offset == upTo && u.reusable() {
		return *u, nil
	}
	if h := l.highWatermarkPos.Load(); h.Offset == upTo {
		if p := l.HighWatermarkPosition(); p.Offset == upTo { // the high watermark may have moved meanwhile
			return p, nil
		}
	}
	return l.positionOf(upTo)
}

// positionOf returns the position of the batch that contains offset, or else of the next batch.
func (l *Log) positionOf(offset int64) (Position, error) {
	for attempt := 1; ; attempt++ {
		end := *l.end.Load()
		p, err := l.positionIn(l.segmentList(), offset, end)
		if err == nil || attempt == readAttempts || !errors.Is(err, fs.ErrNotExist) {
			return p, err
		}
	}
}

func (l *Log) positionIn(list []*segment.Segment, offset int64, end Position) (Position, error) {
	if offset >= end.Offset {
		return end, nil
	}
	for i := segment.Floor(list, offset); i < len(list) && list[i].Base <= end.SegmentBase; i++ {
		s := list[i]
		f, err := s.Open()
		if err != nil {
			return Position{}, err
		}
		_, pos, err := s.Locate(f, offset, l.readableSize(s, end))
		s.File.Release()
		if err == nil {
			return Position{offset, s.Base, pos}, nil
		}
		if err != io.EOF {
			return Position{}, err
		}
	}
	return Position{offset, end.SegmentBase, end.SegmentPos}, nil
}

// readableSize returns the readable size of a segment, for a reader that sees the log up to end.
func (l *Log) readableSize(s *segment.Segment, end Position) int64 {
	size := s.Size.Load()
	if s.Base == end.SegmentBase {
		// If end was read before a compaction shrank the segment, its position may be beyond the
		// segment's size.
		return min(end.SegmentPos, size)
	}
	return size
}

// readSegment reads from the i'th segment. It returns false if the segment has no batch at or after
// offset from.
func (l *Log) readSegment(list []*segment.Segment, i int, from int64, upTo, end Position, o ReadOptions) (ReadResult, bool, error) {
	s := list[i]
	limit := l.readableSize(s, upTo)
	f, err := s.Open()
	if err != nil {
		return ReadResult{}, false, err
	}
	check := l.readOf(list, i, f, from, end)
	batch, err := l.findFirst(s, f, from, limit)
	if err == io.EOF {
		err = check.checkTail(limit, i+1 < len(list))
		s.File.Release()
		return ReadResult{}, false, err
	}
	if err != nil {
		s.File.Release()
		return ReadResult{}, false, err
	}
	pos, first := batch.pos, batch.size
	r := ReadResult{StartPos: Position{from, s.Base, pos}, log: l, list: list}
	n := min(limit-pos, int64(max(o.MaxBytes, 0)))
	if n < first {
		if o.MinOneBatch {
			n = first
		} else {
			r.FirstEntryIncomplete = true
		}
	}
	if first >= largeBatch && first < n && n < limit-pos {
		if _, start := s.IndexedUpTo(pos + n); start >= pos+first {
			n = start - pos
		}
	}
	if n > 0 {
		if n, err = check.sendable(batch, n); err != nil {
			s.File.Release()
			return ReadResult{}, false, err
		}
	}
	if n == limit-pos && s.Base == upTo.SegmentBase {
		l.readCursors.add(upTo)
	}
	if n == 0 {
		s.File.Release()
		return r, true, nil
	}
	r.Bytes = int(n)
	r.Range = vfs.NewRange(f, pos, n, s.File.Release)
	return r, true, nil
}

// batchStart is a batch's base offset, and its position and size in the segment.
type batchStart struct{ offset, pos, size int64 }

// findFirst returns the batch that contains offset from, or else the next one.
func (l *Log) findFirst(s *segment.Segment, f vfs.File, from, limit int64) (batchStart, error) {
	if c := l.readCursors.find(from); c != nil && c.SegmentBase == s.Base && c.SegmentPos < limit {
		// Check that the cached read position still holds the requested offset: the log may have
		// been truncated and appended to since it was cached.
		sc := segment.PooledScanner(f, c.SegmentPos, limit, fileformat.PeekBytes)
		e, at, err := sc.Next()
		sc.Done()
		if err == nil && e.Base <= from && from <= e.Last {
			return batchStart{e.Base, at, e.Size}, nil
		}
	}
	e, at, err := s.Locate(f, from, limit)
	return batchStart{e.Base, at, e.Size}, err
}

// AbortedTxn is an entry of the list of aborted transactions that a read-committed reader gets.
type AbortedTxn struct {
	ProducerID  int64
	FirstOffset int64
}

// AbortedTransactions lists the aborted transactions that have records in the batches read from
// [from, upTo). It lists no later one, because some clients would then deliver aborted records.
// Call it before releasing Range.
//
// If damage hides the outcome of a transaction, errors.As finds a method DecidedBelow() int64 in the
// error. A read that ends at that offset does not include the transaction.
func (r ReadResult) AbortedTransactions(from, upTo int64) ([]AbortedTxn, error) {
	if d := r.log.damage.List(); d.Stale && r.end(upTo) > d.StaleFrom && r.log.hasTransactions() {
		return nil, undecidedError{r.log.damage.ErrStaleProducers(), d.StaleFrom}
	}
	if from < r.log.txnCheck.below.Load() {
		if err := r.log.txnCheck.ensureAbortedTxnsIndexed(r.list, from, r.end(upTo)); err != nil {
			return nil, r.log.readError(err)
		}
	}
	// Compaction removes aborted records together with their index entries. So the entries must
	// come from the same segments as the batches that were read.
	found, err := r.log.abortedIn(r.list, from, upTo, 1)
	if len(found) == 0 { // the usual case needs no look at the file for the end of the batches
		return nil, err
	}
	return r.log.abortedIn(r.list, from, r.end(upTo), math.MaxInt)
}

func (l *Log) hasTransactions() bool {
	return len(l.OpenTransactions()) > 0 || l.hasMarkers()
}

// end is the offset after the batches that were read, at most upTo.
func (r ReadResult) end(upTo int64) int64 {
	s := r.list[segment.Floor(r.list, r.StartPos.SegmentBase)]
	if end, ok := s.OffsetAfter(r.Range.Offset, r.Range.Offset+r.Range.Length); ok {
		return min(upTo, end)
	}
	return upTo
}

// abortedIn returns up to most aborted transactions that have records in [from, upTo).
func (l *Log) abortedIn(list []*segment.Segment, from, upTo int64, most int) ([]AbortedTxn, error) {
	var found []AbortedTxn
	for s := range l.files.Aborted.From(list, segment.Floor(list, from)) {
		entries, err := l.abortedOf(s)
		if err != nil {
			return nil, l.readError(err)
		}
		before := sort.Search(len(entries), func(i int) bool { return entries[i].Last >= from })
		for _, a := range entries[before:] {
			if a.First < upTo {
				found = append(found, AbortedTxn{a.ProducerID, a.First})
			}
			if a.StableAfter() >= upTo || len(found) == most {
				return found, nil
			}
		}
	}
	return found, nil
}

// FirstConsumable searches [from, upTo) for a batch from which a read_committed consumer would get
// records. It reads a few megabytes at most. If it finds none, next is the offset at which to
// continue the search.
func (l *Log) FirstConsumable(from, upTo int64) (next int64, found bool, err error) {
	for _, maxBytes := range []int{1, 16 << 10, 256 << 10, 1 << 20, 1 << 20, 1 << 20} {
		r, err := l.Read(from, ReadOptions{MaxBytes: maxBytes, MinOneBatch: true, UpTo: upTo})
		if err != nil {
			return from, false, err
		}
		if r.Range.Length == 0 {
			return upTo, false, nil
		}
		from, found, err = r.firstConsumable(from, upTo)
		r.Range.Release()
		if err != nil || found || from >= upTo {
			return min(from, upTo), found, err
		}
	}
	return from, false, nil
}

// firstConsumable is like FirstConsumable, but for the result of one read. It reads only batch
// headers.
func (r ReadResult) firstConsumable(from, upTo int64) (next int64, found bool, err error) {
	var aborted []AbortedTxn
	header, listed := make(record.Batch, record.HeaderSize), false
	for rest := r.Range; rest.Length > 0; {
		head := header[:min(rest.Length, record.HeaderSize)]
		if err := rest.ReadInto(head); err != nil {
			return from, false, err
		}
		// v0 and v1 messages are never transactional
		if magic, ok := record.PeekMagic(head); ok && magic < 2 {
			return from, true, nil
		}
		size, _ := record.PeekSize(head)
		if len(head) < record.HeaderSize || size < record.HeaderSize || int64(size) > rest.Length {
			break
		}
		if header.IsTransactional() && !listed {
			if aborted, err = r.AbortedTransactions(from, upTo); err != nil {
				return from, false, err
			}
			aborted, listed = slices.Clone(aborted), true
		}
		covers := func(t AbortedTxn) bool {
			return t.ProducerID == header.ProducerID() && t.FirstOffset <= header.LastOffset()
		}
		switch {
		case header.IsControl():
			aborted = slices.DeleteFunc(aborted, covers)
		case header.Count() > 0 && (!header.IsTransactional() || !slices.ContainsFunc(aborted, covers)):
			return max(from, header.BaseOffset()), true, nil
		}
		from, rest.Offset, rest.Length = header.NextOffset(), rest.Offset+int64(size), rest.Length-int64(size)
	}
	return from, false, nil
}
