package cluster

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// usualReplicationFactor survives the loss of one broker while another restarts.
const usualReplicationFactor = 3

// ReplicationFactorToAsk returns the replication factor for a new topic whose creator has chosen
// none. Where default.replication.factor is not set, and so is 1, that is one replica for each live
// broker that is not drained, up to three. Otherwise, and if the config cannot be read, it is -1: the
// broker's default.
func (c *Cluster) ReplicationFactorToAsk(ctx context.Context) int16 {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	brokers, controller, err := c.Brokers(ctx)
	if err != nil || len(brokers) < 2 || controller < 0 {
		return -1
	}
	configs, _ := c.brokerConfigs(ctx, controller, "default.replication.factor")
	if len(configs) != 1 || configs[0].Source != kmsg.ConfigSourceDefaultConfig {
		return -1
	}
	states, _ := c.BrokerStates(ctx) // Kafka's brokers have none, and cannot be drained
	return factorFor(brokers, states)
}

func factorFor(live []Broker, states map[int32]BrokerRecord) int16 {
	usable := len(slices.DeleteFunc(live, func(b Broker) bool { return states[b.ID].Drained }))
	if usable < 2 {
		return -1
	}
	return int16(min(usable, usualReplicationFactor))
}
