package commitlog

import (
	"path/filepath"
	"slices"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/commitlog/internal/recovery"
	"barnabas/broker/vfs"
)

// Below the cleaner's checkpoint, any offset gap may come from compaction, so the log itself does
// not reveal a lost or outdated segment. Each cleaning therefore ends by listing the log's segments
// in the file compacted-segments. The list is valid only for the cleaner checkpoint that it names,
// since Kafka's cleaner does not update the file.

// readCompactedSegmentsFile returns the segments in the file compacted-segments, if the file is
// intact and was written for this cleaner checkpoint.
func readCompactedSegmentsFile(f vfs.FS, dir string, cleaned int64) ([]fileformat.SegmentSize, error) {
	data, err := readSmallFile(f, filepath.Join(dir, fileformat.CompactedFile), maxCheckpointBytes)
	if err != nil || data == nil {
		return nil, ignoreCorruption(err)
	}
	return fileformat.ParseCompacted(data, cleaned), nil
}

func sizesOf(list []*segment) (sizes []fileformat.SegmentSize) {
	for _, s := range list {
		sizes = append(sizes, fileformat.SegmentSize{Base: s.base, Size: s.size.Load()})
	}
	return sizes
}

// saveCompactedSegmentsFile writes the sealed segments below the cleaner's checkpoint to the file
// compacted-segments. A segment swap removes that file.
func (l *Log) saveCompactedSegmentsFile() error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	list, cleaned := l.segmentList(), l.cleanerCheckpoint.Load()
	sizes := slices.DeleteFunc(sizesOf(list[:len(list)-1]), func(s fileformat.SegmentSize) bool { return s.Base >= cleaned })
	return l.rewriter.fail(logdir.ReplaceFile(l.env.fs, l.Dir(), fileformat.CompactedFile, fileformat.EncodeCompacted(sizes, cleaned)))
}

// markChangedSegmentsDamaged adds the segments that differ from the file compacted-segments to the
// damage list, so that the repair compares them with another replica.
func (ld *loader) markChangedSegmentsDamaged() error {
	l := ld.l
	if ld.c.cleaned <= 0 {
		return nil
	}
	listed, err := readCompactedSegmentsFile(l.env.fs, l.Dir(), ld.c.cleaned)
	for _, s := range recovery.ChangedSegments(listed, sizesOf(l.segmentList()), ld.c.start, ld.c.cleaned) {
		if l.damage.list().First(s.From, s.To) != nil || l.damage.list().Knows(s.From, s.To) {
			continue
		}
		r := damagelist.Range{Kind: damagelist.Mismatch}
		if s.Missing {
			r.Kind, r.Presumed = damagelist.Gap, true
		}
		r.Damage = Damage{
			From: s.From, To: s.To, File: l.segmentPath(s.Base, fileformat.LogSuffix), Cause: s.Cause(), Since: l.env.now(),
		}
		l.damage.change(func(list *damagelist.List) { list.Add(r) })
	}
	return err
}

// markGapHarmless records in the damage list that the offset gap at the end of a cleaned group of
// segments is harmless. That is needed only if the output shows no other sign of compaction. It
// runs before the segments are swapped: if the cleaning is interrupted after the swap, the
// cleaner's checkpoint does not cover the gap, and the gap would look like damage.
func (l *Log) markGapHarmless(out *cleanOutput, bound int64) error {
	if out.next >= bound || out.sparse || bound <= l.cleanerCheckpoint.Load() {
		return nil
	}
	l.damage.change(func(d *damagelist.List) { d.Accepted = append(d.Accepted, damagelist.Span{From: out.next, To: bound}) })
	return l.damage.save()
}

// forgetHarmlessGaps removes the gaps that were accepted as harmless from the damage list, once
// they are below the cleaner's checkpoint. From then on the checkpoint explains them.
func (l *Log) forgetHarmlessGaps() error {
	explained := func(a damagelist.Span) bool { return a.To <= l.cleanerCheckpoint.Load() }
	if slices.ContainsFunc(l.damage.list().Accepted, explained) {
		l.damage.change(func(d *damagelist.List) { d.Accepted = slices.DeleteFunc(d.Accepted, explained) })
	}
	return l.damage.save()
}
