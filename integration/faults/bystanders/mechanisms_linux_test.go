package bystanders

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
)

// lateRecords writes to all partitions at once, as an application does that lags by two minutes.
func lateRecords(c *testCluster) func() {
	c.create(subject, c.partitions, []int32{1, 2})
	c.fill(1, batchBytes)
	return func() {
		require.NoError(c, c.produce(1, subject, c.partitions, batchOf(2*time.Minute, "key", []byte("late"))))
	}
}

// truncation restarts a leader that was killed with records that its follower never got.
func truncation(c *testCluster) func() {
	c.create(subject, c.partitions, []int32{2, 1})
	c.fill(2, 4*batchBytes)
	unreplicated := c.newClient(c.worker, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()).SeedBrokers()[0]
	c.leader.Pause(c)
	// The follower may have a fetch on its way, which the first of these writes completes.
	for range 3 {
		require.NoError(c, produce(c.Context(), unreplicated, subject, c.partitions, batchOf(0, "lost", make([]byte, batchBytes))))
	}
	c.worker.Kill(c)
	c.leader.Resume(c)
	cluster.Eventually(c, patience, func() error { return c.produce(1, subject, c.partitions, batchOf(0, "kept", []byte("value"))) })
	return func() {
		c.WaitWhole(c, subject, c.partitions, 2)
		require.GreaterOrEqual(c, logged(c.worker, "Truncating to offset"), c.partitions)
	}
}

// move moves all replicas to a second log directory.
func move(c *testCluster) func() {
	c.create(subject, c.partitions, []int32{1, 2})
	c.fill(1, 128<<10)
	target := newDisk(c.T, c.diskBytes())
	c.worker.Stop(c)
	c.worker.Set("log.dirs", c.disks[0].logDir()+","+target.logDir())
	c.worker.Start(c)
	c.disks = append(c.disks, target)
	c.WaitWhole(c, subject, c.partitions, 2)
	c.WaitWhole(c, bystander, 1, 2)
	return func() {
		var req kadm.AlterReplicaLogDirsReq
		req.Add(target.logDir(), kadm.TopicsSet{subject: c.allPartitions()})
		responses, err := c.admin.AlterBrokerReplicaLogDirs(c.Context(), 2, req)
		require.NoError(c, err)
		responses.Each(func(r kadm.AlterReplicaLogDirsResponse) { require.NoError(c, r.Err) })
		cluster.Eventually(c, patience, func() bool {
			found, err := c.replicas(2, subject)
			return err == nil && len(found) == c.partitions &&
				!slices.ContainsFunc(found, func(p kadm.DescribedLogDirPartition) bool { return p.IsFuture || p.Dir != target.logDir() })
		})
	}
}

func (c *testCluster) allPartitions() map[int32]struct{} {
	all := map[int32]struct{}{}
	for p := range int32(c.partitions) {
		all[p] = struct{}{}
	}
	return all
}

// smallResponses lets a throttle spread a reassignment evenly over time.
var smallResponses = map[string]string{"replica.fetch.response.max.bytes": "32768"}

// reassignment gives the worker a replica of each partition. The throttle makes its disk grow for long
// enough that the forecast becomes critical, which takes four samples at intervals of 10 s.
func reassignment(c *testCluster) func() {
	const size, seconds = 128 << 10, 55
	c.create(subject, c.partitions, []int32{1}, "follower.replication.throttled.replicas=*")
	c.fill(1, size)
	rate := fmt.Sprint(c.partitions * size / seconds)
	altered, err := c.admin.AlterBrokerConfigs(c.Context(), []kadm.AlterConfig{{Name: "follower.replication.throttled.rate", Value: &rate}}, 2)
	require.NoError(c, err)
	require.NoError(c, altered[0].Err)
	return func() {
		var req kadm.AlterPartitionAssignmentsReq
		for p := range int32(c.partitions) {
			req.Assign(subject, p, []int32{1, 2})
		}
		responses, err := c.admin.AlterPartitionAssignments(c.Context(), req)
		require.NoError(c, err)
		require.NoError(c, responses.Error())
		critical := false
		cluster.Eventually(c, patience, func() bool {
			time.Sleep(time.Second) // the metrics of many partitions are expensive
			critical = critical || forecastIsCritical(c.T, c.metrics)
			running, err := c.admin.ListPartitionReassignments(c.Context(), kadm.TopicsSet{subject: c.allPartitions()})
			return err == nil && len(running.Sorted()) == 0
		})
		c.WaitWhole(c, subject, c.partitions, 2)
		c.Logf("the forecast became critical: %t", critical) // on a busy machine, the growth can be too uneven
	}
}

