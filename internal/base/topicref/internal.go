package topicref

import (
	"maps"
	"slices"
	"strconv"
)

// The names of the internal topics.
const (
	Offsets         = "__consumer_offsets"
	Transactions    = "__transaction_state"
	ShareState      = "__share_group_state"
	RemoteMetadata  = "__remote_log_metadata"
	ClusterMetadata = "__cluster_metadata"
)

// Owner is the part of a broker that writes an internal topic.
type Owner uint8

const (
	// Coordinator topics are internal in Kafka's sense: Metadata marks them, and clients can neither
	// write nor delete their records. A key's coordinator is the leader of the partition with its hash.
	Coordinator Owner = iota + 1
	// Tiering writes its topic with Produce requests, so the protocol treats that as an ordinary topic.
	Tiering
	// KRaft topics do not exist in ZooKeeper mode. Their names are only reserved.
	KRaft
)

// Internal is a row of InternalTopics.
type Internal struct {
	Name  string
	Owner Owner
	// KeyType selects a coordinator's topic in FindCoordinator.
	KeyType int8
	// Pruned is set if the owner deletes outdated records itself, by moving the log start offset.
	Pruned bool

	// Overrides are the topic configs that it is created with, whatever the broker's configs are.
	Overrides map[string]string
	// Defaults replace the built-in defaults of topic configs. They are not stored, and yield to any
	// config that is set for the topic or the broker.
	Defaults map[string]string
	// These name the broker configs that a coordinator's topic is created by. MinISRConfig is optional.
	PartitionsConfig, FactorConfig, SegmentConfig, MinISRConfig string
	// FollowsOffsets is set if the partition count and the replication factor default to those of
	// Offsets, and min.insync.replicas to what that factor allows.
	FollowsOffsets bool

	// These are words for messages.
	User string // what cannot start without the topic, in the singular
	Keys string // what is assigned to its partitions, capitalized
	Loss string // what happens without its records
	// AfterEnlarging is how to keep a coordinator's state once its topic has got more partitions.
	AfterEnlarging string
}

// InternalTopics has the topics that belong to a cluster itself. They hold the state of that one
// cluster, so no mirror or backup copies them.
var InternalTopics = []Internal{
	{
		Name: Offsets, Owner: Coordinator, KeyType: 0,
		Overrides:        map[string]string{"cleanup.policy": "compact", "compression.type": "producer"},
		Defaults:         coordinatorDefaults,
		PartitionsConfig: offsetsPartitionsConfig,
		FactorConfig:     offsetsFactorConfig,
		SegmentConfig:    "offsets.topic.segment.bytes",
		User:             "consumer group",
		Keys:             "Groups",
		Loss:             "groups lose their committed offsets",
		AfterEnlarging: "save the offsets before a broker restarts. Stop the consumers, and export each group with " +
			"kafka-consumer-groups --reset-offsets --all-topics --to-current --export --dry-run. Restart all brokers, " +
			"and set the offsets again with 'barnabas group reset --from-file'",
	},
	{
		Name: Transactions, Owner: Coordinator, KeyType: 1,
		Overrides:        map[string]string{"cleanup.policy": "compact", "compression.type": "uncompressed", "unclean.leader.election.enable": "false"},
		Defaults:         coordinatorDefaults,
		PartitionsConfig: "transaction.state.log.num.partitions",
		FactorConfig:     "transaction.state.log.replication.factor",
		SegmentConfig:    "transaction.state.log.segment.bytes",
		MinISRConfig:     "transaction.state.log.min.isr",
		User:             "transaction",
		Keys:             "Transactional ids",
		Loss:             "transactional ids lose their state, and open transactions hang",
		AfterEnlarging:   "stop the transactional producers, wait until no transaction is open, and restart all brokers",
	},
	{
		Name: ShareState, Owner: Coordinator, KeyType: 2, Pruned: true, FollowsOffsets: true,
		Overrides: map[string]string{
			"cleanup.policy": "delete", "compression.type": "producer", "retention.ms": "-1", "retention.bytes": "-1",
			"unclean.leader.election.enable": "false",
		},
		Defaults:         coordinatorDefaults,
		PartitionsConfig: "share.coordinator.state.topic.num.partitions",
		FactorConfig:     "share.coordinator.state.topic.replication.factor",
		SegmentConfig:    "share.coordinator.state.topic.segment.bytes",
		MinISRConfig:     "share.coordinator.state.topic.min.isr",
		User:             "share group",
		Keys:             "Share partitions",
		Loss:             "share groups lose their start offsets and acknowledgements",
		AfterEnlarging: "stop the share groups' members and note the groups' start offsets. " +
			"Restart all brokers, and reset the groups to those offsets",
	},
	{
		Name: RemoteMetadata, Owner: Tiering,
		// Unlike Kafka's, it overrides retention.bytes and unclean elections, since either would lose metadata.
		Overrides: map[string]string{
			"cleanup.policy": "delete", "remote.storage.enable": "false", "retention.ms": "-1", "retention.bytes": "-1",
			"unclean.leader.election.enable": "false",
		},
		User: "tiered topic",
		Keys: "Tiered partitions",
		Loss: "the remote records of tiered topics become unreadable",
	},
	{Name: ClusterMetadata, Owner: KRaft},
}

