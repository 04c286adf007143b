package extension

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"barnabas/internal/base/phrase"
)

// Liveness is the response to LogDirsQuery.Liveness: what a broker knows of silent peers, broken
// links and stalled disks. The broker serves it from memory.
type Liveness struct {
	// Broker is nil if the broker lacks this subject, and has responded with a StorageStatus.
	Broker    *int32         `json:"broker"`
	TimeoutMs int64          `json:"timeout_ms"` // 0: failure detection is off, and the other fields are empty
	Outdated  bool           `json:"outdated"`   // it refuses some Metadata requests for topics
	Current   LivenessReport `json:"current"`    // its own report, which ZooKeeper may lack

	// Published is empty while the broker is not connected to ZooKeeper. Fences follow from it.
	Published map[int32]LivenessReport `json:"published,omitempty"`
	Fences    []Fence                  `json:"fences,omitempty"`

	Process *Process `json:"process,omitempty"`

	// Restarting are the brokers that were stopped on purpose within RestartTime, and have not failed since.
	Restarting []int32 `json:"restarting,omitempty"`
	// ShuttingDown is set once the responding broker has begun its own shutdown.
	ShuttingDown bool `json:"shutting_down,omitempty"`

	Setup Setup `json:"setup,omitzero"`

	Memory []MemoryShortage `json:"memory_short,omitempty"`

	ClientState *ClientState `json:"client_state,omitempty"`
}

// RestartTime is how long a broker may take from its shutdown until it is back in the ISRs, before
// that counts as a failure.
const RestartTime = 5 * time.Minute

// Stopping identifies the registration of a broker that shuts down on purpose.
type Stopping struct {
	Broker int32 `json:"broker"`
	Epoch  int64 `json:"epoch"`
}

// FenceCause is why a broker is fenced.
type FenceCause string

// The causes.
const (
	FenceSilent     FenceCause = "silent"       // it responds neither to a peer nor through ZooKeeper
	FenceBrokenLink FenceCause = "broken_link"  // its links to most brokers are broken
	FenceStalled    FenceCause = "stalled_disk" // the writes to a log directory hang, or take seconds
)

// Fence is a broker that the controller keeps from leading.
type Fence struct {
	Broker int32      `json:"broker"`
	Cause  FenceCause `json:"cause"`
	Peers  []int32    `json:"peers,omitempty"` // the witnesses, or the other ends of the links
	Dirs   []string   `json:"dirs,omitempty"`
}

// Reason completes "broker N is fenced:".
func (f Fence) Reason() string {
	peers := "broker " + phrase.Join(f.Peers, ",")
	if len(f.Peers) > 1 {
		peers = "brokers " + phrase.Join(f.Peers, ",")
	}
	switch f.Cause {
	case FenceSilent:
		return "it does not respond to " + peers
	case FenceBrokenLink:
		return "the network between it and " + peers + " is broken"
	}
	return fmt.Sprintf("reads from or writes to log directory %s hang or take seconds", strings.Join(f.Dirs, ", "))
}

// Process describes the running broker.
type Process struct {
	Version  string `json:"version"`
	UptimeMs int64  `json:"uptime_ms"`
	TimeMs   int64  `json:"time_ms,omitempty"` // by the broker's clock; 0 if it is not reported
	Disks    []Disk `json:"disks"`             // of the log directories that have a recent sample

	EarlyExpiries []EarlyExpiry `json:"early_expiries,omitempty"`
}

// EarlyExpiry says that a log directory lacked space in the last day, and therefore deleted records by
// their timestamps although they had arrived within retention.ms.
type EarlyExpiry struct {
	Path       string   `json:"path"`
	Partitions []string `json:"partitions"` // as TOPIC-PARTITION; at most MaxEarlyExpiryPartitions
	Count      int      `json:"count"`      // of all partitions
	Offsets    int64    `json:"offsets"`    // how many were deleted in all of them
	Last       Age      `json:"last"`
}

// MaxEarlyExpiryPartitions bounds the size of an EarlyExpiry.
const MaxEarlyExpiryPartitions = 100

// Disk is the volume of a log directory, and how fast it fills.
type Disk struct {
	Path     string  `json:"path"`
	Total    int64   `json:"total"`
	Usable   int64   `json:"usable"`
	Growth   float64 `json:"growth"`    // of the used bytes, per second
	WindowMs int64   `json:"window_ms"` // over which Growth was measured; 0: it is not known yet

	// Headroom is what may still be written before produce requests are refused.
	Headroom int64     `json:"headroom"`
	Filling  FillLevel `json:"filling,omitempty"` // empty unless Growth has lasted, and fills the disk within hours
}

// FillLevel says how urgent a disk's growth is.
type FillLevel string

// The levels.
const (
	FillWarning  FillLevel = "warning"
	FillCritical FillLevel = "critical"
)

// FullIn estimates when the disk will be full. It returns false if the growth is not known yet, or
// would take over a year.
func (d Disk) FullIn() (time.Duration, bool) {
	const year = 365 * 24 * time.Hour
	if d.WindowMs == 0 || d.Growth*year.Seconds() <= float64(d.Headroom) {
		return 0, false
	}
	return time.Duration(float64(d.Headroom) / d.Growth * float64(time.Second)), true
}

// LivenessReport is what one broker has noticed, without entries about a peer's earlier session.
type LivenessReport struct {
	Silent    []int32  `json:"silent,omitempty"`
	UnheardBy []int32  `json:"unheard_by,omitempty"`
	Stalled   []string `json:"stalled_dirs,omitempty"`

	ConnectionsFull ConnectionsFull `json:"connections_full,omitzero"`
}

func checkLiveness(_ *LogDirsQuery, l *Liveness) error {
	if l.TimeoutMs < 0 {
		return errors.New("the failure timeout is negative")
	}
	return nil
}
