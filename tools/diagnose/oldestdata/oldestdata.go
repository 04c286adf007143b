// Package oldestdata puts into words why a log's oldest data is still there, for "topic describe",
// the console and doctor. It does no I/O.
package oldestdata

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/protocol/cleanup"
)

// Time formats milliseconds since 1970. A timestamp in a wrong unit is clearer as a number.
func Time(ms int64) string {
	const lastYear = 9999
	t := time.UnixMilli(ms).UTC()
	if t.Year() > lastYear {
		return fmt.Sprintf("the year %d", t.Year())
	}
	return t.Format(time.DateTime) + " UTC"
}

var fixedTexts = map[cleanup.Reason]string{
	cleanup.Empty:           "the log is empty",
	cleanup.UploadsDisabled: "remote.log.copy.disable=true, so the local segments stay until retention.ms or retention.bytes deletes them",
	cleanup.Drill:           "nothing is deleted or compacted until the mirror's drill has ended",
	cleanup.Mirror:          "the topic is a mirror's copy, which deletes only what its source has deleted",
	cleanup.Damage:          "the log has damaged records, and keeps its segments until those are repaired or skipped",
	cleanup.Clock:           "nothing expires by this broker's clock, which is ahead of the other brokers' or has not been compared with them yet",
	cleanup.CleanerOff:      "the log cleaner is off (log.cleaner.enable=false), so nothing is compacted",
}

// Text is a clause without a full stop.
func Text(w cleanup.Wait) string {
	if text, fixed := fixedTexts[w.Reason]; fixed {
		return text
	}
	switch w.Reason {
	case cleanup.Unknown:
		return "unknown, because " + w.Error
	case cleanup.OpenTransaction:
		return fmt.Sprintf("a transaction has been open since offset %d, and no later record is compacted or uploaded", w.Offset)
	case cleanup.Uncommitted:
		return fmt.Sprintf("the high watermark is at offset %d, and later records stay until they are committed", w.Offset)
	case cleanup.FileDeleteDelay:
		return "deleted segments stay on disk for file.delete.delay.ms, the last of them until " + Time(w.Until)
	}
	if w.Policy == cleanup.Compact {
		return compactionText(w) + rollText(w) + policyText(w)
	}
	return retentionText(w) + rollText(w)
}

// rollText says why a lower segment.ms would not roll the active segment.
func rollText(w cleanup.Wait) string {
	if !ignoresSegmentMs(w) {
		return ""
	}
	return fmt.Sprintf("; only segment.bytes rolls it, because segment.ms counts from its first timestamp, which is in the future (%s)", Time(w.Timestamp))
}

// policyText corrects the common belief that retention also applies to a compacted topic.
func policyText(w cleanup.Wait) string {
	if !w.OnlyCompacted || slices.Contains(cleanup.Obstacles, w.Reason) {
		return ""
	}
	return "; retention.ms and retention.bytes do not apply, since cleanup.policy lacks delete"
}

func retentionText(w cleanup.Wait) string {
	retention := "retention"
	if w.Local {
		retention = "local.retention"
	}
	switch w.Reason {
	case cleanup.Unlimited:
		return fmt.Sprintf("neither %s.ms nor %[1]s.bytes sets a limit", retention)
	case cleanup.WithinRetention:
		if w.Until == 0 {
			return fmt.Sprintf("without its oldest segment, the log would be smaller than %s.bytes", retention)
		}
		return fmt.Sprintf("the newest record of the oldest segment is within %s.ms until %s", retention, Time(w.Until))
	case cleanup.ActiveSegment:
		if w.Until == 0 {
			return fmt.Sprintf("all records are in the active segment, which %s.bytes can delete only after it is rolled", retention)
		}
		return fmt.Sprintf("all records are in the active segment, whose newest record is within %s.ms until %s", retention, Time(w.Until))
	case cleanup.FutureTimestamp:
		return fmt.Sprintf("%s, so retention.ms deletes neither its segment nor a later one before %s", futureText(w), Time(w.Until))
	case cleanup.Upload:
		return fmt.Sprintf("the segments from offset %d on are past the local retention, and wait for their upload to the remote store", w.Offset)
	case cleanup.Due:
		return "the oldest segment is past retention, and the next retention check removes it (log.retention.check.interval.ms)"
	}
	return string(w.Reason) // of a later release
}

