package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/config"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
	"barnabas/internal/storage/commitlog"
)

// cursor is how far one partition has been copied. Its exported fields are part of the state. Times are
// milliseconds since 1970.
type cursor struct {
	// Spans has at least one span. Batches are added to the log of the last.
	Spans   backupstore.Spans `json:"spans"`
	End     int64             `json:"end"`
	Epochs  []epochStart      `json:"epochs,omitempty"`
	LastCRC uint32            `json:"last_crc,omitempty"`
	// CurrentAt is the last time at which the source had no more than the backup has now. It is 0 while
	// records that the source deletes are no gap, because the first copy has not ended.
	CurrentAt int64 `json:"current_at,omitempty"`
	// Missed waits for a point whose group offsets tell whether it is a gap.
	Missed []mirrorstate.Missed `json:"missed,omitempty"`
	// LateBy is how far behind the cursor was when it got batches that compaction had changed, and LateEnd
	// is where those end. Tombstones may have been removed from them.
	LateBy  int64 `json:"late_by,omitempty"`
	LateEnd int64 `json:"late_end,omitempty"`
	// Base copies a compacted log again, from its start up to Base.Until, and then replaces that part of Spans.
	Base  *cursor `json:"base,omitempty"`
	Until int64   `json:"until,omitempty"`
	// BasedAt is when the copy of the oldest span began, or a Base was given up. BasedEnd is where that copy ends.
	BasedAt  int64 `json:"based_at"`
	BasedEnd int64 `json:"based_end,omitempty"`

	topic     *topic
	partition int32
	parent    *cursor // of a Base
	dropped   bool    // the tracker no longer has it
	extent    *extent // its last, if that is in the open object

	confirmed    int32 // the leader epoch in which the source last agreed with End, or -1
	sourceEnd    int64 // the source's last known high watermark
	failure      error
	failingSince time.Time
	targets      []*target // oldest first

	// These tell which targets no longer describe what was copied.
	deletedBelow   int64
	compactedBelow int64
	truncatedTo    int64
	truncatedAt    time.Time
}

type epochStart struct {
	Epoch int32 `json:"epoch"`
	Start int64 `json:"start"`
}

// target is a partition of a point that waits for its cursor.
type target struct {
	point      *pendingPoint
	topic      *backupstore.Topic
	start, end int64 // at the source, or -1
	epoch      int32 // the source's leader epoch after those were read
}

func (c *cursor) start() int64           { return c.Spans[0].From }
func (c *cursor) log() backupstore.LogID { return c.Spans[len(c.Spans)-1].Log }

// wanted reports whether the cursor needs to fetch.
func (c *cursor) wanted() bool { return !c.dropped && (c.parent == nil || c.End < c.Until) }

func (c *cursor) latestEpoch() int32 {
	if len(c.Epochs) == 0 {
		return -1
	}
	return c.Epochs[len(c.Epochs)-1].Epoch
}

// endOfEpoch returns the highest epoch up to the requested one, and where it ends. Both are -1 if there is none.
func (c *cursor) endOfEpoch(requested int32) (int32, int64) {
	end := c.End
	for _, e := range slices.Backward(c.Epochs) {
		if e.Epoch <= requested {
			return e.Epoch, end
		}
		end = e.Start
	}
	return -1, -1
}

// slowCopy is how long a copy from the log's start may take whatever delete.retention.ms is. Otherwise a
// topic that keeps tombstones for seconds would be copied again and again.
const slowCopy = time.Hour

// advance notes an extent's batches, which follow End.
func (c *cursor) advance(e *backupstore.Extent, now time.Time) {
	switch {
	case e.Epoch < 0:
		c.Epochs = nil
	case e.Epoch > c.latestEpoch():
		c.Epochs = append(c.Epochs, epochStart{e.Epoch, c.End})
	}
	late := now.UnixMilli() - cmp.Or(c.CurrentAt, c.BasedAt)
	if e.Sparse && c.End > c.start() && (c.CurrentAt != 0 || late > slowCopy.Milliseconds()) {
		c.LateBy, c.LateEnd = max(c.LateBy, late), e.To
	}
	for _, t := range c.targets {
		if c.End < t.end && t.end < e.To && e.Sparse {
			t.end = c.End // the batch that ended there is gone
		}
	}
	c.End, c.LastCRC = e.To, e.LastCRC
}

