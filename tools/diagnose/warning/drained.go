package warning

import (
	"context"
	"slices"
	"strconv"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
)

// BrokerSource is what NewPartitions reads.
type BrokerSource interface {
	Brokers(context.Context) (_ []cluster.Broker, controller int32, _ error)
	BrokerStates(context.Context) (map[int32]cluster.BrokerRecord, error)
	BrokerConfig(ctx context.Context, id int32) ([]cluster.DescribedSetting, error)
}

// NewPartitions checks whether automatic placement needs drained brokers. A factor below 1 is the
// controller's default. What cannot be read gives no warning: the controller logs one in any case.
func NewPartitions(ctx context.Context, src BrokerSource, factor int) List {
	ctx, cancel := Bounded(ctx)
	defer cancel()
	records, err := src.BrokerStates(ctx)
	if err != nil {
		return nil
	}
	brokers, controller, _ := src.Brokers(ctx)
	running := len(brokers)
	others := len(slices.DeleteFunc(brokers, func(b cluster.Broker) bool { return records[b.ID].Drained }))
	if factor < 1 && others < running {
		configs, _ := src.BrokerConfig(ctx, controller)
		if value := find(configs, "default.replication.factor").Value; value != nil {
			factor, _ = strconv.Atoi(*value)
		}
	}
	if factor <= others || factor > running {
		return nil
	}
	return List{drainedNeeded.with(factor, phrase.CountAs(others, "other broker is", "other brokers are"))}
}
