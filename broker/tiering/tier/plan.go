package tier

import (
	"math"
	"slices"
)

// staleUploadMs is the age from which an unfinished upload is assumed to have no uploader any more.
const staleUploadMs = 24 * 60 * 60 * 1000

// Local is a sealed local segment. End is the base offset of the next one.
type Local struct {
	Start, End   int64
	Size         int64
	MaxTimestamp int64 // the file's modification time if the records have no timestamps
	ArrivedMs    int64 // as in Segment
}

// Log is what the decisions need to know of a replica. Followers need no more than History,
// LocalStart, Expired, Sealed and Stable.
type Log struct {
	History
	LocalStart     int64
	Expired        int64 // local retention would delete the segments below this offset now
	Sealed         []Local
	ActiveBytes    int64
	Stable         int64 // the last stable offset
	LeaderEpoch    int32
	RetentionMs    int64 // retention.ms; negative for unlimited
	RetentionBytes int64 // retention.bytes; negative for unlimited
	FollowsSource  bool  // it is a mirror's copy, which keeps what its source has
	CopyDisabled   bool  // remote.log.copy.disable

	IgnoresArrivals bool // retention.ms counts from timestamps only
	// ClockAheadMs is by how much now is later than the time by which stored data expires.
	ClockAheadMs int64
}

// Coverage tells how much of a log is in remote storage.
type Coverage struct {
	// Bound is the offset below which local segments may be deleted.
	Bound int64
	// Copied is the first local offset that still needs an upload. A segment that an unclean election
	// has cut does not count here, because Kafka can neither expire it nor restart behind it.
	Copied int64
	// MissingFrom and MissingUntil are the first offsets below the local start offset that no remote
	// segment has. They are equal if there are none.
	MissingFrom, MissingUntil int64

	End         int64 // the end of the last usable piece, or 0
	Segments    int   // the usable finished segments
	Bytes       int64 // their size, overlaps counted once
	LagSegments int   // the sealed segments that need an upload
	LagBytes    int64
}

// Coverage compares a log with its remote segments.
func (s *Segments) Coverage(l Log) Coverage {
	localStart := max(l.Start, l.LocalStart)
	c := Coverage{Copied: s.coveredUntil(l.History, localStart, l.End)}
	next := l.Start
	missing := func(until int64) {
		until = min(until, localStart)
		if next < until && c.MissingFrom == c.MissingUntil {
			c.MissingFrom, c.MissingUntil = next, until
		}
	}
	for p := range s.Pieces(l.History, l.Start) {
		missing(p.From)
		c.Segments, c.Bytes, next = c.Segments+1, c.Bytes+p.Bytes(), p.Until
		c.End = next
	}
	missing(localStart)
	c.Bound = c.Copied
	if c.MissingFrom < c.MissingUntil {
		c.Bound = c.MissingFrom
	}
	for _, local := range l.Sealed {
		if local.End > c.Copied && !l.CopyDisabled {
			c.LagSegments, c.LagBytes = c.LagSegments+1, c.LagBytes+local.Size
		}
	}
	return c
}

// NextUpload returns the segment that the leader uploads next. The caller sets its ID.
func (s *Segments) NextUpload(l Log) (Segment, bool) {
	if l.CopyDisabled {
		return s.NextRepair(l, math.MaxInt64) // A damaged copy is still replaced.
	}
	copied := s.coveredUntil(l.History, max(l.Start, l.LocalStart), l.End)
	i := slices.IndexFunc(l.Sealed, func(local Local) bool { return local.End > copied })
	if i < 0 || l.Sealed[i].End > l.Stable {
		return Segment{}, false
	}
	return l.segmentOf(l.Sealed[i]), true
}

// UploadAfter is NextUpload for a leader that has just uploaded previous. It looks at no earlier
// offset, and needs only the first of l.Sealed that ends after previous. So it does not notice damage
// of an earlier segment: the caller asks NextUpload at each task interval, and if this finds nothing.
func (s *Segments) UploadAfter(l Log, previous Segment) (Segment, bool) {
	// If MetadataTopic has lost that upload, it may have lost earlier ones, which have to come first.
	if e := s.byID[previous.ID]; e == nil || e.State != CopyFinished || l.CopyDisabled {
		return Segment{}, false
	}
	l.LocalStart = max(l.LocalStart, previous.End)
	return s.NextUpload(l)
}