const (
	offsetsPartitionsConfig = "offsets.topic.num.partitions"
	offsetsFactorConfig     = "offsets.topic.replication.factor"
)

// coordinatorDefaults keeps tombstones for one day, as Kafka does. No stopped consumer needs them, and
// each load of a coordinator reads them.
var coordinatorDefaults = map[string]string{"delete.retention.ms": "86400000"}

// AutoReplicationConfig is the broker config that asks for up to three replicas of the coordinators' topics.
const AutoReplicationConfig = "barnabas.internal.topics.auto.replication"

// ordinary is the row of every other topic.
var ordinary Internal

// Lookup returns a topic's row, which must not be changed. It is the zero row for an ordinary topic.
func Lookup(topic string) *Internal {
	for i := range InternalTopics {
		if InternalTopics[i].Name == topic {
			return &InternalTopics[i]
		}
	}
	return &ordinary
}

// CoordinatorTopics returns the rows whose owner is a coordinator.
func CoordinatorTopics() []Internal {
	return slices.DeleteFunc(slices.Clone(InternalTopics), func(t Internal) bool { return t.Owner != Coordinator })
}

// Reserved reports whether a name is in the table.
func Reserved(topic string) bool { return Lookup(topic) != &ordinary }

// OfCoordinator reports whether a coordinator keeps its state in a topic.
func OfCoordinator(topic string) bool { return Lookup(topic).Owner == Coordinator }

// OfBrokers reports whether brokers keep their own state in a topic. They need all its records to
// start, so it is never tiered and clients cannot delete its records.
func OfBrokers(topic string) bool { return Reserved(topic) && Lookup(topic).Owner != KRaft }

// Compacted reports whether the topic relies on compaction, so that retention would delete state.
func (t *Internal) Compacted() bool { return t.Overrides["cleanup.policy"] == "compact" }

// BrokerConfigs is the part of config.Values that Layout reads.
type BrokerConfigs interface {
	Int(name string) int64
	Bool(name string) bool
	Lookup(name string) (value string, set bool)
}

// Layout is how a topic is created.
type Layout struct {
	Partitions        int32
	ReplicationFactor int16
	Configs           map[string]string
	// UpToThree is set if the topic may start with fewer replicas, on the brokers that run.
	UpToThree bool
}

// Layout returns how a broker creates a coordinator's topic.
func (t *Internal) Layout(v BrokerConfigs) Layout {
	value := func(name string, followed int64) int64 {
		if _, set := v.Lookup(name); t.FollowsOffsets && !set {
			return followed
		}
		return v.Int(name)
	}
	factor := value(t.FactorConfig, v.Int(offsetsFactorConfig))
	configs := maps.Clone(t.Overrides)
	configs["segment.bytes"] = strconv.FormatInt(v.Int(t.SegmentConfig), 10)
	if t.MinISRConfig != "" {
		// Kafka's default of 2 would leave a topic with two replicas unable to lose one.
		tolerant := min(2, max(1, factor-1))
		configs["min.insync.replicas"] = strconv.FormatInt(value(t.MinISRConfig, tolerant), 10)
	}
	partitions := value(t.PartitionsConfig, v.Int(offsetsPartitionsConfig))
	return Layout{int32(partitions), int16(factor), configs, v.Bool(AutoReplicationConfig) && !t.hasChosenFactor(v)}
}

// hasChosenFactor reports whether a config that decides the topic's replication factor is set.
func (t *Internal) hasChosenFactor(v BrokerConfigs) bool {
	_, own := v.Lookup(t.FactorConfig)
	_, ofOffsets := v.Lookup(offsetsFactorConfig)
	return own || t.FollowsOffsets && ofOffsets
}
