package pagecache

import (
	"encoding/binary"
	"io"
	"math"
	"os"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"barnabas/internal/host/syscalls"
)

const (
	// minWatchedBytes spares the watches for most files of a broker with many partitions.
	minWatchedBytes = 1 << 20
	// retryAfter is how many calls of Watch do nothing after one that failed.
	retryAfter = 64
	// maxWatches is half of the lowest default of fs.inotify.max_user_watches.
	maxWatches = 4096
)

// File observes a file of the operating system, which must be open for writing.
type File struct {
	File *os.File
	Size *atomic.Int64 // as this process has left the file

	skip       int
	unsuitable bool
	watch      atomic.Int32 // changed under opens; 0 if there is none, or it has had an event
	// ownChanges is a time in ns after Watch and this process's appends; the maximum during one.
	ownChanges atomic.Int64
}

// opens has the watches of all files.
var opens struct {
	sync.Mutex
	files map[int32]*File
	// reading is set while events may have left the queue without having ended their watches.
	reading atomic.Bool
}

// inotify returns the process's inotify descriptor. It is -1 if there is none, or if the kernel does
// not count a thread's reads from the disk or tell which pages are cached.
var inotify = sync.OnceValue(func() int {
	allowed := syscalls.Inotify.Allowed() && (syscalls.Cachestat.Allowed() || syscalls.Mincore.Allowed())
	if _, err := os.Stat("/proc/self/io"); err != nil || !allowed {
		return -1
	}
	fd, _ := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	return fd
})

// Init opens the inotify descriptor now, and not for the first watch. Linux releases the files of a
// killed process from the highest descriptor down, and this one takes milliseconds. So call Init
// before opening the sockets and pipes whose closing starts a failover.
func Init() { inotify() }

// Watch implements Observer.
func (f *File) Watch() bool {
	if f.unsuitable || f.Size.Load() < minWatchedBytes {
		return false
	}
	if f.skip > 0 {
		f.skip--
		return false
	}
	if !f.tryWatch(int(f.File.Fd())) {
		f.skip = retryAfter
	}
	return f.skip == 0
}

func (f *File) tryWatch(fd int) bool {
	if f.unsuitable = !isLocal(fd) || inotify() < 0; f.unsuitable {
		return false
	}
	opens.Lock()
	defer opens.Unlock()
	readEvents()
	f.unwatch()
	if len(opens.files) >= maxWatches {
		return false
	}
	watch, err := unix.InotifyAddWatch(inotify(), "/proc/self/fd/"+strconv.Itoa(fd), unix.IN_OPEN|unix.IN_ONESHOT)
	if err != nil {
		return false
	}
	if opens.files == nil {
		opens.files = map[int32]*File{}
	}
	opens.files[int32(watch)] = f
	f.ownChanges.Store(time.Now().UnixNano())
	f.watch.Store(int32(watch))
	if !isOnlyOpen(fd) {
		f.unwatch()
		return false
	}
	// Otherwise Pages would update the access time, and could wait for the journal.
	_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_NOATIME)
	return err == nil
}

// isLocal reports whether a file system uses the page cache, is changed by this host alone, and counts
// a read from the disk for the thread that caused it.
func isLocal(fd int) bool {
	var fs unix.Statfs_t
	return unix.Fstatfs(fd, &fs) == nil && slices.Contains([]uint32{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.TMPFS_MAGIC}, uint32(fs.Type))
}

// isOnlyOpen reports whether a file has no other open descriptor, which is the condition for a write lease.
func isOnlyOpen(fd int) bool {
	if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return false
	}
	_, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_UNLCK)
	return err == nil
}

// readEvents ends the watches that have had an event. The kernel queues it before an open returns.
func readEvents() {
	opens.reading.Store(true)
	defer opens.reading.Store(false)
	var buf [64 * unix.SizeofInotifyEvent]byte // an event of a file has no name
	for {
		n, err := unix.Read(inotify(), buf[:])
		if err == unix.EAGAIN {
			return
		}
		if err != nil {
			unwatchAll()
			return
		}
		for event := range slices.Chunk(buf[:n], unix.SizeofInotifyEvent) {
			if watch := int32(binary.NativeEndian.Uint32(event)); watch < 0 {
				unwatchAll() // the queue has overflowed
			} else if f := opens.files[watch]; f != nil {
				f.unwatch()
			}
		}
	}
}

