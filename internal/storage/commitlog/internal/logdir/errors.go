package logdir

import (
	"errors"
	"io"
	"io/fs"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
)

// IsFull reports whether the disk is full or the user's disk quota is exceeded.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// LacksDescriptors reports whether the process or the system is out of file descriptors. That is
// temporary, and not a disk failure.
func LacksDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// IsResourceShortage reports whether err consists only of a lack of disk space or file descriptors.
// A failed sync never counts, whatever its cause: its data is lost, although it can still be read
// (H43).
func IsResourceShortage(err error) bool {
	if path := (*fs.PathError)(nil); errors.As(err, &path) && (path.Op == "sync" || path.Op == "syncdir") {
		return false
	}
	switch wraps := err.(type) {
	case syscall.Errno:
		return IsFull(wraps) || LacksDescriptors(wraps)
	case interface{ Unwrap() error }:
		return IsResourceShortage(wraps.Unwrap())
	case interface{ Unwrap() []error }:
		shortage := false
		for _, e := range wraps.Unwrap() {
			if e == error(kerr.KafkaStorageError) {
				continue // this error code only wraps the real cause, which is checked separately
			}
			if !IsResourceShortage(e) {
				return false
			}
			shortage = true
		}
		return shortage
	}
	return false
}

// IsUnreadable reports whether the error of a read concerns the bytes asked for, not the whole
// disk. File systems with checksums report a mismatch as EIO or EBADMSG.
func IsUnreadable(err error) bool {
	return errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG)
}

// ShortRead returns the error for a read that returned fewer bytes than the file is known to have.
func ShortRead(err error) error {
	if err == nil || err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
