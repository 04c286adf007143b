package replication

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

const (
	ordersTopic = "orders"
	ordersLog   = ordersTopic + "-0"
	wholeLog    = 1 << 22 // more bytes than any broker's log output
)

// threeBrokers is a cluster with one partition on brokers 1, 2 and 3. The partition has 20
// acknowledged records, and broker 1 leads it.
type threeBrokers struct {
	*cluster.Cluster
	zk       *zkstate.Client
	registry *cluster.Registry
	older    string // a copy of broker 1's log directory with the first 10 records
	written  []string
}

func startThreeBrokers(t *testing.T, programs ...cluster.Program) *threeBrokers {
	zk := zktest.Embedded(t)
	if programs == nil {
		programs = []cluster.Program{cluster.Barnabas, cluster.Barnabas, cluster.Barnabas}
	}
	c := &threeBrokers{zk: cluster.ConnectZooKeeper(t, zk.Addr()), registry: cluster.OpenRegistry(t, zk.Addr()), older: filepath.Join(t.TempDir(), "older")}
	c.Cluster = cluster.StartMixed(t, zk.Addr(), programs, map[string]string{
		"auto.leader.rebalance.enable": "false", "zookeeper.session.timeout.ms": "18000",
		// A killed broker must have no recent high watermark checkpoint.
		"replica.high.watermark.checkpoint.interval.ms": "3600000",
	})
	for _, b := range c.Brokers {
		b.ExpectDamage()
	}
	topic := zkstate.TopicAssignment{Version: 1, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{1, 2, 3}}}}
	require.NoError(t, c.zk.CreateRecursive(lane.Patience(t), zkstate.EntityPath(zkstate.TopicEntity, ordersTopic), zkstate.EntityConfig{}.Encode()))
	require.NoError(t, c.zk.CreateRecursive(lane.Patience(t), zkstate.TopicPath(ordersTopic), topic.Encode()))
	c.WaitWhole(t, ordersTopic, 1, 3)
	c.write(t, 10)
	require.NoError(t, os.CopyFS(c.older, os.DirFS(c.Brokers[0].Dir)))
	c.write(t, 10)
	return c
}

func (c *threeBrokers) client(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.Seeds()...), kgo.MetadataMinAge(20*time.Millisecond), kgo.UnknownTopicRetries(-1))...)
	require.NoError(t, err)
	return client
}

func (c *threeBrokers) write(t *testing.T, n int) {
	client := c.client(t)
	defer client.Close()
	for range n {
		value := fmt.Sprint("record ", len(c.written))
		cluster.Produce(t, client, &kgo.Record{Topic: ordersTopic, Value: []byte(value)})
		c.written = append(c.written, value)
	}
}

const patience = 5 * time.Minute

func awaitLine(t *testing.T, b *cluster.Broker, text string) {
	t.Helper()
	cluster.Eventually(t, patience, func() bool { return strings.Contains(b.LogTail(wholeLog), text) }, text)
}

// stopInTurn stops brokers 3, 2 and 1 in that order, which leaves broker 1 as the last ISR member.
func (c *threeBrokers) stopInTurn(t *testing.T) {
	for _, b := range []*cluster.Broker{c.Brokers[2], c.Brokers[1], c.Brokers[0]} {
		b.Stop(t)
		c.registry.AwaitGone(t, b)
	}
	require.Equal(t, []int32{1}, c.registry.ISR(t, ordersTopic, 0))
}

// killInTurn is like stopInTurn, but with kill -9.
func (c *threeBrokers) killInTurn(t *testing.T) {
	generation := func() int64 {
		n, err := c.zk.LogDirGeneration(lane.Patience(t), 1)
		require.NoError(t, err)
		return n
	}
	before := generation()
	c.Brokers[2].Kill(t)
	c.Brokers[1].Kill(t)
	cluster.Eventually(t, patience, func() bool { return generation() > before }, "broker 1 knows that it is the last ISR member")
	c.Brokers[0].Kill(t)
	c.registry.AwaitGone(t, c.Brokers[0])
}

// killAtOnce kills all brokers. All three stay in the ISR, because the controller, broker 1, dies
// before it sees another broker fail.
func (c *threeBrokers) killAtOnce(t *testing.T) {
	for _, b := range c.Brokers {
		b.Pause(t)
	}
	for _, b := range c.Brokers {
		b.Kill(t)
	}
	for _, b := range c.Brokers {
		c.registry.AwaitGone(t, b)
	}
	require.Equal(t, []int32{1, 2, 3}, c.registry.ISR(t, ordersTopic, 0))
}

