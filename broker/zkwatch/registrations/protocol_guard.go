package registrations

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator/statetopic"
	"barnabas/broker/metadata"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/refusal"
	"barnabas/internal/protocol/sharestate"
	"barnabas/zkstate"
)

// Protocol is a group protocol that has its own records in __consumer_offsets.
type Protocol struct{ groupType, name, protocols, feature, path string }

// The protocols that need a guard.
var (
	ConsumerProtocol = Protocol{"consumer", "the consumer protocol", "classic,consumer", zkstate.ConsumerProtocolFeature, zkstate.ConsumerProtocolPath}
	ShareProtocol    = Protocol{"share", "the share protocol", "classic,consumer,share", sharestate.Feature, sharestate.BrokersPath}
)

// ProtocolGuard keeps the records of a group protocol away from brokers that
// do not support it: Kafka 2.x fails to load a partition of __consumer_offsets that has such
// records. A broker that is down must support the protocol too if it has a replica of that topic,
// since it will fetch the records and may lead later.
type ProtocolGuard struct {
	Protocol
	zk    *zkstate.Client
	log   *logrus.Entry
	known atomic.Pointer[protocolSupport] // nil until the registrations have been read

	refused atomic.Pointer[time.Time] // when MayWrite last failed for a broker without the protocol
}

// NewProtocolGuard returns a guard, which allows no write before a Watcher has refreshed it.
func NewProtocolGuard(zk *zkstate.Client, p Protocol, log *logrus.Entry) *ProtocolGuard {
	return &ProtocolGuard{Protocol: p, zk: zk, log: log}
}

// protocolSupport records which brokers support the protocol. Its broker ids are sorted.
type protocolSupport struct {
	capable    []int32         // brokers with the protocol, live or not
	lacking    []int32         // live brokers without the protocol
	registered map[int32]int64 // the epochs of all live brokers
}

// MayWrite returns an error if the records of the protocol must not be written now, and
// otherwise nil. The error code is INVALID_REQUEST, because the Java client would replace the
// message of UNSUPPORTED_VERSION with its own.
func (g *ProtocolGuard) MayWrite(cluster *metadata.Snapshot) error {
	const needs = "%s needs group.coordinator.rebalance.protocols=%s on every broker"
	known, topic := g.known.Load(), cluster.Topic(statetopic.Offsets)
	switch {
	case known == nil:
		return refusal.New(kerr.CoordinatorNotAvailable, "the broker registrations could not be read from ZooKeeper")
	case len(known.lacking) > 0:
		g.refused.Store(new(time.Now()))
		return refusal.New(kerr.InvalidRequest, needs+", and brokers %v do not have it", g.name, g.protocols, known.lacking)
	case topic == nil:
		return refusal.New(kerr.CoordinatorNotAvailable, "the replicas of %s are not known yet", statetopic.Offsets)
	}
	// The metadata may list a broker before its registration has been read from ZooKeeper. Wait for
	// the registration: the broker may have restarted without the protocol.
	for _, id := range cluster.BrokerIDs() {
		if _, read := known.registered[id]; !read {
			return refusal.New(kerr.CoordinatorNotAvailable, "the registration of broker %d is not known yet", id)
		}
	}
	unknown := known.incapableReplicas(topic)
	if len(unknown) == 0 {
		return nil
	}
	g.refused.Store(new(time.Now()))
	return refusal.New(kerr.InvalidRequest,
		needs+"; brokers %v are down, have replicas of %s, and are not known to have it: start them with it, or "+
			"reassign those replicas", g.name, g.protocols, unknown, statetopic.Offsets)
}

// incapableReplicas returns the brokers with a replica of the topic that are not known to have the protocol.
func (s *protocolSupport) incapableReplicas(topic *metadata.Topic) (ids []int32) {
	for _, p := range topic.Partitions {
		for _, id := range p.Replicas {
			if _, capable := slices.BinarySearch(s.capable, id); !capable && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	slices.Sort(ids)
	return ids
}

// Lacking reports the brokers for which MayWrite fails, if any. The guard may be nil.
func (g *ProtocolGuard) Lacking(cluster *metadata.Snapshot) []extension.LackingProtocol {
	if g == nil {
		return nil
	}
	known := g.known.Load()
	if known == nil {
		return nil
	}
	ids := known.lacking
	if topic := cluster.Topic(statetopic.Offsets); len(ids) == 0 && topic != nil {
		ids = known.incapableReplicas(topic)
	}
	if len(ids) == 0 {
		return nil
	}
	refused := g.refused.Load()
	wanted := refused != nil && time.Since(*refused) < extension.EpisodeGap
	return []extension.LackingProtocol{{Protocol: g.groupType, Brokers: ids, Wanted: wanted}}
}

// refresh reads the broker registrations, updates the protocol's znode from
// them, and returns the registrations.
func (g *ProtocolGuard) refresh(ctx context.Context, read func(context.Context) (liveBrokers, error)) liveBrokers {
	for {
		// The znode is read before the registrations, so that they are at least as recent as the
		// znode.
		node, nodeErr := g.zk.One(ctx, zkstate.Get(g.path))
		live, err := read(ctx)
		if err != nil {
			g.known.Store(nil)
			return live
		}
		// An unreadable znode is overwritten.
		stored, _ := zkstate.DecodeConsumerProtocolBrokers(node.Data)
		next, missed := stored.Advance(live.parent, live.epochs, live.without(g.feature))
		switch {
		case errors.Is(nodeErr, zkstate.ErrNoNode):
			_, err = g.zk.One(ctx, zkstate.Create(g.path, next.Encode()))
		case nodeErr != nil:
			err = nodeErr
		case next.Registrations != stored.Registrations || !slices.Equal(next.IDs, stored.IDs):
			_, err = g.zk.One(ctx, zkstate.Set(g.path, next.Encode(), node.Stat.Version))
		}
		switch {
		case ctx.Err() != nil:
			return live
		case errors.Is(err, zkstate.ErrNodeExists), errors.Is(err, zkstate.ErrBadVersion):
			continue // another broker updated the znode first, so read it again
		case err != nil:
			g.log.WithError(err).Warnf("Could not update %s; a broker that is down may be taken for one without %s", g.path, g.name)
		case missed && slices.ContainsFunc(stored.IDs, func(id int32) bool { return !slices.Contains(next.IDs, id) }):
			g.log.Warnf("A broker registered and stopped while no broker with %s was running; of "+
				"brokers %v, only %v are still known to have that protocol", g.name, stored.IDs, next.IDs)
		}
		g.known.Store(&protocolSupport{capable: next.IDs, lacking: live.without(g.feature), registered: live.epochs})
		return live
	}
}
