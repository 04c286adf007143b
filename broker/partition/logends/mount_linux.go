package logends

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// mountIdentity identifies a directory for as long as its file system keeps its page cache, within
// one boot.
//
// A mount id would not do, since each container gets a new bind mount, nor a device number, which a
// volume keeps when it is attached again. But a file system has a directory in /sys/fs from its first
// mount to its last unmount, with a new inode number each time, and containers see it.
func mountIdentity(dir string) (string, error) {
	var fs unix.Statfs_t
	var st unix.Stat_t
	if err := errors.Join(unix.Statfs(dir, &fs), unix.Stat(dir, &st), checkKernel()); err != nil {
		return "", err
	}
	identity := fmt.Sprintf("%d:%d", st.Dev, st.Ino)
	var pattern string
	switch uint32(fs.Type) {
	case unix.TMPFS_MAGIC: // its files do not outlast it
		return identity, nil
	case unix.BTRFS_SUPER_MAGIC: // its device numbers are virtual, so all such file systems count
		pattern = "/sys/fs/btrfs/*-*"
	default:
		device, err := blockDeviceName("/sys", uint64(st.Dev))
		if err != nil {
			return "", err
		}
		pattern = "/sys/fs/*/" + device
	}
	entries, _ := filepath.Glob(pattern)
	if len(entries) == 0 {
		return "", fmt.Errorf("the file system has no directory %s", pattern)
	}
	for _, entry := range entries {
		if err := unix.Stat(entry, &st); err != nil {
			return "", err
		}
		identity += fmt.Sprintf(":%d", st.Ino)
	}
	return identity, nil
}

// blockDeviceName returns the kernel's name of a device, such as vda1. It searches all devices, since
// Podman and CRI-O may hide the links by number in /sys/dev/block.
func blockDeviceName(sys string, device uint64) (string, error) {
	number := fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device))
	files, _ := filepath.Glob(sys + "/class/block/*/dev")
	for _, file := range files {
		text, _ := os.ReadFile(file) // another device may have been removed since
		if strings.TrimSpace(string(text)) == number {
			return filepath.Base(filepath.Dir(file)), nil
		}
	}
	return "", fmt.Errorf("the file system is not on a block device: %s/class/block has no device %s", sys, number)
}

func checkKernel() error {
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		return err
	}
	var major, minor int
	release := unix.ByteSliceToString(name.Release[:])
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil || major < 4 || major == 4 && minor < 14 {
		return fmt.Errorf("kernel %s may reuse the inode numbers in /sys", release)
	}
	return nil
}
