package repair

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

func TestARepairThatHangsDoesNotDelayAnotherLogDir(t *testing.T) {
	disk, logger := vfstest.NewCrashFS(), logrus.New()
	logger.SetOutput(io.Discard)
	logs, err := commitlog.OpenDriven(commitlog.ManagerConfig{
		Dirs: []string{"/a", "/b"}, FS: disk, Default: commitlog.DefaultConfig(), Log: logrus.NewEntry(logger),
	}, time.Now())
	require.NoError(t, err)
	asked := make(chan struct{}, 2)
	hang := func(context.Context, int32, kmsg.Request) (kmsg.Response, error) {
		asked <- struct{}{}
		<-t.Context().Done()
		return nil, context.Canceled
	}
	cfg := Config{
		Logs: logs.Manager, Log: logrus.NewEntry(logger), HandOver: func(*commitlog.Log) {},
		Replicas: func(topicref.TopicPartition) []int32 { return []int32{0, 1} },
	}
	var running sync.WaitGroup
	running.Go(func() { Run(t.Context(), cfg, func() (Ask, func()) { return hang, func() {} }) })
	t.Cleanup(running.Wait)

	for partition := range int32(2) { // one in each directory
		l, err := logs.GetOrCreate(topicref.TopicPartition{Topic: "t", Partition: partition}, topicref.TopicID{1}, false)
		require.NoError(t, err)
		b := record.NewBuilder(record.BuilderOptions{})
		b.Append(1, nil, []byte("value"))
		data, err := b.Build()
		require.NoError(t, err)
		_, err = l.AppendAsLeader(data, 0, commitlog.AppendOptions{RequireV2: true})
		require.NoError(t, err)
		f, err := disk.OpenFile(l.Dir()+"/00000000000000000000.log", os.O_RDWR, 0)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte("?"), l.Size()-2)
		require.NoError(t, errors.Join(err, f.Close()))
		_, _, err = l.Scrub(0, nil, nil)
		require.NoError(t, err)
		select {
		case <-asked:
		case <-time.After(time.Minute):
			t.Fatalf("the repair in %s has not begun", l.ParentDir())
		}
	}
}
