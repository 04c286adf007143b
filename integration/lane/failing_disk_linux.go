package lane

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Disk is a file system for one test that can fail like a real one. A power cut loses unsynced
// data.
type Disk struct {
	Dir     string // where it is mounted
	image   string
	options string // for mount
	t       testing.TB
}

// NewDisk mounts an ext4 file system of the given size. Without root and a loop device the test is
// skipped.
func NewDisk(t testing.TB, bytes int64) *Disk {
	t.Helper()
	// The mount options keep the file system from syncing periodically.
	return newDisk(t, bytes, "loop,errors=remount-ro,commit="+strconv.Itoa(int(patience.Seconds())), "mkfs.ext4", "-F")
}

// NewXFSDisk is NewDisk for xfs, which needs at least 300 MiB.
func NewXFSDisk(t testing.TB, bytes int64) *Disk {
	t.Helper()
	return newDisk(t, bytes, "loop", "mkfs.xfs", "-f")
}

func newDisk(t testing.TB, bytes int64, options, mkfs, force string) *Disk {
	t.Helper()
	mkfs = Program(t, mkfs)
	home := t.TempDir()
	d := &Disk{Dir: filepath.Join(home, "disk"), image: filepath.Join(home, "image"), options: options, t: t}
	for _, err := range []error{os.Mkdir(d.Dir, 0o755), os.WriteFile(d.image, nil, 0o600), os.Truncate(d.image, bytes)} {
		d.must(err)
	}
	d.run(mkfs, "-q", force, d.image)
	if out, err := d.mount().CombinedOutput(); err != nil {
		Unsupported(t, "needs a machine that mounts a file system of its own: %v: %s", err, out)
	}
	t.Cleanup(func() { _ = unix.Unmount(d.Dir, unix.MNT_DETACH) })
	return d
}

// Sync flushes all written data to the disk.
func (d *Disk) Sync() {
	d.t.Helper()
	dir, err := os.Open(d.Dir)
	d.must(err)
	defer dir.Close()
	d.must(unix.Syncfs(int(dir.Fd())))
}

// CutPower shuts the file system down at once. No unsynced data reaches the disk, not even the
// journal.
func (d *Disk) CutPower() {
	d.t.Helper()
	// These are the ioctl FS_IOC_SHUTDOWN and its flag EXT4_GOING_FLAGS_NOLOGFLUSH.
	const shutdown, dropTheLog = 0x8004587d, uint32(2)
	dir, err := os.Open(d.Dir)
	d.must(err)
	defer dir.Close()
	how := dropTheLog
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, dir.Fd(), shutdown, uintptr(unsafe.Pointer(&how))); errno != 0 {
		d.t.Fatalf("cutting the power of %s: %v", d.Dir, errno)
	}
}

// TurnReadOnly triggers a file system error, after which the file system is read-only.
func (d *Disk) TurnReadOnly() {
	d.t.Helper()
	table, err := os.ReadFile("/proc/self/mounts")
	d.must(err)
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); f[1] == d.Dir {
			d.must(os.WriteFile(filepath.Join("/sys/fs/ext4", filepath.Base(f[0]), "trigger_fs_error"), []byte("1"), 0))
			return
		}
	}
	d.t.Fatalf("%s is not mounted", d.Dir)
}

// Restore remounts the file system from the data that reached the disk, once no process has files
// open on it.
func (d *Disk) Restore() {
	d.t.Helper()
	d.must(unix.Unmount(d.Dir, 0))
	if out, err := d.mount().CombinedOutput(); err != nil {
		d.t.Fatalf("mounting %s again: %v: %s", d.Dir, err, out)
	}
}

func (d *Disk) mount() *exec.Cmd {
	return exec.Command("mount", "-o", d.options, d.image, d.Dir)
}

func (d *Disk) run(name string, args ...string) {
	d.t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		d.t.Fatalf("%s: %v: %s", name, err, out)
	}
}

func (d *Disk) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}
