package extension

import (
	"errors"
	"fmt"

	"barnabas/internal/protocol/mirrorstate"
)

const maxTopic = 249

// LogDirsQuery is the request of all subjects that DescribeLogDirs carries. The zero value asks
// for a StorageStatus.
type LogDirsQuery struct {
	Scope        // of StorageStatus.Ranges, Unrepaired and Suspect, and of Tiering.Replicas
	Job   string `json:"job,omitempty"` // the id of a Scrub

	// Tiering asks for StorageStatus.Tiering as well.
	Tiering bool `json:"tiering,omitempty"`

	// Liveness asks for a Liveness instead. The response then has no log directories.
	Liveness bool `json:"liveness,omitempty"`
	// Stopping, with Liveness, is another broker's notice that it shuts down on purpose.
	Stopping *Stopping `json:"stopping,omitempty"`
	// Losses asks for the Losses of Scope.Topic instead, also without log directories.
	Losses bool `json:"losses,omitempty"`
	// Clients asks for Clients instead, also without log directories.
	Clients *ClientsQuery `json:"clients,omitempty"`
	// Unreferenced asks for Unreferenced instead, also without log directories.
	Unreferenced *UnreferencedQuery `json:"unreferenced,omitempty"`
	// Mirrors asks for a mirrorstate.Overview instead, also without log directories.
	Mirrors *mirrorstate.Query `json:"mirrors,omitempty"`
	// Kept asks for the logs of deleted topics instead.
	Kept bool `json:"kept,omitempty"`
	// Brokers asks for KnownBrokers instead.
	Brokers bool `json:"brokers,omitempty"`
	// Cleanup asks for a Cleanup of Scope instead.
	Cleanup *CleanupQuery `json:"cleanup,omitempty"`
	// Placements asks for Placements instead.
	Placements bool `json:"placements,omitempty"`
	// Audit asks for AuditEntries instead, and has precedence over all others.
	Audit *AuditQuery `json:"audit,omitempty"`
}

func (q *LogDirsQuery) check() error {
	return errors.Join(q.Scope.check(), checkID(q.Job), q.Clients.check(), q.Unreferenced.check())
}

// Scope selects partitions. The zero value selects all.
type Scope struct {
	Topic     string `json:"topic,omitempty"`
	Partition *int32 `json:"partition,omitempty"` // needs Topic
}

// Has reports whether the scope selects a partition.
func (s Scope) Has(topic string, partition int32) bool {
	return s.Topic == "" || s.Topic == topic && (s.Partition == nil || *s.Partition == partition)
}

func (s Scope) check() error {
	switch {
	case len(s.Topic) > maxTopic:
		return fmt.Errorf("the topic name has more than %d bytes", maxTopic)
	case s.Partition != nil && s.Topic == "":
		return errors.New("a partition needs a topic")
	case s.Partition != nil && *s.Partition < 0:
		return fmt.Errorf("partition %d is negative", *s.Partition)
	}
	return nil
}