func unwatchAll() {
	for _, f := range opens.files {
		f.unwatch()
	}
}

func (f *File) unwatch() {
	if watch := f.watch.Swap(0); watch != 0 {
		delete(opens.files, watch)
		_, _ = unix.InotifyRmWatch(inotify(), uint32(watch)) // an event has removed it already
	}
}

// Unwatch is called before the file is closed.
func (f *File) Unwatch() {
	if f.watch.Load() != 0 {
		opens.Lock()
		defer opens.Unlock()
		f.unwatch()
	}
}

// Opened implements Observer. Fetches of all partitions call it, so it locks only if there are events.
// It looks at the queue, the reader and the watch in the order in which an event passes them.
func (f *File) Opened() bool {
	if queued, err := unix.IoctlGetUint32(inotify(), unix.TIOCINQ); err != nil || queued > 0 || opens.reading.Load() {
		opens.Lock()
		defer opens.Unlock()
		readEvents()
	}
	return f.watch.Load() == 0
}

// Truncated implements Observer. It uses lseek, because after a stat the kernel gives the next write a
// finer timestamp, which changes the inode.
func (f *File) Truncated() bool {
	want := f.Size.Load()
	size, err := unix.Seek(int(f.File.Fd()), 0, io.SeekEnd)
	return err != nil || size < want
}

// Append runs a call that appends to the file.
func (f *File) Append(call func()) {
	if f.watch.Load() == 0 {
		call()
		return
	}
	f.ownChanges.Store(math.MaxInt64)
	call()
	f.ownChanges.Store(time.Now().UnixNano())
}

// Modified implements Observer.
func (f *File) Modified() bool {
	want := f.Size.Load()
	var stat unix.Stat_t
	return unix.Fstat(int(f.File.Fd()), &stat) != nil || stat.Size < want || stat.Ctim.Nano() > f.ownChanges.Load()
}

// noCachestat is set once that call has been refused for a file.
var noCachestat atomic.Bool

// Cached implements Observer.
func (f *File) Cached(off, n int64) bool {
	length := off + n - pageStart(off)
	if syscalls.Cachestat.Allowed() && !noCachestat.Load() {
		var stat unix.Cachestat_t
		span := unix.CachestatRange{Off: uint64(pageStart(off)), Len: uint64(length)}
		if err := unix.Cachestat(uint(f.File.Fd()), &span, &stat, 0); err != unix.ENOSYS && err != unix.EPERM {
			return err == nil && int64(stat.Cache) == (length+pageSize-1)/pageSize
		}
		noCachestat.Store(true)
	}
	pages := Pages(f.File, pageStart(off), int(length))
	return pages != nil && !slices.ContainsFunc(pages, func(state byte) bool { return state&1 == 0 })
}

// Pages returns one byte for each page of a file from start on. The lowest bit is set if the page is
// in the page cache. It returns nil if the system does not tell.
func Pages(f *os.File, start int64, length int) []byte {
	if !syscalls.Mincore.Allowed() {
		return nil
	}
	mapped, err := unix.MmapPtr(int(f.Fd()), start, nil, uintptr(length), unix.PROT_NONE, unix.MAP_SHARED)
	if err != nil {
		return nil
	}
	defer func() { _ = unix.MunmapPtr(mapped, uintptr(length)) }()
	pages := make([]byte, (int64(length)+pageSize-1)/pageSize)
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(mapped), uintptr(length), uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		return nil
	}
	return pages
}

// readsFromDisk runs a system call, and reports whether it has started a read from the disk.
func readsFromDisk(call func()) bool {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, after unix.Rusage
	err := unix.Getrusage(unix.RUSAGE_THREAD, &before)
	call()
	return err != nil || unix.Getrusage(unix.RUSAGE_THREAD, &after) != nil || after.Inblock != before.Inblock
}