// requireAllRecords waits for a full ISR, reads the partition, and compares the replicas.
func (c *threeBrokers) requireAllRecords(t *testing.T) {
	c.WaitWhole(t, ordersTopic, 1, 3)
	c.write(t, 1)
	client := c.client(t, kgo.ConsumeTopics(ordersTopic))
	defer client.Close()
	var read []string
	for ctx := lane.Patience(t); len(read) == 0 || read[len(read)-1] != c.written[len(c.written)-1]; {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { read = append(read, string(r.Value)) })
		require.NoError(t, ctx.Err())
	}
	require.Equal(t, c.written, read)
	assert.Empty(t, history.CompareReplicas([]string{c.Brokers[0].Dir, c.Brokers[1].Dir, c.Brokers[2].Dir}, ordersLog))
}

func (c *threeBrokers) segment() string {
	return filepath.Join(c.Brokers[0].Dir, ordersLog, "00000000000000000000.log")
}

func edit(t *testing.T, path string, change func([]byte) []byte) {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, change(data), 0o644))
}

func restoreOlderCopy(t *testing.T, older, dir string) {
	require.NoError(t, os.RemoveAll(dir))
	require.NoError(t, os.CopyFS(dir, os.DirFS(older)))
}

var damages = map[string]func(*testing.T, *threeBrokers){
	"emptied disk": func(t *testing.T, c *threeBrokers) { require.NoError(t, os.RemoveAll(c.Brokers[0].Dir)) },
	"older disk":   func(t *testing.T, c *threeBrokers) { restoreOlderCopy(t, c.older, c.Brokers[0].Dir) },
	"no partition": func(t *testing.T, c *threeBrokers) { require.NoError(t, os.RemoveAll(filepath.Dir(c.segment()))) },
	"older partition": func(t *testing.T, c *threeBrokers) {
		restoreOlderCopy(t, filepath.Join(c.older, ordersLog), filepath.Dir(c.segment()))
	},
	"no segment": func(t *testing.T, c *threeBrokers) { require.NoError(t, os.Remove(c.segment())) },
	"truncated segment": func(t *testing.T, c *threeBrokers) {
		edit(t, c.segment(), func(b []byte) []byte { return b[:len(b)/2] })
	},
}

// The damaged broker returns first, alone, and is the controller.
func TestADamagedReplicaWaitsAndTheMostCompleteLogIsElected(t *testing.T) {
	for how, stop := range map[string]func(*threeBrokers, *testing.T){"stopped": (*threeBrokers).stopInTurn,
		"killed in turn": (*threeBrokers).killInTurn, "killed at once": (*threeBrokers).killAtOnce} {
		for what, damage := range damages {
			t.Run(how+"-"+what, func(t *testing.T) {
				t.Parallel()
				c := startThreeBrokers(t)
				stop(c, t)
				damage(t, c)
				c.Brokers[0].Start(t)
				awaitLine(t, c.Brokers[0], "waiting for brokers 2,3 to compare logs")
				cluster.StartAll(t, c.Brokers[1], c.Brokers[2])
				c.requireAllRecords(t)
			})
		}
	}
}

func TestTheWaitToCompareLogsSurvivesACleanRestartAndDoctorReportsIt(t *testing.T) {
	t.Parallel()
	c := startThreeBrokers(t)
	c.stopInTurn(t)
	damages["older disk"](t, c)
	first := c.Brokers[0]
	first.Start(t)
	awaitLine(t, first, "waiting for brokers 2,3 to compare logs")
	first.Stop(t)
	first.Start(t)
	// Wait until broker 1 is the controller before starting broker 2: the next expected log line is
	// written by the controller.
	awaitLine(t, first, "elected as the controller, with controller epoch 3")
	c.Brokers[1].Start(t)
	awaitLine(t, first, "waiting for brokers 3 to compare logs")
	cluster.Eventually(t, patience, func() bool {
		out, _ := exec.Command(cluster.Binary(t), "doctor", "--bootstrap-server", first.Addr).CombinedOutput()
		return strings.Contains(strings.Join(strings.Fields(string(out)), " "), "waiting for broker 3:")
	}, "doctor's finding")

	// An unclean election is the operator's remedy if broker 3 is lost permanently.
	c.electUnclean(t)
	c.Brokers[2].Start(t)
	c.requireAllRecords(t)
}

func (c *threeBrokers) electUnclean(t *testing.T) {
	client := c.client(t)
	defer client.Close()
	var which kadm.TopicsSet
	which.Add(ordersTopic, 0)
	cluster.Eventually(t, patience, func() bool {
		results, err := kadm.NewClient(client).ElectLeaders(lane.Patience(t), kadm.ElectLiveReplica, which)
		return err == nil && results[ordersTopic][0].Err == nil
	}, "an unclean election")
}

func TestAnIntactLastISRMemberLeadsWhileTheOthersAreDown(t *testing.T) {
	for how, stop := range map[string]func(*threeBrokers, *testing.T){"stopped": (*threeBrokers).stopInTurn, "killed": (*threeBrokers).killInTurn} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			c := startThreeBrokers(t)
			stop(c, t)
			c.Brokers[0].Start(t)
			c.Brokers[0].WaitReady(t)
			c.write(t, 1)
		})
	}
}

