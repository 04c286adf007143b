// Package ledger keeps the file that says what a replica holds: its topic id, leader epochs, log
// start offset, cleaner offset and sealed segments. It also writes leader-epoch-checkpoint for Kafka.
//
// Each line has a checksum and is true by itself. A line that adds something is appended, and may be
// lost until the next Sync. An edit that takes something back replaces the file. So the ledger may lag
// behind the log, but never claims too much. docs/design/ledger.md has the reasons.
package ledger

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/filecache"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/invariants"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// Ledger is the ledger of one replica. A caller that writes keeps the directory from being renamed.
type Ledger struct {
	Dir *filecache.Dir

	// The state in memory, in the file, and on disk. The last has the epochs of Kafka's checkpoint.
	current, written, synced atomic.Pointer[State]

	mu       invariants.Mutex[invariants.Ledger] // held while the file is written
	segments Segments
	bytes    int32
	outdated bool // the file has a line that is invalid or no longer true
	marked   bool // the markers exist
}

var empty State

// Open takes the content that the file has. State stays empty until Resume.
func (l *Ledger) Open(c Content, marked bool) {
	l.written.Store(c.State)
	l.segments, l.bytes, l.outdated, l.marked = slices.Clip(c.Segments), int32(c.Bytes), c.Damaged, marked
}

// Resume sets the state of a loaded log, whose leader-epoch-checkpoint has the epochs checkpointed.
func (l *Ledger) Resume(s *State, checkpointed leaderepoch.List) {
	if w := l.written.Load(); w != nil && w.equal(s) {
		s = w
	}
	l.current.Store(s)
	if !slices.Equal(s.Epochs, checkpointed) {
		s = new(*s)
		s.Epochs = checkpointed
	}
	l.synced.Store(s)
}

// State returns the state in memory.
func (l *Ledger) State() *State { return cmp.Or(l.current.Load(), &empty) }

// Synced returns the state on disk, with the epochs of Kafka's checkpoint.
func (l *Ledger) Synced() *State { return cmp.Or(l.synced.Load(), &empty) }

// Edit changes the state in memory. It takes no lock, and may call change again.
func (l *Ledger) Edit(change func(*State)) {
	for {
		old := l.current.Load()
		next := *cmp.Or(old, &empty)
		if change(&next); next.equal(cmp.Or(old, &empty)) || l.current.CompareAndSwap(old, &next) {
			return
		}
	}
}

func (s *State) equal(o *State) bool {
	offsets := func(s *State) [4]int64 { return [...]int64{s.Start, s.Cleaned, s.Imported, s.Restart} }
	return s.TopicID == o.TopicID && offsets(s) == offsets(o) && slices.Equal(s.Epochs, o.Epochs)
}

// retracts reports whether s takes back the log start offset or an epoch of an earlier state.
func (s *State) retracts(earlier *State) bool {
	if earlier == nil {
		return false
	}
	gone := func(e leaderepoch.Entry) bool {
		epoch, _ := s.Epochs.At(e.Start)
		return e.Start >= s.Start && epoch != e.Epoch
	}
	return s.Start < earlier.Start || slices.ContainsFunc(earlier.Epochs, gone)
}

// Write puts the state into the file, where it outlasts a kill.
func (l *Ledger) Write() error {
	if l.current.Load() == l.written.Load() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writeLocked(nil)
}

func (l *Ledger) writeLocked(added Segments) (err error) {
	s, lines := l.current.Load(), added.Encode()
	if len(added) > 0 {
		l.segments = l.segments.extended(added)
	}
	changed := s != nil && s != l.written.Load()
	if changed {
		lines = append(lines, s.encode()...)
	} else {
		s = l.written.Load()
	}
	if l.outdated || changed && s.retracts(l.written.Load()) {
		if lines, l.bytes = l.segments.Encode(), 0; s != nil {
			lines = append(lines, s.encode()...)
		}
		err = logdir.ReplaceFile(l.Dir.FS, *l.Dir.Path.Load(), fileformat.LedgerFile, lines)
	} else if len(lines) > 0 {
		err = l.appendTo(fileformat.LedgerFile, lines)
	}
	if l.bytes += int32(len(lines)); err == nil && !l.marked && l.bytes > 0 {
		markers := fileformat.MarkersOf(fileformat.LedgerFile)
		err = errors.Join(l.appendTo(markers[0], nil), l.appendTo(markers[1], nil))
		l.marked = err == nil
	}
	if l.outdated = err != nil; err == nil {
		l.written.Store(s)
	}
	return err
}

