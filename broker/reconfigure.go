package broker

import (
	"time"

	"barnabas/broker/lifecycle/listeners"
	"barnabas/broker/zkwatch/dynconfig"
	"barnabas/config"
	"barnabas/internal/storage/commitlog"
)

// configSubscribers returns the callbacks that apply dynamic config changes to this broker.
func (b *Broker) configSubscribers(controller Controller) dynconfig.Subscribers {
	return dynconfig.Subscribers{
		Logs: func(byTopic map[string]commitlog.Config) {
			b.logs.UpdateTopicConfigs(byTopic)
			b.zkGuard.Changed()
			b.replicas.StopTiered(byTopic)
			b.tiered.ReplicasChanged()
		},
		Topic: func(topic string, c commitlog.Config) {
			if c.UncleanElection {
				controller.UncleanElectionEnabled(topic)
			}
		},
		Broker: func(v *config.Values) { b.reconfigure(controller, v) },
	}
}

// reconfigure applies the effective broker config to the running parts.
func (b *Broker) reconfigure(controller Controller, v *config.Values) {
	controller.SetUncleanElection(v.Bool("unclean.leader.election.enable"))
	b.setThrottles()
	b.listeners.Change(b.ctx, v)
	b.reloadKeyStores()
	b.listeners.Limit(b.ctx, v)
	b.disks.Resize(int(v.Int("num.io.threads")))
	b.logs.ConfigureCleaner(cleanerConfig(v))
	b.scrubber.Configure(scrubConfig(v))
	b.tiered.Configure(v)
	b.logs.ExpireProducerIDs(v.Millis("producer.id.expiration.ms"))
	b.logs.CountFromArrival(v.Bool("barnabas.retention.from.arrival.enable"))
	b.fetchers.Resize(int(v.Int("num.replica.fetchers")))
	b.fetchers.SetIOThreads(int(v.Int("num.io.threads")))
	b.updateAdvertisedListeners(b.ctx)
}

// DefaultMinISR is the effective min.insync.replicas of topics without an override.
func (b *Broker) DefaultMinISR() int { return int(b.configs.Values().Int("min.insync.replicas")) }

// setThrottles applies the replication throttle rates. A rate that is not set means no limit.
func (b *Broker) setThrottles() {
	now := time.Now()
	b.replicas.LeaderThrottle.SetRate(now, b.configs.Rate(dynconfig.LeaderRate))
	b.followerThrottle.SetRate(now, b.configs.Rate(dynconfig.FollowerRate))
	b.logDirMoveThrottle.SetRate(now, b.configs.Rate(dynconfig.LogDirRate))
}

// validateConfigs checks whether this broker could apply the dynamic configs in set: as
// cluster-wide configs if defaults is true, and otherwise as its per-broker configs. Passwords in
// set are in plain text. A key store that is already unusable does not cause an unrelated change to
// be rejected.
func (b *Broker) validateConfigs(defaults bool, set map[string]string) error {
	v, err := b.configs.Proposed(defaults, set)
	if err == nil {
		err = dynconfig.CheckThreadCounts(b.configs.Values(), v)
	}
	if err == nil {
		err = listeners.CheckChange(b.ctx, b.security, b.values, v)
	}
	if err != nil {
		return err
	}
	if err = b.security.CheckTLS(v); err != nil && b.security.CheckTLS(b.configs.Values()) != nil {
		return nil
	}
	return err
}