func TestAKilledISRMemberLeadsWhileTheOthersAreDown(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells a kill from a power cut")
	}
	t.Parallel()
	c := startThreeBrokers(t)
	c.killAtOnce(t)
	for _, b := range []*cluster.Broker{c.Brokers[1], c.Brokers[0], c.Brokers[2]} {
		b.Start(t)
		b.WaitReady(t)
		c.write(t, 1)
	}
	c.requireAllRecords(t)
	assert.NotContains(t, c.Brokers[1].LogTail(wholeLog), "to compare logs")
}

// Brokers 1 and 2 have lost their last 10 records, and broker 3 returns too late.
func TestATimedElectionIsAFindingUntilItIsCleared(t *testing.T) {
	t.Parallel()
	c := startThreeBrokers(t)
	c.killAtOnce(t)
	for _, b := range c.Brokers[:2] {
		restoreOlderCopy(t, filepath.Join(c.older, ordersLog), filepath.Join(b.Dir, ordersLog))
		b.Set("barnabas.election.wait.ms", "500")
	}
	c.Brokers[0].Start(t)
	awaitLine(t, c.Brokers[0], "waiting for brokers 2,3 to compare logs")
	c.Brokers[1].Start(t)
	awaitLine(t, c.Brokers[0], "Stopped waiting for offline replicas of 1 partition")
	c.Brokers[0].Stop(t) // another controller takes over
	cluster.StartAll(t, c.Brokers[0], c.Brokers[2])
	setAside := c.written[10:]
	c.written = slices.Clone(c.written[:10])
	c.requireAllRecords(t)

	run := func(args ...string) (string, error) {
		out, err := exec.Command(cluster.Binary(t), args...).CombinedOutput()
		return strings.Join(strings.Fields(string(out)), " "), err
	}
	kept, _ := filepath.Glob(filepath.Join(c.Brokers[2].Dir, ordersLog, "quarantine", "*", "*.log"))
	out, err := run(append([]string{"log", "dump", "--records", "-o", "json"}, kept...)...)
	require.NoError(t, err, out)
	for _, value := range setAside {
		assert.Contains(t, out, value)
	}

	server := "--bootstrap-server=" + c.Brokers[2].Addr
	out, err = run("log", "clear-loss", server, "--all", "--dry-run")
	require.NoError(t, err, out)
	assert.Contains(t, out, "records from offset 10 on may be lost")
	out, err = run("health", server)
	require.Error(t, err, out)
	assert.Contains(t, out, "committed records may have been lost in 1 partition (orders-0)")
	out, err = run("log", "clear-loss", server, "--topic", ordersTopic, "--yes")
	require.NoError(t, err, out)
	cluster.Eventually(t, patience, func() bool { _, err := run("health", server); return err == nil }, "a healthy cluster")
}

func TestARaisedCheckpointDoesNotKeepAnIntactReplicaOffline(t *testing.T) {
	t.Parallel()
	c := startThreeBrokers(t)
	c.stopInTurn(t)
	edit(t, filepath.Join(c.Brokers[0].Dir, "replication-offset-checkpoint"), func(b []byte) []byte {
		require.Contains(t, string(b), "orders 0 20\n")
		return []byte(strings.Replace(string(b), "orders 0 20\n", "orders 0 90\n", 1))
	})
	cluster.StartAll(t, c.Brokers...)
	c.requireAllRecords(t)
}

// To find the most complete replica, the controller reads the log lengths of Kafka followers with
// ListOffsets. Kafka brokers ignore Barnabas's tagged field.
func TestKafkasReplicasAreComparedByLength(t *testing.T) {
	t.Parallel()
	c := startThreeBrokers(t, cluster.Barnabas, cluster.Kafka("3.9.1"), cluster.Kafka("3.9.1"))
	c.Brokers[1].Stop(t)
	c.write(t, 5) // broker 2, which is next in the assignment, lacks these records
	c.Brokers[2].Stop(t)
	c.registry.AwaitGone(t, c.Brokers[2])
	c.Brokers[0].Stop(t)
	damages["emptied disk"](t, c)
	c.Brokers[0].Start(t)
	awaitLine(t, c.Brokers[0], "waiting for brokers 2,3 to compare logs")
	cluster.StartAll(t, c.Brokers[1], c.Brokers[2])
	c.requireAllRecords(t)
}

func TestUnderKafkasControllerAnEmptiedReplicaRefusesToLead(t *testing.T) {
	t.Parallel()
	c := startThreeBrokers(t)
	c.stopInTurn(t)
	damages["emptied disk"](t, c)
	c.Brokers[1].Become(cluster.Kafka("3.9.1"))
	c.Brokers[1].Start(t)
	c.Brokers[1].WaitReady(t)
	c.Brokers[0].Start(t)
	awaitLine(t, c.Brokers[0], "does not lead as the only in-sync replica")
	c.electUnclean(t)
	c.Brokers[2].Start(t)
	c.requireAllRecords(t)
}