func (l Log) segmentOf(local Local) Segment {
	return Segment{Start: local.Start, End: local.End, MaxTimestamp: local.MaxTimestamp, ArrivedMs: local.ArrivedMs, Size: int32(local.Size),
		Epochs: l.Epochs.Between(max(local.Start, l.Start), local.End)}
}

// NextStart returns the offset to which the leader advances the log start offset, at least l.Start.
// The leader checkpoints it before it calls Cleanup with the new facts. now is in milliseconds.
func (s *Segments) NextStart(l Log, now int64) int64 {
	h := l.History
	h.Start = s.afterDeletions(l)
	if l.FollowsSource {
		return h.Start
	}
	excess, next := l.ActiveBytes-l.RetentionBytes, h.Start
	if l.RetentionBytes >= 0 {
		for p := range s.Pieces(h, h.Start) {
			if p.From > next && p.From > l.LocalStart {
				break
			}
			excess, next = excess+p.Bytes(), p.Until
		}
		for _, local := range l.Sealed {
			excess += share(local.Size, max(0, local.End-next), max(1, local.End-local.Start))
		}
	}
	start := h.Start
	for p := range s.Pieces(h, h.Start) {
		tooBig := l.RetentionBytes >= 0 && excess > 0 && excess >= p.Bytes()
		// Local records before the piece have their own timestamps, so they are uploaded first.
		skipsLocal := p.From > start && p.From > l.LocalStart
		if skipsLocal || p.Until > l.Stable || !tooBig && !l.expired(p.Segment, now) {
			break
		}
		start, excess = p.Until, excess-p.Bytes()
	}
	if l.CopyDisabled && start >= l.LocalStart {
		return l.expireLocal(start, excess, now)
	}
	return start
}

// expireLocal continues NextStart over local segments, which will get no remote copy. excess is by
// how much the records from start on exceed retention.bytes.
func (l Log) expireLocal(start, excess, now int64) int64 {
	for _, local := range l.Sealed {
		if local.End <= start {
			continue
		}
		size := share(local.Size, local.End-start, max(1, local.End-local.Start))
		tooBig := l.RetentionBytes >= 0 && excess > 0 && excess >= size
		if local.End > l.Stable || !tooBig && !l.expired(Segment{MaxTimestamp: local.MaxTimestamp, ArrivedMs: local.ArrivedMs}, now) {
			break
		}
		start, excess = local.End, excess-size
	}
	return start
}

func (l Log) expired(s Segment, now int64) bool {
	sinceMs := s.MaxTimestamp
	if s.ArrivedMs > 0 && !l.IgnoresArrivals {
		sinceMs = max(sinceMs, s.ArrivedMs)
	}
	return l.RetentionMs >= 0 && sinceMs <= now-l.ClockAheadMs-l.RetentionMs
}

// afterDeletions returns the log start offset after the remote records that another leader has
// deleted. Offsets that are missing without a recorded deletion stay: their metadata may be lost.
func (s *Segments) afterDeletions(l Log) int64 {
	deleted := l.Start
	for _, e := range l.Epochs.Between(l.Start, l.LocalStart) {
		_, end := l.Epochs.At(e.Start)
		until := s.deletedEnd[e.Epoch]
		if e.Epoch == NoEpoch && len(l.Epochs) > 0 {
			// A crash kept the epochs of a newer log start offset, but not that offset.
			//purecore:anyorder a maximum does not depend on the order
			for epoch, epochEnd := range s.deletedEnd {
				if epoch <= l.Epochs[0].Epoch {
					until = max(until, epochEnd)
				}
			}
			if _, usable := s.At(l.History, l.Start); !usable && s.uploadedFromStart(l.Epochs) {
				until = max(until, l.Epochs[0].Start)
			}
		}
		if until > e.Start {
			deleted = min(until, end, l.LocalStart)
		}
	}
	start, next := l.Start, l.Start
	for p := range s.Pieces(l.History, l.Start) {
		if next >= deleted {
			break
		}
		if p.From > next {
			start = min(p.From, deleted)
		}
		next = p.Until
	}
	if next < deleted {
		return deleted
	}
	return start
}

