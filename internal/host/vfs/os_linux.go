package vfs

import (
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"barnabas/internal/host/syscalls"
)

// maxVector is the most buffers that Linux accepts in one pwritev call (IOV_MAX).
const maxVector = 1024

// writeVector writes the pieces at off, in one system call where it can.
func writeVector(f *os.File, p [][]byte, off int64) (int64, error) {
	if len(p) == 1 || !syscalls.Pwritev.Allowed() {
		return writeEach(f, p, off)
	}
	conn, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	start := off
	// The loop consumes the pieces as it writes them, so copy the caller's slice.
	pieces := append([][]byte(nil), p...)
	for {
		for len(pieces) > 0 && len(pieces[0]) == 0 {
			pieces = pieces[1:]
		}
		if len(pieces) == 0 {
			return off - start, nil
		}
		n, err := pwritev(conn, pieces[:min(len(pieces), maxVector)], off)
		if err != nil {
			return off - start, &os.PathError{Op: "write", Path: f.Name(), Err: err}
		}
		off += int64(n)
		for n > 0 {
			k := min(n, len(pieces[0]))
			if pieces[0] = pieces[0][k:]; len(pieces[0]) == 0 {
				pieces = pieces[1:]
			}
			n -= k
		}
	}
}

func pwritev(conn syscall.RawConn, pieces [][]byte, off int64) (n int, err error) {
	ctl := conn.Control(func(fd uintptr) {
		for {
			n, err = unix.Pwritev(int(fd), pieces, off)
			if err != unix.EINTR {
				return
			}
		}
	})
	if ctl != nil {
		return 0, ctl
	}
	if err == nil && n == 0 {
		err = io.ErrShortWrite
	}
	return max(n, 0), err
}

// lockFile takes an open file description (OFD) lock. The Java runtime takes a POSIX record lock
// (fcntl), which flock(2) does not see. An OFD lock conflicts with other processes' record locks,
// and with a second holder in this process. Unlike a record lock, it is not lost when other code in
// this process closes the same file.
func lockFile(f *os.File) error {
	lk := unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart}
	err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &lk)
	if err == unix.EINVAL { // an old kernel or a sandbox has only the record lock
		err = unix.FcntlFlock(f.Fd(), unix.F_SETLK, &lk)
	}
	if err == unix.EAGAIN || err == unix.EACCES {
		return ErrLocked
	}
	return err
}

// held tests the lock without taking it.
func held(f *os.File) (bool, error) {
	lk := unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart}
	err := unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lk)
	if err == unix.EINVAL {
		err = unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lk)
	}
	return lk.Type != unix.F_UNLCK, err
}

// reserve allocates blocks behind the end of the file. Errors, such as no support or no space, are
// ignored.
func reserve(f *os.File, size int64) {
	conn, err := f.SyscallConn()
	if err != nil || !syscalls.Fallocate.Allowed() {
		return
	}
	_ = conn.Control(func(fd uintptr) { _ = unix.Fallocate(int(fd), unix.FALLOC_FL_KEEP_SIZE, 0, size) })
}

// adviseSequential doubles the file's read-ahead, so that the disk works while a check does.
func adviseSequential(f *os.File) {
	if syscalls.Fadvise.Allowed() {
		_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_SEQUENTIAL)
	}
}
