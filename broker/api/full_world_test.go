package api

import (
	"context"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/broker/group/consumergroup"
	"barnabas/broker/partition"
	"barnabas/broker/sharing"
	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/commitlog"
)

// samplePartitions makes a description of the sample topic or group much larger than its name.
const samplePartitions = 100

// newFullWorld is newFakeWorld with every feature of the API table, and an authenticated client. Its
// share group has state for each partition of the sample topic, and records to fetch in the first.
func newFullWorld(t testing.TB) *world {
	w := newFakeWorld(t)
	conn := w.conns["PLAINTEXT"]
	conn.SecurityProtocol = "SASL_PLAINTEXT"
	conn.Principal = wire.Principal{Type: "User", Name: "alice"}
	w.d.deps.Tokens = &fakeTokens{}

	update := &kmsg.UpdateMetadataRequest{Version: 8, ControllerID: 1, BrokerEpoch: -1, LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{
		{ID: 1, Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{{ListenerName: "PLAINTEXT", Host: "h", Port: 1}}},
	}}
	update.TopicStates = append(update.TopicStates,
		topicState(sampleName, [16]byte{1}, slices.Repeat([][]int32{{1}}, samplePartitions)),
		topicState(topicref.ShareState, [16]byte{2}, [][]int32{{1}}))
	require.NoError(t, w.d.applyMetadata(update))

	w.enableGroupProtocols(t)
	require.Equal(t, apis.All, w.d.features(), "newFullWorld must enable every feature")

	offsets := map[int32]int64{}
	for p := range int32(samplePartitions) {
		offsets[p] = 0
	}
	require.Eventually(t, func() bool {
		done := make(chan error, 1)
		start := []sharestate.StartOffsets{{Topic: sampleName, TopicID: [16]byte{1}, Offsets: offsets}}
		w.d.deps.ShareGroups.ResetShareOffsets(sampleName, start, func(err error) { done <- err })
		return <-done == nil
	}, time.Minute, time.Millisecond)
	return w
}

func (w *world) enableGroupProtocols(t testing.TB) {
	replicas := leaderWithRecords(t)
	values, err := config.New(map[string]string{"broker.id": "1", "zookeeper.connect": "unused"})
	require.NoError(t, err)
	defaults := groupconfig.Broker(values.String).Values(nil)
	onePartition := func() (int32, bool) { return 1, true }
	store := sharing.NewStore(sharing.StoreConfig{
		BrokerID: 1, Replicas: replicas, Cluster: w.cache, Topic: &fakeTopic{}, Partitions: onePartition,
		UpdatesPerSnapshot: 500, PruneInterval: time.Hour, Log: discardLogger(),
	})
	service := sharing.New(sharing.Config{
		Replicas: replicas, Cluster: w.cache, Store: store, MaxSessions: 100, Log: discardLogger(),
		Groups:     func(string) *groupconfig.Values { return defaults },
		SyncGroups: func(context.Context) error { return nil },
	})
	service.RolesChanged([]partition.Role{{TP: topicref.TopicPartition{Topic: topicref.ShareState}, Leader: true}})

	environment := func(share bool, assignor string) *consumergroup.Environment {
		return &consumergroup.Environment{
			Config: consumergroup.Config{
				Share: share, MaxSize: 100, Assignors: []string{assignor},
				Timeouts: func(string) (sessionMs, heartbeatMs int32) { return 45_000, 5000 },
			},
			Metadata: func() consumergroup.Metadata { return sampleTopics{} },
			MayWrite: func() error { return nil },
		}
	}
	groups := group.New(group.Config{
		Core: group.CoreConfig{
			MaxSize: 100, OffsetMetadataMaxBytes: 4096, OffsetsRetentionMs: 1e9, Format: group.FormatSince23,
			Consumer: environment(false, "uniform"), Share: environment(true, consumergroup.Simple),
		},
		MinSessionTimeoutMs: 6000, MaxSessionTimeoutMs: 1_800_000, ExpiryCheck: time.Hour,
		Partitions: onePartition, ShareState: store.Administer, Now: time.Now, Log: discardLogger(),
	}, &fakeTopic{})
	groups.Lead(0, 0)
	t.Cleanup(func() {
		service.Close()
		groups.Close()
		store.Close()
	})
	w.d.deps.Groups = groups
	w.d.deps.ConsumerGroups = groups
	w.d.deps.ShareGroups = groups
	w.d.deps.Sharing = service
}

// leaderWithRecords returns replicas that lead partition 0 of the sample topic.
func leaderWithRecords(t testing.TB) *partition.Manager {
	logs, err := commitlog.Open(commitlog.ManagerConfig{
		Dirs: []string{t.TempDir()}, FS: vfs.OS, Default: commitlog.DefaultConfig(), Now: time.Now, Log: discardLogger(),
		TopicConfig: func(string) commitlog.Config { return commitlog.DefaultConfig() },
	})
	require.NoError(t, err)
	replicas := partition.NewManager(partition.Config{
		BrokerID: 1, ReplicaLagTimeMax: time.Hour, FS: vfs.OS, Log: discardLogger(), Now: time.Now,
	}, logs, noISRChange{}, noFetchers{})
	t.Cleanup(func() {
		replicas.Close()
		require.NoError(t, logs.Close())
	})
	replicas.SetBrokerEpoch(1)
	writer := newFakeWorld(t)
	writer.d.deps.Replicas = replicas
	<-writer.start("PLAINTEXT", frame(&kmsg.LeaderAndISRRequest{Version: 7, ControllerID: 1, BrokerEpoch: -1, TopicStates: []kmsg.LeaderAndISRRequestTopicState{{
		Topic: sampleName, TopicID: [16]byte{1},
		PartitionStates: []kmsg.LeaderAndISRRequestTopicPartition{{Leader: 1, ISR: []int32{1}, Replicas: []int32{1}, IsNew: true}},
	}}}))
	const records = 10
	for range records {
		<-writer.start("PLAINTEXT", frame(produceOne(1, sampleName, 0, oneBatch(t, "v"))))
	}
	require.EqualValues(t, records, replicas.Partition(sampleName, 0).Log().LastStableOffset())
	return replicas
}

// sampleTopics implements consumergroup.Metadata.
type sampleTopics struct{}

func (sampleTopics) Topic(name string) (id [16]byte, partitions int32) {
	if name != sampleName {
		return id, 0
	}
	return [16]byte{1}, samplePartitions
}

func (sampleTopics) Name(id [16]byte) string {
	if id != [16]byte{1} {
		return ""
	}
	return sampleName
}

func (sampleTopics) Names() iter.Seq[string] { return slices.Values([]string{sampleName}) }
