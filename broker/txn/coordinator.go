package txn

import (
	"context"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/logging"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/record"
)

// ProducerIDs allocates producer ids that are unique in the cluster.
type ProducerIDs interface {
	Next(ctx context.Context) (int64, error)
}

// NoBroker is the leader id of a partition without a live leader.
const NoBroker = int32(-1)

// Cluster finds brokers, including this one, and sends requests to them. A request blocks until its
// response, an error, or the end of ctx.
type Cluster interface {
	// Leader returns the broker that leads a partition. exists is false if the metadata cache does
	// not know the partition.
	Leader(tp topicref.TopicPartition) (broker int32, exists bool)
	// Deleted reports whether a partition is missing from ZooKeeper, or its topic is marked for
	// deletion there. It returns false if ZooKeeper is unreachable.
	Deleted(ctx context.Context, tp topicref.TopicPartition) bool
	// Coordinator is the leader of a partition of __transaction_state, or NoBroker.
	Coordinator(partition int32) int32
	// WriteMarkers sends WriteTxnMarkers to the leader of the markers' partitions. There is an
	// error or nil for each partition of each marker.
	WriteMarkers(ctx context.Context, broker int32, markers []*Marker) [][]error
	// Verify asks a coordinator to verify transactions. Each transactional id may occur only once
	// in reqs. The result has an error or nil for each partition of each request. If the
	// coordinator does not support verification, all partitions pass.
	Verify(ctx context.Context, broker int32, reqs []*PartitionsRequest) [][]error
}

// Config configures a Coordinator.
type Config struct {
	BrokerID int32
	Core     CoreConfig

	AbortCheck  time.Duration // transaction.abort.timed.out.transaction.cleanup.interval.ms
	ExpiryCheck time.Duration // transaction.remove.expired.transaction.cleanup.interval.ms

	// Partitions is how many partitions __transaction_state has, or would have if it
	// existed.
	Partitions func() (count int32, exists bool)

	// OnMarker, if set, is called each time that a marker is about to be sent, with the time at which
	// its transaction began. It must not block, or keep the marker.
	OnMarker func(m *Marker, beganMs int64)

	Limits record.Limits
	Now    func() time.Time
	Log    *logrus.Entry
}

type (
	shell = coordinator.Shell[*Core]
	shard = coordinator.Shard[*Core]
)

// Coordinator runs a Core for each partition of __transaction_state that this broker leads. Each
// request's reply function is called exactly once, from any goroutine.
type Coordinator struct {
	*shell
	cfg     Config
	ids     ProducerIDs
	cluster Cluster

	cancel         context.CancelFunc
	markers        *outbox[outgoingMarker]
	verifications  *outbox[*verification]
	markerFailures logging.Causes
}

// New returns a Coordinator that leads nothing yet. The entries that the topic's Read yields must
// be committed when Read returns.
func New(cfg Config, topic coordinator.Topic, ids ProducerIDs, cluster Cluster) *Coordinator {
	c := &Coordinator{cfg: cfg, ids: ids, cluster: cluster}
	c.shell = coordinator.New(coordinator.Config[*Core]{
		NewCore:   func(epoch int32) *Core { return NewCore(cfg.Core, epoch) },
		NewLoader: func() coordinator.Loader[*Core] { return NewLoader(cfg.Limits) },
		Take:      c.dispatchEffects,
		// Reload in every leader epoch: markers carry the coordinator epoch, and another broker may
		// have been coordinator between two epochs.
		Reload:     true,
		Partitions: cfg.Partitions, Now: cfg.Now, Clock: cfg.Core.Clock, Log: cfg.Log,
	}, topic)
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.markers = newOutbox(ctx, c.writeMarkers, nil)
	c.verifications = newOutbox(ctx, c.sendVerifications, func(q *verification) string { return q.req.ID })
	c.Every(cfg.AbortCheck, func(core *Core, nowMs int64) { core.AbortTimedOut(nowMs) })
	c.Every(cfg.ExpiryCheck, func(core *Core, nowMs int64) { core.Expire(nowMs) })
	return c
}

// Close fails waiting requests with NOT_COORDINATOR, stops all goroutines and waits for them. The
// topic must still complete the appends in flight.
func (c *Coordinator) Close() {
	c.Stop()
	c.cancel()
	c.markers.close()
	c.verifications.close()
	c.shell.Close()
}

// dispatchEffects starts a core's marker writes and producer id allocations, and returns the other
// effects for the shell.
func (c *Coordinator) dispatchEffects(s *shard, core *Core) coordinator.Effects {
	out := core.Take()
	for _, m := range out.Markers {
		if t := core.ids[m.ID]; t != nil && c.cfg.OnMarker != nil {
			c.cfg.OnMarker(m, t.openedMs)
		}
		c.sendMarker(s, m)
	}
	for _, w := range out.Wanted {
		c.allocateProducerID(s, w)
	}
	return out.Effects
}

// allocateProducerID gets a producer id. It may take a round trip to ZooKeeper.
func (c *Coordinator) allocateProducerID(s *shard, w *Wanted) {
	s.Go(func(ctx context.Context) func(*Core, int64) {
		id, err := c.ids.Next(ctx)
		return func(core *Core, nowMs int64) { core.Identified(nowMs, w, id, err) }
	})
}
