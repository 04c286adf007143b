package commitlog

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/vfs"
)

// A refill repairs the damaged ranges of one segment with batches from other replicas. The batches
// are collected in a temporary file, so that the segment is not rewritten if no replica has a good
// copy. A compacted log is replaced instead (replacement.go).

const refillFile = "repair" + fileformat.TemporarySuffix

// Refill is the repair of one segment with batches fetched from other replicas. Only one goroutine
// may use it, and must call Close at the end.
type Refill struct {
	l *Log
	s segmentState
	// The offset ranges left to fetch. The first one shrinks as its offsets are handled.
	todo    []damagelist.Range
	outcome []refillPart
	spool   vfs.File
	first   int64 // base offset of the first batch in the temporary file (spool)
	// unknownEpoch is set once a fetched batch has a leader epoch that the log did not know. The
	// damaged batches may then have been others, and the producer state still describes them.
	unknownEpoch bool
}

// refillPart is the outcome of a repair for one part of a damaged range. A range has several parts
// if its offsets had different outcomes or came from different brokers.
type refillPart struct {
	damagelist.Range
	result  refillResult
	broker  int32
	records bool // the other replica had batches in this part
}

// isContinuedBy reports whether two parts can be joined. Those that stay listed must agree in all
// that the damage list knows of them, such as their file in the quarantine.
func (part refillPart) isContinuedBy(next refillPart) bool {
	joined := part.Range
	joined.From, joined.To = next.From, next.To
	return part.To == next.From && part.result == next.result && part.broker == next.broker && part.Kind == next.Kind &&
		(part.result != refillFailed || joined == next.Range)
}

type refillResult int8

const (
	refillCopied  refillResult = iota // another replica's batches replace the part
	refillCleared                     // the part leaves the damage list: nothing shows that it is damaged
	refillFailed                      // the part stays damaged
)

// BeginRefill begins the repair of the first segment that has a range in the damage list at or
// after offset. It returns nil if there is none.
func (l *Log) BeginRefill(offset int64) (*Refill, error) {
	offset = max(offset, l.damage.waitsForSpace())
	ranges := slices.DeleteFunc(slices.Clone(l.damage.list().Ranges), func(r damagelist.Range) bool {
		return r.To <= offset || r.Kind == damagelist.Start
	})
	if len(ranges) == 0 {
		return nil, nil
	}
	from := max(ranges[0].From, offset)
	s := l.rewriter.segmentStateAt(from)
	if s.active {
		if err := l.rewriter.rollForRepair(s); err != nil {
			return nil, err
		}
		s = l.rewriter.segmentStateAt(from)
		if s.active {
			return nil, errLogChanged
		}
	}
	r := &Refill{l: l, s: s}
	for _, listed := range ranges {
		listed.From, listed.To = max(listed.From, from), min(listed.To, s.bound)
		if listed.From < listed.To {
			r.todo = append(r.todo, listed)
		}
	}
	return r, nil
}

// End returns the exclusive end offset of the segment that is being repaired.
func (r *Refill) End() int64 { return r.s.bound }

// Wanted returns the offsets to fetch next, or false if none are left.
func (r *Refill) Wanted() (from, to int64, ok bool) {
	if len(r.todo) == 0 {
		return 0, 0, false
	}
	return r.todo[0].From, r.todo[0].To, true
}

// advance records the outcome for the offsets from the start of the Wanted range up to upTo, and
// removes them from that range.
func (r *Refill) advance(upTo int64, result refillResult, broker int32, records bool) {
	part := refillPart{r.todo[0], result, broker, records}
	part.To = min(part.To, upTo)
	if n := len(r.outcome); n > 0 && r.outcome[n-1].isContinuedBy(part) {
		r.outcome[n-1].To, r.outcome[n-1].records = part.To, records || r.outcome[n-1].records
	} else {
		r.outcome = append(r.outcome, part)
	}
	r.todo[0].From = part.To
	if part.To == r.todo[0].To {
		r.todo = r.todo[1:]
	}
}

