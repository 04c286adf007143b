// Package recovery decides what to do with the files that a crash left in a partition's directory.
// It does no I/O: package commitlog collects the facts and acts on the decisions.
//
// Everything below the recovery point was synced and is trusted. Above it every batch is checked,
// and the log is truncated at the first invalid one, as in Kafka: a power failure can lose any
// unsynced page, even one followed by good batches. A follower fetches the committed records that
// it lost from the other replicas. In case there is none, Log.Recovery reports the loss, across
// restarts, until it is accepted. Damage in synced data is not a torn write, and neither is a wrong
// byte in a batch that was written completely. Truncating there would lose more than a crash can
// (H47), so such damage is contained and the log is loaded again.
package recovery

import (
	"bytes"
	"sort"
)

// FirstToCheck returns the index of the first segment that recovery has to check: the one that
// contains the recovery point. After a clean shutdown it returns len(segments).
func FirstToCheck(segments []int64, clean bool, recoveryPoint int64) int {
	if clean {
		return len(segments)
	}
	return max(0, sort.Search(len(segments), func(i int) bool { return segments[i] > recoveryPoint })-1)
}

// ResumeOffset returns the offset inside that first segment from which its batches have to be
// checked, or 0 for all of them. It is that of the newest producer snapshot that the recovery point
// has reached. The indexes may be unsynced below a later one, or half truncated.
func ResumeOffset(snapshots, segments []int64, recoveryPoint int64) int64 {
	reached := sort.Search(len(snapshots), func(i int) bool { return snapshots[i] > recoveryPoint })
	if reached == 0 || len(segments) == 0 {
		return 0
	}
	if offset := snapshots[reached-1]; offset > segments[FirstToCheck(segments, false, recoveryPoint)] {
		return offset
	}
	return 0
}

// BadBatch describes the first position in a log that has no valid batch.
type BadBatch struct {
	Offset  int64 // the lowest offset that a valid batch at this position could have
	Framed  bool  // a complete batch is there, but its content is wrong
	Written bool  // all its sectors reached the disk, so a power failure did not cause the error
	More    bool  // good batches follow the bad one
	// The batch is valid, but its offsets are too far from the segment's base offset. Old Kafka
	// releases wrote such segments, but the base offset may also be damaged.
	Overflow bool
}

// Action is what recovery does about a bad batch.
type Action int8

// The actions that recovery can take for a bad batch.
const (
	Truncate Action = iota // a torn write: the log is truncated here
	Fail                   // durable data is damaged: the load fails, and the log is not truncated
)

// Decide chooses the action for a bad batch. An incomplete batch at the very end is truncated even
// below the recovery point: the file has lost its end, and the missing records can be fetched
// again. Log.Recovery reports that loss.
func Decide(d BadBatch, recoveryPoint int64) Action {
	if d.Overflow || d.Written && d.More || d.Offset < recoveryPoint && (d.Framed || d.More) {
		return Fail
	}
	return Truncate
}

// LacksSector reports whether the part of the batch at pos that lies in some disk sector is all
// zeros. A sector that was not written before a power failure looks like that.
func LacksSector(whole []byte, pos int64) bool {
	const sector = 512
	for len(whole) > 0 {
		part := whole[:min(int64(len(whole)), sector-pos%sector)]
		if bytes.Count(part, []byte{0}) == len(part) {
			return true
		}
		whole, pos = whole[len(part):], pos+int64(len(part))
	}
	return false
}