func (c *cursor) dropBase() {
	if c.Base != nil {
		c.Base.dropped, c.Base = true, nil
	}
}

// restart begins an empty log at an offset.
func (c *cursor) restart(offset int64, log backupstore.LogID, now time.Time) {
	c.dropBase()
	c.Spans, c.End, c.Epochs, c.LastCRC = backupstore.Spans{{Log: log, From: offset}}, offset, nil, 0
	c.LateBy, c.LateEnd, c.BasedAt, c.BasedEnd, c.extent = 0, 0, now.UnixMilli(), 0, nil
}

// truncate continues at a lower offset in a new log, so that earlier points keep the records above it.
func (c *cursor) truncate(offset int64, log backupstore.LogID, now time.Time) {
	if len(c.targets) == 0 || !c.truncatedAt.After(c.targets[0].point.began) {
		c.truncatedTo = offset
	}
	c.truncatedTo, c.truncatedAt = min(c.truncatedTo, offset), now
	c.deletedBelow, c.compactedBelow = min(c.deletedBelow, offset), min(c.compactedBelow, offset)
	if offset <= c.start() {
		c.restart(offset, log, now)
		return
	}
	c.dropBase()
	kept := slices.DeleteFunc(slices.Clone(c.Spans), func(s backupstore.Span) bool { return s.From >= offset })
	c.Spans, c.End, c.LastCRC, c.extent = append(kept, backupstore.Span{Log: log, From: offset}), offset, 0, nil
	c.Epochs = slices.DeleteFunc(c.Epochs, func(e epochStart) bool { return e.Start >= offset })
	c.LateEnd = min(c.LateEnd, offset)
}

// forgetBelow follows the source's log start offset.
func (c *cursor) forgetBelow(offset int64) {
	c.Spans = c.Spans.From(min(offset, c.End))
	for len(c.Epochs) > 1 && c.Epochs[1].Start <= c.start() {
		c.Epochs = c.Epochs[1:]
	}
}

func (c *cursor) fail(err error, now time.Time) {
	if c.failure = err; c.failingSince.IsZero() {
		c.failingSince = now
	}
	if c.topic.ID == "" {
		c.confirmed = -1 // it may have been created again, with the same leader epoch
	}
}

// reached reports whether the cursor has all that a target has.
func (c *cursor) reached(t *target) bool {
	return t.start >= 0 && t.end >= 0 && c.confirmed >= t.epoch && c.End >= t.end
}

// agreesUpTo returns a target's end, or the lower offset to which the source has been truncated since. A
// cursor that was behind that offset can tell only by the leader epochs of the batches that replaced the others.
func (c *cursor) agreesUpTo(t *target) int64 {
	end := t.end
	if c.truncatedAt.After(t.point.began) {
		end = min(end, c.truncatedTo)
	}
	if i := slices.IndexFunc(c.Epochs, func(e epochStart) bool { return e.Epoch > t.epoch }); i >= 0 {
		end = min(end, c.Epochs[i].Start)
	}
	return end
}

func (c *cursor) overtaken(t *target) bool { return c.agreesUpTo(t) < t.end }

// endsBelow reports whether the cursor has all that the source has now, which is less than a target has.
func (c *cursor) endsBelow(t *target) bool {
	return (c.confirmed > t.epoch || c.topic.ID == "" && c.confirmed >= 0) && c.sourceEnd <= c.End && c.End < t.end
}

func isCompacted(t *backupstore.Topic) bool {
	return strings.Contains(t.Config("cleanup.policy"), "compact")
}

// mayLackTombstones reports whether the copy may have keys that the source has deleted.
func (c *cursor) mayLackTombstones(t *backupstore.Topic) bool {
	return isCompacted(t) && c.LateEnd > c.start() && c.LateBy > sureDeleteRetentionMs(t)
}

