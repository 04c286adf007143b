package commitlog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/record"
)

// Checkpoints are written periodically. If the broker crashes before the next one, the lines of a
// deleted log must not be applied to a new log with the same name.
func TestH36CheckpointsOfADeletedLogDoNotApplyToARecreatedOne(t *testing.T) {
	disk, clock := vfstest.NewCrashFS(), newClock()
	open := func(disk *vfstest.CrashFS) *Driven {
		m, err := OpenDriven(ManagerConfig{Dirs: []string{"/data"}, FS: disk, Default: smallConfig(), Now: clock.now, Log: discardLogger()}, clock.now())
		require.NoError(t, err)
		return m
	}
	tp := topicref.TopicPartition{Topic: "t", Partition: 0}
	write := func(m *Driven, n int) *Log {
		l, err := m.GetOrCreate(tp, topicref.TopicID{}, false)
		require.NoError(t, err)
		for range n {
			b := record.NewBuilder(record.BuilderOptions{})
			b.Append(clock.now().UnixMilli(), nil, []byte("v"))
			records, err := b.Build()
			require.NoError(t, err)
			_, err = l.AppendAsLeader(records, 0, AppendOptions{})
			require.NoError(t, err)
		}
		l.SetHighWatermark(l.EndOffset())
		return l
	}
	m := open(disk)
	l := write(m, 10)
	_, err := l.AdvanceStartOffset(5, "test")
	require.NoError(t, err)
	clock.advance(2 * time.Minute)
	m.Work(clock.now())
	require.NoError(t, m.Delete(tp))
	write(m, 3)

	disk = disk.Image(disk.Ops(), vfstest.Everything, 1)
	l = open(disk).Get(tp)
	require.Zero(t, l.StartOffset())
	require.EqualValues(t, 3, l.EndOffset())
	require.False(t, l.Recovery().LostCommitted(), "%+v", l.Recovery())
}
