package scrub

import (
	"errors"
	"os"

	"barnabas/internal/storage/commitlog"
)

// openUncached opens a file for reads that do not change the page cache. Where the system allows
// it, the reads also bypass the cache, since an intact cached page would hide damage on the disk.
func openUncached(path string) (commitlog.ScrubFile, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return uncached(sizedFile{f, info.Size()}), nil
}

type sizedFile struct {
	*os.File
	size int64
}

func (f sizedFile) Size() int64 { return f.size }
