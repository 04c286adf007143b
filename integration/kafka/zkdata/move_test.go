package zkdata

import (
	"cmp"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
	"barnabas/zkstate/embedded/proto"
	"barnabas/zkstate/zktest"
)

// zooKeeperSwap is a cluster under load whose ZooKeeper is replaced.
type zooKeeperSwap struct {
	t       *testing.T
	servers []*server
	brokers *cluster.Cluster
	load    *history.Load
	admin   *kadm.Client
	topics  int
}

func TestAClusterMovesToTheEmbeddedServerAndBack(t *testing.T) {
	programs := []cluster.Program{cluster.Barnabas, cluster.Barnabas, cluster.Barnabas}
	if lane.Include(t, false) {
		programs = []cluster.Program{cluster.Kafka("3.9.1"), cluster.Kafka("2.8.2"), cluster.Barnabas}
	}
	for _, n := range lane.Sample(t, []int{1, 3}, 1) {
		t.Run(fmt.Sprintf("%d servers", n), func(t *testing.T) {
			jars := lane.KafkaJars(t, "3.9.1")
			m := &zooKeeperSwap{t: t, servers: newEnsemble(t, n, separateLogs, "snapCount=100")}
			for _, s := range m.servers {
				s.start(s.apache(jars))
			}
			m.startCluster(programs)
			epochs := m.brokerEpochs()

			m.replaceServers(syscall.SIGKILL, m.importAndStart)
			require.Equal(t, epochs, m.brokerEpochs(), "the brokers keep their sessions")

			m.replaceServers(syscall.SIGTERM, func() {
				m.servers[0].requireApacheRefusesStart(jars)
				m.exportAndStart(jars)
			})
			require.Equal(t, epochs, m.brokerEpochs(), "the brokers keep their sessions")
			m.finish()
		})
	}
}

// Sessions that the embedded server created end with the export, and the brokers register again.
func TestAClusterThatBeganOnTheEmbeddedServerMovesToApaches(t *testing.T) {
	programs := []cluster.Program{cluster.Barnabas, cluster.Barnabas, cluster.Barnabas}
	if lane.Include(t, false) {
		programs[0] = cluster.Kafka("3.9.1")
	}
	m := &zooKeeperSwap{t: t, servers: newEnsemble(t, 1)}
	m.servers[0].start(m.servers[0].barnabas())
	m.startCluster(programs)
	before := m.brokerEpochs()
	m.replaceServers(syscall.SIGTERM, func() {
		s := m.servers[0]
		require.Contains(t, s.convert("export"), "Their clients will start new sessions")
		s.start(s.apache(lane.KafkaJars(t, "3.9.1")))
	})
	for i, epoch := range m.brokerEpochs() {
		require.Greater(t, epoch, before[i])
	}
	m.finish()
}

