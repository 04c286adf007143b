package field

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// dirFault breaks one of a broker's log directories, and repairs it while the broker is down.
type dirFault struct {
	name string
	// makeFileSystem creates a separate file system for the failing directory. If place is nil, the
	// failing directory is on the same file system as the good one.
	makeFileSystem    func(t *testing.T) string
	inject            func(t *testing.T, dir string)
	repair            func(t *testing.T, dir string)
	unusableAtStartup bool // a broker that starts during the fault finds the directory unusable
}

func dirFaults() []dirFault {
	away := func(dir string) string { return dir + ".away" }
	filler := func(dir string) string { return filepath.Join(dir, "filler") }
	var disk *lane.Disk // the disk that the current fault uses
	onDisk := func(t *testing.T) string {
		disk = lane.NewDisk(t, 128<<20)
		return disk.Dir
	}
	return []dirFault{
		{"gone", nil, func(t *testing.T, dir string) {
			require.NoError(t, os.Rename(dir, away(dir)))
			require.NoError(t, os.WriteFile(dir, []byte("no directory"), 0o600))
		}, func(t *testing.T, dir string) {
			require.NoError(t, os.Remove(dir))
			require.NoError(t, os.Rename(away(dir), dir))
		}, true},
		{"full", func(t *testing.T) string {
			mounted := lane.SmallDisk(t, 64<<20)
			lane.Need(t, mounted != "", "a small disk, which root can mount")
			return mounted
		}, func(t *testing.T, dir string) { lane.Fill(t, filler(dir)) }, func(t *testing.T, dir string) { require.NoError(t, os.Remove(filler(dir))) }, false},
		{"read-only since an error", onDisk, func(*testing.T, string) { disk.TurnReadOnly() }, func(*testing.T, string) { disk.Restore() }, true},
		{"pulled out", onDisk, func(*testing.T, string) { disk.CutPower() }, func(*testing.T, string) { disk.Restore() }, true},
	}
}

// BR-073, H45 (see docs/design/hazards.md): one of a broker's two log directories fails. Only the
// replicas in it go offline, and their leaderships move. New replicas go to the other directory,
// and no acks=all record is lost. The broker starts without the directory while it is bad, and
// recovers fully once it is repaired.
func TestAFailedLogDirectoryTakesOnlyItsOwnReplicasOffline(t *testing.T) {
	programs := map[string]cluster.Program{"barnabas": cluster.Barnabas}
	// On request, run on Kafka too, to confirm that it behaves the same.
	if os.Getenv("BARNABAS_APACHE") == "1" {
		needApache(t)
		programs["apache"] = cluster.Kafka(apacheVersion)
	}
	for name, program := range programs {
		for i, fault := range dirFaults() {
			t.Run(name+"/"+fault.name, func(t *testing.T) {
				t.Parallel()
				newDirCluster(t, program, dirFaults()[i]).play()
			})
		}
	}
}

const spreadPartitions = 6

// dirCluster is two brokers and a producer. The first broker has a directory that will fail.
type dirCluster struct {
	t         *testing.T
	c         *cluster.Cluster
	z         tree
	good, bad string
	client    *kgo.Client
	admin     *kadm.Client
	acked     [spreadPartitions]atomic.Int64 // number of acknowledged records, by partition
	fault     dirFault
}

