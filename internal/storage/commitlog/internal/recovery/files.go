package recovery

import (
	"slices"
	"strings"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
)

// FilePlan is what to do with the files of a partition's directory before its segments are opened.
type FilePlan struct {
	// Leftovers of deletions, interrupted compactions and half-written checkpoints.
	Remove    []string
	Swaps     []string // complete .swap files from compaction, to be renamed into place
	Segments  []int64  // base offsets of the segments, in order
	Snapshots []int64  // offsets of the producer snapshots, in order
	Indexed   map[int64]FileSet
	// Sorted base offsets of the indexes whose segment is missing, with no sign of a deletion.
	Orphans []int64
	Deleted []int64 // base offsets of the segments that were being deleted
	// The .deleted files of segments at the start of the log. They are removed only after the log
	// is loaded.
	Expired       []string
	HasArrivals   bool // the directory has a file of arrival times
	HasDamageFile bool // the directory has a damage file
	HasEpochFile  bool
	HasPurgesFile bool
	Ledger        string // the name of the ledger; "" if there is none, or another broker has made it void
	KafkaRan      bool   // Kafka has loaded the log since the ledger was written
}

// deletedBelow reports whether a segment below base was being deleted.
func (p FilePlan) deletedBelow(base int64) bool {
	return slices.ContainsFunc(p.Deleted, func(deleted int64) bool { return deleted < base })
}

// DeletedUpTo returns the offset below which segments were deleted on purpose. Any of these shows
// that: the checkpointed log start offset, the leader epochs, and .deleted files.
func (p FilePlan) DeletedUpTo(start int64, epochs leaderepoch.List) int64 {
	if len(p.Segments) > 0 && p.deletedBelow(p.Segments[0]) {
		return max(start, p.Segments[0])
	}
	if len(epochs) > 0 && len(p.Segments) > 0 {
		return max(start, min(epochs[0].Start, p.Segments[0]))
	}
	return start
}

// FileSet says which index files a segment has.
type FileSet struct{ Offsets, Times, Aborted bool }

// PlanFiles classifies the files of a partition's directory by their names.
//
// A .cleaned file belongs to a compaction that did not finish. Swap files at or after the first
// such file belong to a split of a segment that did not finish either; the others are complete and
// replace the segments that they were made from (KAFKA-6264).
func PlanFiles(names []string) FilePlan {
	p := FilePlan{Indexed: map[int64]FileSet{}}
	firstCleaned, anyCleaned := int64(0), false
	for _, name := range names {
		if base, suffix, ok := fileformat.ParseFileName(name); ok && strings.HasSuffix(suffix, fileformat.CleanedSuffix) {
			if !anyCleaned || base < firstCleaned {
				firstCleaned, anyCleaned = base, true
			}
		}
	}
	logs := map[int64]bool{}
	for _, ledger := range []string{fileformat.SegmentListFile, fileformat.LedgerFile} {
		markers := fileformat.MarkersOf(ledger)
		if slices.Contains(names, ledger) && slices.Contains(names, markers[0]) && slices.Contains(names, markers[1]) {
			p.Ledger = ledger
		}
		p.KafkaRan = p.KafkaRan || slices.Contains(names, markers[1]) && !slices.Contains(names, markers[0])
	}
	for _, name := range names {
		ledger := ledgerOf(name)
		if ledger != "" && ledger == p.Ledger {
			continue
		}
		if ledger != "" || name == fileformat.CompactedFile || strings.HasSuffix(name, fileformat.TemporarySuffix) {
			p.Remove = append(p.Remove, name)
			continue
		}
		base, suffix, ok := fileformat.ParseFileName(name)
		p.HasDamageFile = p.HasDamageFile || name == fileformat.DamageFile
		p.HasPurgesFile = p.HasPurgesFile || name == fileformat.PurgesFile
		p.HasArrivals = p.HasArrivals || name == fileformat.ArrivalsFile
		p.HasEpochFile = p.HasEpochFile || name == fileformat.EpochFile
		if !ok {
			continue
		}
		if strings.HasSuffix(suffix, fileformat.DeletedSuffix) {
			p.Deleted = append(p.Deleted, base)
		}
		switch {
		case strings.HasSuffix(suffix, fileformat.DeletedSuffix), strings.HasSuffix(suffix, fileformat.CleanedSuffix):
			p.Remove = append(p.Remove, name)
		case strings.HasSuffix(suffix, fileformat.SwapSuffix):
			if anyCleaned && base >= firstCleaned {
				p.Remove = append(p.Remove, name)
			} else {
				p.Swaps = append(p.Swaps, name)
			}
		case suffix == fileformat.LogSuffix:
			logs[base] = true
			p.Segments = append(p.Segments, base)
		case suffix == fileformat.SnapshotSuffix:
			p.Snapshots = append(p.Snapshots, base)
		}
	}
	for _, name := range names {
		base, suffix, ok := fileformat.ParseFileName(name)
		if !ok || suffix != fileformat.IndexSuffix && suffix != fileformat.TimeIndexSuffix && suffix != fileformat.TxnIndexSuffix {
			continue
		}
		if !logs[base] {
			p.Remove = append(p.Remove, name)
			if len(p.Swaps) == 0 && !slices.Contains(p.Deleted, base) && !slices.Contains(p.Orphans, base) {
				p.Orphans = append(p.Orphans, base)
			}
			continue
		}
		set := p.Indexed[base]
		switch suffix {
		case fileformat.IndexSuffix:
			set.Offsets = true
		case fileformat.TimeIndexSuffix:
			set.Times = true
		case fileformat.TxnIndexSuffix:
			set.Aborted = true
		}
		p.Indexed[base] = set
	}
	slices.Sort(p.Orphans)
	slices.Sort(p.Segments)
	slices.Sort(p.Snapshots)
	return p
}

