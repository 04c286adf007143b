package broker

import (
	"barnabas/broker/coordinator/statetopic"
	"barnabas/broker/group/consumergroup"
	"barnabas/broker/lifecycle/listeners/budget"
	"barnabas/broker/peer"
	"barnabas/broker/sharing"
	"barnabas/broker/zkwatch/registrations"
	"barnabas/internal/base/logging"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/record"
)

// shareGroups holds the components of share groups. Without them, it has only the unused pools.
type shareGroups struct {
	guard   *registrations.ProtocolGuard
	store   *sharing.Store
	service *sharing.Service
	// Both kinds of request wait for replication, and would delay others on their connections.
	statePeers, deadLetterPeers *peer.Pool
}

func (b *Broker) connectShareGroups() {
	v, s := b.values, &b.shares
	if !v.ShareGroups() {
		return
	}
	limits, log := record.Limits{MaxDecompressed: budget.MaxDecompressedBytes(v)}, logging.Part(b.log, "groups")
	s.store = sharing.NewStore(sharing.StoreConfig{
		BrokerID: b.brokerID,
		Replicas: b.replicas,
		Cluster:  b.cluster,
		Peers:    s.statePeers,
		Topic: statetopic.New(statetopic.Config{
			Replicas:   b.replicas,
			Name:       sharestate.Topic,
			Acks:       -1,
			Timeout:    v.Millis("share.coordinator.write.timeout.ms"),
			LoadBuffer: v.Int("offsets.load.buffer.size"),
			Sessions:   b.detector,
		}),
		Partitions:         b.internalPartitions.ShareState,
		CreateTopic:        func() { b.dispatcher.CreateShareStateTopic() },
		UpdatesPerSnapshot: int(v.Int("share.coordinator.snapshot.update.records.per.snapshot")),
		PruneInterval:      v.Millis("share.coordinator.state.topic.prune.interval.ms"),
		Limits:             limits,
		Log:                log.WithField("topic", sharestate.Topic),
	})
	s.service = sharing.New(sharing.Config{
		Replicas:    b.replicas,
		Cluster:     b.cluster,
		Store:       s.store,
		Groups:      b.groupConfigs.Of,
		SyncGroups:  b.groupConfigs.Sync,
		MaxSessions: int(v.Int("group.share.max.share.sessions")),
		Limits:      limits,
		DeadLetters: &sharing.DeadLetterTopics{
			ZK: b.zk, Admin: b.newAdmin(), Cluster: b.cluster, Peers: s.deadLetterPeers, Values: b.configs.Values, Named: b.groupConfigs.DeadLetterTopics,
		},
		Log: log,
	})
}

func (s *shareGroups) close() {
	if s.service != nil {
		s.service.Close()
		s.statePeers.Close()
		s.deadLetterPeers.Close()
	}
}

// shareEnvironment returns nil if share groups are disabled.
func (b *Broker) shareEnvironment() *consumergroup.Environment {
	if !b.values.ShareGroups() {
		return nil
	}
	return &consumergroup.Environment{
		Config: consumergroup.Config{
			Share:       true,
			OnRebalance: func() { b.rebalances.Share.Add(1) },
			MaxSize:     int(b.values.Int("group.share.max.size")),
			Assignors:   []string{consumergroup.Simple},
			Timeouts: func(group string) (sessionMs, heartbeatMs int32) {
				t := b.groupConfigs.Of(group).Share
				return t.SessionMs, t.HeartbeatMs
			},
		},
		Metadata: func() consumergroup.Metadata { return topicMetadata{b.cluster.Load()} },
		MayWrite: func() error { return b.shares.guard.MayWrite(b.cluster.Load()) },
	}
}
