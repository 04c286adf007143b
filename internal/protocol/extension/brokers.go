package extension

import (
	"errors"
	"fmt"
)

// KnownBrokers lists every broker that the cluster has known, also those that are down.
type KnownBrokers struct {
	Brokers []KnownBroker `json:"known_brokers"` // by id; not nil
	// DefaultFactor is the replication factor that a topic gets now from this broker if nobody has chosen
	// one. Releases before 1.7.0 leave it out.
	DefaultFactor int `json:"default_factor,omitempty"`
	// ShortTopics are the topics that the controller raises to three replicas once three brokers run.
	ShortTopics []string `json:"short_topics,omitempty"`
	// Error says why ZooKeeper could not be read.
	Error string `json:"error,omitempty"`
}

// KnownBroker is what the cluster remembers of a broker.
type KnownBroker struct {
	ID int32 `json:"id"`
	// Rack is that of the last registration: "" if that had none, and nil if it is not known.
	Rack         *string `json:"rack,omitempty"`
	Drained      bool    `json:"drained,omitempty"`
	DrainedSince int64   `json:"drained_since,omitempty"`
}

// Drain sets or clears the drained mark of brokers.
type Drain struct {
	Brokers []int32 `json:"brokers"`
	Drained bool    `json:"drained"`
}

const maxDrained = 1000

func (d *Drain) check() error {
	if len(d.Brokers) == 0 || len(d.Brokers) > maxDrained {
		return fmt.Errorf("a drain needs 1 to %d brokers", maxDrained)
	}
	for _, id := range d.Brokers {
		if id < 0 {
			return errors.New("a broker id is negative")
		}
	}
	return nil
}
