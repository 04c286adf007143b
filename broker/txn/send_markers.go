package txn

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/logging"
	"barnabas/internal/base/topicref"
)

// outgoingMarker is a marker that is queued for one broker. It lists only the partitions that this
// broker leads.
type outgoingMarker struct {
	from *shard
	*Marker
}

// sendMarker sends a marker to the leaders of its partitions. Partitions without a leader fail at
// once and are retried later.
func (c *Coordinator) sendMarker(s *shard, m *Marker) {
	parts := map[int32]*Marker{}
	var brokers []int32
	leaderless, unknown := m.copyWithoutPartitions(), m.copyWithoutPartitions()
	for _, tp := range m.Partitions {
		broker, exists := c.cluster.Leader(tp)
		part := leaderless
		switch {
		case !exists:
			part = unknown
		case broker != NoBroker:
			part = parts[broker]
			if part == nil {
				part = m.copyWithoutPartitions()
				parts[broker] = part
				brokers = append(brokers, broker)
			}
		}
		part.Partitions = append(part.Partitions, tp)
	}
	for _, broker := range brokers {
		c.markers.add(broker, outgoingMarker{s, parts[broker]})
	}
	reportMarkerResult(s, leaderless, slices.Repeat([]error{kerr.LeaderNotAvailable}, len(leaderless.Partitions)))
	if len(unknown.Partitions) > 0 {
		c.markers.add(NoBroker, outgoingMarker{s, unknown})
	}
}

// checkUnknownPartitions handles markers for partitions that are not in the metadata cache, by
// asking ZooKeeper whether they were deleted. The cache alone cannot tell: a broker that has just
// registered knows no partitions until the controller sends them, however long that takes. Wrongly
// skipping a marker would leave a transaction open forever.
func (c *Coordinator) checkUnknownPartitions(ctx context.Context, items []outgoingMarker) {
	outcomes := map[topicref.TopicPartition]error{}
	for _, m := range items {
		errs := make([]error, len(m.Partitions))
		for i, tp := range m.Partitions {
			if outcomes[tp] == nil {
				outcomes[tp] = kerr.LeaderNotAvailable
				if c.cluster.Deleted(ctx, tp) {
					outcomes[tp] = ErrNoPartition
				}
			}
			errs[i] = outcomes[tp]
		}
		reportMarkerResult(m.from, m.Marker, errs)
	}
}

// copyWithoutPartitions returns a copy of the marker without partitions.
func (m *Marker) copyWithoutPartitions() *Marker {
	part := *m
	part.Partitions = nil
	return &part
}

func reportMarkerResult(s *shard, m *Marker, errs []error) {
	if len(m.Partitions) > 0 {
		s.Tell(func(core *Core, nowMs int64) { core.Marked(nowMs, m, errs) })
	}
}

// writeMarkers sends one WriteTxnMarkers request to one broker. Markers of a shard that has
// resigned are left out: the new coordinator sends them.
func (c *Coordinator) writeMarkers(ctx context.Context, broker int32, items []outgoingMarker) {
	items = slices.DeleteFunc(items, func(m outgoingMarker) bool { return m.from.Deposed() })
	if len(items) == 0 {
		return
	}
	if broker == NoBroker {
		c.checkUnknownPartitions(ctx, items)
		return
	}
	markers := make([]*Marker, len(items))
	for i, m := range items {
		markers[i] = m.Marker
	}
	for i, errs := range c.cluster.WriteMarkers(ctx, broker, markers) {
		reportMarkerResult(items[i].from, markers[i], errs)
		if ctx.Err() == nil { // otherwise this broker is stopping
			c.logMarkerFailures(broker, markers[i], errs)
		}
	}
}

// logMarkerFailures logs once why a marker has to be retried. Its producer sees only
// CONCURRENT_TRANSACTIONS meanwhile.
func (c *Coordinator) logMarkerFailures(broker int32, m *Marker, errs []error) {
	for i, err := range errs {
		switch {
		case err == nil, isAny(err, kerr.InvalidProducerEpoch, kerr.TransactionCoordinatorFenced):
			// The marker is not retried.
		case isAny(err, kerr.NotLeaderForPartition, kerr.UnknownTopicOrPartition):
			// The partition has moved or was deleted, which the next metadata will show.
		case c.markerFailures.IsNew(c.cfg.Now(), fmt.Sprint(broker, logging.WithoutNumbers(err))):
			tp := m.Partitions[i]
			c.cfg.Log.WithError(err).Infof("Transactional id %q: broker %d did not write the marker for %s-%d", m.ID, broker, tp.Topic, tp.Partition)
		}
	}
}
