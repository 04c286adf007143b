package pages

import (
	"fmt"

	"barnabas/tools/cluster"
)

// diskSpace is the volume of a log directory; the zero value is unknown. It has no used space:
// DescribeLogDirs reports only the size and the usable bytes, and their difference includes the
// blocks that the file system reserves, which df does not count as used.
type diskSpace struct{ Total, Free int64 }

// lowPercent is the threshold of the finding disk_nearly_full.
const lowPercent = 15

func diskSpaceOf(d cluster.Dir) diskSpace {
	if d.Err != nil || d.Total <= 0 || d.Usable < 0 {
		return diskSpace{}
	}
	return diskSpace{Total: d.Total, Free: d.Usable}
}

func (d diskSpace) Known() bool { return d.Total > 0 }

func (d diskSpace) freeShare() float64 { return float64(d.Free) / float64(d.Total) }

// LowMark is the free space at which the volume is marked.
func (d diskSpace) LowMark() int64 { return int64(float64(d.Total) * lowPercent / 100) }

func (d diskSpace) Low() bool { return d.Known() && d.Free <= d.LowMark() }

// Text has the figures of disk_nearly_full.
func (d diskSpace) Text() string {
	return fmt.Sprintf("%s of %s (%d%%) free; the rest is used, or reserved by the file system",
		cluster.ByteCount(d.Free), cluster.ByteCount(d.Total), int(100*float64(d.Free)/float64(d.Total)))
}
