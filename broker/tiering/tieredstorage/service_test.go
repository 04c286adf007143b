package tieredstorage

import (
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"

	"barnabas/broker/partition"
	"barnabas/broker/peer"
	"barnabas/broker/tiering/remoteread"
	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/remotesegment"
)

func TestAStoreThatHangsDoesNotHoldUpTheShutdown(t *testing.T) {
	c, err := remotesegment.ParseConfig(map[string]string{"storage.root": t.TempDir()}, "")
	require.NoError(t, err)
	logger, logged := test.NewNullLogger()
	tiered := &Service{
		log: logrus.NewEntry(logger), storage: remotesegment.New(c), reader: remoteread.New(remoteread.Config{}),
		reads: &peer.Pool{}, writes: &peer.Pool{},
	}
	hang := make(chan struct{})
	defer close(hang)
	tiered.running.Go(func() { <-hang })
	tiered.Close(time.Millisecond)
	require.Contains(t, logged.LastEntry().Message, "have not returned")
}

type noReplication struct{}

func (noReplication) Add([]partition.FetchFrom)                                        {}
func (noReplication) Remove([]topicref.TopicPartition)                                 {}
func (noReplication) ChangeISR(partition.ISRChange, func(partition.ISRChanged, error)) {}

func TestTheMetadataTopicIsReplicatedLikeATieredTopicWhileBrokersAreDown(t *testing.T) {
	logger, _ := test.NewNullLogger()
	log, disk, c := logrus.NewEntry(logger), vfstest.NewCrashFS(), commitlog.DefaultConfig()
	c.Tiered = true
	logs, err := commitlog.OpenDriven(commitlog.ManagerConfig{Dirs: []string{"/data"}, FS: disk, Default: c, Now: time.Now, Log: log}, time.Now())
	require.NoError(t, err)
	replicas := partition.NewDriven(partition.Config{BrokerID: 1, ReplicaLagTimeMax: time.Hour, Remote: remoteread.New(remoteread.Config{}),
		FS: disk, Log: log, Now: time.Now}, logs.Manager, noReplication{}, noReplication{})
	defer replicas.Close()
	values, err := config.New(nil)
	require.NoError(t, err)
	require.EqualValues(t, 1, MetadataTopic(values, 0, replicas.All()).ReplicationFactor)

	replicas.ApplyLeaderAndISR(partition.LeaderAndISR{ControllerEpoch: 1, BrokerEpoch: -1, Version: 7,
		Partitions: []partition.LeaderAndISRPartition{{Topic: "orders", Leader: 1, ISR: []int32{1}, Replicas: []int32{1, 2, 3, 4}, IsNew: true}}})
	require.EqualValues(t, 3, MetadataTopic(values, 0, replicas.All()).ReplicationFactor)
}
