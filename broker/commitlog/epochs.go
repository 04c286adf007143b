package commitlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/leaderepoch"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/vfs"
)

// readEpochs reads a partition's leader-epoch-checkpoint; an absent one is empty.
func readEpochs(f vfs.FS, dir string) (leaderepoch.List, error) {
	path := filepath.Join(dir, fileformat.EpochFile)
	data, err := readSmallFile(f, path, maxCheckpointBytes)
	if err != nil || data == nil {
		return nil, err
	}
	list, err := leaderepoch.Parse(data)
	if err != nil {
		return nil, corruptAt(path, -1, "%v", err)
	}
	return list, nil
}

// epochCache holds a log's leader epochs and writes their checkpoint. Readers load the list without
// a lock; writers hold Log.mu. Writing the file has its own lock, so that no append waits for an
// fsync.
type epochCache struct {
	list atomic.Pointer[leaderepoch.List]
	// The content of the checkpoint file, if this process has read or written it.
	saved   atomic.Pointer[leaderepoch.List]
	dirty   atomic.Bool
	writing atomic.Bool // set before a flush clears dirty, until the file is durable
	write   sync.Mutex  // held while the file is written
	// Epoch starts below loadedEnd come from the file, which has no checksum. confirmed is the last
	// of them that was found to agree with the batches.
	loadedEnd, confirmed atomic.Int64
	correction           *epochCorrection // set only while the log is opened
}

func (c *epochCache) load() leaderepoch.List {
	if p := c.list.Load(); p != nil {
		return *p
	}
	return nil
}

func (c *epochCache) set(list leaderepoch.List, changed bool) {
	if changed {
		c.list.Store(new(list))
		c.dirty.Store(true)
	}
}

// savedPastEnd reports whether the file still has entries that trimEpochs dropped from the list.
// They become wrong when the log grows, so the file must be rewritten then.
func (c *epochCache) savedPastEnd() bool {
	saved := c.saved.Load()
	return saved != nil && len(*saved) > len(c.load()) && !c.dirty.Load()
}

// unsavedFrom returns the first offset whose leader epoch differs from the file's: that of a later
// epoch, or of the entry of a leader without records that has been replaced (H06).
func (c *epochCache) unsavedFrom() (offset int64, unsaved bool) {
	saved, list := c.saved.Load(), c.load()
	if saved == nil || len(*saved) == 0 || len(list) == 0 {
		return 0, false
	}
	offset = never
	latest, _ := saved.Latest()
	if i := sort.Search(len(list), func(i int) bool { return list[i].Epoch > latest }); i < len(list) {
		offset = list[i].Start
	}
	if c.unsaved() {
		offset = list.AgreeUntil(*saved, max(list[0].Start, (*saved)[0].Start), offset)
	}
	return offset, offset != never
}

// unsaved reports whether a change is not durable yet, including one that is being written.
func (c *epochCache) unsaved() bool { return c.dirty.Load() || c.writing.Load() }

// flush writes the file if the list changed since it was last written.
func (c *epochCache) flush(f vfs.FS, dir string) error {
	if !c.unsaved() {
		return nil
	}
	c.write.Lock()
	defer c.write.Unlock()
	c.writing.Store(true)
	defer c.writing.Store(false)
	if !c.dirty.Swap(false) {
		return nil
	}
	list := c.load()
	if err := logdir.ReplaceFile(f, dir, fileformat.EpochFile, list.Encode()); err != nil {
		c.dirty.Store(true)
		return err
	}
	c.saved.Store(&list)
	return nil
}

