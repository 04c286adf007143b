package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sort"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/filecache"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/invariants"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/commitlog/internal/recovery"
	"barnabas/broker/commitlog/internal/segmentlist"
	"barnabas/broker/vfs"
)

// The file "segments" lists a log's sealed segments. A listed segment that is missing or shorter is
// damage, and the offset gap after a listed segment is none.
//
// The file never claims too much. A segment is added once it is synced, and is durably removed
// before it is truncated or replaced. The entries of deleted first segments may stay, because the
// log start offset is checkpointed before the deletion.
//
// Kafka and earlier releases change segments without updating the file. But when they load a log,
// they delete one of the two empty files in fileformat.SegmentListMarkers, and that voids the list.
// Unlisted segments are then read in the background, and their gaps compared with other replicas.

// segmentFile keeps the file "segments" of one log.
type segmentFile struct {
	l  *Log
	mu invariants.Mutex[invariants.SegmentList] // held while the file is written
	// entries is the content of the file, unless outdated is set.
	entries  segmentlist.List
	outdated bool
	marked   bool // the markers exist
}

// readSegmentList returns the valid entries of a partition's list, and whether it has nothing else.
func readSegmentList(f vfs.FS, dir string, plan recovery.FilePlan) (_ segmentlist.List, intact bool, _ error) {
	if !plan.HasSegmentList {
		return nil, true, nil
	}
	data, err := readSmallFile(f, filepath.Join(dir, fileformat.SegmentListFile), maxCheckpointBytes)
	entries, intact := segmentlist.Parse(data)
	return entries, intact && err == nil, ignoreCorruption(err)
}

func (sf *segmentFile) at(base int64) (segmentlist.Entry, bool) {
	sf.mu.Lock()
	defer sf.mu.Unlock()
	return sf.entries.At(base)
}

// forget durably removes the entries of the segments with offsets in [from, to).
func (sf *segmentFile) forget(from, to int64) error {
	sf.mu.Lock()
	defer sf.mu.Unlock()
	if left := sf.entries.Without(from, to); len(left) < len(sf.entries) || sf.outdated {
		return sf.replaceLocked(left)
	}
	return nil
}

func (sf *segmentFile) replaceLocked(entries segmentlist.List) error {
	err := logdir.ReplaceFile(sf.l.env.fs, sf.l.Dir(), fileformat.SegmentListFile, entries.Encode())
	if logdir.IsResourceShortage(err) { // an empty list needs no space
		entries, err = nil, errors.Join(logdir.RemoveIfExists(sf.l.env.fs, sf.l.files.PathOf(fileformat.SegmentListFile)), sf.l.env.fs.SyncDir(sf.l.Dir()))
	}
	sf.entries, sf.outdated = entries, err != nil
	return err
}

