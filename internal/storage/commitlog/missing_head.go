package commitlog

import (
	"slices"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Operators free a full disk by deleting the oldest segments, and Kafka then starts the log after
// them. Here they are fetched again, but only if another replica has them and they fit on the disk.

// FirstStored returns the log start offset or, if the files of the first segments are missing, the
// offset after those.
func (l *Log) FirstStored() int64 {
	end, _ := l.inspector.missingHead()
	return end
}

// missingHead returns the offset after the missing first segments, and their size.
func (in inspector) missingHead() (end, bytes int64) {
	end = in.l.StartOffset()
	for _, r := range in.l.damage.List().Ranges {
		if r.From > end || r.MissingBytes == 0 || in.l.tiered() {
			break
		}
		end, bytes = max(end, r.To), bytes+r.MissingBytes
	}
	return end, bytes
}

// ConfirmHead takes another replica's log start and end offsets. If only the leader epoch checkpoint
// suggests that first segments are lost, the part of them that the replica stores becomes damage. A
// log that ends within them does not count: it cannot follow, so its high watermark would not rise.
func (l *Log) ConfirmHead(start, end int64) {
	l.damage.Change(func(d *damagelist.List) {
		if r := d.First(0, l.StartOffset()+1); r != nil && r.MissingBytes > 0 && !r.Presumed && start < r.To && r.To <= end {
			stored := *r
			stored.From, stored.Presumed = max(r.From, start), true
			d.Add(stored)
		}
	})
}

// StartAfterDamage advances the log start offset over damaged first offsets, at most up to stored,
// the lowest offset that another replica has. Without other replicas, stored is FirstStored.
func (l *Log) StartAfterDamage(stored int64) error {
	from := l.StartOffset()
	to := from
	for _, r := range l.damage.List().Ranges {
		if r.From <= to {
			to = max(to, r.To)
		}
	}
	if to = min(to, stored, l.HighWatermark()); to <= from {
		return nil
	}
	if from < l.FirstStored() {
		l.warnf("The files with offsets %d to %d were removed, and no other replica has them; the log now starts at offset %d", from, to-1, to)
	}
	_, err := l.AdvanceStartOffset(to, "no other replica has the damaged offsets")
	return err
}

// hasSpaceFor reports whether restoring first segments leaves half of the free space, or a tenth of
// the volume.
func (in inspector) hasSpaceFor(bytes int64) bool {
	total, usable, err := in.l.env.fs.Space(in.l.parent.Path)
	return err != nil || usable-bytes >= min(total/10, bytes)
}

// waitsForSpace returns the offset below which nothing is fetched, because the missing first
// segments of the log directory do not fit.
func (in inspector) waitsForSpace() int64 {
	l, r := in.l, &in.l.env.damage
	end, own := in.missingHead()
	if own == 0 {
		return 0
	}
	var all int64
	r.mu.Lock()
	for other := range r.logs {
		if _, bytes := other.inspector.missingHead(); other.parent == l.parent && other.Err() == nil {
			all += bytes
		}
	}
	r.mu.Unlock()
	if in.hasSpaceFor(all) {
		return 0
	}
	for _, missing := range in.l.damage.List().Ranges {
		if missing.From < end && (!missing.NoSpace || !missing.Reported) {
			missing.NoSpace, missing.Reported = true, true
			in.l.damage.Change(func(d *damagelist.List) { d.Add(missing) })
			in.l.damage.ReportFound(missing.Damage, "it is not fetched again while that would fill the disk")
		}
	}
	return end
}

// wasDeletedByHand reports whether s, whose file is missing, is one of several missing first
// segments, or the only one on a full disk. Restoring just those that happen to be open would leave
// a hole in the log.
func (in inspector) wasDeletedByHand(s segment.State) bool {
	l := in.l
	list, stored := l.segmentList(), l.FirstStored()
	n := slices.IndexFunc(list, func(other *segment.Segment) bool {
		_, err := l.env.fs.Stat(l.segmentPath(other.Base, fileformat.LogSuffix))
		return err == nil && (other.Base >= stored || other.Size.Load() > 0) // not an empty stand-in
	})
	if n < 0 || list[n].Base <= s.Base || l.tiered() {
		return false
	}
	return n-segment.Floor(list, l.StartOffset()) > 1 || !l.inspector.hasSpaceFor(s.Size)
}
