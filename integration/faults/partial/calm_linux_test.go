package partial

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
)

// The two long tests in this file cover conditions that must not be mistaken for a broker failure.

// durationOf returns the variable's value. Without one, the test runs only with lane.All.
func durationOf(t *testing.T, variable, example string) time.Duration {
	t.Helper()
	if os.Getenv(variable) == "" {
		if !lane.Include(t, false) {
			t.Skipf("set %s=%s to run it", variable, example)
		}
		return 2 * time.Minute
	}
	d, err := time.ParseDuration(os.Getenv(variable))
	require.NoError(t, err, variable)
	return d
}

// lightLoadCluster is three brokers under a light load. Each broker leads one partition.
type lightLoadCluster struct {
	*testCluster
	zk      *zkstate.Client
	writers []*writer
	clients *defaultConfigClients
}

// runOnBothZooKeepers runs a test on both kinds of ZooKeeper at the same time.
func runOnBothZooKeepers(t *testing.T, running *sync.WaitGroup, name string, test func(*testing.T, *lightLoadCluster)) {
	for _, kind := range []string{"embedded", "apache"} {
		running.Go(func() {
			t.Run(name+kind, func(t *testing.T) {
				s := startCluster(t, layout{program: cluster.Barnabas, zookeeper: startZooKeeper(t, kind), brokers: 3})
				a, b, c := s.nodes[0], s.nodes[1], s.nodes[2]
				calm := &lightLoadCluster{testCluster: s, zk: cluster.ConnectZooKeeper(t, s.ZooKeeper), writers: []*writer{
					startWriter(t, s, s.newTopic(t, []*node{a, b, c}, []*node{b, c, a}), 2),
					startWriter(t, s, s.newTopic(t, []*node{c, a, b}), 1),
				}}
				calm.clients = startDefaultConfigClients(t, calm.writers[0], c)
				test(t, calm)
				calm.clients.awaitProgress(t, "at the end")
				calm.clients.finish(t)
				require.Empty(t, calm.writers[1].finish(t))
			})
		})
	}
}

// electionState reads the controller epoch, and the leader and leader epoch of every partition.
func (c *lightLoadCluster) electionState(t *testing.T) map[string]string {
	t.Helper()
	read := func(path string) []byte { return readZnode(t, c.zk, path) }
	found := map[string]string{"controller epoch": string(read(zkstate.ControllerEpochPath))}
	for topic, count := range map[string]int32{c.writers[0].topic: 2, c.writers[1].topic: 1, "__consumer_offsets": 50} {
		for p := range count {
			state, err := zkstate.DecodePartitionState(read(zkstate.PartitionStatePath(topic, p)))
			require.NoError(t, err)
			found[fmt.Sprint(topic, "-", p)] = fmt.Sprintf("leader %d in epoch %d", state.Leader, state.LeaderEpoch)
		}
	}
	return found
}

func TestPausesAndPacketLossCauseNoElection(t *testing.T) {
	duration := durationOf(t, "BARNABAS_NOISE", "1h")
	if os.Getenv("BARNABAS_NOISE_BUSY") != "0" {
		for range runtime.NumCPU() {
			background(t, exec.Command("sh", "-c", "while :; do :; done"))
		}
	}
	var running sync.WaitGroup
	defer running.Wait()
	runOnBothZooKeepers(t, &running, "", func(t *testing.T, c *lightLoadCluster) {
		before, began, pauses := c.electionState(t), time.Now(), 0
		c.network.losePackets(t, 2)
		for ; time.Since(began) < duration; pauses++ {
			n := c.nodes[rand.IntN(len(c.nodes))]
			n.Pause(t)
			time.Sleep(time.Second)
			n.Resume(t)
			time.Sleep(time.Second + rand.N(4*time.Second))
			if pauses%10 == 0 {
				require.Equal(t, before, c.electionState(t), "after %v", time.Since(began))
			}
		}
		require.Equal(t, before, c.electionState(t))
		require.False(t, c.logged("Fenced broker"), "a broker was fenced")
		t.Logf("%d pauses in %v; longest gap in acknowledgements: %v", pauses, duration, max(c.writers[0].longestGap(began), c.writers[1].longestGap(began)))
	})
}

func TestAnOutageOfZooKeeperFailsNoWrite(t *testing.T) {
	duration := durationOf(t, "BARNABAS_ZOOKEEPER_OUTAGE", "5m")
	outage := func(t *testing.T, c *lightLoadCluster, begin, end func()) {
		began, failed := time.Now(), [][]error{c.writers[0].failed(), c.writers[1].failed()}
		begin()
		time.Sleep(duration)
		c.clients.awaitProgress(t, "at the end of the outage")
		for i, w := range c.writers {
			cluster.Eventually(t, waitTimeout, w.ackedMore(5), "writes are acknowledged at the end of the outage")
			require.Equal(t, failed[i], w.failed(), "errors during the outage, retriable ones too")
			t.Logf("%s: longest gap in acknowledgements during the outage: %v", w.topic, w.longestGap(began))
		}
		end()
		time.Sleep(minFaultDuration) // Give the brokers time to reconnect, and any wrong reaction time to appear.
		c.newTopic(t, c.nodes)
		for _, w := range c.writers {
			c.WaitWhole(t, w.topic, len(w.partitions), 3)
			t.Logf("%s: longest gap overall: %v, with %d retries", w.topic, w.longestGap(began), len(w.failed()))
		}
	}
	var running sync.WaitGroup
	defer running.Wait()
	runOnBothZooKeepers(t, &running, "stopped/", func(t *testing.T, c *lightLoadCluster) {
		outage(t, c, c.zookeeper.Stop, c.zookeeper.Start)
	})
	// ZooKeeper keeps running while it is unreachable, so it expires every broker's session.
	runOnBothZooKeepers(t, &running, "unreachable/", func(t *testing.T, c *lightLoadCluster) {
		_, port, _ := net.SplitHostPort(c.zookeeper.Addr())
		var rules []string
		for _, n := range c.nodes {
			rules = append(rules, portRules(n.ip, routerIP, port)...)
		}
		outage(t, c, func() { c.network.apply(t, rules...) }, func() { c.network.heal(t) })
	})
}
