package process

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
)

func TestEarlyExpiriesAreSummedUpByDirectory(t *testing.T) {
	now := time.Now()
	var logs []commitlog.EarlyExpiry
	for i := range int32(150) {
		logs = append(logs, commitlog.EarlyExpiry{Dir: "/a", TP: topicref.TopicPartition{Topic: "t", Partition: i}, Offsets: 2, Last: now.Add(-time.Hour)})
	}
	logs[120].Last = now.Add(-time.Second)
	logs = append(logs, commitlog.EarlyExpiry{Dir: "/b", TP: topicref.TopicPartition{Topic: "u"}, Offsets: 5, Last: now})
	dirs := earlyExpiriesByDir(logs, now)
	require.Len(t, dirs[0].Partitions, extension.MaxEarlyExpiryPartitions)
	dirs[0].Partitions = nil
	require.Equal(t, []extension.EarlyExpiry{
		{Path: "/a", Count: 150, Offsets: 300, Last: 1000},
		{Path: "/b", Partitions: []string{"u-0"}, Count: 1, Offsets: 5},
	}, dirs)
}
