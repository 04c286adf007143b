package commitlog

import (
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog/internal/fileformat"

	"barnabas/internal/host/vfs/vfstest"
	"github.com/stretchr/testify/require"
)

func TestTheMaximumDeletionDelayDoesNotOverflow(t *testing.T) {
	m := &Manager{env: &environment{now: time.Now}, dirSet: dirSet{dirs: []*managedDir{{}}}}
	m.removeLater(&logDir{}, math.MaxInt64, []string{"segment"})
	require.Equal(t, int64(math.MaxInt64), m.dirs[0].deletions.waiting[0].dueMs)
}

func TestAHungDiskDoesNotDelayTheCheckpointsOfAnother(t *testing.T) {
	var hangs atomic.Bool
	release := make(chan struct{})
	disk := &renameFS{FS: vfstest.NewCrashFS(), before: func(from string) {
		if hangs.Load() && strings.HasPrefix(from, "/a/") {
			<-release
		}
	}}
	m, err := Open(ManagerConfig{FS: disk, Dirs: []string{"/a", "/b"}, Default: smallConfig(), Log: discardLogger(), HighWatermarkInterval: time.Millisecond})
	require.NoError(t, err)
	defer func() { close(release); require.NoError(t, m.Close()) }()
	var logs [2]*Log
	for i := range logs {
		logs[i], err = m.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: int32(i)}, topicref.TopicID{}, false)
		require.NoError(t, err)
		appendInEpochs(t, logs[i], 0)
	}
	hangs.Store(true)
	for _, l := range logs {
		l.SetHighWatermark(1)
	}
	require.Eventually(t, func() bool {
		offsets, _ := readOffsetCheckpoint(disk, "/b", fileformat.HighWatermarkFile)
		return offsets[logs[0].tp]+offsets[logs[1].tp] == 1
	}, time.Minute, 10*time.Millisecond)
}
