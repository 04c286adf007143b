package vfs

import (
	"fmt"
	"io"
	"os"
)

// Source is what a FileRange reads: a file, or a generator of bytes. The sender of a range reads
// each byte once, in order.
type Source interface {
	io.ReaderAt
	Name() string
}

// Lender is a Source that generates its bytes in its own buffer, from which they can be sent
// without a copy.
type Lender interface {
	Source
	// Lend returns some of the bytes from off on, between 1 and most of them. They are valid until
	// the next call, and until the range is released.
	Lend(off int64, most int) ([]byte, error)
}

// FileRange is a range of a file that stays readable until Release, because its creator has pinned
// the file. The log hands record data to the network layer only in this form, which lets the
// network layer send from file to socket without a copy.
//
// A FileRange is passed by value; exactly one holder calls Release, once.
type FileRange struct {
	File   Source
	Offset int64 // first byte
	Length int64 // bytes; 0 is an empty range, whose File may be nil

	release func()
}

// NewRange creates a range; release (may be nil) is called by Release.
func NewRange(f Source, off, n int64, release func()) FileRange {
	if file, ok := f.(*osFile); ok {
		file.tail.startCaching(off, file.Size())
	}
	return FileRange{File: f, Offset: off, Length: n, release: release}
}

// Release unpins the file. The bytes must not be read after it.
func (r FileRange) Release() {
	if r.release != nil {
		r.release()
	}
}

// ReadAll copies the range into memory.
func (r FileRange) ReadAll() ([]byte, error) {
	if r.Length <= 0 {
		return nil, nil
	}
	p := make([]byte, r.Length)
	if err := r.ReadInto(p); err != nil {
		return nil, err
	}
	return p, nil
}

// ReadInto fills p from the start of the range.
func (r FileRange) ReadInto(p []byte) error {
	if int64(len(p)) > r.Length {
		return fmt.Errorf("read of %d bytes from a range of %d", len(p), r.Length)
	}
	var n int
	var err error
	if f, ok := r.File.(*osFile); ok {
		n, err = f.read(p, r.Offset, true)
	} else {
		n, err = r.File.ReadAt(p, r.Offset)
	}
	if n == len(p) {
		return nil
	}
	if err == nil || err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("%s at %d: %w", r.File.Name(), r.Offset, err)
}

// OSFile is the file of the operating system behind the range, nil when there is none.
func (r FileRange) OSFile() *os.File {
	if f, ok := r.File.(*osFile); ok {
		return f.f
	}
	return nil
}

// Permits returns the limit on concurrent system calls for OSFile. The caller must hold a permit
// during each call.
func (r FileRange) Permits() *Permits {
	if f, ok := r.File.(*osFile); ok {
		return f.reads
	}
	return nil
}

// WhileReading runs a system call that reads OSFile and waits for nothing but the disk. Like any
// other read, the call holds a permit and counts in Bounded.ReadProgress.
func (r FileRange) WhileReading(call func()) {
	f, ok := r.File.(*osFile)
	if !ok {
		call()
		return
	}
	defer acquirePermit(f.reads).Release()
	defer f.reading.begin().end()
	f.checked.Send(r.Offset, call)
}