func newDirCluster(t *testing.T, program cluster.Program, fault dirFault) *dirCluster {
	zk := zktest.Embedded(t)
	root := t.TempDir()
	w := &dirCluster{t: t, z: openTree(t, zk.Addr()), good: filepath.Join(root, "good"), bad: filepath.Join(root, "bad"), fault: fault}
	if fault.makeFileSystem != nil {
		w.bad = filepath.Join(fault.makeFileSystem(t), "bad")
	}
	settings := map[string]string{"log.segment.bytes": "131072", "replica.lag.time.max.ms": "3000", "zookeeper.session.timeout.ms": "3000", "auto.leader.rebalance.enable": "false"}
	if fault.name == "full" {
		// Only a write that fails takes a full directory offline. full_disk_test.go has the defaults.
		settings["barnabas.disk.min.free.bytes"], settings["barnabas.disk.reserve.bytes"] = "0", "0"
	}
	w.c = cluster.StartProgram(t, program, zk.Addr(), 2, settings, func(id int) map[string]string {
		if id == 1 {
			return map[string]string{"log.dirs": w.good + "," + w.bad}
		}
		return nil
	})
	w.c.Brokers[0].ExpectDamage()
	var err error
	w.client, err = kgo.NewClient(kgo.SeedBrokers(w.c.Seeds()...), kgo.AlwaysRetryEOF(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(50*time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(t, err)
	t.Cleanup(w.client.Close)
	w.admin = kadm.NewClient(w.client)
	return w
}

// A deleted partition directory is damage to one replica, not a failed disk.
func TestAPartitionDirectoryThatIsDeletedUnderWritesIsRepaired(t *testing.T) {
	t.Parallel()
	w := newDirCluster(t, cluster.Barnabas, dirFault{})
	_, stop := w.startLoad()
	folders, err := filepath.Glob(filepath.Join(w.bad, "spread-*"))
	require.NoError(t, err)
	require.NoError(t, os.Rename(folders[0], filepath.Join(t.TempDir(), "deleted")))
	cluster.Eventually(t, patience, func() bool {
		first, err := os.Stat(filepath.Join(folders[0], "00000000000000000000.log"))
		return err == nil && first.Size() > 0
	}, "the first segment is fetched again")
	w.c.WaitWhole(t, "spread", spreadPartitions, 2)
	assert.False(t, w.isDirOffline(w.bad))
	w.awaitProgress("after the repair")
	stop()
	w.requireAllAckedRecords()
}

// startLoad creates the topic and starts the producers. It returns the partitions in the bad
// directory.
func (w *dirCluster) startLoad() (lost map[int32]bool, stop func()) {
	t := w.t
	_, err := w.admin.CreateTopic(lane.Patience(t), spreadPartitions, 2, nil, "spread")
	require.NoError(t, err)
	w.c.WaitWhole(t, "spread", spreadPartitions, 2)
	cluster.Eventually(t, patience, func() bool {
		return len(w.partitionsIn(w.bad, "spread"))+len(w.partitionsIn(w.good, "spread")) == spreadPartitions
	}, "the replicas are made")
	lost = w.partitionsIn(w.bad, "spread")
	require.Len(t, lost, spreadPartitions/2, "the partitions are spread over the directories")
	ctx, cancel := context.WithCancel(context.Background())
	var writing sync.WaitGroup
	for p := range spreadPartitions {
		writing.Go(func() { w.write(ctx, int32(p)) })
	}
	w.awaitProgress("before")
	return lost, func() { cancel(); writing.Wait() }
}

func (w *dirCluster) play() {
	t, b, fault := w.t, w.c.Brokers[0], w.fault
	lost, stop := w.startLoad()
	fault.inject(t, w.bad)
	cluster.Eventually(t, patience, func() bool { return w.isDirOffline(w.bad) }, "the directory is offline")
	assert.False(t, w.isDirOffline(w.good))
	cluster.Eventually(t, patience, func() bool {
		return w.isrs("spread", lost) == fmt.Sprint(len(lost), " without 1, ", spreadPartitions-len(lost), " with")
	}, "its replicas are out, the others in")
	cluster.Eventually(t, patience, func() bool { return len(w.z.children("/log_dir_event_notification")) == 0 }, "the controller was told")
	_, err := w.admin.CreateTopic(lane.Patience(t), 4, 2, nil, "later")
	require.NoError(t, err)
	cluster.Eventually(t, patience, func() bool { return w.isrs("later", nil) == "0 without 1, 4 with" }, "what is new goes into the good directory")
	// A new replica is in the ISR before its directory exists, so wait for the directories too.
	cluster.Eventually(t, patience, func() bool { return len(w.partitionsIn(w.good, "later")) == 4 }, "all of it")
	w.awaitProgress("without the directory")

	if fault.unusableAtStartup {
		b.Kill(t)
		b.Start(t)
		b.WaitReady(t)
		cluster.Eventually(t, patience, func() bool {
			return w.isrs("spread", lost) == fmt.Sprint(len(lost), " without 1, ", spreadPartitions-len(lost), " with")
		}, "a start without it")
		assert.True(t, w.isDirOffline(w.bad))
		w.awaitProgress("after a start without the directory")
	}
	b.Kill(t)
	fault.repair(t, w.bad)
	b.Start(t)
	b.WaitReady(t)
	w.c.WaitWhole(t, "spread", spreadPartitions, 2)
	assert.False(t, w.isDirOffline(w.bad))
	w.awaitProgress("with the directory again")
	stop()
	w.requireAllAckedRecords()
}

// write sends records to one partition, each after the one before it was acknowledged.
func (w *dirCluster) write(ctx context.Context, p int32) {
	for n := int64(0); ctx.Err() == nil; n++ {
		r := &kgo.Record{Topic: "spread", Partition: p, Value: fmt.Appendf(nil, "%d %s", n, strings.Repeat("x", 2000))}
		if err := w.client.ProduceSync(lane.Patience(w.t), r).FirstErr(); !assert.NoError(w.t, err, "partition %d", p) {
			return
		}
		w.acked[p].Add(1)
		select {
		case <-ctx.Done():
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// awaitProgress waits until every producer has more records acknowledged.
func (w *dirCluster) awaitProgress(when string) {
	w.t.Helper()
	var from [spreadPartitions]int64
	for p := range from {
		from[p] = w.acked[p].Load()
	}
	cluster.Eventually(w.t, patience, func() bool {
		for p := range from {
			if w.acked[p].Load() < from[p]+20 {
				return false
			}
		}
		return true
	}, "writing goes on %s", when)
}

func (w *dirCluster) requireAllAckedRecords() {
	var offsets kadm.Offsets
	for p := range int32(spreadPartitions) {
		offsets.AddOffset("spread", p, 0, -1)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(w.c.Seeds()...), kgo.ConsumePartitions(offsets.KOffsets()))
	require.NoError(w.t, err)
	defer client.Close()
	var seen [spreadPartitions]int64
	done := func() bool {
		for p := range seen {
			if seen[p] < w.acked[p].Load() {
				return false
			}
		}
		return true
	}
	ctx := lane.Patience(w.t)
	for !done() {
		fetches := client.PollFetches(ctx)
		require.NoError(w.t, ctx.Err(), "%v", seen)
		fetches.EachRecord(func(r *kgo.Record) {
			if strings.HasPrefix(string(r.Value), fmt.Sprint(seen[r.Partition], " ")) {
				seen[r.Partition]++ // a lost response may duplicate a record
			}
		})
	}
}

func (w *dirCluster) partitionsIn(dir, topic string) map[int32]bool {
	folders, err := filepath.Glob(filepath.Join(dir, topic+"-*"))
	require.NoError(w.t, err)
	found := map[int32]bool{}
	for _, f := range folders {
		p, err := strconv.Atoi(strings.TrimPrefix(filepath.Base(f), topic+"-"))
		if err == nil {
			found[int32(p)] = true
		}
	}
	return found
}

// isDirOffline reports whether the first broker describes a directory as offline.
func (w *dirCluster) isDirOffline(dir string) bool {
	described, err := w.admin.DescribeBrokerLogDirs(lane.Patience(w.t), 1, nil)
	if err != nil {
		return false
	}
	d, ok := described[dir]
	return ok && d.Err != nil
}

// isrs counts two kinds of partitions, and returns the counts as text. The first kind is in named,
// is led by broker 2, and lacks broker 1 in its ISR. The second kind has a leader, and has broker 1
// in its ISR.
func (w *dirCluster) isrs(topic string, named map[int32]bool) string {
	topics, err := w.admin.ListTopics(lane.Patience(w.t), topic)
	if err != nil {
		return err.Error()
	}
	without, with := 0, 0
	for _, p := range topics[topic].Partitions {
		in := false
		for _, id := range p.ISR {
			in = in || id == 1
		}
		switch {
		case !in && named[p.Partition] && p.Leader == 2:
			without++
		case in && p.Leader >= 0:
			with++
		}
	}
	return fmt.Sprint(without, " without 1, ", with, " with")
}

func (z tree) children(path string) []string {
	r, err := z.runOp(zkstate.Children(path))
	require.NoError(z.t, err)
	return r.Children
}
