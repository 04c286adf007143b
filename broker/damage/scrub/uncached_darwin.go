package scrub

import (
	"golang.org/x/sys/unix"

	"barnabas/internal/storage/commitlog"
)

func uncached(f sizedFile) commitlog.ScrubFile {
	_, _ = unix.FcntlInt(f.Fd(), unix.F_NOCACHE, 1) // if it fails, reads are cached
	return f
}
