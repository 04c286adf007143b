package tiering

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/partition"
	"barnabas/broker/tiering/remoteread"
	"barnabas/broker/tiering/tier"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

type noReplication struct{}

func (noReplication) Add([]partition.FetchFrom)                                        {}
func (noReplication) Remove([]topicref.TopicPartition)                                 {}
func (noReplication) ChangeISR(partition.ISRChange, func(partition.ISRChanged, error)) {}

// leaderWithBacklog returns the task of a leader whose sealed segments have one record each. None of
// the task's goroutines runs.
func (f *fixture) leaderWithBacklog(t *testing.T, segments int) *task {
	disk, c := vfstest.NewCrashFS(), commitlog.DefaultConfig()
	c.Tiered, c.SegmentBytes = true, 100
	logs, err := commitlog.OpenDriven(commitlog.ManagerConfig{Dirs: []string{"/data"}, FS: disk, Default: c, Now: time.Now, Log: f.cfg.Log}, time.Now())
	require.NoError(t, err)
	replicas := partition.NewDriven(partition.Config{BrokerID: 1, ReplicaLagTimeMax: time.Hour, Remote: remoteread.New(remoteread.Config{}),
		FS: disk, Log: f.cfg.Log, Now: time.Now}, logs.Manager, noReplication{}, noReplication{})
	t.Cleanup(replicas.Close)
	replicas.ApplyLeaderAndISR(partition.LeaderAndISR{ControllerEpoch: 1, BrokerEpoch: -1, Version: 7, Partitions: []partition.LeaderAndISRPartition{
		{Topic: orders.Topic, TopicID: topicref.TopicID(orders.TopicID), Leader: 1, ISR: []int32{1}, Replicas: []int32{1}, IsNew: true},
	}})
	for range segments + 1 {
		builder := record.NewBuilder(record.BuilderOptions{})
		builder.Append(time.Now().UnixMilli(), nil, []byte("v"))
		batch, err := builder.Build()
		require.NoError(t, err)
		req := &partition.ProduceRequest{Acks: 1, Version: 9, Partitions: []partition.ProducePartition{{Topic: orders.Topic, Records: batch}}}
		replicas.Produce(req, func(r []partition.ProduceResult) { require.NoError(t, r[0].Err) })
	}
	f.copiers, f.cfg.MaxCustomBytes = make(chan struct{}, 1), 128
	require.NoError(t, f.catchUp(t.Context(), orders))
	replica := replicas.Partition(orders.Topic, 0)
	return &task{m: f.Manager, replica: replica, log: replica.Log(), id: orders, leader: true, logger: f.cfg.Log, wake: make(chan struct{}, segments)}
}

func TestABacklogIsUploadedWithoutAPassOverAllSegmentsForEach(t *testing.T) {
	const segments = 10
	for interval, wantPasses := range map[time.Duration]int{time.Hour: 2, 0: segments + 1} {
		f := newFixture(t)
		f.cfg.Interval = interval
		leader, passes := f.leaderWithBacklog(t, segments), 0
		require.NoError(t, leader.uploadAll(t.Context(), func(s *tier.Segments, l tier.Log) (tier.Segment, bool) {
			passes++
			return s.NextUpload(l)
		}))
		assert.Equal(t, wantPasses, passes, "with a task interval of %s", interval)
		assert.Len(t, leader.wake, 1, "rounds of follow, each of which looks at all objects")

		_, err := leader.decide(func(s *tier.Segments, l tier.Log) {
			assert.Equal(t, segments, s.Len())
			assert.EqualValues(t, segments, s.Coverage(l).Copied)
		})
		require.NoError(t, err)
	}
}