// ErrBadCopy is wrapped by the errors of Refill.Add that blame the other replica's batches.
var ErrBadCopy = errors.New("the other replica's copy does not fit")

// Add takes the records that a broker returned for a fetch at the start of the Wanted range. If
// that broker has an offset gap there that compaction does not explain, Add takes nothing and
// returns the end of the gap. A gap is recognized only by a batch after it, because a response can
// be empty for other reasons.
func (r *Refill) Add(broker int32, records []byte) (gapEnd int64, err error) {
	want, l := r.todo[0], r.l
	sparse := l.mayBeCompacted()
	next, size, upTo := want.From, 0, want.From
	for rest := records; next < want.To; {
		w, more, err := nextEntry(rest, 0)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
		if err == nil {
			err = r.checkFits(w, next)
		}
		if err != nil && size == 0 {
			return 0, fmt.Errorf("%w: %w", ErrBadCopy, err)
		}
		if err != nil {
			break
		}
		sparse = sparse || w.batch != nil && w.batch.Count() <= w.batch.LastOffsetDelta()
		if w.batch != nil && w.base > next && (!sparse || w.base >= want.To) {
			upTo = w.base
			break
		}
		if r.spool == nil && size == 0 {
			r.first = w.base
		}
		next, size, rest = w.last+1, size+int(w.size), more
	}
	if size == 0 && upTo <= next {
		return 0, fmt.Errorf("%w: it has no committed record at offset %d", ErrBadCopy, next)
	}
	if size == 0 && !sparse {
		return min(upTo, want.To), nil
	}
	if err := r.write(records[:size]); err != nil {
		return 0, err
	}
	if sparse && next < min(upTo, want.To) {
		next = upTo
	}
	if want.Kind == damagelist.Gap && size > 0 {
		// The gap had records, so its rest is damage too, even if it is above that replica's high watermark.
		r.todo[0].Presumed = true
	}
	r.advance(next, refillCopied, broker, size > 0)
	return 0, nil
}

// checkFits rejects a batch from a replica whose log has diverged, as after an unclean leader
// election.
func (r *Refill) checkFits(w appendEntry, next int64) error {
	want, l := r.todo[0], r.l
	switch {
	case w.base >= want.To && w.batch != nil:
		return nil
	case w.last < next || w.last >= r.s.bound || w.batch != nil && w.last >= want.To:
		return fmt.Errorf("offsets %d to %d where %d to %d are wanted", w.base, w.last, next, want.To-1)
	case w.batch == nil:
		return nil
	case w.base < next && next > l.StartOffset():
		return fmt.Errorf("a batch begins at offset %d, not at %d", w.base, next)
	}
	if want.Kind == damagelist.Mismatch && !l.mayBeCompacted() {
		return r.checkSameRecords(w)
	}
	epochs, epoch := l.epochs.load(), w.batch.PartitionLeaderEpoch()
	cached, agrees := epochs.Agrees(fileformat.Entry{Base: w.base, Epoch: epoch})
	if agrees || want.Kind == damagelist.Mismatch || l.damage.epochsRestartedAfter(epoch, w.base) {
		return nil
	}
	// Accept an epoch that the leader epoch cache does not have, if the cache was rebuilt while
	// these batches were missing. It then lacks the epochs that start among them.
	if later, _ := epochs.At(want.To); cached < epoch && (epoch <= later || want.To == l.EndOffset()) &&
		(want.EpochsUnknown || l.damage.list().Stale || l.damage.epochCacheWasRebuilt() || l.recovered.Ran) {
		r.unknownEpoch = true
		return nil
	}
	l.damage.scheduleEpochRebuild()
	return fmt.Errorf("offset %d has leader epoch %d, here it has %d", w.base, epoch, cached)
}

