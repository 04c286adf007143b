package logends

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"

	"barnabas/internal/host/syscalls"
)

const (
	sharedDir = "/dev/shm"
	bootFile  = "/proc/sys/kernel/random/boot_id"
)

// sharedFile is a Memory in a mapped file on a tmpfs. A file on a disk would not do: a store to
// it can block the whole process while the disk hangs.
// The pages are never unmapped, so a late store is harmless.
type sharedFile struct {
	file  *os.File
	size  int64
	cells []*Cell
}

// Open opens or creates the table of the broker with the given identity, for this boot of the
// kernel. release unlocks it, and deletes it unless keep is set.
func Open(identity string) (t *Table, release func(keep bool), err error) {
	boot, err := os.ReadFile(bootFile)
	if err != nil {
		return nil, nil, err
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", boot, os.Geteuid(), identity))
	path := filepath.Join(sharedDir, fmt.Sprintf("barnabas-log-ends-%x", sum[:12]))
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, nil, err
	}
	s := &sharedFile{file: file}
	if err := s.load(); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("%s: %w", path, err), file.Close())
	}
	return New(s), func(keep bool) {
		if !keep {
			_ = os.Remove(path) // one that stays is either right or of an older generation
		}
		// Closing alone does not unlock a mapped file.
		_, _ = unix.Flock(int(file.Fd()), unix.LOCK_UN), file.Close()
	}, nil
}

func (s *sharedFile) load() error {
	fd := int(s.file.Fd())
	var fs unix.Statfs_t
	var st unix.Stat_t
	if err := errors.Join(unix.Fstatfs(fd, &fs), unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB), unix.Fstat(fd, &st)); err != nil {
		return err
	}
	switch {
	case !syscalls.Fallocate.Allowed():
		return errors.New("the system call fallocate is not allowed")
	case fs.Type != unix.TMPFS_MAGIC:
		return errors.New("not on a tmpfs")
	case int(st.Uid) != os.Geteuid() || st.Mode&0o077 != 0 || st.Nlink != 1:
		return errors.New("not private to this user")
	}
	for s.size+int64(os.Getpagesize()) <= st.Size {
		if _, err := s.mapPage(); err != nil {
			return err
		}
	}
	return nil
}

// mapPage maps the next page of the file. It allocates the page first: on a full tmpfs, a store to a
// page without memory would end the process.
func (s *sharedFile) mapPage() ([]*Cell, error) {
	fd, size := int(s.file.Fd()), os.Getpagesize()
	if err := unix.Fallocate(fd, 0, s.size, int64(size)); err != nil {
		return nil, err
	}
	page, err := unix.Mmap(fd, s.size, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, err
	}
	added := pointersTo(unsafe.Slice((*Cell)(unsafe.Pointer(&page[0])), size/int(unsafe.Sizeof(Cell{}))))
	s.size, s.cells = s.size+int64(size), append(s.cells, added...)
	return added, nil
}

func (s *sharedFile) Cells() []*Cell { return s.cells }

func (s *sharedFile) Grow() []*Cell {
	added, _ := s.mapPage()
	return added
}