// StraySnapshots returns the snapshots that belong to no segment, except the newest one if it is
// after the last segment's base: that one was written when the log was closed.
func StraySnapshots(snapshots, segments []int64) []int64 {
	if len(segments) == 0 {
		return nil
	}
	bases := make(map[int64]bool, len(segments))
	for _, base := range segments {
		bases[base] = true
	}
	var stray []int64
	for _, o := range snapshots {
		if !bases[o] {
			stray = append(stray, o)
		}
	}
	if n := len(stray); n > 0 && stray[n-1] > segments[len(segments)-1] {
		stray = stray[:n-1]
	}
	return stray
}

// LostUnlisted returns the offset ranges of missing segments for which Kafka's files are the only
// evidence: orphaned indexes, or the leader epoch checkpoint, whose first entry begins at the log
// start offset. start is the checkpointed log start offset.
func LostUnlisted(plan FilePlan, start int64, epochs leaderepoch.List) []damagelist.Span {
	if len(plan.Segments) == 0 {
		return nil
	}
	var lost []damagelist.Span
	first := plan.Segments[0]
	if len(epochs) > 0 {
		if from := plan.DeletedUpTo(start, epochs); from < first {
			lost = append(lost, damagelist.Span{From: from, To: first})
		}
	}
	for _, base := range plan.Orphans {
		i, _ := slices.BinarySearch(plan.Segments, base)
		if i == len(plan.Segments) || i == 0 && len(epochs) > 0 {
			continue // the lost segment was the last one, or the first, which is checked above
		}
		gap := damagelist.Span{From: max(base, start), To: plan.Segments[i]}
		if n := len(lost); gap.From < gap.To && (n == 0 || lost[n-1].To != gap.To) {
			lost = append(lost, gap)
		}
	}
	return lost
}

// ledgerOf returns the ledger that a file is, or is a marker of, or "".
func ledgerOf(name string) string {
	if marked, hidden := strings.CutPrefix(name, "."); hidden {
		name = strings.TrimSuffix(strings.TrimSuffix(marked, fileformat.DeletedSuffix), fileformat.TemporarySuffix)
	}
	if name != fileformat.LedgerFile && name != fileformat.SegmentListFile {
		return ""
	}
	return name
}