func compactionText(w cleanup.Wait) string {
	switch w.Reason {
	case cleanup.ActiveSegment:
		return "compaction keeps the last record of each key, and leaves out the active segment until an append rolls it"
	case cleanup.Compacted:
		return "the whole log is compacted, and compaction keeps the last record of each key however old it is"
	case cleanup.CleanerThrottled:
		return "compaction is due, and log.cleaner.io.max.bytes.per.second limits its speed"
	case cleanup.DirtyRatio:
		return fmt.Sprintf("the dirty ratio is %.2f, and compaction begins above min.cleanable.dirty.ratio", w.Ratio)
	case cleanup.CompactionLag:
		return "the next segment to compact is within min.compaction.lag.ms until " + Time(w.Until)
	case cleanup.FutureTimestamp:
		return fmt.Sprintf("%s, so min.compaction.lag.ms keeps its segment and all later ones from compaction until %s", futureText(w), Time(w.Until))
	case cleanup.CleanerFailed:
		return "the log cleaner has failed, and does not try again: " + w.Error
	case cleanup.CleanerPostponed:
		return "the log cleaner lacks disk space or file descriptors: " + w.Error
	case cleanup.Due:
		return "compaction is due, and runs as soon as a cleaner thread is free"
	}
	return string(w.Reason)
}

func futureText(w cleanup.Wait) string {
	return fmt.Sprintf("the batch at offset %d was written with the future timestamp %d (%s)", w.Offset, w.Timestamp, Time(w.Timestamp))
}

// ordinaryReasons follow from a topic's configs, or from its being a mirror's copy.
var ordinaryReasons = []cleanup.Reason{
	cleanup.Empty, cleanup.Unlimited, cleanup.WithinRetention, cleanup.ActiveSegment, cleanup.Compacted, cleanup.DirtyRatio,
	cleanup.CompactionLag, cleanup.UploadsDisabled, cleanup.Due, cleanup.CleanerThrottled, cleanup.FileDeleteDelay, cleanup.Mirror,
}

// IsOrdinary reports whether retention and compaction are known to work as they are configured.
func IsOrdinary(w cleanup.Wait) bool {
	return slices.Contains(ordinaryReasons, w.Reason) && !ignoresSegmentMs(w)
}

// ignoresSegmentMs reports whether the active segment's first timestamp is in the future.
func ignoresSegmentMs(w cleanup.Wait) bool {
	return w.Reason == cleanup.ActiveSegment && w.Timestamp != 0
}

// Row is one reason of a topic, with the partitions that have it.
type Row struct {
	Partitions []int32
	Overdue    bool
	// Example is the entry of the partition in which most bytes wait.
	Example cleanup.Wait
}

// Rows groups a topic's entries by policy and reason, the overdue ones first.
func Rows(waits []cleanup.Wait) (rows []Row) {
	for _, w := range waits {
		at := slices.IndexFunc(rows, func(r Row) bool {
			return r.Example.Policy == w.Policy && r.Example.Reason == w.Reason && (w.Reason != cleanup.Unknown || r.Example.Error == w.Error)
		})
		if at < 0 {
			at, rows = len(rows), append(rows, Row{Example: w})
		}
		r := &rows[at]
		r.Partitions, r.Overdue = append(r.Partitions, w.Partition), r.Overdue || w.Overdue
		if w.Bytes > r.Example.Bytes {
			r.Example = w
		}
	}
	// Both policies of a log can have the same reason, such as that it is empty.
	rows = slices.CompactFunc(rows, func(a, b Row) bool {
		return a.Overdue == b.Overdue && a.Subject() == b.Subject() && a.Text() == b.Text()
	})
	rank := map[bool]int{false: 1}
	slices.SortStableFunc(rows, func(a, b Row) int { return cmp.Compare(rank[a.Overdue], rank[b.Overdue]) })
	return rows
}

// Subject names the row's partitions, such as "partitions 0-5,7".
func (r Row) Subject() string {
	var ranges []string
	for rest := r.Partitions; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n] == rest[n-1]+1 {
			n++
		}
		text := strconv.Itoa(int(rest[0]))
		if n > 1 {
			text = fmt.Sprint(text, "-", rest[n-1])
		}
		ranges, rest = append(ranges, text), rest[n:]
	}
	if len(r.Partitions) == 1 {
		return "partition " + ranges[0]
	}
	return "partitions " + strings.Join(ranges, ",")
}

// Text says of which partition the offsets and times are, if the row has several.
func (r Row) Text() string {
	w := r.Example
	hasFigures := Text(w) != Text(cleanup.Wait{Policy: w.Policy, Reason: w.Reason, Local: w.Local, Error: w.Error, Offset: -1, Ratio: -1})
	if len(r.Partitions) > 1 && hasFigures {
		return fmt.Sprintf("%s (in partition %d)", Text(w), w.Partition)
	}
	return Text(w)
}
