package extension

import (
	"errors"
	"fmt"
)

// Limits of a StorageStatus.
const (
	MaxRanges   = 1000
	MaxFailures = 20
)

// StorageStatus is a broker's damage and the state of its scrubber. Its times are milliseconds
// since 1970, and 0 is never.
type StorageStatus struct {
	Counts                    // since the broker started
	Unrepaired int            `json:"unrepaired"`
	Ranges     []DamagedRange `json:"ranges"` // the first MaxRanges of the unrepaired ones

	// Suspect counts the replicas without such a range that have a finding which is not settled
	// yet, such as a gap that another replica has to confirm.
	Suspect int `json:"suspect"`

	Enabled  bool       `json:"enabled"` // the background scrubber
	PeriodMs int64      `json:"period_ms"`
	MaxRate  int64      `json:"max_bytes_per_second"` // of each log directory
	Dirs     []ScrubDir `json:"dirs"`                 // those that are online

	Job *ScrubJob `json:"job,omitempty"` // nil if the broker does not know LogDirsQuery.Job

	Tiering *Tiering `json:"tiering,omitempty"` // nil if it was not asked for, or if tiered storage is off
}

// LastScrub returns a log directory's last complete scrub, or with dir "" the oldest of all.
func (s *StorageStatus) LastScrub(dir string) (oldest int64, online bool) {
	for _, d := range s.Dirs {
		if (dir == "" || d.Path == dir) && (!online || d.Completed < oldest) {
			oldest, online = d.Completed, true
		}
	}
	return oldest, online
}

// Counts are numbers of events.
type Counts struct {
	Found    int64 `json:"found"`
	Repaired int64 `json:"repaired"`
	Rebuilt  int64 `json:"rebuilt"` // derived files, such as indexes and checkpoints

	RemoteFound int64 `json:"remote_found,omitempty"` // damaged remote segments, which Found leaves out
}

// DamagedRange is the offsets From to To-1 of a replica, which cannot be read.
type DamagedRange struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
	File      string `json:"file"`
	Cause     string `json:"cause"`
	Since     int64  `json:"since"`
	NoCopy    bool   `json:"no_copy"` // no other replica has a good copy

	// The path in the quarantine from which the broker keeps trying to repair the range, if any.
	Kept      string `json:"kept,omitempty"`
	ReadError bool   `json:"read_error,omitempty"` // the file could not be read, and may be intact
	NoSpace   bool   `json:"no_space,omitempty"`   // the repair waits for free disk space

	// Remote means that the offsets are damaged in remote storage. File is then the name of the objects.
	Remote   bool `json:"remote,omitempty"`
	Archived bool `json:"archived,omitempty"` // an object has to be restored, and may be intact
}

// Offsets is the first and the last offset, as `barnabas log skip` takes them.
func (r DamagedRange) Offsets() string { return fmt.Sprintf("%d-%d", r.From, r.To-1) }

// ScrubDir is the scrubber's state in one log directory.
type ScrubDir struct {
	Path      string `json:"path"`
	Bytes     int64  `json:"bytes"`
	Started   int64  `json:"started"`   // the current or last background pass
	Completed int64  `json:"completed"` // the last scrub that checked every replica
	Unchecked int    `json:"unchecked"` // replicas that the last background pass could not check

	Quarantine Quarantine `json:"quarantine,omitzero"`
}

// Quarantine describes the quarantines of a log directory's replicas.
type Quarantine struct {
	Bytes         int64  `json:"bytes"`
	LastCopyBytes int64  `json:"last_copy_bytes"` // in files with truncated records, which no replica may have
	Largest       string `json:"largest"`         // the path of the largest quarantine
}

// ScrubJob is the progress of a Scrub.
type ScrubJob struct {
	Done         bool     `json:"done"`
	Replicas     int      `json:"replicas"`
	ReplicasDone int      `json:"replicas_done"`
	Bytes        int64    `json:"bytes"` // the size of the replicas at the start
	BytesRead    int64    `json:"bytes_read"`
	Before       Counts   `json:"before"` // StorageStatus.Counts at the start
	Failed       int      `json:"failed"` // replicas and directories that could not be checked
	Failures     []string `json:"failures"`
}

func checkStatus(_ *LogDirsQuery, s *StorageStatus) error {
	switch {
	case len(s.Ranges) > MaxRanges || len(s.Ranges) > s.Unrepaired:
		return fmt.Errorf("%d of %d ranges are listed, and the limit is %d", len(s.Ranges), s.Unrepaired, MaxRanges)
	case s.PeriodMs <= 0 || s.MaxRate <= 0:
		return errors.New("the scrubber's period and rate must be positive")
	}
	return s.Tiering.check()
}
