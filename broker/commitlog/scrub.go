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

	"barnabas/broker/commitlog/internal/eviction"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/logdir"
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
		if err != nil || s.notCreated.Load() {
			return s.bound, err == nil, err
		}
		if err = l.inspector.scrubSegment(s, pace); err == nil && s.active {
			err = errors.Join(l.inspector.checkSmallFiles(), l.listed.scrub())
		}
		if !errors.Is(err, errLogChanged) {
			return s.bound, s.active && err == nil, err
		}
		if l.Err() == nil && !s.inLog() && s.bound > from {
			// The segment is deleted, or was just written anew from checked batches. Starting over
			// would never end if the cleaner is faster than the scrub.
			return s.bound, false, nil
		}
	}
	return from, false, cmp.Or(l.Err(), fmt.Errorf("the log was truncated during each of %d checks of a segment", maxScrubTries))
}

const maxScrubTries = 5

// inLog reports whether the segment is still one of its log's.
func (s scrubTarget) inLog() bool {
	list := s.files.log.segmentList()
	return list[floorSegmentIndex(list, s.base)] == s.segment
}

// scrubTarget is a segment that is opened for scrubbing, with a snapshot of its state and its index
// files.
type scrubTarget struct {
	segmentState
	file  ScrubFile // nil if the segment's file is missing
	fault string
	audit *indexAudit
}

// openForScrub opens a segment under flushMu, so that it is not in the middle of a swap or rename.
func (in inspector) openForScrub(offset int64, open func(string) (ScrubFile, error)) (s scrubTarget, err error) {
	in.l.flushMu.Lock()
	defer in.l.flushMu.Unlock()
	s.segmentState = in.l.rewriter.segmentStateAt(offset)
	if s.notCreated.Load() {
		return s, nil
	}
	if s.fault, err = in.fileFault(s.segmentState); err != nil {
		return s, err
	}
	s.audit = in.newAudit(s.segmentState)
	if f, err := open(in.l.segmentPath(s.base, fileformat.LogSuffix)); err == nil {
		s.file = f
	} else if !errors.Is(err, fs.ErrNotExist) {
		return s, err
	}
	return s, nil
}

func (in inspector) scrubSegment(files scrubTarget, pace func(int) error) error {
	l := in.l
	s, audit := files.segmentState, files.audit
	r := &tolerantReader{strict: true, pace: func(bytes int) error {
		if !files.inLog() {
			return errLogChanged
		}
		if pace == nil {
			return nil
		}
		return pace(bytes)
	}}
	if files.file != nil {
		r.f = files.file
		defer files.file.Close()
	}
	x, err := in.scanSegment(s, r, files.fault, audit)
	var fault string
	switch {
	case l.rewriter.segmentChanged(s):
		return errLogChanged
	case r.unreadable():
		fault = r.failed.Error()
	case err != nil:
		return err
	case !x.damaged():
		return errors.Join(in.checkIndexesAndSnapshot(x, audit), l.damage.save())
	case x.fault != "":
		fault = x.fault
	default:
		fault = x.bad[0].cause
	}
	l.damage.suspect(s.base) // the cleaner leaves a log with a suspected segment alone
	l.rewriter.mu.Lock()
	defer l.rewriter.mu.Unlock()
	if l.rewriter.segmentChanged(s) {
		return errLogChanged
	}
	if err := in.restoreDir(); err != nil {
		return err
	}
	settled, err := in.isolateDamage(s.base, fault)
	if settled {
		l.damage.with(func(d *damageState) { delete(d.suspects, s.base) })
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
		if have, err := readPartitionMetadata(l.env.fs, l.Dir()); have != id {
			if err := in.rewriteSmallFile(fileformat.PartitionMetadataFile, fileformat.EncodePartitionMetadata(id), err); err != nil {
				return err
			}
		}
		if l.EndOffset() > 0 && !l.env.isFull(l.parent) {
			writeTopicIDCopy(l.env.fs, l.Dir(), id)
		}
	}
	if saved := l.epochs.saved.Load(); saved != nil && len(*saved) > 0 {
		if have, err := readEpochs(l.env.fs, l.Dir()); !slices.Equal(have, *saved) {
			if err := in.rewriteSmallFile(fileformat.EpochFile, saved.Encode(), err); err != nil {
				return err
			}
		}
	}
	if d := l.damage.state.Load(); d != nil && d.saved.Load() != nil {
		want := d.saved.Load().Encode()
		if have, err := readDamage(l.env.fs, l.Dir()); !bytes.Equal(have.Encode(), want) {
			if err := in.rewriteSmallFile(fileformat.DamageFile, want, err); err != nil {
				return err
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := in.removeStraySegmentsLocked(); err != nil {
		return l.fail(err)
	}
	if n := len(l.mu.snapshots); n > 0 {
		// Check the snapshot of the last shutdown separately: it is not at a segment's base offset.
		return l.parent.Fail(in.checkSnapshotLocked(l.mu.snapshots[n-1]))
	}
	return nil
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
		foreign := slices.Contains(fileformat.SegmentSuffixes[:], suffix) && list[floorSegmentIndex(list, base)].base != base ||
			suffix == fileformat.SnapshotSuffix && !slices.Contains(l.mu.snapshots, base)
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
	in.l.damage.reportRebuilt("the partition's directory",
		fmt.Errorf("%s is not one of the log's segments, and goes to the quarantine", in.l.segmentPath(base, fileformat.LogSuffix)))
	kept, err := in.l.quarantine.newDir(eviction.Foreign, "")
	if err != nil {
		return err
	}
	return in.l.quarantine.move([]*segment{{base: base}}, kept)
}

// rewriteSmallFile replaces a file whose content differs from the state in memory. readErr is the
// error from reading the file, if any.
func (in inspector) rewriteSmallFile(name string, data []byte, readErr error) error {
	l := in.l
	if readErr != nil && !isCorruption(readErr) {
		return l.readError(readErr)
	}
	l.damage.reportRebuilt(name, changedOnDisk(l.files.PathOf(name), readErr))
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
		if err != nil && !isCorruption(err) {
			return err
		}
		if err == nil && slices.Equal(linesOf(have), lines) {
			continue
		}
		m.env.damage.rebuilt.Add(1)
		m.log.WithField("dir", d.path).Warnf("Rebuilding %s: %v", name, changedOnDisk(filepath.Join(d.path, name), err))
		if err := logdir.ReplaceFile(m.cfg.FS, d.path, name, lines.encode()); err != nil {
			return instance.Fail(err)
		}
	}
	return m.scrubReplicaStateLocked(d)
}
