package segment

import (
	"errors"
	"io/fs"
	"slices"
	"sort"
	"sync/atomic"

	"barnabas/internal/storage/commitlog/internal/damage"
	"barnabas/internal/storage/commitlog/internal/filecache"
	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// State is a snapshot of a segment's size and its bound, which is the next segment's base
// offset or the log end offset.
type State struct {
	*Segment
	Size, Bound int64
	Active      bool
	Loading     bool  // the log is still loading, so the end offset of its last segment is unknown
	Committed   int64 // the checkpointed high watermark; set only while loading
	Truncations int64
	Unreadable  bool // its read errors have lasted, and count as damage
}

// Files is the directory in which a log's segments open their files.
type Files struct {
	filecache.Dir
	Renaming atomic.Bool // set while Path may be outdated
	Damage   *damage.Tracker
	Aborted  AbortedIndex
	Log      segmentOwner
}

// segmentOwner is what segments need of their log.
type segmentOwner interface {
	StartOffset() int64
	MayBeCompacted() bool
	GapIndexBytes() int64
	IndexInterval() int64
	RequireSpace(bytes int64) error
}

// Floor returns the index of the last segment whose base offset is at most offset, or
// 0.
func Floor(list []*Segment, offset int64) int {
	return max(0, sort.Search(len(list), func(i int) bool { return list[i].Base > offset })-1)
}

// RenameFile changes the extra suffix of a new segment's file, such as from .cleaned to .swap.
func RenameFile(files *Files, base int64, suffix, from, to string) error {
	name := files.PathOf(fileformat.FileName(base, suffix))
	if suffix == fileformat.TxnIndexSuffix {
		if _, err := files.FS.Stat(name + from); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	return files.FS.Rename(name+from, name+to)
}

// NewestFirst returns a reversed copy of list. Segments are removed from the end of a log in that
// order, so that a power failure leaves a shorter log and not one with a hole.
func NewestFirst(list []*Segment) []*Segment {
	reversed := slices.Clone(list)
	slices.Reverse(reversed)
	return reversed
}
