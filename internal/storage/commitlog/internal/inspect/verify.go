package inspect

import (
	"cmp"
	"errors"
	"io"
	"path/filepath"
	"slices"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/damage"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/recovery"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
	"barnabas/internal/storage/record"
)

// Problem is something that Verify found wrong.
type Problem struct {
	File     string
	Position int64 // in bytes; -1 when it concerns the whole file
	Cause    string
	// InRecords is set if a segment is damaged or missing. Other problems are in files that can be
	// rebuilt, such as indexes.
	InRecords bool
}

func (p Problem) String() string {
	return fileformat.CorruptAt(p.File, p.Position, "%s", p.Cause).Error()
}

// Verify checks one partition's directory, and changes nothing.
func Verify(f vfs.FS, dir string) ([]Problem, error) {
	v, _, err := verifyLog(f, dir)
	return v.problems, err
}

func verifyLog(f vfs.FS, dir string) (*verifier, recovery.FilePlan, error) {
	v := &verifier{fs: f, dir: dir, open: OpenTxns{}}
	entries, err := f.ReadDir(dir)
	if err != nil {
		return v, recovery.FilePlan{}, err
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	plan := recovery.PlanFiles(names)
	// Kafka leaves the file empty until it has an epoch to write.
	if v.epochs, err = logdir.ReadEpochs(f, dir); err != nil && !isEmptyFile(f, filepath.Join(dir, fileformat.EpochFile)) {
		v.add(err)
	}
	if _, err := logdir.ReadTopicID(f, dir); err != nil {
		v.add(err)
	}
	for i, base := range plan.Segments {
		next := int64(-1)
		if i+1 < len(plan.Segments) {
			next = plan.Segments[i+1]
		}
		if err := v.segment(base, next, plan.Indexed[base], plan.Snapshots); err != nil {
			return v, plan, err
		}
	}
	v.verifySnapshot(v.order.Next, plan.Snapshots)
	return v, plan, nil
}

func isEmptyFile(f vfs.FS, path string) bool {
	info, err := f.Stat(path)
	return err == nil && info.Size() == 0
}

// verifier holds the state that Verify carries from one segment to the next.
type verifier struct {
	fs        vfs.FS
	dir       string
	problems  []Problem
	epochs    leaderepoch.List
	order     BatchOrder
	producers producerstate.State
	open      OpenTxns
	// Transactions that a marker in the current segment aborts, and that still have records in the
	// log.
	requiredAbortedTxns []fileformat.AbortedTxn
	lastEpoch           int32
	gaps                []tailGap
	sizes               []int64 // of the segments
	sparseSegments      []int64 // base offsets of the segments with inner offset gaps
	sparse              bool    // the current segment has offset gaps
	indexed             int64   // the highest offset in the current segment's indexes
	started             bool
	whole               bool // the log is complete: no record was deleted from its start or compacted
	compacted           bool // the log has offset gaps, as compaction leaves them
}

func (v *verifier) add(err error) {
	if c := (*fileformat.CorruptionError)(nil); errors.As(err, &c) {
		v.problems = append(v.problems, Problem{File: c.File, Position: c.Position, Cause: c.Cause, InRecords: filepath.Ext(c.File) == fileformat.LogSuffix})
		return
	}
	v.problems = append(v.problems, Problem{File: v.dir, Position: -1, Cause: err.Error()})
}

func (v *verifier) addf(file string, pos int64, format string, args ...any) {
	v.add(fileformat.CorruptAt(file, pos, format, args...))
}

func (v *verifier) path(base int64, suffix string) string {
	return filepath.Join(v.dir, fileformat.FileName(base, suffix))
}

// batchPosition is a batch with its position in the segment.
type batchPosition struct {
	base, last, pos, maxTime int64
	old                      bool            // a message of format v0 or v1
	first                    damagelist.Span // the offsets that its first record may have
}

func (v *verifier) segment(base, next int64, files recovery.FileSet, snapshots []int64) error {
	if !v.started {
		v.started, v.order.Next = true, base
		v.whole = base == 0
		v.producers.End = base
	}
	if base < v.order.Next {
		v.addf(v.path(base, fileformat.LogSuffix), -1, "the segment before it reaches to offset %d", v.order.Next-1)
	}
	if base > v.order.Next {
		v.compacted, v.whole = true, false
	}
	v.order.Base, v.order.Next = base, max(base, v.order.Next)
	v.verifySnapshot(base, snapshots)
	f, err := v.fs.OpenFile(v.path(base, fileformat.LogSuffix), 0, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	v.sizes = append(v.sizes, f.Size())
	v.requiredAbortedTxns, v.sparse, v.indexed = nil, false, fileformat.NoOffset
	before := len(v.problems)
	batches, aborted, err := v.batches(f, base)
	if err != nil {
		return err
	}
	goodBatches := len(v.problems) == before
	if v.sparse {
		v.sparseSegments = append(v.sparseSegments, base)
	}
	if next >= 0 && v.order.Next > next {
		v.addf(f.Name(), -1, "holds offset %d, the next segment begins at %d", v.order.Next-1, next)
	}
	if files.Offsets {
		err = errors.Join(err, v.verifyOffsetIndex(base, batches, next < 0))
	}
	if files.Times {
		err = errors.Join(err, v.verifyTimeIndex(base, batches, next < 0))
	}
	if goodBatches && v.order.Next < next {
		v.gaps = append(v.gaps, tailGap{damagelist.Span{From: v.order.Next, To: next}, base, v.indexed >= v.order.Next})
	}
	if f.Size() > 0 && (!files.Offsets || !files.Times && !predatesTimeIndex(batches)) {
		// Kafka creates index files only when it first uses them, so they can be missing without
		// any damage.
		v.problems = append(v.problems, Problem{File: f.Name(), Position: -1, Cause: "has no index"})
	}
	return errors.Join(err, v.verifyTxnIndex(base, files.Aborted, aborted))
}

// batches walks over a segment and returns where its batches are and which transactions its markers
// abort.
func (v *verifier) batches(f vfs.File, base int64) ([]batchPosition, []fileformat.AbortedTxn, error) {
	var batches []batchPosition
	var aborted []fileformat.AbortedTxn
	sc := segment.NewScanner(f, 0, f.Size(), segment.WalkWindow)
	for {
		e, pos, err := sc.Next()
		if err == io.EOF {
			return batches, aborted, nil
		}
		if err != nil {
			return batches, aborted, v.unlessCorrupt(err)
		}
		whole, err := sc.EntryBytes(pos, e.Size)
		if err != nil {
			return batches, aborted, v.unlessCorrupt(err)
		}
		if e.Header != nil {
			e.Header = record.Batch(whole)
		}
		if err := fileformat.CheckEntry(whole); err != nil {
			v.addf(f.Name(), pos, "%v", err)
		} else if err := v.order.CheckOffsets(e); err != nil {
			v.addf(f.Name(), pos, "%v", err)
		}
		if e.Base > v.order.Next && e.Header != nil || e.Header != nil && e.Header.Count() <= e.Header.LastOffsetDelta() {
			v.compacted, v.whole, v.sparse = true, false, true
		}
		following, _ := sc.Peek()
		fell := v.epochs.RestartedAfter(e.Epoch, e.Base) && (e.Epoch == v.lastEpoch || e.Epoch == following.Epoch)
		v.lastEpoch = e.Epoch
		if epoch, agrees := v.epochs.Agrees(e); !agrees && !fell {
			v.addf(f.Name(), pos, "leader epoch is %d, by %s it is %d", e.Epoch, fileformat.EpochFile, epoch)
		} else if agrees && v.epochs.StartsInside(e) {
			v.addf(f.Name(), pos, "by %s a leader epoch starts inside the batch of offsets %d to %d", fileformat.EpochFile, e.Base, e.Last)
		}
		// The error of Observe can be ignored: ReplayBatch below reports a damaged marker.
		if t, _ := v.open.Observe(sc, e, pos); t.Aborted {
			v.requiredAbortedTxns = append(v.requiredAbortedTxns, t.AbortedTxn)
		}
		ended, err := ReplayBatch(&v.producers, sc, e, pos, base)
		if err != nil {
			v.add(err)
		}
		aborted = append(aborted, ended...)
		batches = append(batches, batchPosition{e.Base, e.Last, pos, e.MaxTime, e.Header == nil, firstOffsets(e, v.order.Next)})
		v.order.Next = e.Last + 1
	}
}

func (v *verifier) unlessCorrupt(err error) error {
	if c := (*fileformat.CorruptionError)(nil); errors.As(err, &c) {
		v.add(err)
		return nil
	}
	if read := (*damage.ReadFailure)(nil); errors.As(err, &read) && logdir.IsUnreadable(read.Err) {
		v.addf(read.File, read.Pos, "%v", read.Err)
		return nil
	}
	return err
}

// index reads an index without the zeros that Kafka preallocates in the last segment.
func (v *verifier) index(path string, width int, last bool) ([]byte, error) {
	data, err := logdir.ReadFile(v.fs, path, 1<<31)
	if err != nil {
		return nil, v.unlessCorrupt(err)
	}
	if last {
		end := len(data)
		for end > 0 && data[end-1] == 0 {
			end--
		}
		data = data[:min(len(data), (end+width-1)/width*width)]
	}
	if len(data)%width != 0 {
		v.addf(path, int64(len(data)), "size %d is not a multiple of the entry size", len(data))
		data = data[:len(data)/width*width]
	}
	return data, nil
}

func (v *verifier) verifyOffsetIndex(base int64, batches []batchPosition, last bool) error {
	path := v.path(base, fileformat.IndexSuffix)
	data, err := v.index(path, segmentindex.OffsetEntryBytes, last)
	lastOffset, lastPos, i := base-1, int64(-1), 0
	for at := 0; at < len(data); at += segmentindex.OffsetEntryBytes {
		offset, pos := segmentindex.OffsetEntry(data[at:], base)
		for i < len(batches) && batches[i].pos < pos {
			i++
		}
		switch {
		case offset <= lastOffset || pos <= lastPos:
			v.addf(path, int64(at), "offset %d at %d follows offset %d at %d", offset, pos, lastOffset, lastPos)
		case i == len(batches) || batches[i].pos != pos:
			v.addf(path, int64(at), "no batch begins at %d", pos)
		case batches[i].first.Has(offset): // valid: Kafka 0.10 and 1.1 index a batch's first offset
		case batches[i].last > offset:
			v.addf(path, int64(at), "offset %d leads to a batch that reaches to %d", offset, batches[i].last)
		case !last && !endsBatch(batches, offset):
			v.addf(path, int64(at), "no batch ends with offset %d", offset)
		}
		lastOffset, lastPos, v.indexed = offset, pos, max(v.indexed, offset)
	}
	return err
}

func endsBatch(batches []batchPosition, offset int64) bool {
	_, found := slices.BinarySearchFunc(batches, offset, func(b batchPosition, offset int64) int {
		return cmp.Compare(b.last, offset)
	})
	return found
}

func (v *verifier) verifyTimeIndex(base int64, batches []batchPosition, last bool) error {
	path := v.path(base, fileformat.TimeIndexSuffix)
	data, err := v.index(path, segmentindex.TimeEntryBytes, last)
	before := segmentindex.TimeOffset{Timestamp: record.NoTimestamp, Offset: base - 1}
	newest, i := record.NoTimestamp, 0
	for at := 0; at < len(data); at += segmentindex.TimeEntryBytes {
		ts, offset := segmentindex.TimeEntry(data[at:], base)
		// In a time index that Kafka wrote, an entry may have the offset of any record of a batch.
		for i < len(batches) && batches[i].base <= offset {
			newest = max(newest, batches[i].maxTime)
			i++
		}
		switch {
		case ts <= before.Timestamp || offset < before.Offset:
			v.addf(path, int64(at), "time %d at offset %d follows time %d at offset %d", ts, offset, before.Timestamp, before.Offset)
		case i > 0 && batches[i-1].old && batches[i-1].maxTime == record.NoTimestamp:
			// Accept the entry: Kafka 0.10 indexes the producer's timestamp even for a message that
			// it converted to format v0, which stores none.
		case newest != ts:
			v.addf(path, int64(at), "time %d at offset %d, by the batches it is %d", ts, offset, newest)
		}
		before, v.indexed = segmentindex.TimeOffset{Timestamp: ts, Offset: offset}, max(v.indexed, offset)
	}
	for ; i < len(batches); i++ {
		newest = max(newest, batches[i].maxTime)
	}
	if !last && newest > before.Timestamp && (len(data) > 0 || !predatesTimeIndex(batches)) {
		v.addf(path, int64(len(data)), "ends with time %d, the segment holds %d", before.Timestamp, newest)
	}
	return err
}

// predatesTimeIndex reports whether Kafka 0.10.0, which has no time index, may have written a
// segment. Later releases give such a segment an empty one.
func predatesTimeIndex(batches []batchPosition) bool {
	return !slices.ContainsFunc(batches, func(b batchPosition) bool { return !b.old })
}

// verifyTxnIndex compares the transaction index with the markers. If the log's start was deleted,
// the two may disagree on a transaction's first offset.
func (v *verifier) verifyTxnIndex(base int64, exists bool, want []fileformat.AbortedTxn) error {
	path := v.path(base, fileformat.TxnIndexSuffix)
	var have []fileformat.AbortedTxn
	if exists {
		data, err := logdir.ReadFile(v.fs, path, segment.MaxAbortedBytes)
		if err != nil {
			return v.unlessCorrupt(err)
		}
		if have, err = segment.ParseAborted(path, data, base); err != nil {
			v.add(err)
			return nil
		}
	}
	for _, a := range v.requiredAbortedTxns {
		if !HasCoveringEntry(have, a) {
			v.add(MissingAborted(path, a))
			return nil
		}
	}
	for i, a := range have {
		if len(want) > 0 && want[0].ProducerID == a.ProducerID && want[0].Last == a.Last &&
			(!v.whole || want[0].First == a.First && want[0].StableAfter() == a.StableAfter()) {
			want = want[1:]
		} else if v.whole {
			v.addf(path, int64(i)*fileformat.AbortedTxnBytes,
				"the aborted transaction of producer %d at offsets %d to %d does not match the markers in the log",
				a.ProducerID, a.First, a.Last)
			return nil
		}
	}
	if len(want) > 0 && v.whole {
		v.addf(path, int64(len(have))*fileformat.AbortedTxnBytes,
			"the aborted transaction of producer %d at offsets %d to %d is missing", want[0].ProducerID, want[0].First, want[0].Last)
	}
	return nil
}

// verifySnapshot compares the snapshot at offset, if there is one, with the replayed state.
// Producers that have expired may be in one and not in the other; open transactions are compared
// only while the log has all of its records.
func (v *verifier) verifySnapshot(offset int64, snapshots []int64) {
	for _, o := range snapshots {
		if o != offset {
			continue
		}
		path := v.path(offset, fileformat.SnapshotSuffix)
		var snapshot producerstate.State
		if err := segment.LoadSnapshot(v.fs, v.dir, offset, &snapshot, producerstate.KeepAll); err != nil {
			v.add(err)
			return
		}
		for p := range snapshot.View().All() {
			v.producer(path, &p)
		}
		return
	}
}

func (v *verifier) producer(path string, have *producerstate.Producer) {
	want, replayed := v.producers.Get(have.ID)
	if !replayed {
		return
	}
	h, _ := have.Last()
	w, known := want.Last()
	if v.compacted && w.LastOffset < h.LastOffset {
		// The snapshot has a later batch of this producer than the log does. That is valid:
		// compaction removed the batch when the producer had a newer one, which a crash or
		// truncation may have removed since.
		return
	}
	switch {
	case have.Epoch != want.Epoch, known && h.LastOffset >= 0 && (h.LastSeq != w.LastSeq || h.LastOffset != w.LastOffset):
		v.addf(path, -1, "producer %d: epoch %d, sequence %d at offset %d; by the log epoch %d, sequence %d at offset %d",
			have.ID, have.Epoch, h.LastSeq, h.LastOffset, want.Epoch, w.LastSeq, w.LastOffset)
	case v.whole && have.TxnStart != want.TxnStart:
		v.addf(path, -1, "producer %d: transaction open from %d, by the log from %d", have.ID, have.TxnStart, want.TxnStart)
	}
}
