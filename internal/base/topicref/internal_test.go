package topicref_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/tools/kafka/dumplog"
)

// missingFrom says what the rows of a table lack, and what other packages lack for them.
func missingFrom(table []topicref.Internal) (missing []string) {
	for i, t := range table {
		require := func(holds bool, format string, args ...any) {
			if !holds {
				missing = append(missing, t.Name+" "+fmt.Sprintf(format, args...))
			}
		}
		require(strings.HasPrefix(t.Name, "__"), "must begin with __, which mirrors and dead-letter topics of older releases avoid")
		require(t.Owner != 0, "has no Owner")
		if t.Owner == topicref.KRaft {
			continue
		}
		require(t.User != "" && t.Keys != "" && t.Loss != "", "lacks User, Keys or Loss, which warnings and findings print")
		keepsAll := t.Overrides["cleanup.policy"] == "delete" && t.Overrides["retention.ms"] == "-1" && t.Overrides["retention.bytes"] == "-1"
		require(t.Compacted() || keepsAll, "would lose state to retention: its Overrides need compaction, or no limit of time and size")
		if t.Owner != topicref.Coordinator {
			continue
		}
		require(config.LookupBroker(t.PartitionsConfig) != nil, "has no broker config as its PartitionsConfig")
		require(config.LookupBroker(t.FactorConfig) != nil, "has no broker config as its FactorConfig")
		require(config.LookupBroker(t.SegmentConfig) != nil, "has no broker config as its SegmentConfig")
		require(t.MinISRConfig == "" || config.LookupBroker(t.MinISRConfig) != nil, "has no broker config as its MinISRConfig")
		require(t.Compacted() || t.Pruned, "would grow for ever: it is neither compacted nor Pruned")
		require(!slices.ContainsFunc(table[:i], func(other topicref.Internal) bool {
			return other.Owner == topicref.Coordinator && other.KeyType == t.KeyType
		}), "needs a KeyType of its own for FindCoordinator")
		// Each topic has a record type 0. Its fields are missing here, which is another error.
		_, err := dumplog.DecodeInternalKey(t.Name, []byte{0, 0})
		require(!strings.Contains(fmt.Sprint(err), "is not known"), "has no decoder in tools/kafka/dumplog, which the console and consume use too")
	}
	return missing
}

func TestEveryInternalTopicIsWhole(t *testing.T) {
	for _, missing := range missingFrom(topicref.InternalTopics) {
		t.Error(missing)
	}
}

func TestAMadeUpInternalTopicIsToldWhatItLacks(t *testing.T) {
	table := []topicref.Internal{*topicref.Lookup(topicref.Offsets), {Name: "__made_up", Owner: topicref.Coordinator}}
	assert.Equal(t, []string{
		"__made_up lacks User, Keys or Loss, which warnings and findings print",
		"__made_up would lose state to retention: its Overrides need compaction, or no limit of time and size",
		"__made_up has no broker config as its PartitionsConfig",
		"__made_up has no broker config as its FactorConfig",
		"__made_up has no broker config as its SegmentConfig",
		"__made_up would grow for ever: it is neither compacted nor Pruned",
		"__made_up needs a KeyType of its own for FindCoordinator",
		"__made_up has no decoder in tools/kafka/dumplog, which the console and consume use too",
	}, missingFrom(table))
}

func TestTheKindsOfTopics(t *testing.T) {
	type kinds struct{ reserved, ofBrokers, ofCoordinator bool }
	for name, want := range map[string]kinds{
		"__consumer_offsets":    {true, true, true},
		"__transaction_state":   {true, true, true},
		"__share_group_state":   {true, true, true},
		"__remote_log_metadata": {reserved: true, ofBrokers: true},
		"__cluster_metadata":    {reserved: true},
		"__mine":                {},
		"":                      {},
	} {
		assert.Equal(t, want, kinds{topicref.Reserved(name), topicref.OfBrokers(name), topicref.OfCoordinator(name)}, name)
	}
}

func TestLayoutsFollowTheBrokersConfigs(t *testing.T) {
	for _, c := range []struct{ topic, configs, want string }{
		{topicref.Offsets, "", "50 partitions, factor 3, min ISR "},
		{topicref.Transactions, "offsets.topic.replication.factor=1", "50 partitions, factor 3, min ISR 2"},
		{topicref.ShareState, "", "50 partitions, factor 3, min ISR 2"},
		{topicref.ShareState, "offsets.topic.replication.factor=2 offsets.topic.num.partitions=5", "5 partitions, factor 2, min ISR 1"},
		{topicref.ShareState, "share.coordinator.state.topic.replication.factor=5 share.coordinator.state.topic.num.partitions=7 " +
			"share.coordinator.state.topic.min.isr=3", "7 partitions, factor 5, min ISR 3"},
	} {
		set := map[string]string{"broker.id": "1", "zookeeper.connect": "unused"}
		for pair := range strings.FieldsSeq(c.configs) {
			name, value, _ := strings.Cut(pair, "=")
			set[name] = value
		}
		values, err := config.New(set)
		require.NoError(t, err)
		l := topicref.Lookup(c.topic).Layout(values)
		assert.Equal(t, c.want, fmt.Sprintf("%d partitions, factor %d, min ISR %s", l.Partitions, l.ReplicationFactor, l.Configs["min.insync.replicas"]))
		assert.Equal(t, "104857600", l.Configs["segment.bytes"])
	}
}

func TestAFactorThatIsSetHoldsUnderAutoReplication(t *testing.T) {
	for key, want := range map[string][]string{
		"num.partitions":                                   {topicref.Offsets, topicref.Transactions, topicref.ShareState},
		"offsets.topic.replication.factor":                 {topicref.Transactions},
		"transaction.state.log.replication.factor":         {topicref.Offsets, topicref.ShareState},
		"share.coordinator.state.topic.replication.factor": {topicref.Offsets, topicref.Transactions},
	} {
		values, err := config.New(map[string]string{"zookeeper.connect": "unused", topicref.AutoReplicationConfig: "true", key: "1"})
		require.NoError(t, err)
		var upToThree []string
		for _, internal := range topicref.CoordinatorTopics() {
			if internal.Layout(values).UpToThree {
				upToThree = append(upToThree, internal.Name)
			}
		}
		assert.Equal(t, want, upToThree, key)
	}
}
