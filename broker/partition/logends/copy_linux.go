package logends

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

const (
	copyName     = ".barnabas-log-ends"
	maxCopyBytes = 64 << 20
	// maxWriteTime is how far a copy's ctime may be from the time in it. A file that was restored in
	// place has a later ctime.
	maxWriteTime = time.Second
)

// copyFile is a Copy in a broker's first log directory. It is never synced. Its checksum covers the
// boot, the mounts and its own inode, so it is void after a reboot, on a volume that was detached,
// and in a restored directory.
type copyFile struct {
	path  string
	scope string
}

// OpenCopy returns the Copy of the broker with the given identity and log directories. It fails if
// nothing would show that one of their file systems was mounted again.
func OpenCopy(identity string, dirs []string) (Copy, error) {
	boot, err := os.ReadFile(bootFile)
	if err != nil {
		return nil, err
	}
	c := &copyFile{scope: fmt.Sprintf("%s %s", boot, identity)}
	for _, dir := range dirs {
		mount, err := mountIdentity(dir)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", dir, err)
		}
		c.path, c.scope = filepath.Join(dirs[0], copyName), c.scope+" "+mount
	}
	return c, nil
}

func (c *copyFile) checksum(st *unix.Statx_t, content []byte) []byte {
	sum := sha256.New()
	sum.Write(fmt.Appendf(nil, "%s %d %d %d\n", c.scope, st.Ino, st.Btime.Sec, st.Btime.Nsec))
	sum.Write(content)
	return sum.Sum(nil)
}

func (c *copyFile) open(flag int) (*os.File, *unix.Statx_t, error) {
	fd, err := unix.Open(c.path, flag|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o644)
	if err != nil {
		return nil, nil, err
	}
	var st unix.Statx_t
	if err := unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_BASIC_STATS|unix.STATX_BTIME, &st); err != nil {
		return nil, nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), c.path), &st, nil
}

func (c *copyFile) Load() []byte {
	f, st, err := c.open(unix.O_RDONLY)
	if err != nil {
		return nil
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxCopyBytes))
	end := len(data) - sha256.Size
	if err != nil || end < 8 || !bytes.Equal(data[end:], c.checksum(st, data[:end])) {
		return nil
	}
	written := time.UnixMilli(int64(binary.BigEndian.Uint64(data)))
	if timeOf(st.Ctime).Sub(written).Abs() > maxWriteTime {
		return nil
	}
	return data[8:end]
}

func (c *copyFile) Save(cells []byte) error {
	err := c.write(time.Now(), cells)
	if err != nil {
		c.Remove()
	}
	return err
}

// write overwrites the file in place: ext4 starts to flush a file that is emptied or renamed over.
func (c *copyFile) write(now time.Time, cells []byte) error {
	f, st, err := c.open(unix.O_WRONLY | unix.O_CREAT)
	if err != nil {
		return err
	}
	data := append(binary.BigEndian.AppendUint64(make([]byte, 0, 8+len(cells)+sha256.Size), uint64(now.UnixMilli())), cells...)
	n, err := f.Write(append(data, c.checksum(st, data)...))
	if err == nil && st.Size > uint64(n) {
		err = f.Truncate(int64(n))
	}
	return errors.Join(err, f.Close())
}

// Remove ignores errors: a file system that refuses it has to be mounted again, which voids the file.
func (c *copyFile) Remove() { _ = os.Remove(c.path) }
