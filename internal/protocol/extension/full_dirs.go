package extension

import "github.com/twmb/franz-go/pkg/kmsg"

const fullDirTag = 0x4246

// MarkFull marks a log directory that refuses produce requests because its disk is full.
func MarkFull(dir *kmsg.DescribeLogDirsResponseDir) { dir.UnknownTags.Set(fullDirTag, []byte{1}) }

// IsFull reports whether MarkFull has marked a log directory.
func IsFull(dir *kmsg.DescribeLogDirsResponseDir) (full bool) {
	dir.UnknownTags.Each(func(tag uint32, value []byte) {
		full = full || tag == fullDirTag && len(value) == 1 && value[0] == 1
	})
	return full
}