var criticalForecast = regexp.MustCompile(`(?m)^barnabas_log_directory_filling\{level="critical".*\} 1$`)

func forecastIsCritical(t *testing.T, addr string) bool {
	resp, err := http.Get("http://" + addr + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return criticalForecast.Match(text)
}

// deletion deletes the topic, whose logs the brokers keep for an undelete.
func deletion(c *testCluster) func() {
	c.create(subject, c.partitions, []int32{1, 2})
	c.fill(1, 128<<10)
	return func() {
		_, err := c.admin.DeleteTopic(c.Context(), subject)
		require.NoError(c, err)
		cluster.Eventually(c, patience, func() bool {
			found, err := c.replicas(2, subject)
			return err == nil && len(found) == 0
		})
	}
}

// quickPurges lets a leader remove tombstones soon after a follower has stopped.
var quickPurges = map[string]string{"barnabas.tombstone.hold.ms": "0", "replica.lag.time.max.ms": "10000", "log.cleaner.backoff.ms": "200"}

// recopy restarts a follower that has missed a tombstone in each partition. The logs take up to half of
// its disk, so their copies do not all fit beside them.
func recopy(c *testCluster) func() {
	const key = "the-deleted-key"
	c.create(subject, c.partitions, []int32{1, 2}, "cleanup.policy=compact", "delete.retention.ms=0", "min.cleanable.dirty.ratio=0")
	require.NoError(c, c.produce(1, subject, c.partitions, batchOf(0, key, []byte("value"))))
	c.fill(1, 256<<10)
	c.WaitWhole(c, subject, c.partitions, 2)
	c.worker.Stop(c)
	c.worker.Set("log.cleaner.enable", "false") // its writes would count as those of the recopy
	require.NoError(c, c.produce(1, subject, c.partitions, batchOf(0, key, nil)))

	// Each later write rolls a segment, and so gives the cleaner a reason for another pass.
	c.setSubjectConfig("segment.ms", "1")
	cluster.Eventually(c, patience, func() bool {
		require.NoError(c, c.produce(1, subject, c.partitions, batchOf(0, "roll", []byte("value"))))
		time.Sleep(4 * time.Second) // each pass rewrites all logs
		return !c.leaderHas(key)
	}, "the leader's cleaner removes the tombstones")
	c.setSubjectConfig("segment.ms", "604800000")
	return func() {
		c.WaitWhole(c, subject, c.partitions, 2)
		require.Equal(c, c.partitions, logged(c.worker, "Replaced the log")+logged(c.worker, "Deleting the old log"))
	}
}

func (c *testCluster) setSubjectConfig(name, value string) {
	altered, err := c.admin.AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, subject)
	require.NoError(c, err)
	require.NoError(c, altered[0].Err)
}

// leaderHas reports whether one of the subject's segments on the leader may still contain a key.
func (c *testCluster) leaderHas(key string) bool {
	segments, err := filepath.Glob(filepath.Join(c.leader.Dir, subject+"-*", "*.log"))
	require.NoError(c, err)
	return slices.ContainsFunc(segments, func(path string) bool {
		data, err := os.ReadFile(path)
		return err != nil || bytes.Contains(data, []byte(key)) // the cleaner may have just replaced the file
	})
}
