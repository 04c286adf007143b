package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/purge"
)

// Moving a replica between log directories (KIP-113). A future log in the destination directory is
// filled from the current log (CopyFrom), and replaces it once it has caught up (PromoteFuture).
//
// Two logs of a partition have the same record at an offset if they have the same leader epoch
// there. The current log may be truncated and appended to during the move, so each copy step first
// truncates the future log to where the two agree. The leader epochs are copied along with the
// records: compaction may have removed the first records of an epoch, and the remaining ones would
// imply a later start offset.
//
// As in Kafka, the future log is renamed to the partition's name first, and then the old log is
// renamed for deletion, each durably. A power failure in between leaves two directories with that
// name. Kafka then refuses to start until the operator chooses one. Here the new log has a file
// "replaces", which Kafka ignores, with the number of moves so far; the log with the higher number
// wins. The file is written before the first rename. It is removed after the second, unless an
// earlier move left one.
//
// Whatever was durable in the old log is durable in the new one before the renames.

// moveCountFile contains the number of moves that brought the log to its log directory.
const moveCountFile = "replaces"

// CopyFrom does one step of filling a future log. It truncates what the current log no longer has,
// copies up to maxBytes but at least one batch, and adopts the high watermark and start offset. It
// returns the number of bytes copied; 0 means that the future log has all that the current one had
// when the call began. The current log must not be truncated during the call.
//
// A future log that starts later than the current one, or that a crash left corrupt, is fully
// truncated.
func (l *Log) CopyFrom(current *Log, maxBytes int) (copied int, err error) {
	f := logMove{l, current}
	if err := f.truncateToMatch(); err != nil {
		return 0, err
	}
	end := current.EndOffset()
	r, err := f.read(maxBytes, end)
	if err != nil && current.Err() == nil && current.NeedsRepair() {
		// Format with %v, not %w: a wrapped storage error would make the caller abort the move.
		return 0, fmt.Errorf("waiting for a repair: %v", err)
	}
	switch {
	case errors.Is(err, kerr.OffsetOutOfRange), errors.Is(err, kerr.OffsetMovedToTieredStorage):
		// The next offset to copy is below the current log's local start offset.
		return 0, f.restart()
	case err != nil:
		return 0, err
	case r.Bytes > 0:
		data, err := r.Range.ReadAll()
		r.Range.Release()
		if err != nil {
			return 0, current.readError(err)
		}
		info, err := l.AppendFetched(data, r.ArrivedMs())
		if err != nil {
			return 0, err
		}
		copied = info.Bytes
	case l.EndOffset() < end:
		// Compaction removed all remaining records up to the log end offset.
		if err := f.skipTo(end); err != nil {
			return 0, err
		}
	}
	f.adoptEpochs()
	l.SetHighWatermark(current.HighWatermark())
	if start := min(current.StartOffset(), l.HighWatermark()); start > l.StartOffset() {
		if _, err := l.AdvanceStartOffset(start, "log start offset of the current replica"); err != nil {
			return copied, err
		}
	}
	return copied, nil
}

// logMove fills the future log l from the current log.
type logMove struct{ l, current *Log }

// read returns the next records to copy. It first empties a future log that has missed a tombstone or marker.
func (f logMove) read(maxBytes int, end int64) (r ReadResult, err error) {
	l, current := f.l, f.current
	for {
		source := current.PurgesDuring(func() {
			r, err = current.Read(l.EndOffset(), ReadOptions{MaxBytes: maxBytes, MinOneBatch: true, UpTo: end})
		})
		if err != nil || l.EndOffset() >= end {
			return r, err
		}
		current.purges.movedMs.Store(l.env.nowMs())
		if !l.MissesPurged(source) {
			if err = l.PrepareToAppendFrom(source); err != nil {
				r.Range.Release()
			}
			return r, err
		}
		r.Range.Release()
		if err := f.restart(); err != nil {
			return ReadResult{}, err
		}
	}
}

// truncateToMatch truncates the future log to where it diverges from the current log. It truncates
// fully if the two share no records or the future log lacks the beginning: if the current log
// starts inside a batch, only an empty log accepts that batch.
func (f logMove) truncateToMatch() error {
	l, current := f.l, f.current
	if err := current.Err(); err != nil {
		return err // the current log's offsets may reflect a half-finished change
	}
	start, end := current.StartOffset(), l.EndOffset()
	to := min(end, current.EndOffset())
	if start < to {
		to = l.epochList().AgreeUntil(current.epochList(), start, to)
	}
	switch {
	case l.corrupt.Load() != nil, l.StartOffset() > start, to <= start && l.StartOffset() < end,
		l.LocalStartOffset() > current.LocalStartOffset():
		return f.restart()
	case to < end:
		return l.TruncateTo(to)
	}
	return nil
}

// adoptEpochs replaces this future log's leader epochs with those of the current log, trimmed to
// the offsets that this log has.
func (f logMove) adoptEpochs() {
	l, current := f.l, f.current
	l.mu.Lock()
	defer l.mu.Unlock()
	epochs, _ := current.epochList().TruncateEnd(l.EndOffset())
	epochs, _ = epochs.TruncateStart(l.StartOffset())
	h := current.history()
	l.ledger.Edit(func(s *ledger.State) { s.Imported, s.Restart = h.Imported, h.Restart })
	l.setEpochs(epochs, !slices.Equal(epochs, l.epochList()))
}

// skipTo advances the log end offset over offsets that compaction has removed.
func (f logMove) skipTo(offset int64) error {
	l := f.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.rollLocked(offset); err != nil {
		return err
	}
	l.moveEndLocked(Position{offset, offset, 0})
	return nil
}