// update adds the flushed segments to the file. Unless the file has to be replaced, it syncs
// nothing, so that it does not delay a flush for which a producer waits.
func (sf *segmentFile) update() error {
	l := sf.l
	if err := l.damage.save(); err != nil { // an unverified gap is stored before its segment is listed
		return err
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	sf.mu.Lock()
	defer sf.mu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	var added segmentlist.List
	list, kept, start := l.segmentList(), sf.entries, l.StartOffset()
	for i, s := range list[:len(list)-1] {
		e := segmentlist.Entry{Base: s.base, End: s.end.Load(), Next: list[i+1].base, Size: s.size.Load()}
		old, listed := kept.At(s.base)
		// A changed size stays listed as it was, until the segment has been examined.
		if listed && old.Next == e.Next || e.End == noOffset || e.Next <= start || e.Next > l.RecoveryPoint() ||
			l.damage.list().First(e.Base, e.Next) != nil {
			continue
		}
		if n := len(kept); n > 0 && kept[n-1].Next > e.Base {
			kept = kept.Without(e.Base, e.Next)
		}
		added = append(added, e)
	}
	deleted := sort.Search(len(kept), func(i int) bool { return kept[i].Next > list[0].base })
	var err error
	switch {
	case sf.outdated || len(kept) < len(sf.entries) || deleted > len(list)+maxDeletedEntries:
		err = sf.replaceLocked(kept[deleted:].With(added))
	case len(added) > 0:
		err = sf.appendTo(fileformat.SegmentListFile, added.Encode())
		sf.entries, sf.outdated = kept.With(added), err != nil
	}
	if err == nil && !sf.marked && len(sf.entries) > 0 {
		err = errors.Join(sf.appendTo(fileformat.SegmentListMarkers[0], nil), sf.appendTo(fileformat.SegmentListMarkers[1], nil))
		sf.marked = err == nil
	}
	if invariants.Enabled && err == nil {
		sf.checkAgainstDirectoryLocked()
	}
	if logdir.IsResourceShortage(err) {
		return nil // the next update lists the segments
	}
	return l.fail(err)
}

// checkAgainstDirectoryLocked panics if the next start would find a listed segment missing or
// changed, although this process has removed or changed its file. Tests damage files too, so a file
// counts only if the log's own state agrees with it.
func (sf *segmentFile) checkAgainstDirectoryLocked() {
	l := sf.l
	list := l.segmentList()
	for _, e := range sf.entries {
		s := list[floorSegmentIndex(list, e.Base)]
		if e.End <= l.LocalStartOffset() || l.damage.state.Load() != nil && (l.NeedsRepair() || !l.damage.list().Empty()) {
			continue
		}
		info, err := l.env.fs.Stat(l.segmentPath(e.Base, fileformat.LogSuffix))
		differs := errors.Is(err, fs.ErrNotExist) && s.base != e.Base || err == nil && info.Size() != e.Size && s.size.Load() != e.Size
		if e.Size > 0 && differs || s.base == e.Base && s == list[len(list)-1] {
			panic(fmt.Sprintf("%s does not have the listed segment %+v", l.Dir(), e))
		}
	}
}

// maxDeletedEntries keeps a log with few segments from replacing the file at each roll.
const maxDeletedEntries = 64

func (sf *segmentFile) appendTo(name string, data []byte) error {
	f, err := sf.l.env.fs.OpenFile(sf.l.files.PathOf(name), openCreate, 0o644)
	if err != nil {
		return err
	}
	if len(data) > 0 {
		err = f.Append(data)
	}
	return errors.Join(err, f.Close())
}

// scrub writes the file and its markers again if they have changed on disk.
func (sf *segmentFile) scrub() error {
	l := sf.l
	l.flushMu.Lock()
	sf.mu.Lock()
	have, intact, err := readSegmentList(l.env.fs, l.Dir(), recovery.FilePlan{HasSegmentList: true})
	if err == nil && !sf.outdated && (!intact || !slices.Equal(have, sf.entries)) {
		l.damage.reportRebuilt("the list of segments", changedOnDisk(l.files.PathOf(fileformat.SegmentListFile), nil))
		sf.outdated = true
	}
	sf.marked = false
	sf.mu.Unlock()
	l.flushMu.Unlock()
	return errors.Join(l.readError(err), sf.update())
}

// survey finds the ends of at most limit unlisted segments and lists them. It reports whether there
// are more. A segment that cannot be read stays unlisted, and is examined.
func (sf *segmentFile) survey(limit int) (more bool, _ error) {
	l := sf.l
	truncations, list := l.truncations.Load(), l.segmentList()
	for i, s := range list[:len(list)-1] {
		bound := list[i+1].base
		if s.end.Load() != noOffset || bound <= l.StartOffset() || l.damage.isSuspected(s.base) {
			continue
		}
		if more = limit == 0; more {
			break
		}
		limit--
		end, err := s.checkedEnd(bound)
		for _, h := range []*filecache.Handle{&s.file, &s.offsets.Handle, &s.times.Handle} {
			h.CloseIfIdle() // or a broker with many segments would run out of file descriptors
		}
		switch {
		case !l.rewriter.stillHasSegments(list[i:i+1], truncations):
		case err != nil && !l.damage.scheduleScan(err):
			return false, l.readError(err)
		case err != nil:
		case !l.damage.gapExplained(s, end, bound):
			l.damage.suspect(s.base)
		default:
			sf.adopt(s, end, bound)
		}
	}
	err := sf.update()
	return more && err == nil, err
}

// adopt takes end for the end of an unlisted segment. Compaction may have made the gap after it, so
// reads pass that gap as they do on Kafka, until a comparison shows that records are missing.
func (sf *segmentFile) adopt(s *segment, end, bound int64) {
	if s.end.Load() == noOffset {
		sf.l.damage.markUnverified(damagelist.Span{From: end, To: bound})
		s.end.CompareAndSwap(noOffset, end)
	}
}

// hasUnlisted reports whether survey has work.
func (sf *segmentFile) hasUnlisted() bool {
	list := sf.l.segmentList()
	return slices.ContainsFunc(list[:len(list)-1], func(s *segment) bool { return s.end.Load() == noOffset })
}

// checkedEnd returns the offset after the last batch of a sealed segment, having checked the last
// batches. bound is the next segment's base offset.
func (s *segment) checkedEnd(bound int64) (int64, error) {
	f, err := s.open()
	if err != nil {
		return 0, err
	}
	defer s.file.Release()
	r := segmentRead{l: s.files.log, s: s, f: f, from: bound - 1, size: s.size.Load(), bound: bound}
	return r.checkBefore(r.size)
}
