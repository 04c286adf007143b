package fulldisk

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/diskspace"
	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
)

const (
	retention     = "lower retention"
	deleteTopic   = "deleted topic"
	deleteRecords = "deleted records"
	storeReturns  = "returning store"
	reassignment  = "reassignment"
)

var floodAssignment = [][]int32{{1, 2}, {2, 3}, {3, 1}}

type fullCase struct {
	fileSystem string
	full       int // how many of the three brokers fill up
	remedy     string
}

func TestEachRemedyBringsWritesBack(t *testing.T) {
	var cases []fullCase
	for _, fileSystem := range fileSystems {
		for _, full := range []int{1, 3} {
			for _, remedy := range []string{retention, deleteTopic, deleteRecords, storeReturns, reassignment} {
				cases = append(cases, fullCase{fileSystem, full, remedy})
			}
		}
	}
	for _, c := range lane.Sample(t, cases, 2) {
		t.Run(fmt.Sprintf("%s/%d full/%s", c.fileSystem, c.full, c.remedy), func(t *testing.T) {
			t.Parallel()
			c.run(t)
		})
	}
}

func (c fullCase) run(t *testing.T) {
	brokers, configs := 3, []string(nil)
	if c.remedy == reassignment {
		brokers = 4
	}
	w := start(t, c.fileSystem, brokers, c.full, c.remedy == storeReturns)
	if c.remedy == storeReturns {
		configs = []string{"remote.storage.enable=true", "local.retention.ms=1000"}
		require.NoError(t, os.Rename(w.store, w.store+".away"))
		require.NoError(t, os.WriteFile(w.store, nil, 0o600))
	}
	w.create("flood", floodAssignment, configs...)
	w.create("shared", [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}, "min.insync.replicas=2")
	w.commitOffsets()
	w.awaitWrites()
	load := history.Start(t, history.Config{Seeds: w.Seeds(), Topic: "shared", Producers: 1, PerSecond: 50, MaxValue: 100})
	load.Progress(t, 10, "with disk space")

	w.flood(3)
	if c.full == 1 {
		w.awaitLeaders("flood", 1)
		w.awaitLeaders("shared", 1)
		// The full follower stops replicating, and acks=all does not wait for it.
		for range 40 {
			cluster.Eventually(t, patience, func() error { return w.produce("flood", 0, 200<<10) })
		}
		load.Progress(t, 20, "with one full broker")
	}
	for _, topic := range []string{"alone", "flood", "shared"} {
		w.awaitLeaders(topic, -1)
	}
	w.commitOffsets()
	w.requireAcknowledgedRecords("flood")

	began := time.Now()
	w.apply(c.remedy)
	w.awaitWrites()
	t.Logf("writes are back after %v", time.Since(began).Round(100*time.Millisecond))

	w.WaitWhole(t, "shared", 3, 3)
	load.Progress(t, 20, "with disk space again")
	require.Empty(t, load.Finish(t, history.Promise{Idempotent: true}))
	require.Empty(t, load.Refused())
	w.requireAcknowledgedRecords("alone")
	if c.remedy == storeReturns || c.remedy == reassignment {
		w.requireAcknowledgedRecords("flood")
	}
	for _, b := range w.small {
		require.True(t, b.Running())
		require.False(t, strings.Contains(b.LogTail(1<<24), "Taking the log directory offline"), "broker %d", b.ID)
	}
}

func (w *testCluster) apply(remedy string) {
	ctx, code := w.Context(), int16(0)
	switch remedy {
	case retention:
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "flood",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("1000")}}}}
		resp, err := req.RequestWith(ctx, w.client)
		require.NoError(w, err)
		code = resp.Resources[0].ErrorCode
	case deleteTopic:
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.TopicNames, req.Topics = []string{"flood"}, []kmsg.DeleteTopicsRequestTopic{{Topic: new("flood")}}
		resp, err := req.RequestWith(ctx, w.client)
		require.NoError(w, err)
		code = resp.Topics[0].ErrorCode
	case deleteRecords:
		for p := range int32(len(floodAssignment)) {
			req := kmsg.NewPtrDeleteRecordsRequest()
			req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "flood", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p, Offset: -1}}}}
			cluster.Eventually(w, patience, func() error { // the leader may be resigning
				resp, err := req.RequestWith(ctx, w.client)
				if err != nil {
					return err
				}
				return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
			})
		}
	case storeReturns:
		require.NoError(w, os.Remove(w.store))
		require.NoError(w, os.Rename(w.store+".away", w.store))
	case reassignment:
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "flood"}}
		for p := range int32(len(floodAssignment)) {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p, Replicas: []int32{4}})
		}
		resp, err := req.RequestWith(ctx, w.client)
		require.NoError(w, err)
		code = resp.ErrorCode
	}
	require.NoError(w, kerr.ErrorForCode(code))
}

