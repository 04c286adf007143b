package documents

import (
	"cmp"
	"path/filepath"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/health"
)

// Health is the document of `health` and `doctor`.
type Health struct {
	Version    int               `json:"version"`
	Healthy    *bool             `json:"healthy"`
	Status     health.Status     `json:"status"`
	Controller *int64            `json:"controller"`
	Registered []int32           `json:"brokers_registered"`
	Answering  []int32           `json:"brokers_answering"`
	Down       []int32           `json:"brokers_down"`
	ZooKeeper  ZooKeeper         `json:"zookeeper"`
	Counts     Counts            `json:"counts"`
	Scrubs     []Scrub           `json:"last_scrubs"`
	Findings   []finding.Finding `json:"findings"`
	NotJudged  []string          `json:"not_judged"` // what could not be fetched

	ClientsIncomplete *string `json:"clients_incomplete,omitempty"` // the brokers whose clients doctor could not check
	DeletionsUnknown  *string `json:"deletions_unknown,omitempty"`  // why doctor could not check the topics that are marked for deletion
	LimitsUnknown     *string `json:"limits_unknown,omitempty"`     // the brokers of which doctor knows the clients, but not their state
	// MetadataUpdatesUnknown says why it was not checked whether the brokers accept UpdateMetadata.
	MetadataUpdatesUnknown *string `json:"metadata_updates_unknown,omitempty"`

	Optional []string `json:"-"` // the part of NotJudged that no finding lists
}

// ZooKeeper is the state of the ensemble.
type ZooKeeper struct {
	State   cluster.ZooKeeperState    `json:"state"`
	Servers []cluster.ZooKeeperServer `json:"servers"`
}

// Counts is health.Counts with null for what could not be counted.
type Counts struct {
	Topics              *int64 `json:"topics"`
	Partitions          *int64 `json:"partitions"`
	Offline             *int64 `json:"offline_partitions"`
	UnderReplicated     *int64 `json:"under_replicated_partitions"`
	UnderMinISR         *int64 `json:"under_min_isr_partitions"`
	NotPreferred        *int64 `json:"leaders_not_preferred"`
	Reassigning         *int64 `json:"reassigning_partitions"`
	FailedDirs          *int64 `json:"failed_log_dirs"`
	BrokersNotAnswering *int64 `json:"brokers_not_answering"`
}

// Scrub is a broker's last complete scrub.
type Scrub struct {
	Broker int32              `json:"broker"`
	State  cluster.ScrubState `json:"state"`
	Time   *int64             `json:"time"` // milliseconds
}

// HealthOf combines a snapshot with the result of its checks.
func HealthOf(s *cluster.Snapshot, findings []finding.Finding, counts health.Counts) *Health {
	c, n := counts.Known(s), func(count int) *int64 { return Known(int64(count)) }
	v := &Health{Version: Version, Status: health.StatusOf(findings), Controller: Known(int64(s.Controller)),
		Registered: []int32{}, Answering: List(s.Answering()), Down: []int32{},
		ZooKeeper: ZooKeeper{zooKeeperState(s), List(s.ZooKeeper.Servers)}, Findings: List(findings),
		NotJudged: List(s.Unread.Texts()), Optional: s.Unread.Optional().Texts(), Scrubs: ScrubsOf(s),
		Counts: Counts{n(c.Topics), n(c.Partitions), n(c.Offline), n(c.UnderReplicated),
			n(c.UnderMinISR), n(c.NotPreferred), n(c.Reassigning), n(c.FailedDirs), n(c.BrokersNotAnswering)}}
	if v.Status != health.StatusUnknown {
		v.Healthy = new(v.Status == health.StatusHealthy)
	}
	byDoctor := s.Clients != nil
	if byDoctor {
		v.ClientsIncomplete = UnlessEmpty(s.Clients.Incomplete())
		v.LimitsUnknown = UnlessEmpty(extension.WithoutClientState(s.Liveness))
	}
	if byDoctor && s.DeletionsErr != nil {
		v.DeletionsUnknown = new(cluster.Explain(s.DeletionsErr))
	}
	if s.MetadataRefusalsErr != nil {
		v.MetadataUpdatesUnknown = new(cluster.Explain(s.MetadataRefusalsErr))
	}
	if s.ControllerInactive {
		v.Controller = nil
	}
	for _, b := range s.BrokerStatuses() {
		if b.State == cluster.BrokerDown {
			v.Down = append(v.Down, b.ID)
		} else {
			v.Registered = append(v.Registered, b.ID)
		}
	}
	return v
}

func zooKeeperState(s *cluster.Snapshot) cluster.ZooKeeperState {
	return cmp.Or(s.ZooKeeper.State, cluster.ZooKeeperUnknown)
}

// ScrubsOf returns the last complete scrub of each registered broker.
func ScrubsOf(s *cluster.Snapshot) []Scrub {
	lines := []Scrub{}
	for _, b := range s.Brokers {
		state, at := s.LastScrub(b.ID, "")
		line := Scrub{Broker: b.ID, State: state}
		if state == cluster.ScrubComplete {
			line.Time = new(at.UnixMilli())
		}
		lines = append(lines, line)
	}
	return lines
}

// Connection is how the commands in doctor's findings connect, from any working directory.
func Connection(bootstrap, commandConfig string) health.Connection {
	if absolute, err := filepath.Abs(commandConfig); commandConfig != "" && err == nil {
		commandConfig = absolute
	}
	return health.Connection{Bootstrap: bootstrap, CommandConfig: commandConfig}
}
