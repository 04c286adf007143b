// Package replica has the view that the parts of a log have of it. They cannot change the log, or take
// its locks.
package replica

import (
	"errors"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/host/vfs"
)

// View gives facts about one log.
type View interface {
	Name() string // topic-partition
	Logger() *logrus.Entry
	Now() time.Time
	Err() error // why the log is not usable

	FS() vfs.FS
	ParentDir() string
	Dir() string
	PathOf(name string) string

	StartOffset() int64
	SegmentBase(offset int64) int64 // of the segment that has offset
	MayBeCompacted() bool
}

// ErrChanged aborts a cleaning or a repair because the log was truncated, closed or lost segments
// meanwhile.
var ErrChanged = errors.New("the log changed while it was cleaned")
