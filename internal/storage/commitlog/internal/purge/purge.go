// Package purge decides, without I/O, whether a compacted log can go on copying from another.
//
// To purge is to remove a tombstone or a transaction marker after delete.retention.ms. A log that ends
// below a purged offset never gets that record. This is harmless unless the log holds a record that the
// tombstone deletes, or one of the transaction that the marker ends.
package purge

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"

	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// State is what a log knows of purges. During a copy, its offsets can be above the log end offset.
type State struct {
	Below int64 `json:"below"` // the log may lack tombstones and markers below this offset
	// TombstonesBelow is Below for tombstones alone, and is never above it.
	TombstonesBelow int64 `json:"tombstones_below"`
	Clean           int64 `json:"clean"` // the log has no record that is aborted or overwritten below this offset
	// Compacted is the offset below which records may have made compaction remove earlier ones, here or
	// in a log that this one has copied.
	Compacted int64 `json:"compacted"`
	// Version changes whenever the log loses a tombstone or marker. It is taken from the clock, so that
	// different logs have different versions.
	Version int64 `json:"log_version"`
	// Source is the version of the other log that this one was last found to be safe to continue from.
	Source int64 `json:"source_version"`
	// Incomplete means that the log was compacted against records that it has truncated since. It may
	// lack the values that those had overwritten.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Tail describes the log that is about to append records of another.
type Tail struct {
	End             int64
	HasRecords      bool
	OpenTransaction bool
	// ProducersUnknown means that damage may hide an open transaction.
	ProducersUnknown bool
}

func (t Tail) isBlank() bool { return !t.HasRecords && !t.OpenTransaction }

// Misses reports whether the log may need a tombstone or marker that the source no longer has.
func (s State) Misses(t Tail, source cleanup.Purges) bool {
	if t.End >= source.Below || t.isBlank() {
		return false
	}
	// A version lasts for a whole cleaning, during which the source's offsets can still rise.
	sameVersion := source.Version != 0 && source.Version == s.Source
	return s.missesTombstone(t, source, sameVersion) || s.missesMarker(t, source, sameVersion)
}

func (s State) missesTombstone(t Tail, source cleanup.Purges, sameVersion bool) bool {
	if sameVersion && source.TombstonesBelow <= s.TombstonesBelow {
		return false // the last check has covered these offsets
	}
	// A cleaner removes a key's values before their tombstone, so a log that is clean up to a tombstone
	// has none of them.
	return max(t.End, s.Clean) < source.TombstonesBelow
}

// missesMarker cannot rely on a clean log: replicas drop a transaction's last batch at different times.
func (s State) missesMarker(t Tail, source cleanup.Purges, sameVersion bool) bool {
	if sameVersion {
		// Each open transaction has a batch that the source has sent in this version, and a cleaning
		// keeps the marker of a transaction if it has read any of its batches.
		return false
	}
	return t.OpenTransaction || t.ProducersUnknown && s.Clean < source.Below
}

// Appending returns the state in which the log may append the source's records, unless it Misses some.
// Nothing is known of a source with the zero Purges.
func (s State) Appending(t Tail, source cleanup.Purges, nowMs int64) State {
	next := s
	next.Below, next.Source = min(s.Below, t.End), 0
	if t.End < source.Below {
		next.Below, next.Source = source.Below, source.Version
	}
	next.TombstonesBelow = min(s.TombstonesBelow, t.End)
	if t.End < source.TombstonesBelow {
		next.TombstonesBelow = source.TombstonesBelow
	}
	next.Clean = min(s.Clean, max(source.Clean, t.End))
	if t.isBlank() {
		next.Clean, next.Compacted, next.Incomplete = source.Clean, 0, false
	}
	if t.End < source.Compacted {
		next.Compacted = max(next.Compacted, source.Compacted)
	}
	if t.End < source.Below && (next.Source != s.Source || next.Below != s.Below || next.TombstonesBelow > s.TombstonesBelow) {
		return next.WithNewVersion(nowMs)
	}
	return next
}

// Purged returns the state of a log that is about to lose tombstones or markers below an offset.
func (s State) Purged(below, nowMs int64) State {
	s.Below, s.TombstonesBelow = max(s.Below, below), max(s.TombstonesBelow, below)
	return s.WithNewVersion(nowMs)
}

// WithNewVersion returns a state for which no follower's last check holds.
func (s State) WithNewVersion(nowMs int64) State {
	s.Version = max(s.Version+1, nowMs)
	return s
}

// Leading returns the state of a log that is the partition's history from now on.
func (s State) Leading(end int64) State {
	return State{
		Below: min(s.Below, end), TombstonesBelow: min(s.TombstonesBelow, end),
		Clean: min(s.Clean, end), Compacted: min(s.Compacted, end), Version: s.Version,
	}
}

// Loaded accounts for Kafka and earlier releases, whose cleaners only leave their checkpoint.
func (s State) Loaded(checkpoint, nowMs int64) State {
	if checkpoint <= s.Clean {
		return s
	}
	s.Clean, s.Compacted, s.Source = checkpoint, max(s.Compacted, checkpoint), 0
	return s.Purged(checkpoint, nowMs)
}

const fileVersion = 1

type file struct {
	Version int `json:"version"`
	State
}

// Encode returns the content of the file; see the FORMAT.md of package commitlog.
func (s State) Encode() []byte {
	line, _ := json.Marshal(file{fileVersion, s}) // cannot fail: it has only numbers and a bool
	return fileformat.WithChecksum(line)
}

// Parse parses what Encode returns.
func Parse(data []byte) (State, error) {
	line, ok := fileformat.CheckedLine(data)
	if !ok {
		return State{}, errors.New("its checksum does not match")
	}
	f := file{State: State{TombstonesBelow: math.MaxInt64}} // 1.6.0 leaves the field out
	if err := json.Unmarshal(line, &f); err != nil {
		return State{}, err
	}
	if f.Version != fileVersion {
		return State{}, fmt.Errorf("it has the unknown version %d", f.Version)
	}
	f.TombstonesBelow = min(f.TombstonesBelow, f.Below)
	return f.State, nil
}