func (l *Ledger) appendTo(name string, data []byte) error {
	f, err := l.Dir.FS.OpenFile(l.Dir.PathOf(name), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	if len(data) > 0 {
		err = f.Append(data)
	}
	return errors.Join(err, f.Close())
}

// Unsynced reports whether Sync has work in a log that ends at end. An entry that Kafka's checkpoint
// has beyond the end is harmless until the log grows, so an idle log writes nothing.
func (l *Ledger) Unsynced(end int64) bool {
	s, synced := l.State(), l.Synced()
	epochs, _ := synced.Epochs.TruncateEnd(end)
	return s.Start != synced.Start || s.Cleaned != synced.Cleaned || !slices.Equal(s.Epochs, epochs)
}

// maxObsoleteBytes is how much the file may have beyond its segments before Sync replaces it.
const maxObsoleteBytes = 2048

// Sync makes the state durable, and then writes its epochs to Kafka's checkpoint. One goroutine at a
// time may call it.
func (l *Ledger) Sync() error {
	const segmentBytes = 64
	l.mu.Lock()
	l.outdated = l.outdated || int(l.bytes) > maxObsoleteBytes+segmentBytes*(len(l.segments)+len(l.State().Epochs))
	err := l.writeLocked(nil)
	s := cmp.Or(l.written.Load(), &empty)
	l.mu.Unlock()
	if err == nil { // without the lock, for which an append may wait
		err = logdir.SyncIfExists(l.Dir.FS, l.Dir.PathOf(fileformat.LedgerFile))
	}
	if err == nil { // this also syncs the ledger's name
		err = logdir.ReplaceFile(l.Dir.FS, *l.Dir.Path.Load(), fileformat.EpochFile, s.Epochs.Encode())
	}
	if err == nil {
		l.synced.Store(s)
	}
	return err
}

// Segments returns the listed segments.
func (l *Ledger) Segments() Segments {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.segments
}

// maxDeletedSegments keeps a log with few segments from replacing the file at each roll.
const maxDeletedSegments = 64

// Add lists synced segments, in a log whose first segment begins at first. It also writes the state,
// but creates no file for that alone: an idle log needs none, and the disk may be full.
func (l *Ledger) Add(added Segments, first int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(added) == 0 && l.bytes == 0 && !l.outdated {
		return nil
	}
	for _, e := range added {
		l.dropLocked(e.Base, e.Next)
	}
	deleted := len(l.segments) - len(l.segments.From(first))
	if l.outdated || 2*deleted > len(l.segments)+maxDeletedSegments {
		l.segments, l.outdated = l.segments[deleted:], true
	}
	return l.writeLocked(added)
}

func (l *Ledger) dropLocked(from, to int64) {
	if l.segments.overlaps(from, to) {
		l.segments = l.segments.Without(from, to)
		l.outdated = true
	}
}

// Forget durably removes the segments with offsets in [from, to), before they are truncated or
// replaced. On a full disk it removes the whole file.
func (l *Ledger) Forget(from, to int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dropLocked(from, to); !l.outdated {
		return nil
	}
	err := l.writeLocked(nil)
	if logdir.IsResourceShortage(err) {
		err = errors.Join(logdir.RemoveIfExists(l.Dir.FS, l.Dir.PathOf(fileformat.LedgerFile)), l.Dir.FS.SyncDir(*l.Dir.Path.Load()))
	}
	return err
}

// Scrub reports whether the file has changed on disk. The next Add then writes it again.
func (l *Ledger) Scrub() (changed bool, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.marked = false
	c, err := Read(l.Dir.FS, *l.Dir.Path.Load(), fileformat.LedgerFile)
	if err != nil || l.outdated {
		return false, err
	}
	sameState := cmp.Or(c.State, &empty).equal(cmp.Or(l.written.Load(), &empty))
	l.outdated = c.Damaged || !sameState || !slices.Equal(c.Segments, l.segments)
	return l.outdated, nil
}

// Read reads the ledger with a name, if that is not "". A missing file is an empty one.
func Read(f vfs.FS, dir, name string) (Content, error) {
	if name == "" {
		return Content{}, nil
	}
	data, err := logdir.ReadFile(f, filepath.Join(dir, name), logdir.MaxCheckpointBytes)
	if fileformat.IsCorruption(err) {
		return Content{Damaged: true}, nil
	}
	return Parse(data), err
}
