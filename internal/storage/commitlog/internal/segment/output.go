package segment

import (
	"cmp"
	"errors"
	"math"
	"os"
	"time"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/filecache"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
)

// Output writes the result of cleaning a group of segments. The result is one new segment, or
// several if the relative offsets (KAFKA-6264) or the size overflow; delete horizons and
// recompression can make batches larger. All files stay open until they have their final names, so
// that no reader opens them by a name that is about to change.
type Output struct {
	Files    *Files
	Suffix   string   // of the files while they are written; "" for .cleaned
	Oldest   *Segment // the oldest source segment
	Modified int64    // modification time of the newest source segment
	Interval int64
	Buffer   int
	Pace     func(n int64) error // throttles writes; an error aborts the output

	Done []*Segment
	held []*filecache.Handle
	Next int64 // the offset after the last batch that was added

	s       *Segment
	f       vfs.File
	buf     []byte
	Pos     int64
	index   segmentindex.Builder
	Aborted []fileformat.AbortedTxn
}

func (o *Output) name(base int64, suffix string) string {
	return fileformat.FileName(base, suffix) + cmp.Or(o.Suffix, fileformat.CleanedSuffix)
}

// MarkCleaned gives the finished files the suffix .cleaned, which a swap expects.
func (o *Output) MarkCleaned() error {
	from := o.Suffix
	o.Suffix = ""
	for _, s := range o.Done {
		for _, suffix := range fileformat.SegmentSuffixes {
			if err := RenameFile(o.Files, s.Base, suffix, from, fileformat.CleanedSuffix); err != nil {
				return err
			}
		}
	}
	return nil
}

// Begin starts a new output segment at offset base.
func (o *Output) Begin(base int64) error {
	s := New(o.Files, base, 0, o.Oldest.Created)
	s.Modified, s.Jitter = o.Modified, o.Oldest.Jitter
	s.Aborted.Store(new([]fileformat.AbortedTxn))
	for _, suffix := range fileformat.SegmentSuffixes {
		if err := logdir.RemoveIfExists(o.Files.FS, o.Files.PathOf(o.name(base, suffix))); err != nil {
			return err
		}
	}
	o.s, o.Pos, o.Aborted = s, 0, nil
	o.index = segmentindex.NewBuilder(base, o.Interval, o.Files.Log.GapIndexBytes())
	o.Done = append(o.Done, s)
	var err error
	if o.f, err = o.create(&s.File, fileformat.LogSuffix); err != nil {
		return err
	}
	if _, err = o.create(&s.Offsets.Handle, fileformat.IndexSuffix); err != nil {
		return err
	}
	_, err = o.create(&s.Times.Handle, fileformat.TimeIndexSuffix)
	return err
}

func (o *Output) create(h *filecache.Handle, suffix string) (vfs.File, error) {
	f, err := h.Create(&o.Files.Dir, o.name(o.s.Base, suffix))
	if err == nil {
		o.held = append(o.held, h)
	}
	return f, err
}

// Size returns the size of the current segment.
func (o *Output) Size() int64 { return o.Pos + int64(len(o.buf)) }

// Add appends one batch or message. e has its offsets and timestamp.
func (o *Output) Add(data []byte, e fileformat.Entry) error {
	if e.Last-o.s.Base > math.MaxInt32 || o.Size()+int64(len(data)) > math.MaxInt32 {
		if err := o.Finish(); err != nil {
			return err
		}
		if err := o.Begin(e.Base); err != nil {
			return err
		}
	}
	o.index.Add(e, o.Size())
	o.buf = append(o.buf, data...)
	o.Next = e.Last + 1
	if len(o.buf) < o.Buffer {
		return nil
	}
	return o.flush()
}

func (o *Output) flush() error {
	if len(o.buf) == 0 {
		return nil
	}
	if err := o.Files.Log.RequireSpace(int64(len(o.buf))); err != nil {
		return err
	}
	if err := o.f.Append(o.buf); err != nil {
		return err
	}
	n := int64(len(o.buf))
	o.Pos += n
	o.buf = o.buf[:0]
	return o.Pace(n)
}

// Finish completes the current segment and syncs its files, but not the directory.
func (o *Output) Finish() error {
	if err := o.flush(); err != nil {
		return err
	}
	s := o.s
	s.Size.Store(o.Pos)
	if s.End.Store(s.Base); o.Pos > 0 {
		s.End.Store(o.Next)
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
	if err := o.Files.FS.SetModified(o.f.Name(), time.UnixMilli(s.Modified)); err != nil {
		return err
	}
	if err := errors.Join(o.f.Sync(), s.Offsets.Sync(&o.Files.Dir, s.Base), s.Times.Sync(&o.Files.Dir, s.Base)); err != nil {
		return err
	}
	s.IndexSynced.Store(true)
	if len(o.Aborted) == 0 {
		return nil
	}
	// Point at a copy of the field, because o.aborted is reused for the next segment.
	aborted := o.Aborted
	s.Aborted.Store(&aborted)
	var data []byte
	for _, a := range o.Aborted {
		data = append(data, a.Encode()...)
	}
	f, err := o.Files.FS.OpenFile(o.Files.PathOf(o.name(s.Base, fileformat.TxnIndexSuffix)), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(f.Append(data), f.Sync(), f.Close())
}

// Release releases the file handles, once the files have their final names or are to be removed.
func (o *Output) Release() {
	for _, h := range o.held {
		h.Release()
	}
	o.held = nil
}

// Discard removes the output files of a cleaning that was aborted.
func (o *Output) Discard() {
	o.Release()
	for _, s := range o.Done {
		s.CloseWhenIdle()
		for _, suffix := range fileformat.SegmentSuffixes {
			// If the removal fails, the next startup removes the file.
			_ = o.Files.FS.Remove(o.Files.PathOf(o.name(s.Base, suffix)))
		}
	}
}
