package mirrorstate

// This file interprets a status, in the same way for the metrics, the commands and the console.

import "fmt"

// Condition is what a mirrored partition's leader is doing.
type Condition string

// The conditions.
const (
	Copying       Condition = "copying"
	Connecting    Condition = "connecting" // the source has not responded yet, or not lately, or the mirror is paused
	Failing       Condition = "failing"    // see PartitionStatus.Error
	Stopped       Condition = "stopped"    // see PartitionStatus.Stop
	Ending        Condition = "promoting"
	SourceDeleted Condition = "source_deleted" // the topic is gone there, so the copy has no lag
)

// silentMs is far longer than a fetch waits at an idle source.
const silentMs = 10_000

// Condition classifies the status.
func (p PartitionStatus) Condition() Condition {
	switch {
	case p.State == Promoting:
		return Ending
	case p.Absent:
		return SourceDeleted
	case p.Resolving:
		return Connecting
	case p.Stop != nil:
		return Stopped
	case p.Error != "":
		return Failing
	case p.SourceEnd < 0, p.End >= p.SourceEnd && p.BehindMs > silentMs:
		return Connecting
	}
	return Copying
}

// Lag returns by how many offsets the committed part of the copy is behind the source, and for how
// long it has been behind. Each is -1 if it is unknown: the source's last known end says nothing of
// what has been written since.
func (p PartitionStatus) Lag() (offsets, ms int64) {
	switch c := p.Condition(); {
	case c == Copying:
		return max(0, p.SourceEnd-p.HighWatermark), p.BehindMs
	case c == Ending, c == SourceDeleted, p.SourceEnd < 0:
		return -1, -1
	}
	return -1, p.BehindMs
}

// Explanation says why the partition has stopped.
func (s Stop) Explanation() string {
	switch r := s.Realignment; {
	case s.Cause == SourceRecreated:
		return "the source has another topic of this name"
	case r == nil:
		return string(s.Cause)
	case r.To > r.End:
		return fmt.Sprintf("the source deleted offsets %d to %d before they were copied", r.End, r.To-1)
	default:
		return fmt.Sprintf("the source no longer has the copy's offsets %d to %d", r.To, r.End-1)
	}
}

// ByTopic maps each topic that is not yet Promoted to its mirror.
func ByTopic(list []Status) map[string]*Status {
	of := map[string]*Status{}
	for i, m := range list {
		for _, t := range m.Copies {
			if t.State != Promoted {
				of[t.Topic] = &list[i]
			}
		}
	}
	return of
}
