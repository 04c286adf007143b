package commitlog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"barnabas/internal/storage/commitlog/internal/damage"
	"barnabas/internal/storage/commitlog/internal/eviction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Scrubbing a log: checking it for damage one segment at a time. Each file is opened anew by name,
// so that the scrubber sees what a restart would see.

// ScrubFile is a segment's file, opened for the scrubber.
type ScrubFile interface {
	io.ReaderAt
	io.Closer
	Size() int64
}

// Scrub checks the segment that contains offset from, with its indexes and leader epochs, and
// isolates any damage that it finds (see Contain). next is the offset for the next call; done is
// true after the last segment.
//
// open opens a segment's file; nil opens it through the log's file system. pace is called for each
// read, of at most 1 MiB, and its error ends the call.
func (l *Log) Scrub(
	from int64, open func(path string) (ScrubFile, error), pace func(bytes int) error,
) (next int64, done bool, err error) {
	if open == nil {
		open = func(path string) (ScrubFile, error) { return l.env.fs.OpenFile(path, os.O_RDONLY, 0) }
	}
	for range maxScrubTries {
		if err := l.Err(); err != nil {
			return from, false, err
		}
		s, err := l.inspector.openForScrub(from, open)
		if err != nil || s.NotCreated.Load() {
			return s.Bound, err == nil, err
		}
		if err = l.inspector.scrubSegment(s, pace); err == nil && s.Active {
			err = errors.Join(l.inspector.checkSmallFiles(), l.listSegments())
		}
		if !errors.Is(err, errLogChanged) {
			return s.Bound, s.Active && err == nil, err
		}
		if l.Err() == nil && !l.hasSegment(s.Segment) && s.Bound > from {
			// The segment is deleted, or was just written anew from checked batches. Starting over
			// would never end if the cleaner is faster than the scrub.
			return s.Bound, false, nil
		}
	}
	return from, false, cmp.Or(l.Err(), fmt.Errorf("the log was truncated during each of %d checks of a segment", maxScrubTries))
}

const maxScrubTries = 5

func (l *Log) hasSegment(s *segment.Segment) bool {
	list := l.segmentList()
	return list[segment.Floor(list, s.Base)] == s
}

func (l *Log) hasSnapshot(offset int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hasSnapshotLocked(offset)
}

func (l *Log) hasSnapshotLocked(offset int64) bool {
	_, found := slices.BinarySearch(l.mu.snapshots, offset)
	return found
}

// scrubTarget is a segment that is opened for scrubbing, with a snapshot of its state and its index
// files.
type scrubTarget struct {
	segment.State
	file  ScrubFile // nil if the segment's file is missing
	fault string
	audit *inspect.Audit
}

// openForScrub opens a segment under flushMu, so that it is not in the middle of a swap or rename.
func (in inspector) openForScrub(offset int64, open func(string) (ScrubFile, error)) (s scrubTarget, err error) {
	in.l.flushMu.Lock()
	defer in.l.flushMu.Unlock()
	s.State = in.l.rewriter.segmentStateAt(offset)
	if s.NotCreated.Load() {
		return s, nil
	}
	if s.fault, err = in.fileFault(s.State); err != nil {
		return s, err
	}
	s.audit = inspect.NewAudit(s.State)
	if f, err := open(in.l.segmentPath(s.Base, fileformat.LogSuffix)); err == nil {
		s.file = f
	} else if !errors.Is(err, fs.ErrNotExist) {
		return s, err
	}
	return s, nil
}

func (in inspector) scrubSegment(files scrubTarget, pace func(int) error) error {
	l := in.l
	s, audit := files.State, files.audit
	r := &inspect.TolerantReader{Strict: true, Pace: func(bytes int) error {
		if !l.hasSegment(files.Segment) {
			return errLogChanged
		}
		if pace == nil {
			return nil
		}
		return pace(bytes)
	}}
	if files.file != nil {
		r.F = files.file
		defer files.file.Close()
	}
	x, err := in.scanSegment(s, r, files.fault, audit)
	var fault string
	switch {
	case l.rewriter.segmentChanged(s):
		return errLogChanged
	case r.Unreadable():
		fault = r.Failed.Error()
	case err != nil:
		return err
	case !x.damaged():
		return errors.Join(in.checkIndexesAndSnapshot(x, audit), l.saveDamage())
	case x.fault != "":
		fault = x.fault
	default:
		fault = x.Bad[0].Cause
	}
	l.damage.Suspect(s.Base) // the cleaner leaves a log with a suspected segment alone
	l.rewriter.mu.Lock()
	defer l.rewriter.mu.Unlock()
	if l.rewriter.segmentChanged(s) {
		return errLogChanged
	}
	if err := in.restoreDir(); err != nil {
		return err
	}
	settled, err := in.isolateDamage(s.Base, fault)
	if settled {
		l.damage.Examined(s.Base, true, true)
		l.env.damage.wake()
	}
	return err
}

func (in inspector) checkSmallFiles() error {
	in.l.flushMu.Lock()
	defer in.l.flushMu.Unlock()
	if err := in.l.Err(); err != nil || in.l.creationUnsynced.Load() {
		return err
	}
	return in.checkSmallFilesLocked()
}

