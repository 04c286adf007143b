package group

import (
	"context"
	"time"
	"uuid"

	"github.com/sirupsen/logrus"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/record"
)

// Config configures a Coordinator.
type Config struct {
	Core CoreConfig // if CoreConfig.NewID is nil, member ids get random UUIDs

	MinSessionTimeoutMs int32 // group.min.session.timeout.ms
	MaxSessionTimeoutMs int32 // group.max.session.timeout.ms

	// ExpiryCheck is offsets.retention.check.interval.ms.
	ExpiryCheck time.Duration

	// Codec compresses the batches that are written (offsets.topic.compression.codec).
	Codec  record.Codec
	Limits record.Limits

	// Partitions is how many partitions the offsets topic has, or would have if it
	// existed.
	Partitions func() (count int32, exists bool)

	// UnderMinISR, if set, reports whether a partition of the offsets topic that this broker leads refuses writes.
	UnderMinISR func(partition int32) bool

	// LacksPartition, if set, reports whether the metadata has a partition's topic, but not the partition.
	LacksPartition func(topicref.TopicPartition) bool

	// RecordRetentions returns how many milliseconds each topic keeps all its records, or -1 for no limit.
	// It leaves out the topics that it cannot read. It is needed with CoreConfig.ExtendsRetention.
	RecordRetentions func(ctx context.Context, topics []string) map[string]int64

	// ShareState runs operations on the share coordinators. It is needed with CoreConfig.Share.
	ShareState func(context.Context, []sharestate.Operation) []sharestate.Result
	Now        func() time.Time
	Log        *logrus.Entry
}

type shell = coordinator.Shell[*Core]

// Coordinator runs a Core for each partition of __consumer_offsets that this broker leads. Each
// request's reply function is called exactly once, from any goroutine.
type Coordinator struct {
	*shell
	cfg Config
}

// New returns a Coordinator without partitions.
func New(cfg Config, topic coordinator.Topic) *Coordinator {
	if cfg.Core.NewID == nil {
		cfg.Core.NewID = func() string { return uuid.NewV4().String() }
	}
	c := &Coordinator{cfg: cfg, shell: coordinator.New(coordinator.Config[*Core]{
		NewCore:    func(int32) *Core { return NewCore(cfg.Core) },
		NewLoader:  func() coordinator.Loader[*Core] { return NewLoader(cfg.Limits) },
		Take:       cfg.take,
		Partitions: cfg.Partitions, Codec: cfg.Codec, Now: cfg.Now, Clock: cfg.Core.Clock, Log: cfg.Log,
	}, topic)}
	c.Every(cfg.ExpiryCheck, (*Core).Expire)
	return c
}

func (cfg *Config) take(s *coordinator.Shard[*Core], core *Core) coordinator.Effects {
	for _, call := range core.takeStateCalls() {
		s.Go(func(ctx context.Context) func(*Core, int64) {
			results := cfg.ShareState(ctx, call.ops)
			return func(_ *Core, nowMs int64) { call.done(nowMs, results) }
		})
	}
	if topics := core.takeRetentionsWanted(); len(topics) > 0 {
		s.Go(func(ctx context.Context) func(*Core, int64) {
			retentions := cfg.RecordRetentions(ctx, topics)
			return func(core *Core, nowMs int64) { core.expireByTopics(nowMs, retentions) }
		})
	}
	return core.Take()
}
