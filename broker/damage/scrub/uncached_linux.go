package scrub

import (
	"errors"
	"io"
	"os"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"barnabas/internal/host/pagecache"
	"barnabas/internal/host/syscalls"
	"barnabas/internal/storage/commitlog"
)

const (
	// alignment is what O_DIRECT needs of offset, length and address, for sectors of up to 4 KiB.
	alignment = 4 << 10
	// directBuffer is large enough for an aligned read of 1 MiB at any offset.
	directBuffer = 1<<20 + alignment
)

var directBuffers = sync.Pool{New: func() any {
	b := make([]byte, directBuffer+alignment)
	skip := int(-uintptr(unsafe.Pointer(&b[0])) % alignment)
	b = b[skip : skip+directBuffer]
	return &b
}}

// linuxFile reads with O_DIRECT. If the file system does not support that, it reads through the
// page cache and then drops the pages that the read added.
type linuxFile struct {
	sizedFile
	direct bool
}

func uncached(f sizedFile) commitlog.ScrubFile {
	file := &linuxFile{sizedFile: f, direct: true}
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_DIRECT); err != nil {
		file.disableDirectIO()
	}
	return file
}

// disableDirectIO switches from O_DIRECT to cached reads. It turns readahead off, since pages read
// ahead would look as if a consumer had read them.
func (f *linuxFile) disableDirectIO() {
	f.direct = false
	_, _ = unix.FcntlInt(f.Fd(), unix.F_SETFL, 0)
	f.advise(0, 0, unix.FADV_RANDOM)
}

func (f *linuxFile) advise(off, n int64, advice int) {
	if syscalls.Fadvise.Allowed() {
		_ = unix.Fadvise(int(f.Fd()), off, n, advice)
	}
}

func (f *linuxFile) ReadAt(p []byte, off int64) (int, error) {
	if f.direct {
		n, err := f.readDirect(p, off)
		if !errors.Is(err, unix.EINVAL) {
			return n, err
		}
		f.disableDirectIO() // the file system accepted O_DIRECT but rejects this alignment
	}
	return f.readAndEvictPages(p, off)
}

func (f *linuxFile) readDirect(p []byte, off int64) (n int, err error) {
	buffer := directBuffers.Get().(*[]byte)
	defer directBuffers.Put(buffer)
	for n < len(p) {
		at := off + int64(n)
		skip := int(at % alignment)
		length := min((skip+len(p)-n+alignment-1)/alignment*alignment, directBuffer)
		// Use Pread, because os.File.ReadAt would follow a short read with another read at an
		// unaligned offset, which O_DIRECT rejects.
		got, err := unix.Pread(int(f.Fd()), (*buffer)[:length], at-int64(skip))
		switch {
		case err == unix.EINTR:
		case err != nil:
			return n, &os.PathError{Op: "read", Path: f.Name(), Err: err}
		case got <= skip:
			return n, io.EOF
		default:
			n += copy(p[n:], (*buffer)[skip:got])
		}
	}
	return n, nil
}

// readAndEvictPages reads through the page cache and drops the pages that the read added. Pages
// that were already cached stay, since consumers may be reading them.
func (f *linuxFile) readAndEvictPages(p []byte, off int64) (int, error) {
	page := int64(os.Getpagesize())
	start := off / page * page
	cached := pagecache.Pages(f.File, start, int(off-start)+len(p))
	n, err := f.File.ReadAt(p, off)
	for i := 0; i < len(cached); i++ {
		first := i
		for i < len(cached) && cached[i]&1 == 0 {
			i++
		}
		if i > first {
			f.advise(start+int64(first)*page, int64(i-first)*page, unix.FADV_DONTNEED)
		}
	}
	return n, err
}