// checkSameRecords checks that a fetched batch has the same records as the local batch, of which
// only the leader epoch is suspect. If the records differ, the two logs have diverged. The follower
// then has to truncate to where they agree, and replacing this batch would hide the divergence.
func (r *Refill) checkSameRecords(w appendEntry) error {
	f, err := r.s.open()
	if err != nil {
		return err
	}
	defer r.s.file.Release()
	own, pos, err := r.s.locate(f, w.last, r.s.size)
	if err == nil {
		// Parse the batch again, because locate returns it without its header.
		own, _, err = newScanner(f, pos, r.s.size, fileformat.PeekBytes).next()
	}
	if err == nil && (own.Header == nil || own.Base != w.base || own.Header.CRC() != w.batch.CRC()) {
		err = fmt.Errorf("offsets %d to %d have other records here", w.base, w.last)
	}
	return err
}

func (r *Refill) write(batches []byte) (err error) {
	if len(batches) == 0 {
		return nil
	}
	l := r.l
	if r.spool == nil {
		if r.spool, err = l.env.fs.OpenFile(l.files.PathOf(refillFile), openCreate|os.O_TRUNC, 0o644); err != nil {
			r.spool = nil
			return r.failed(err)
		}
	}
	if err := l.rewriter.requireFreeSpace(r.s.size + r.spool.Size() + 2*int64(len(batches))); err != nil {
		// The free space check includes the space for rewriting the segment.
		return l.damage.noteNoSpace(err)
	}
	return r.failed(r.spool.Append(batches))
}

func (r *Refill) failed(err error) error {
	if err != nil && r.l.rewriter.segmentChanged(r.s) {
		return errLogChanged
	}
	return r.l.damage.noteNoSpace(r.l.rewriter.fail(err))
}

// SameGap records that all other replicas also lack the offsets from the start of the Wanted range
// up to upTo, but have later ones. The gap is then harmless. SameGap returns false and records
// nothing if this log is known to have had those offsets, so that they are still damage.
func (r *Refill) SameGap(upTo int64) bool {
	if r.todo[0].Kind != damagelist.Gap {
		return false
	}
	r.advance(upTo, refillCleared, -1, false)
	return true
}

// Leave gives up on the offsets from the start of the Wanted range up to upTo, which no replica
// returned. noCopy means that all replicas have responded, so none has a good copy.
func (r *Refill) Leave(upTo int64, noCopy bool) {
	want := &r.todo[0]
	want.NoCopy, want.Withheld = noCopy, false
	if want.Presumed || !noCopy { // a replica that has not responded could still show that it is damage
		r.advance(upTo, refillFailed, -1, false)
	} else {
		r.advance(upTo, refillCleared, -1, false)
	}
}

// AwaitCopy is Leave for offsets that another replica stores above its high watermark. It returns
// false and records nothing unless they are known to be damaged.
func (r *Refill) AwaitCopy(upTo int64) bool {
	want := &r.todo[0]
	if !want.Presumed {
		return false
	}
	want.NoCopy, want.Withheld = false, true
	r.advance(upTo, refillFailed, -1, false)
	return true
}

// isFirstSegment reports whether range d is exactly the empty segment that stands in for a lost
// first segment, at the log start offset.
func (r *Refill) isFirstSegment(d Damage) bool {
	return r.s.size == 0 && d.From == r.l.StartOffset() && d.To == r.s.bound && !r.l.mayBeCompacted()
}

// Postpone leaves the range that Wanted returns to a later repair, unless it has already been
// reported as damage. It returns whether it postponed the range.
func (r *Refill) Postpone() bool {
	if r.todo[0].Reported {
		return false
	}
	r.todo = r.todo[1:]
	return true
}

// Close drops the temporary file.
func (r *Refill) Close() {
	if r.spool != nil {
		_ = r.spool.Close()
		_ = r.l.env.fs.Remove(r.spool.Name()) // if this fails, the next startup removes the file
		r.spool = nil
	}
}
