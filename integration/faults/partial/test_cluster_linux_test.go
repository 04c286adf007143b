package partial

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

const (
	brokerPort    = "9092"
	quorumPort    = "9093" // the port of KRaft's controller listener
	poll          = 100 * time.Millisecond
	wholeLogBytes = 1 << 30
	waitTimeout   = 4 * time.Minute
	// longTimeout is a session timeout or replica lag time, in milliseconds, that is too long to
	// expire during a test case.
	longTimeout = "1800000"
)

// startZooKeeper starts a ZooKeeper of the kind "apache" or "embedded" in the router's network
// namespace, with the usual tickTime.
func startZooKeeper(t *testing.T, kind string) zktest.Server {
	t.Helper()
	needNetwork(t)
	start := zktest.EmbeddedAt
	if kind == "apache" {
		start = zktest.RealAt
	}
	return start(t, net.JoinHostPort(routerIP, strconv.Itoa(lane.Port(t))), "tickTime=2000", "maxSessionTimeout="+longTimeout)
}

// node is a broker with its host.
type node struct {
	*cluster.Broker
	*host
	disk    *disk // nil unless the layout has disks
	started bool
}

func (n *node) start(t *testing.T) {
	n.Launch(t)
	n.started = true
}

func (n *node) running() bool { return n.started && n.Running() }

// layout describes a cluster.
type layout struct {
	program   cluster.Program
	zookeeper zktest.Server // nil without an ensemble: KRaft, where every broker is also a voter
	ensemble  int           // the number of the cluster's own ZooKeeper servers, each on a host
	brokers   int
	disks     bool
	configs   map[string]string
}

func (l layout) kraft() bool { return l.zookeeper == nil && l.ensemble == 0 }

// testCluster is a cluster on its hosts. Clusters that share a ZooKeeper each have a chroot.
type testCluster struct {
	layout
	*cluster.Cluster
	network *network
	nodes   []*node
	servers []*zooKeeperServer // the ensemble
	topics  int
}

func startCluster(t *testing.T, l layout) *testCluster {
	t.Helper()
	s := prepareCluster(t, l)
	for _, n := range s.nodes {
		n.start(t)
	}
	s.WaitTogether(t)
	return s
}

// prepareCluster makes the hosts and starts the ensemble, but no broker.
func prepareCluster(t *testing.T, l layout) *testCluster {
	t.Helper()
	s := &testCluster{layout: l, network: newNetwork(t)}
	var voters []string
	for i := range l.brokers {
		n := &node{host: s.network.addHost(t)}
		if l.disks {
			n.disk = newDisk(t)
		}
		s.nodes = append(s.nodes, n)
		voters = append(voters, fmt.Sprintf("%d@%s:%s", i+1, n.ip, quorumPort))
	}
	connect := ""
	if l.zookeeper != nil {
		connect = l.zookeeper.Addr() + "/" + s.network.table
	} else if l.ensemble > 0 {
		s.servers, connect = startEnsemble(t, s.network, l.ensemble)
	}
	s.Cluster = cluster.Prepare(t, connect, l.brokers, nil, func(id int) map[string]string {
		return s.configsOf(id, strings.Join(voters, ","))
	})
	for i, n := range s.nodes {
		n.Broker = s.Brokers[i]
		n.Addr = n.ip + ":" + brokerPort
		n.Become(func(t testing.TB, properties string) *exec.Cmd { return n.run(l.program(t, properties)) })
	}
	artifacts := t.ArtifactDir()
	t.Cleanup(func() {
		for _, n := range s.nodes {
			n.killWithWatchdog(t) // the watchdog would outlive the test, trying to reach ZooKeeper
			_ = os.WriteFile(filepath.Join(artifacts, fmt.Sprintf("broker-%d.log", n.ID)), []byte(n.LogTail(wholeLogBytes)), 0o600)
		}
	})
	return s
}