// checkSmallFilesLocked compares the partition's small files, such as partition.metadata and the
// leader epoch checkpoint, with the state in memory. The caller holds flushMu.
func (in inspector) checkSmallFilesLocked() error {
	l := in.l
	if id := l.TopicID(); !id.IsZero() {
		if have, err := logdir.ReadTopicID(l.env.fs, l.Dir()); have != id {
			if err := in.rewriteSmallFile(fileformat.PartitionMetadataFile, fileformat.EncodePartitionMetadata(id), err); err != nil {
				return err
			}
		}
	}
	if changed, err := l.ledger.Scrub(); err != nil {
		return l.readError(err)
	} else if changed {
		l.damage.ReportRebuilt("the ledger", changedOnDisk(l.files.PathOf(fileformat.LedgerFile), nil))
	}
	if saved := l.ledger.Synced().Epochs; len(saved) > 0 {
		if have, err := logdir.ReadEpochs(l.env.fs, l.Dir()); !slices.Equal(have, saved) {
			if err := in.rewriteSmallFile(fileformat.EpochFile, saved.Encode(), err); err != nil {
				return err
			}
		}
	}
	if stored := l.damage.Stored(); stored != nil {
		want := stored.Encode()
		if have, err := damage.Read(l.env.fs, l.Dir()); !bytes.Equal(have.Encode(), want) {
			if err := in.rewriteSmallFile(fileformat.DamageFile, want, err); err != nil {
				return err
			}
		}
	}
	l.mu.Lock()
	err := in.removeStraySegmentsLocked()
	newest := int64(noOffset)
	if n := len(l.mu.snapshots); n > 0 {
		newest = l.mu.snapshots[n-1]
	}
	l.mu.Unlock()
	if err != nil {
		return l.fail(err)
	}
	// Check the newest snapshot separately: that of a resume point is not at a segment's base offset.
	return l.parent.Fail(in.checkSnapshot(newest))
}

// removeStraySegmentsLocked removes segment files that are not part of the log, such as those from
// an older copy. The next start would load them.
func (in inspector) removeStraySegmentsLocked() error {
	l := in.l
	names, err := l.fileNames()
	if err != nil {
		return err
	}
	list := l.segmentList()
	for _, name := range names {
		base, suffix, _ := fileformat.ParseFileName(name)
		foreign := slices.Contains(fileformat.SegmentSuffixes[:], suffix) && list[segment.Floor(list, base)].Base != base ||
			suffix == fileformat.SnapshotSuffix && !l.hasSnapshotLocked(base)
		if !foreign {
			continue
		}
		l.dirNeedsSync.Store(true)
		if suffix != fileformat.LogSuffix {
			err = logdir.RemoveIfExists(l.env.fs, l.files.PathOf(name))
		} else {
			err = in.quarantineForeign(base)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (in inspector) quarantineForeign(base int64) error {
	in.l.damage.ReportRebuilt("the partition's directory",
		fmt.Errorf("%s is not one of the log's segments, and goes to the quarantine", in.l.segmentPath(base, fileformat.LogSuffix)))
	kept, err := in.l.quarantine.NewDir(eviction.Foreign, "")
	if err != nil {
		return err
	}
	return in.l.quarantine.Move([]*segment.Segment{{Base: base}}, kept)
}

// rewriteSmallFile replaces a file whose content differs from the state in memory. readErr is the
// error from reading the file, if any.
func (in inspector) rewriteSmallFile(name string, data []byte, readErr error) error {
	l := in.l
	if readErr != nil && !fileformat.IsCorruption(readErr) {
		return l.readError(readErr)
	}
	l.damage.ReportRebuilt(name, changedOnDisk(l.files.PathOf(name), readErr))
	return l.fail(logdir.ReplaceFile(l.env.fs, l.Dir(), name, data))
}

func changedOnDisk(path string, readErr error) error {
	if readErr != nil {
		return readErr
	}
	return fmt.Errorf("%s is missing or has changed on disk", path)
}

// ScrubCheckpoints compares the checkpoints of the log directories with what was last written, and
// writes those again that differ.
func (m *Manager) ScrubCheckpoints() error {
	var errs []error
	for _, d := range m.dirs {
		errs = append(errs, m.scrubCheckpoints(d))
	}
	if m.cfg.OnScrub != nil {
		errs = append(errs, m.cfg.OnScrub())
	}
	return errors.Join(errs...)
}

func (m *Manager) scrubCheckpoints(d *managedDir) error {
	d.checkpoint.Lock()
	defer d.checkpoint.Unlock()
	instance := d.instance.Load()
	if instance.Err() != nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(d.written)) {
		lines := d.written[name].lines
		have, err := readOffsetCheckpoint(m.cfg.FS, d.path, name)
		if err != nil && !fileformat.IsCorruption(err) {
			return err
		}
		if err == nil && slices.Equal(linesOf(have), lines) {
			continue
		}
		m.env.damage.Rebuilt.Add(1)
		m.log.WithField("dir", d.path).Warnf("Rebuilding %s: %v", name, changedOnDisk(filepath.Join(d.path, name), err))
		if err := logdir.ReplaceFile(m.cfg.FS, d.path, name, lines.encode()); err != nil {
			return instance.Fail(err)
		}
	}
	return m.scrubReplicaStateLocked(d)
}