// writeUnsynced writes the file of a log that never had records, if the list changed. It does not
// sync: the file describes no records, so a power failure may corrupt or lose it.
func (c *epochCache) writeUnsynced(f vfs.FS, dir string) error {
	c.write.Lock()
	defer c.write.Unlock()
	if !c.dirty.Swap(false) {
		return nil
	}
	h, err := f.OpenFile(filepath.Join(dir, fileformat.EpochFile), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(h.Append(c.load().Encode()), h.Close())
}

// LatestEpoch returns the newest leader epoch in the log.
func (l *Log) LatestEpoch() (int32, bool) { return l.epochs.load().Latest() }

// EpochAt returns the leader epoch under which the record at offset was written.
func (l *Log) EpochAt(offset int64) (int32, bool) { return l.epochs.load().At(offset) }

// EndOffsetForEpoch returns the largest epoch that is at most the requested one, and the start
// offset of the next epoch, or the log end offset for the latest epoch (KIP-279). It returns (-1,
// -1) if there is no such epoch. An epoch older than all known ones is returned unchanged, with the
// start offset of the first known epoch.
func (l *Log) EndOffsetForEpoch(epoch int32) (foundEpoch int32, endOffset int64) {
	return l.epochs.load().EndOf(epoch, l.EndOffset())
}

// CheckedEndOffsetForEpoch is EndOffsetForEpoch for a result that a log is truncated by. If the
// batches at that offset disagree with it, it returns an error for which IsDamage is true, until
// their segment has been examined, and a single such batch compared with another replica's.
func (l *Log) CheckedEndOffsetForEpoch(epoch int32) (foundEpoch int32, endOffset int64, err error) {
	epochs := l.epochs.load()
	foundEpoch, endOffset = epochs.EndOf(epoch, l.EndOffset())
	if endOffset <= 0 || endOffset >= l.epochs.loadedEnd.Load() || endOffset == l.epochs.confirmed.Load() || l.damage.epochCacheWasRebuilt() {
		return foundEpoch, endOffset, nil
	}
	// An epoch that wrongly starts in remote storage disagrees with the first local batch.
	for _, offset := range []int64{endOffset - 1, max(endOffset, l.LocalStartOffset())} {
		if err := l.checkEpochAt(epochs, offset); err != nil {
			return -1, -1, err
		}
	}
	l.epochs.confirmed.Store(endOffset)
	return foundEpoch, endOffset, nil
}

// ServedEndOffsetForEpoch is CheckedEndOffsetForEpoch for a leader. It also fails while the batch at
// the result is in doubt: the cache may have its epoch from that batch, and followers would drop their
// good copies. A follower can truncate such a batch, and fetch it again.
func (l *Log) ServedEndOffsetForEpoch(epoch int32) (foundEpoch int32, endOffset int64, err error) {
	foundEpoch, endOffset, err = l.CheckedEndOffsetForEpoch(epoch)
	if r := l.damage.list().First(endOffset, endOffset+1); err == nil && r != nil && r.Kind == damagelist.Mismatch && r.From == endOffset {
		return -1, -1, l.damage.retriable(fmt.Errorf("the leader epoch of offset %d is being compared with another replica's", endOffset))
	}
	if latest, _ := l.LatestEpoch(); err == nil && epoch < latest && l.damage.awaitsEpochBefore(endOffset) {
		return -1, -1, l.damage.retriable(fmt.Errorf("the leader epoch of offset %d is unknown until it is repaired", endOffset-1))
	}
	return foundEpoch, endOffset, err
}

// checkEpochAt fails while the local batch at offset disagrees with epochs, and either may be wrong.
func (l *Log) checkEpochAt(epochs leaderepoch.List, offset int64) error {
	e, s := l.batchAt(offset)
	if _, agrees := epochs.Agrees(e); s == nil || agrees && !epochs.StartsInside(e) {
		return nil
	}
	damage := l.damage.list()
	if !damage.Knows(e.Base, e.Last+1) {
		l.damage.suspect(s.base)
	} else if r := damage.First(e.Base, e.Last+1); r == nil || r.Kind != damagelist.Mismatch {
		return nil
	}
	return l.damage.retriable(fmt.Errorf("%s does not match offset %d", fileformat.EpochFile, e.Base))
}

// HasBatchOfEpoch reads the log, and reports whether a batch of that leader epoch contains offset.
func (l *Log) HasBatchOfEpoch(offset int64, epoch int32) bool {
	e, s := l.batchAt(offset)
	return s != nil && e.Base <= offset && e.Epoch == epoch
}

// batchAt returns the first batch of offset's segment that does not end before it. The segment is nil
// if there is no such batch on the local disk or it cannot be read; a read of it reports that.
func (l *Log) batchAt(offset int64) (fileformat.Entry, *segment) {
	list := l.segmentList()
	if offset < max(l.StartOffset(), list[0].base) {
		return fileformat.Entry{}, nil
	}
	s := list[floorSegmentIndex(list, offset)]
	f, err := s.open()
	if err != nil {
		return fileformat.Entry{}, nil
	}
	defer s.file.Release()
	e, _, err := s.locate(f, offset, l.readableSize(s, l.EndPosition()))
	if err != nil {
		return fileformat.Entry{}, nil
	}
	return e, s
}

// AssignEpochStart records that a leader epoch starts at offset.
//
// The checkpoint file is written in the background: a broker that becomes leader of thousands of
// partitions must not wait for thousands of fsyncs. An entry lost in a crash is rebuilt from the
// batches, because a flush writes the file before it advances the recovery point. The entry of a
// leader that wrote no records is not needed.
func (l *Log) AssignEpochStart(epoch int32, offset int64) error {
	if err := l.Err(); err != nil {
		return err
	}
	if epoch < 0 || offset < 0 {
		return fmt.Errorf("%w: epoch %d cannot start at offset %d", kerr.InvalidRequest, epoch, offset)
	}
	if l.Config().Format != FormatV2 {
		return nil // v0 and v1 messages have no epochs, so followers truncate to the high watermark
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setEpochs(l.epochs.load().Assign(epoch, offset))
	return nil
}

func (l *Log) setEpochs(list leaderepoch.List, changed bool) {
	if changed {
		l.epochs.set(list, true)
		l.queueForAllTasks()
	}
}

// flushEpochs writes the leader epoch checkpoint. The caller holds flushMu, which keeps the
// directory from being renamed.
func (l *Log) flushEpochs() error {
	return l.fail(l.epochs.flush(l.env.fs, l.Dir()))
}