// uploadedFromStart reports whether the epochs of a finished segment begin inside it, with the first
// of epochs. That offset was then the log start offset of the leader that uploaded the segment.
func (s *Segments) uploadedFromStart(epochs Epochs) bool {
	start := epochs[0].Start
	for i := s.after(start-1) - 1; i >= 0 && s.list[i].reach > start; i-- {
		if e := s.list[i]; e.finished > 0 && len(e.Epochs) > 0 && e.Epochs[0] == epochs[0] {
			return true
		}
	}
	return false
}

// Cleanup returns the jobs that delete the segments which the log does not need. They must run in
// order. own tells of an upload whether this process is still running it, or has given it up before
// it tried to record COPY_SEGMENT_FINISHED. Each deletion is safe even if the leader is deposed.
func (s *Segments) Cleanup(l Log, now int64, own func(ID) (running, givenUp bool)) (jobs []Job) {
	firstEpoch, _ := l.Epochs.At(l.Start)
	if len(l.Epochs) == 0 {
		firstEpoch = l.LeaderEpoch
	}
	retained := false // An earlier finished segment stays, so deleting by time would leave a hole.
	// A segment that seems redundant may be the repair of one that this broker has yet to check.
	checked := !slices.ContainsFunc(s.list, func(e *entry) bool { return e.inDoubt() })
	for i, e := range s.list {
		if e.LastEpoch() > l.LeaderEpoch {
			continue
		}
		p := l.Usable(e.Segment)
		belowStart := e.End <= l.Start
		// Only its age can tell when to delete a segment of which this history uses no offset.
		expiredUnused := !retained && p.From == p.Until && l.expired(e.Segment, now)
		remove := e.State == DeleteStarted || belowStart && e.LastEpoch() <= firstEpoch
		switch e.State {
		case CopyStarted:
			// An upload of another history may be that of a newer leader, which is about to rely on it.
			running, givenUp := own(e.ID)
			stale := now-l.ClockAheadMs-e.Time > staleUploadMs
			covered := checked && (p.Whole() || stale) && s.coveredUntil(l.History, p.From, p.Until) >= p.Until
			abandoned := givenUp || l.CopyDisabled && stale // No later upload will cover it.
			unneeded := covered || belowStart || expiredUnused
			remove = !running && (abandoned || unneeded)
		case CopyFinished:
			remove = remove || expiredUnused
			retained = retained || !remove
			if remove || !checked {
				break
			}
			if e.fault != nil {
				jobs = append(jobs, s.retirement(l.History, e, now)...)
			} else if hidden := s.hiddenBy(l.History, i); hidden != nil {
				jobs, remove = append(jobs, Job{hidden.Segment, []Step{CheckObjects, RepeatCopyFinished}}), true
			}
		}
		if remove {
			jobs = append(jobs, Deletion(e.Segment))
		}
	}
	return jobs
}

// hiddenBy returns a segment that contains segment i, ends later and was finished earlier. This
// happens when the last record of a deposed leader arrives late. Kafka looks only at the segment
// with the closest start offset, so it could not read the rest of the longer segment.
func (s *Segments) hiddenBy(h History, i int) *entry {
	short := s.list[i]
	for j := s.after(short.Start) - 1; j >= 0 && s.list[j].reach > short.End; j-- {
		long := s.list[j]
		if long.State == CopyFinished && long.fault == nil && long.End > short.End && long.finished < short.finished &&
			long.Epochs[0].Start <= short.Epochs[0].Start && h.Usable(long.Segment).Whole() && h.Usable(short.Segment).Whole() {
			return long
		}
	}
	return nil
}

// Orphan tells whether listed objects of a segment without live metadata may be deleted. The caller
// lists first and then catches up with MetadataTopic. end is the segment's end offset if its
// manifest tells it, and otherwise 0.
func (s *Segments) Orphan(id ID, end, logStart int64) bool {
	return s.byID[id] == nil && (s.Deleted(id) || end > 0 && end <= logStart)
}