// retention.bytes deletes no part of a segment, so doctor advises another command here.
func TestTheAdvisedDeletionFreesADiskThatOneSegmentHasFilled(t *testing.T) {
	t.Parallel()
	w := start(t, "ext4", 1, 1, false)
	w.create("flood", [][]int32{{1}}, "segment.bytes=1073741824")
	w.awaitWrites()
	w.flood(1)
	advised := func() bool {
		found := doctorFindings(t, w.Cluster, "disk_full")
		return len(found) == 1 && strings.Contains(found[0].Advice, "`barnabas topic delete-records TOPIC:PARTITION --all`")
	}
	cluster.Eventually(t, patience, advised)

	deleteUpTo := func(bound string) {
		out, err := exec.Command(cluster.Binary(t), "topic", "delete-records", "flood:0", bound, "--yes", "--bootstrap-server", w.Bootstrap()).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	deleteUpTo(fmt.Sprint("--before-offset=", len(w.acked["flood"])-1))
	require.FileExists(t, filepath.Join(w.Brokers[0].Dir, "flood-0", "00000000000000000000.log"), "one record keeps the whole segment")
	cluster.Eventually(t, patience, advised)

	deleteUpTo("--all")
	w.awaitWrites()
	cluster.Eventually(t, patience, func() error { return w.produce("flood", 0, 200<<10) })
	cluster.Eventually(t, patience, func() bool { return len(doctorFindings(t, w.Cluster, "disk_full")) == 0 })
	w.requireAcknowledgedRecords("alone")
}

// Another program takes the last byte while the broker is down.
func TestABrokerStartsOnAFullDisk(t *testing.T) {
	type startCase struct {
		fileSystem      string
		killed, reserve bool
	}
	var cases []startCase
	for _, fileSystem := range fileSystems {
		for _, killed := range []bool{false, true} {
			cases = append(cases, startCase{fileSystem, killed, true}, startCase{fileSystem, killed, false})
		}
	}
	for _, c := range lane.Sample(t, cases, 2) {
		t.Run(fmt.Sprintf("%s/killed %t/reserve %t", c.fileSystem, c.killed, c.reserve), func(t *testing.T) {
			t.Parallel()
			w := start(t, c.fileSystem, 1, 1, false)
			b := w.Brokers[0]
			reserve, filler := filepath.Join(b.Dir, diskspace.ReserveFile), filepath.Join(filepath.Dir(b.Dir), "filler")
			hasReserve := func() error { _, err := os.Stat(reserve); return err }
			w.create("flood", [][]int32{{1}})
			w.awaitWrites()
			for range 80 {
				cluster.Eventually(t, patience, func() error { return w.produce("flood", 0, 200<<10) })
			}
			cluster.Eventually(t, patience, hasReserve)
			if c.killed {
				b.Kill(t)
			} else {
				b.Stop(t)
			}
			if !c.reserve {
				require.NoError(t, os.Remove(reserve))
			}
			lane.Fill(t, filler)

			b.Start(t)
			b.WaitReady(t)
			if c.reserve {
				w.awaitLeaders("flood", -1)
				w.requireAcknowledgedRecords("flood")
				require.Error(t, w.produce("alone", 0, 100<<10))
				w.apply(retention)
			} else {
				require.NoError(t, os.Remove(filler))
			}
			w.awaitWrites()
			w.requireAcknowledgedRecords("alone")
			cluster.Eventually(t, patience, hasReserve)
		})
	}
}
