package inspect

import (
	"fmt"
	"io"

	"barnabas/internal/storage/commitlog/internal/logdir"
)

// TolerantReader reads zeros where a file is unreadable or has ended, so that only the batches in
// those blocks fail their CRC.
type TolerantReader struct {
	F      io.ReaderAt
	Pace   func(bytes int) error // called with the size of each read, to throttle or abort; may be nil
	Strict bool                  // a read error is returned, and only the end of the file is tolerated

	Failed error // the first read error, or else the first read past the end
	// The blocks whose read has failed. Each is read once, since a dying disk takes seconds for it.
	bad map[int64]bool
}

// DiskBlock is the unit in which reads fail.
const DiskBlock = 4096

// Unreadable reports whether a read has failed with an error of the disk.
func (t *TolerantReader) Unreadable() bool { return len(t.bad) > 0 }

func (t *TolerantReader) ReadAt(p []byte, off int64) (int, error) {
	if err := t.wait(len(p)); err != nil {
		return 0, err
	}
	if !t.knownBad(off, off+int64(len(p))) {
		if n, _ := t.F.ReadAt(p, off); n == len(p) {
			return n, nil
		}
	}
	for done := 0; done < len(p); {
		at := off + int64(done)
		block := p[done:min(len(p), done+DiskBlock-int(at%DiskBlock))]
		done += len(block)
		if err := t.readBlock(block, at); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func (t *TolerantReader) wait(bytes int) error {
	switch {
	case t.Strict && t.Unreadable():
		return t.Failed
	case t.Pace != nil:
		return t.Pace(bytes)
	}
	return nil
}

func (t *TolerantReader) knownBad(from, to int64) bool {
	for block := from / DiskBlock; t.Unreadable() && block*DiskBlock < to; block++ {
		if t.bad[block] {
			return true
		}
	}
	return false
}

func (t *TolerantReader) readBlock(block []byte, at int64) error {
	if t.bad[at/DiskBlock] {
		clear(block)
		return nil
	}
	n, err := t.F.ReadAt(block, at)
	if n == len(block) {
		return nil
	}
	if err = logdir.ShortRead(err); !logdir.IsUnreadable(err) {
		return err
	}
	clear(block[n:])
	ended := err == io.ErrUnexpectedEOF
	if t.Failed == nil || !ended && !t.Unreadable() {
		t.Failed = fmt.Errorf("at byte %d: %w", at+int64(n), err)
	}
	if ended {
		return nil
	}
	if t.bad == nil {
		t.bad = map[int64]bool{}
	}
	t.bad[at/DiskBlock] = true
	return t.wait(0)
}
