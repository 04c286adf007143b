package recovery

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate/zkstamp"
)

func TestTheIDsSurviveTheRemovalOfMetaPropertiesAndPartitionMetadata(t *testing.T) {
	dir, id := t.TempDir(), topicref.TopicID{7}
	logs, err := commitlog.OpenDriven(commitlog.ManagerConfig{Dirs: []string{dir}, FS: vfs.OS, Default: commitlog.DefaultConfig(),
		TopicConfig: func(string) commitlog.Config { return commitlog.DefaultConfig() }, Now: time.Now, Log: logrus.NewEntry(logrus.New())}, time.Now())
	require.NoError(t, err)
	_, err = logs.GetOrCreate(topicref.TopicPartition{Topic: "orders"}, id, false)
	require.NoError(t, err)
	require.NoError(t, logs.Close())
	require.NoError(t, zkstamp.Write(vfs.OS, dir, zkstamp.Copy{Stamp: zkstamp.Stamp{Cluster: "first", Broker: 1001, Count: 5}}))
	// A log with records gets this copy when it is closed.
	require.NoError(t, os.Rename(filepath.Join(dir, "orders-0", "partition.metadata"), filepath.Join(dir, "orders-0", "topic-id")))

	v, err := config.New(map[string]string{"log.dirs": dir})
	require.NoError(t, err)
	var tiering Tiering
	r, err := Scan(t.Context(), v, tiering, func(string, int, int) {})
	require.NoError(t, err)
	require.Equal(t, []any{"first", int32(1001), int64(5), id.String()}, []any{r.ClusterID, r.Broker, r.Stamp, r.Replicas[0].TopicID})

	require.NoError(t, commitlog.WriteMeta(vfs.OS, dir, commitlog.Meta{BrokerID: 1001, HasBrokerID: true, ClusterID: "edited"}))
	_, _, err = StoppedBroker(v)
	require.ErrorContains(t, err, "last used in cluster first")
}
