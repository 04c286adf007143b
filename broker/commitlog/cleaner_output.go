package commitlog

import (
	"cmp"
	"errors"
	"math"
	"os"
	"time"

	"barnabas/broker/commitlog/internal/filecache"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/commitlog/internal/segmentindex"
	"barnabas/broker/vfs"
)

// cleanOutput writes the result of cleaning a group of segments. The result is one new segment, or
// several if the relative offsets (KAFKA-6264) or the size overflow; delete horizons and
// recompression can make batches larger. All files stay open until they have their final names, so
// that no reader opens them by a name that is about to change.
type cleanOutput struct {
	files    *logFiles
	suffix   string   // of the files while they are written; "" for .cleaned
	oldest   *segment // the oldest source segment
	modified int64    // modification time of the newest source segment
	interval int64
	buffer   int
	pace     func(n int64) error // throttles writes; an error aborts the output

	done []*segment
	held []*filecache.Handle
	next int64 // the offset after the last batch that was added

	s       *segment
	f       vfs.File
	buf     []byte
	pos     int64
	index   segmentindex.Builder
	aborted []fileformat.AbortedTxn
}

func (o *cleanOutput) name(base int64, suffix string) string {
	return fileformat.FileName(base, suffix) + cmp.Or(o.suffix, fileformat.CleanedSuffix)
}

// markCleaned gives the finished files the suffix .cleaned, which a swap expects.
func (o *cleanOutput) markCleaned() error {
	from := o.suffix
	o.suffix = ""
	for _, s := range o.done {
		for _, suffix := range fileformat.SegmentSuffixes {
			if err := renameSegmentFile(o.files, s.base, suffix, from, fileformat.CleanedSuffix); err != nil {
				return err
			}
		}
	}
	return nil
}

// begin starts a new output segment at offset base.
func (o *cleanOutput) begin(base int64) error {
	s := newSegment(o.files, base, 0, o.oldest.created)
	s.modified, s.jitter = o.modified, o.oldest.jitter
	s.aborted.Store(new([]fileformat.AbortedTxn))
	for _, suffix := range fileformat.SegmentSuffixes {
		if err := logdir.RemoveIfExists(o.files.FS, o.files.PathOf(o.name(base, suffix))); err != nil {
			return err
		}
	}
	o.s, o.pos, o.aborted = s, 0, nil
	o.index = segmentindex.NewBuilder(base, o.interval, o.files.log.gapIndexBytes())
	o.done = append(o.done, s)
	var err error
	if o.f, err = o.create(&s.file, fileformat.LogSuffix); err != nil {
		return err
	}
	if _, err = o.create(&s.offsets.Handle, fileformat.IndexSuffix); err != nil {
		return err
	}
	_, err = o.create(&s.times.Handle, fileformat.TimeIndexSuffix)
	return err
}

func (o *cleanOutput) create(h *filecache.Handle, suffix string) (vfs.File, error) {
	f, err := h.Create(&o.files.Dir, o.name(o.s.base, suffix))
	if err == nil {
		o.held = append(o.held, h)
	}
	return f, err
}

// add appends one batch or message. e has its offsets and timestamp.
func (o *cleanOutput) add(data []byte, e fileformat.Entry) error {
	if e.Last-o.s.base > math.MaxInt32 || o.pos+int64(len(o.buf))+int64(len(data)) > math.MaxInt32 {
		if err := o.finish(); err != nil {
			return err
		}
		if err := o.begin(e.Base); err != nil {
			return err
		}
	}
	o.index.Add(e, o.pos+int64(len(o.buf)))
	o.buf = append(o.buf, data...)
	o.next = e.Last + 1
	if len(o.buf) < o.buffer {
		return nil
	}
	return o.flush()
}

func (o *cleanOutput) flush() error {
	if len(o.buf) == 0 {
		return nil
	}
	if err := o.files.log.env.requireSpace(o.files.log.parent, int64(len(o.buf))); err != nil {
		return err
	}
	if err := o.f.Append(o.buf); err != nil {
		return err
	}
	n := int64(len(o.buf))
	o.pos += n
	o.buf = o.buf[:0]
	return o.pace(n)
}

// finish completes the current segment and syncs its files, but not the directory.
func (o *cleanOutput) finish() error {
	if err := o.flush(); err != nil {
		return err
	}
	s := o.s
	s.size.Store(o.pos)
	if s.end.Store(s.base); o.pos > 0 {
		s.end.Store(o.next)
	}
	// Give the last batch an index entry, because an offset gap may follow it. See
	// segmentindex/gaps.go for why batches next to gaps are indexed.
	o.index.IndexLast()
	s.mu.Lock()
	err := s.installIndexesLocked(&o.index)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	// Retention of messages without timestamps uses the file's modification time, also after a
	// restart.
	if err := o.files.FS.SetModified(o.f.Name(), time.UnixMilli(s.modified)); err != nil {
		return err
	}
	if err := errors.Join(o.f.Sync(), s.offsets.Sync(&o.files.Dir, s.base), s.times.Sync(&o.files.Dir, s.base)); err != nil {
		return err
	}
	s.indexSynced.Store(true)
	if len(o.aborted) == 0 {
		return nil
	}
	// Point at a copy of the field, because o.aborted is reused for the next segment.
	aborted := o.aborted
	s.aborted.Store(&aborted)
	var data []byte
	for _, a := range o.aborted {
		data = append(data, a.Encode()...)
	}
	f, err := o.files.FS.OpenFile(o.files.PathOf(o.name(s.base, fileformat.TxnIndexSuffix)), openCreate|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(f.Append(data), f.Sync(), f.Close())
}

// release releases the file handles, once the files have their final names or are to be removed.
func (o *cleanOutput) release() {
	for _, h := range o.held {
		h.Release()
	}
	o.held = nil
}

// discard removes the output files of a cleaning that was aborted.
func (o *cleanOutput) discard() {
	o.release()
	for _, s := range o.done {
		s.closeWhenIdle()
		for _, suffix := range fileformat.SegmentSuffixes {
			// If the removal fails, the next startup removes the file.
			_ = o.files.FS.Remove(o.files.PathOf(o.name(s.base, suffix)))
		}
	}
}
