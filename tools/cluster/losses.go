package cluster

import (
	"context"
	"errors"
	"maps"
	"slices"

	"barnabas/internal/protocol/extension"
)

// ErrNoLosses means that no broker can report data losses.
var ErrNoLosses = errors.New("not available: the brokers are Apache Kafka, or lack this feature")

// maxLossFailures is how many brokers may fail before Losses gives up. Each can take brokerTimeout.
const maxLossFailures = 2

// Losses returns the known and possible losses of committed records that no operator has cleared, in
// one topic or with "" in all. It asks the brokers in turn, and returns the one that responded, which
// can also clear them (see DamageCommand).
func (c *Cluster) Losses(ctx context.Context, brokers []int32, topic string) (_ *extension.Losses, from int32, _ error) {
	var failures []error
	for _, id := range brokers {
		ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
		query := extension.LogDirsQuery{Losses: true, Scope: extension.Scope{Topic: topic}}
		list, err := callLogDirs(ctx, retryOnceRequestor{c.client.Broker(int(id))}, extension.LossesSubject, query)
		cancel()
		if list != nil && list.Error == "" {
			return list, id, nil
		} else if list != nil {
			err = errors.New(list.Error)
		}
		if err != nil {
			if failures = append(failures, err); len(failures) == maxLossFailures {
				break
			}
		}
	}
	return nil, -1, append(failures, ErrNoLosses)[0]
}

// readLosses asks the Barnabas brokers that reach ZooKeeper. If there is none, other findings say why.
func (c *Cluster) readLosses(ctx context.Context, s *Snapshot) {
	brokers := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Damage)), func(id int32) bool { return s.Damage[id] == nil || s.ZooKeeper.Failed[id] != nil })
	if s.ZooKeeper.State == ZooKeeperUnavailable {
		return
	}
	var err error
	if s.Losses, _, err = c.Losses(ctx, brokers, ""); err != nil && !errors.Is(err, ErrNoLosses) {
		s.recordFetchFailure(LossesCheck, "data losses", err)
	}
}