// PromoteFuture makes the partition's future log its current log, deletes the old one and returns
// the new one. The caller has checked that both have the same records, and prevents appends and
// truncations until it returns.
func (m *Manager) PromoteFuture(tp topicref.TopicPartition) (*Log, error) {
	next, old := m.GetFuture(tp), m.Get(tp)
	if next == nil || old == nil {
		return nil, fmt.Errorf("%w: %s has no future log", kerr.ReplicaNotAvailable, tp)
	}
	f := logMove{next, old}
	if err := f.truncateToMatch(); err != nil {
		return nil, err
	}
	if next.EndOffset() != old.EndOffset() || next.StartOffset() > old.StartOffset() {
		return nil, fmt.Errorf("the future log of %s holds offsets %d to %d, the current one %d to %d", tp,
			next.StartOffset(), next.EndOffset(), old.StartOffset(), old.EndOffset())
	}
	if err := f.copyState(); err != nil {
		return nil, err
	}
	moves, err := readMoveCount(old)
	if err != nil {
		return nil, old.parent.Fail(err)
	}
	if err := logdir.ReplaceFile(m.cfg.FS, next.Dir(), moveCountFile, fmt.Appendf(nil, "%d\n", moves+1)); err != nil {
		return nil, next.parent.Fail(err)
	}
	oldState := m.spareLastCopies(old) // first, since a start after a crash deletes a replaced log
	if _, err := next.rename(tp.String(), false); err != nil {
		return nil, err
	}
	next.inheritPolicy(old)
	next.future.Store(false)
	m.mu.Lock()
	delete(m.mu.future, tp)
	m.mu.current[tp] = next
	m.logsChangedLocked()
	next.queueForAllTasks()
	old.parent.logs--
	m.mu.Unlock()
	if err := m.closeAndRename(old, oldState); err != nil {
		// The old log's directory has failed. It may be reopened later with the old log still in
		// it.
		m.log.WithField("partition", tp.String()).Warnf("Moved the log to %s, but cannot delete the old one: %v", next.Dir(), err)
		return next, nil
	}
	if moves == 0 {
		// The move is complete even if this fails.
		_ = next.parent.Fail(logdir.RemoveIfExists(m.cfg.FS, next.files.PathOf(moveCountFile)))
	}
	return next, nil
}

// copyState durably gives a future log the state that copying records does not: the latest high
// watermark and start offset, and the epochs of leaders that wrote no records (H06).
func (f logMove) copyState() error {
	l, old := f.l, f.current
	l.SetHighWatermark(old.HighWatermark())
	if _, err := l.AdvanceStartOffset(old.StartOffset(), "log start offset of the current replica"); err != nil {
		return err
	}
	l.mu.Lock()
	epochs, _ := old.epochList().TruncateStart(l.StartOffset())
	l.setEpochs(epochs, true)
	l.mu.Unlock()
	for _, gap := range old.damage.List().Unverified {
		l.damage.MarkUnverified(gap)
	}
	err := l.changePurgeState(func(s purge.State) purge.State {
		s.Incomplete = old.IsIncomplete()
		return s
	})
	if err != nil {
		return err
	}
	if err := l.syncCreation(); err != nil {
		return err
	}
	if err := errors.Join(l.saveDamage(), l.Flush()); err != nil {
		return err
	}
	// This log is about to be the only copy. Checkpoint its recovery point, so that recovery does
	// not truncate it at an offset gap.
	return l.env.checkpointFlushed(l)
}

// readMoveCount returns the number in the log's "replaces" file, or 0 if there is none.
func readMoveCount(l *Log) (int64, error) {
	data, err := logdir.ReadFile(l.env.fs, l.files.PathOf(moveCountFile), logdir.MaxSmallFile)
	if err != nil || data == nil {
		return 0, err
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(data)), 10, 64)
	if err != nil || n < 0 {
		return 0, nil // this package did not write such content, so ignore the file
	}
	return n, nil
}

// newerOfTwo returns which of two logs of one partition replaced the other. If their "replaces"
// files do not show that, it fails, and the operator has to choose.
func newerOfTwo(a, b *Log) (newer, older *Log, err error) {
	ofA, errA := readMoveCount(a)
	ofB, errB := readMoveCount(b)
	switch err := errors.Join(errA, errB); {
	case err != nil:
		return nil, nil, err
	case a.IsFuture() || ofA == ofB:
		return nil, nil, fmt.Errorf("%s has two logs, %s and %s: a directory failed while its replica was moved; "+
			"remove the one in the directory that failed", a.tp, a.Dir(), b.Dir())
	case ofA > ofB:
		return a, b, nil
	}
	return b, a, nil
}

// deleteReplacedLogs completes the moves that were interrupted between their two renames.
func (m *Manager) deleteReplacedLogs() {
	m.mu.Lock()
	replaced := m.mu.replaced
	m.mu.replaced = nil
	m.mu.Unlock()
	for _, old := range replaced {
		m.log.WithField("partition", old.tp.String()).Warnf("Deleting %s, which was replaced by %s", old.Dir(), m.Get(old.tp).Dir())
		_ = m.closeAndRename(old, fileformat.DeletedDir) // an error has taken its directory offline
	}
}

// ForgetFuture unregisters a future log whose log directory has failed, and leaves its files.
func (m *Manager) ForgetFuture(l *Log) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.future[l.tp] == l { // the directory may have been reopened, with a new log
		m.forgetLocked(l.tp, true)
	}
}
