// Package extension defines how tools ask a broker about damaged logs, its scrubber, failed peers,
// its clients and tiered storage.
//
// The messages are JSON in one tagged field, which Apache Kafka and older releases ignore:
//
//	DescribeLogDirs v2+      request: Query     response: Status   needs Describe on the cluster
//	                                                Liveness or Clients
//	AlterReplicaLogDirs v2+  request: Command   response: CommandResult   needs Alter on the cluster
//
// A response without the field means that the broker does not have the feature. Unknown JSON fields
// are ignored, so fields can be added. Times are milliseconds since 1970, and 0 is never.
package extension

import "fmt"

// Scope selects partitions. The zero value selects all.
type Scope struct {
	Topic     string `json:"topic,omitempty"`
	Partition *int32 `json:"partition,omitempty"` // needs Topic
}

// Has reports whether the scope selects a partition.
func (s Scope) Has(topic string, partition int32) bool {
	return s.Topic == "" || s.Topic == topic && (s.Partition == nil || *s.Partition == partition)
}

// Query asks for a Status.
type Query struct {
	Scope        // of Status.Ranges, Unrepaired and Suspect, and of Tiering.Replicas
	Job   string `json:"job,omitempty"` // the id of a Scrub

	// Tiering asks for Status.Tiering as well.
	Tiering bool `json:"tiering,omitempty"`

	// Liveness asks for a Liveness instead. The response then has no log directories.
	Liveness bool `json:"liveness,omitempty"`
	// Clients asks for Clients instead, also without log directories.
	Clients *ClientsQuery `json:"clients,omitempty"`
}

// Status is a broker's damage and the state of its scrubber.
type Status struct {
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

	Job *ScrubJob `json:"job,omitempty"` // nil if the broker does not know Query.Job

	Tiering *Tiering `json:"tiering,omitempty"` // nil if it was not asked for, or if tiered storage is off
}

// LastScrub returns a log directory's last complete scrub, or with dir "" the oldest of all.
func (s *Status) LastScrub(dir string) (oldest int64, online bool) {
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
}

// ScrubJob is the progress of a Scrub.
type ScrubJob struct {
	Done         bool     `json:"done"`
	Replicas     int      `json:"replicas"`
	ReplicasDone int      `json:"replicas_done"`
	Bytes        int64    `json:"bytes"` // the size of the replicas at the start
	BytesRead    int64    `json:"bytes_read"`
	Before       Counts   `json:"before"` // Status.Counts at the start
	Failed       int      `json:"failed"` // replicas and directories that could not be checked
	Failures     []string `json:"failures"`
}

// Command has exactly one of its fields.
type Command struct {
	Scrub  *Scrub `json:"scrub,omitempty"`
	Cancel string `json:"cancel,omitempty"` // the id of a Scrub
	Skip   *Skip  `json:"skip,omitempty"`
}

// Scrub starts a scrub. The client chooses the id, so that a retry does not start a second one.
type Scrub struct {
	Scope
	ID   string `json:"id"`
	Rate int64  `json:"rate,omitempty"` // bytes per second and log directory; 0 is Status.MaxRate
}

// Skip gives up one DamagedRange.
type Skip struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
	Force     bool   `json:"force,omitempty"` // even without DamagedRange.NoCopy
}

// CommandResult is the response to a Command.
type CommandResult struct {
	Code    int16  `json:"code"` // a Kafka error code
	Message string `json:"message,omitempty"`
}