// sureDeleteRetentionMs returns how long the source keeps a topic's tombstones. The broker that has
// described the topic may have Barnabas's default, while the partition's leader runs Kafka.
func sureDeleteRetentionMs(t *backupstore.Topic) int64 {
	const name = "delete.retention.ms"
	if t.Configs[name] == "" && t.Defaults[name] == config.DefaultDeleteRetention {
		return commitlog.KafkaDeleteRetentionMs
	}
	kept, _ := strconv.ParseInt(t.Config(name), 10, 64)
	return kept
}

// replaceByBase uses a finished Base, if it has what a target has. A record that compaction had removed from
// it was replaced by one below the high watermark of that fetch.
func (c *cursor) replaceByBase(t *target) {
	b := c.Base
	if b == nil || b.wanted() || b.confirmed > t.epoch || b.latestEpoch() > t.epoch || t.end < max(b.compactedBelow, b.Until) || b.start() > max(t.start, c.start()) {
		return
	}
	if b.mayLackTombstones(t.topic) {
		c.BasedAt = t.point.Time
		c.dropBase()
		return
	}
	if c.mayLackTombstones(t.topic) && c.LateEnd > b.Until {
		return
	}
	if b.start() < b.Until && c.start() < b.Until {
		c.Spans = slices.Concat(b.Spans, c.Spans.From(b.Until)).From(c.start())
	}
	c.BasedAt, c.BasedEnd, c.LateBy, c.LateEnd = b.BasedAt, b.Until, 0, 0
	c.dropBase()
}

// settle returns what a point has of the partition, and why that is not what the source had, if so.
// transient means that a point that is begun now would not have this fault.
func (c *cursor) settle(t *target) (p backupstore.Partition, fault string, transient bool) {
	reached := c.reached(t)
	if reached && !c.overtaken(t) {
		c.replaceByBase(t)
	}
	if c.confirmed >= t.epoch && !c.overtaken(t) {
		c.forgetBelow(t.start)
	}
	p = backupstore.Partition{Start: max(t.start, c.start()), End: min(t.end, c.End), Spans: c.Spans}
	switch {
	case t.start < 0 || t.end < 0:
		p.End, fault = c.End, "the source did not tell its offsets"
	case t.start == t.end:
		p.Start, p.End = t.start, t.end
	case c.overtaken(t), c.endsBelow(t):
		p.End = min(c.agreesUpTo(t), c.End)
		fault, transient = fmt.Sprintf("the source was truncated to offset %d before it was copied", p.End), true
	case !reached:
		fault = fmt.Sprintf("it is copied up to offset %d of %d: %v", p.End, t.end, cmp.Or(c.failure, errUnlisted))
	case t.start < c.deletedBelow:
		fault, transient = fmt.Sprintf("the source deleted the offsets below %d before they were copied", c.deletedBelow), true
	case isCompacted(t.topic) && t.end < c.compactedBelow:
		fault, transient = "the source compacted it before it was copied", true
	case c.mayLackTombstones(t.topic):
		fault = "it may have keys whose tombstones the source removed before they were copied; it is being copied again"
	}
	transient = transient || c.topic.UnlistedAt != 0
	if p.End = max(p.End, p.Start); reached && !c.overtaken(t) {
		c.CurrentAt = t.point.Time
	}
	if !isCompacted(t.topic) || !c.mayLackTombstones(t.topic) {
		c.LateBy, c.LateEnd = 0, 0
	}
	return p, fault, transient
}

// needsBase reports whether a compacted log is copied again. Otherwise the backup would keep every value
// that it ever had.
func (c *cursor) needsBase(t *backupstore.Topic, retention time.Duration, now time.Time) bool {
	return isCompacted(t) && c.End > c.start() &&
		(c.mayLackTombstones(t) || c.Base == nil && c.End > c.BasedEnd && now.UnixMilli()-c.BasedAt > retention.Milliseconds())
}