func (m *zooKeeperSwap) startCluster(programs []cluster.Program) {
	var addrs []string
	for _, s := range m.servers {
		s.status()
		addrs = append(addrs, s.addr)
	}
	m.brokers = cluster.StartMixed(m.t, strings.Join(addrs, ","), programs, map[string]string{
		"zookeeper.session.timeout.ms": "180000", "min.insync.replicas": "2", "inter.broker.protocol.version": "2.8",
		"controlled.shutdown.enable": "false",
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(m.brokers.Seeds()...))
	require.NoError(m.t, err)
	m.t.Cleanup(client.Close)
	m.admin = kadm.NewClient(client)
	m.load = history.Start(m.t, history.Config{Seeds: m.brokers.Seeds(), Topic: m.newTopic(), Producers: 2, PerSecond: 300, MaxValue: 200})
	m.load.Progress(m.t, 300, "at first")
}

// newTopic creates a topic, which proves that the controller and all brokers have working
// sessions and watches.
func (m *zooKeeperSwap) newTopic() string {
	m.topics++
	name := fmt.Sprintf("topic-%d", m.topics)
	require.Eventually(m.t, func() bool {
		r, err := m.admin.CreateTopic(lane.Patience(m.t), 3, 3, nil, name)
		return err == nil || r.Err != nil && strings.Contains(r.Err.Error(), "TOPIC_ALREADY_EXISTS")
	}, patience, poll)
	m.brokers.WaitWhole(m.t, name, 3, 3)
	return name
}

func (m *zooKeeperSwap) brokerEpochs() (epochs []int64) {
	tree := m.servers[0].tree()
	for _, b := range m.brokers.Brokers {
		require.True(m.t, b.Running())
		epochs = append(epochs, tree[fmt.Sprintf("/brokers/ids/%d", b.ID)].Stat.Czxid)
	}
	require.NotContains(m.t, epochs, int64(0))
	return epochs
}

// replaceServers stops all ZooKeeper servers, starts their replacements, and compares the trees. In
// an ensemble, the member with the highest id stops first and misses a write. That member would win
// an election if all were equally up to date.
func (m *zooKeeperSwap) replaceServers(signal syscall.Signal, start func()) {
	if n := len(m.servers); n > 1 {
		m.servers[n-1].stop(signal)
	}
	marker := &proto.CreateRequest{Op: proto.OpCreate, Path: "/last-write-", Flags: 2, ACL: acls[0], TTL: -1}
	require.Eventually(m.t, func() bool { // Retry, because a leader election may close the connection.
		c := m.servers[0].dial()
		defer c.Close()
		_, err := c.Call(proto.OpCreate, marker)
		return err == nil
	}, patience, poll)
	before := m.servers[0].tree()
	for _, s := range m.servers {
		s.stop(signal)
	}
	m.load.Progress(m.t, 100, "without ZooKeeper")
	start()
	for _, s := range m.servers {
		requireUnchanged(m.t, before, s.tree())
	}
	m.newTopic()
	m.load.Progress(m.t, 300, "with the new ZooKeeper")
}

func (m *zooKeeperSwap) importAndStart() {
	for _, s := range m.servers {
		cmd := s.barnabas()
		if len(m.servers) == 1 {
			s.convert("import")
		} else {
			cmd.Env = append(cmd.Env, "BARNABAS_ZOOKEEPER_IMPORT=auto")
		}
		s.start(cmd)
	}
}

// exportAndStart follows the manual: a majority with the newest export serves before the other members
// start. The member that has missed a write is part of that majority.
func (m *zooKeeperSwap) exportAndStart(jars string) {
	zxids := map[*server]int64{}
	for _, s := range m.servers {
		_, printed, _ := strings.Cut(s.convert("export"), "up to zxid ")
		var zxid int64
		_, err := fmt.Sscanf(printed, "0x%x,", &zxid)
		require.NoError(m.t, err, printed)
		zxids[s] = zxid
	}
	newest := slices.MaxFunc(m.servers, func(a, b *server) int { return cmp.Compare(zxids[a], zxids[b]) })
	majority := slices.Compact([]*server{newest, m.servers[len(m.servers)-1]})
	for _, s := range majority {
		s.start(s.apache(jars))
	}
	newest.status()
	for _, s := range m.servers {
		if !slices.Contains(majority, s) {
			s.start(s.apache(jars))
		}
	}
}

func (m *zooKeeperSwap) finish() {
	require.Empty(m.t, m.load.Finish(m.t, history.Promise{Idempotent: true}))
	require.Empty(m.t, m.load.Refused())
	m.t.Logf("%d records were acknowledged and read back", m.load.Acked())
	// Stop the brokers before ZooKeeper. A broker's session watchdog that finds no ZooKeeper would
	// outlive the test by the session timeout.
	for _, b := range m.brokers.Brokers {
		b.Stop(m.t)
	}
}

// requireUnchanged compares the trees of a running cluster before and after its ZooKeeper was
// replaced. A znode may differ only if it was written after the first tree was read.
func requireUnchanged(t *testing.T, before, after map[string]zktest.Znode) {
	t.Helper()
	last := before["/"].Stat.Pzxid // zxid of the znode /last-write-N that replace created
	var written []string
	for at, was := range before {
		is, exists := after[at]
		for up := at; !exists; is, exists = after[up] {
			up = path.Dir(up)
		}
		// Each member of Apache's ensemble writes the config node at its start.
		if reflect.DeepEqual(was, after[at]) || at == "/zookeeper/config" {
			continue
		}
		require.Greater(t, max(is.Stat.Mzxid, is.Stat.Pzxid), last, "%s was %+v, and is %+v", at, was, after[at])
		require.NotContains(t, at, "/last-write-")
		written = append(written, at)
	}
	for at, is := range after {
		if _, existed := before[at]; !existed {
			require.Greater(t, is.Stat.Czxid, last, at)
		}
	}
	require.Less(t, len(written), len(before)/2)
	t.Logf("%d znodes are equal, except for those written since: %v", len(before), written)
}
