package commitlog

import (
	"fmt"
	"io"
	"time"

	"barnabas/broker/commitlog/internal/logdir"
)

// A read error says nothing about the bytes on the disk: a cable, a controller or a network volume
// can fail for a moment. So it counts as damage only once it has lasted. Until then the segment
// stays as it is, and reads that fail get a retriable error.

// readErrorPatience is how long the read errors of a segment last before it is rewritten.
const readErrorPatience = 5 * time.Second

// failures is a series of failed tries.
type failures struct {
	sinceMs int64
	tries   int
}

func (f *failures) add(now time.Time) {
	if f.tries == 0 || now.UnixMilli() < f.sinceMs {
		f.sinceMs = now.UnixMilli()
	}
	f.tries++
}

// lasted reports whether a try at this time is the last. It is at least the third, so that neither a
// pause of the process nor a jump of the clock is enough.
func (f failures) lasted(now time.Time, patience time.Duration) bool {
	return f.tries >= 2 && now.UnixMilli()-f.sinceMs >= patience.Milliseconds()
}

// tolerantReader reads zeros where a file is unreadable or has ended, so that only the batches in
// those blocks fail their CRC.
type tolerantReader struct {
	f      io.ReaderAt
	pace   func(bytes int) error // called with the size of each read, to throttle or abort; may be nil
	strict bool                  // a read error is returned, and only the end of the file is tolerated

	failed error // the first read error, or else the first read past the end
	// The blocks whose read has failed. Each is read once, since a dying disk takes seconds for it.
	bad map[int64]bool
}

const diskBlock = 4096

// unreadable reports whether a read has failed with an error of the disk.
func (t *tolerantReader) unreadable() bool { return len(t.bad) > 0 }

func (t *tolerantReader) ReadAt(p []byte, off int64) (int, error) {
	if err := t.wait(len(p)); err != nil {
		return 0, err
	}
	if !t.knownBad(off, off+int64(len(p))) {
		if n, _ := t.f.ReadAt(p, off); n == len(p) {
			return n, nil
		}
	}
	for done := 0; done < len(p); {
		at := off + int64(done)
		block := p[done:min(len(p), done+diskBlock-int(at%diskBlock))]
		done += len(block)
		if err := t.readBlock(block, at); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func (t *tolerantReader) wait(bytes int) error {
	switch {
	case t.strict && t.unreadable():
		return t.failed
	case t.pace != nil:
		return t.pace(bytes)
	}
	return nil
}

func (t *tolerantReader) knownBad(from, to int64) bool {
	for block := from / diskBlock; t.unreadable() && block*diskBlock < to; block++ {
		if t.bad[block] {
			return true
		}
	}
	return false
}

func (t *tolerantReader) readBlock(block []byte, at int64) error {
	if t.bad[at/diskBlock] {
		clear(block)
		return nil
	}
	n, err := t.f.ReadAt(block, at)
	if n == len(block) {
		return nil
	}
	if err = logdir.ShortRead(err); !logdir.IsUnreadable(err) {
		return err
	}
	clear(block[n:])
	ended := err == io.ErrUnexpectedEOF
	if t.failed == nil || !ended && !t.unreadable() {
		t.failed = fmt.Errorf("at byte %d: %w", at+int64(n), err)
	}
	if ended {
		return nil
	}
	if t.bad == nil {
		t.bad = map[int64]bool{}
	}
	t.bad[at/diskBlock] = true
	return t.wait(0)
}

// unreadableError ends a strict examination at its first read error.
type unreadableError struct{ *readFailure }

func (e unreadableError) Unwrap() error { return e.readFailure }

// noteReadError records a failed examination of the segment at base. The caller holds rewriter.mu.
func (rw *rewriter) noteReadError(base int64, cause unreadableError) {
	f := rw.readErrors[base]
	if f.tries == 0 {
		rw.l.warnf("Cannot read segment %d %v; retrying for %s before it counts as damaged", base, cause.err, readErrorPatience)
	}
	f.add(rw.l.env.now())
	if rw.readErrors == nil {
		rw.readErrors = map[int64]failures{}
	}
	rw.readErrors[base] = f
}