func (s *testCluster) configsOf(id int, voters string) map[string]string {
	n := s.nodes[id-1]
	configs := map[string]string{
		"listeners":                    "PLAINTEXT://" + n.ip + ":" + brokerPort,
		"min.insync.replicas":          "2",
		"zookeeper.session.timeout.ms": "18000", // the default, which package cluster lowers
	}
	if n.disk != nil {
		configs["log.dirs"] = filepath.Join(n.disk.dir, "logs")
	}
	if s.kraft() {
		configs["advertised.listeners"] = configs["listeners"]
		configs["listeners"] += ",CONTROLLER://" + n.ip + ":" + quorumPort
		maps.Copy(configs, map[string]string{
			"process.roles": "broker,controller", "node.id": strconv.Itoa(id),
			"controller.listener.names": "CONTROLLER", "controller.quorum.voters": voters,
		})
	}
	maps.Copy(configs, s.configs)
	return configs
}

// killWithWatchdog kills the broker and its child process, the session watchdog.
func (n *node) killWithWatchdog(t *testing.T) {
	if !n.running() {
		return
	}
	_ = syscall.Kill(n.PID(), syscall.SIGSTOP) // a running broker could start another watchdog
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", n.PID()))
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for child := range strings.FieldsSeq(string(children)) {
			pid, err := strconv.Atoi(child)
			require.NoError(t, err)
			_ = syscall.Kill(pid, syscall.SIGKILL) // fails if the process has already exited
		}
	}
	n.Kill(t)
}

// request sends a request to this broker on a new connection.
func (n *node) request(req kmsg.Request) (kmsg.Response, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Addr))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return client.SeedBrokers()[0].Request(ctx, req)
}

// controller waits until all brokers name the same controller.
func (s *testCluster) controller(t *testing.T) (found *node) {
	t.Helper()
	cluster.Eventually(t, waitTimeout, func() bool {
		id := s.controllerKnownTo(s.nodes[0])
		for _, n := range s.nodes[1:] {
			if id < 1 || s.controllerKnownTo(n) != id {
				return false
			}
		}
		found = s.nodes[id-1]
		return true
	}, "all brokers name the same controller")
	return found
}

func (s *testCluster) controllerKnownTo(n *node) int32 {
	if !s.kraft() {
		if resp, err := n.request(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}); err == nil {
			return resp.(*kmsg.MetadataResponse).ControllerID
		}
		return -1
	}
	// With KRaft, a Metadata response names a random broker.
	resp, err := n.request(&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}})
	if quorum, ok := resp.(*kmsg.DescribeQuorumResponse); err == nil && ok && len(quorum.Topics) > 0 {
		return quorum.Topics[0].Partitions[0].LeaderID
	}
	return -1
}

// newTopic creates a topic with a new name and one partition for each list of replicas.
func (s *testCluster) newTopic(t *testing.T, partitions ...[]*node) (name string) {
	t.Helper()
	s.topics++
	name = fmt.Sprint("events-", s.topics)
	assignment := make([][]int32, len(partitions))
	for p, replicas := range partitions {
		for _, n := range replicas {
			assignment[p] = append(assignment[p], int32(n.ID))
		}
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(s.controller(t).Addr))
	require.NoError(t, err)
	defer client.Close()
	cluster.CreateTopicOn(t, client.SeedBrokers()[0], name, assignment)
	s.WaitWhole(t, name, len(assignment), 3)
	return name
}

func readZnode(t *testing.T, zk *zkstate.Client, path string) []byte {
	t.Helper()
	znode, err := zk.One(lane.Patience(t), zkstate.Get(path))
	require.NoError(t, err, path)
	return znode.Data
}

// runTool runs one of Barnabas's tools with JSON output.
func runTool(t *testing.T, name, bootstrap string) (output []byte, exitCode int) {
	cmd := exec.CommandContext(lane.Patience(t), cluster.Binary(t), name, "-o", "json", "--bootstrap-server", bootstrap)
	output, _ = cmd.CombinedOutput()
	return output, cmd.ProcessState.ExitCode()
}

// logged tells whether any broker has logged text.
func (s *testCluster) logged(text string) bool {
	for _, n := range s.nodes {
		if strings.Contains(n.LogTail(wholeLogBytes), text) {
			return true
		}
	}
	return false
}

// within tells whether a condition came true before the limit.
func within(limit time.Duration, done func() bool) bool {
	for deadline := time.Now().Add(limit); !done(); time.Sleep(poll) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// repeat calls do after each pause, until stop is called or the test ends.
func repeat(t *testing.T, pause time.Duration, do func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for sleep(ctx, pause) {
			do()
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
