package inspect

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/damage"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/recovery"
)

// Detecting missing offsets, which Verify cannot do from a partition's directory alone: it needs
// the log directory's checkpoints.

// tailGap is the offsets between a segment's last batch and the next segment.
type tailGap struct {
	damagelist.Span
	base    int64 // of the segment
	indexed bool  // the segment's indexes have an offset that lies in the gap
}

// Checkpoints are the offset checkpoints of one log directory.
type Checkpoints struct {
	starts, cleaned map[string]int64 // by TOPIC-PARTITION
	clean           bool
	Problems        []Problem // problems of the checkpoint files themselves
}

// ReadCheckpoints reads the checkpoints of a log directory, for VerifyReplica.
func ReadCheckpoints(f vfs.FS, dir string) (*Checkpoints, error) {
	v, c := verifier{dir: dir}, &Checkpoints{}
	var failed error
	read := func(name string) map[string]int64 {
		offsets, err := logdir.ReadOffsets(f, dir, name, partitionName)
		if err != nil {
			failed = errors.Join(failed, v.unlessCorrupt(err))
		}
		return offsets
	}
	read(fileformat.RecoveryPointFile)
	read(fileformat.HighWatermarkFile)
	c.starts, c.cleaned = read(fileformat.StartOffsetFile), read(fileformat.CleanerOffsetFile)
	_, err := f.Stat(filepath.Join(dir, fileformat.CleanShutdownFile))
	c.clean, c.Problems = !errors.Is(err, fs.ErrNotExist), v.problems
	return c, failed
}

func partitionName(topic string, partition int32) string {
	return fmt.Sprintf("%s-%d", topic, partition)
}

// isTiered reports whether the first segments of a replica may be in remote storage. Kafka does not
// mark such a replica. But only a tiered log has the start offset 0 in the checkpoint, and only a
// broker with tiered storage has a cache of remote indexes.
func (c *Checkpoints) isTiered(f vfs.FS, dir, tp string) bool {
	exists := func(path string) bool { _, err := f.Stat(path); return err == nil }
	start, listed := c.starts[tp]
	return exists(filepath.Join(dir, fileformat.TieredFile)) ||
		listed && (start == 0 || exists(filepath.Join(filepath.Dir(dir), "remote-log-index-cache")))
}

// VerifyReplica is Verify, and also compares the replica with the ledger and the checkpoints.
func (c *Checkpoints) VerifyReplica(f vfs.FS, dir string) ([]Problem, error) {
	v, plan, err := verifyLog(f, dir)
	if err != nil {
		return v.problems, err
	}
	damage, err := damage.Read(f, dir)
	if err != nil {
		v.add(err)
	}
	for _, r := range damage.Ranges {
		v.addf(filepath.Join(dir, filepath.Base(r.File)), -1, "offsets %d to %d wait for repair: %s", r.From, r.To-1, r.Cause)
	}
	topic, partition, _, _ := fileformat.ParseDirName(filepath.Base(dir))
	tp := partitionName(topic, partition)
	start := c.starts[tp]
	cleaned, compacted := c.cleaned[tp]
	rewritten := v.lastRewritten(plan)
	local := start
	if len(plan.Segments) > 0 && c.isTiered(f, dir, tp) {
		local = max(start, plan.Segments[0])
	}
	stored, err := ledger.Read(f, dir, plan.Ledger)
	if err != nil {
		return v.problems, err
	}
	id, _ := logdir.ReadTopicID(f, dir) // verifyLog has reported an error
	entries := stored.For(id, cleaned).Segments
	if stored.Damaged && c.clean {
		v.addf(filepath.Join(dir, plan.Ledger), -1, "an entry is invalid")
	}
	lost := map[int64]bool{} // by the base offset of the following segment
	missing := func(gap damagelist.Span) {
		if !lost[gap.To] && !damage.Knows(gap.From, gap.To) {
			cause := fmt.Sprintf("the segment with offsets %d to %d is missing", gap.From, gap.To-1)
			v.problems = append(v.problems, Problem{File: dir, Position: -1, Cause: cause, InRecords: true})
		}
		lost[gap.To] = true
	}
	plan.Deleted = slices.DeleteFunc(plan.Deleted, entries.Surrounds)
	for _, loss := range entries.Missing(plan.Segments, plan.DeletedUpTo(local, v.epochs)) {
		missing(loss.Span)
	}
	for _, gap := range recovery.LostUnlisted(plan, local, v.epochs) {
		if gap.To == plan.Segments[0] || slices.ContainsFunc(v.gaps, func(g tailGap) bool { return g.To == gap.To }) {
			missing(gap)
		}
	}
	for _, gap := range v.gaps {
		explained := !gap.indexed && (v.isRewritten(plan, gap.base) || compacted && (gap.To <= cleaned || gap.base <= rewritten))
		if e, listed := entries.At(gap.base); listed {
			explained = gap.From >= e.End
		}
		if !explained && !lost[gap.To] && !damage.Knows(max(gap.From, start), gap.To) {
			v.addf(v.path(gap.base, fileformat.LogSuffix), -1, "%s", GapCause(gap.From, gap.To))
		}
	}
	for i, base := range plan.Segments {
		if e, listed := entries.At(base); listed && e.Size != v.sizes[i] && e.End > start && damage.First(base, e.Next) == nil {
			v.addf(v.path(base, fileformat.LogSuffix), -1, "the file has %d bytes instead of %d", v.sizes[i], e.Size)
		}
	}
	if len(v.epochs) > 0 && len(plan.Segments) > 0 && c.clean && start > max(v.epochs[0].Start, plan.Segments[0]) {
		v.addf(filepath.Join(filepath.Dir(dir), fileformat.StartOffsetFile), -1, "%s starts at offset %d, by its %s at %d", tp,
			start, fileformat.EpochFile, v.epochs[0].Start)
	}
	return v.problems, nil
}

// lastRewritten returns the base offset of a compacted log's last segment that the cleaner has
// replaced, or -1. Kafka's cleaner works from the start of the log and writes its checkpoint last, so
// the checkpoint is behind during a compaction, and after a stop in the middle of one.
func (v *verifier) lastRewritten(plan recovery.FilePlan) int64 {
	for i := len(plan.Segments) - 2; i >= 0; i-- { // never the active segment
		base := plan.Segments[i]
		if v.sizes[i] == 0 || v.isRewritten(plan, base) {
			return base
		}
	}
	return -1
}

// isRewritten reports whether a segment has inner offset gaps, or its original is yet to be removed.
func (v *verifier) isRewritten(plan recovery.FilePlan, base int64) bool {
	return slices.Contains(v.sparseSegments, base) || slices.Contains(plan.Deleted, base)
}
