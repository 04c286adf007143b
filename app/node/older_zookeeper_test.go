package node

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/config"
	"barnabas/integration/lane"
	"barnabas/internal/host/vfs"
	"barnabas/zkstate"
	"barnabas/zkstate/zkstamp"
	"barnabas/zkstate/zktest"
)

// restorable is one broker on a ZooKeeper whose data can be copied and replaced.
type restorable struct {
	t          *testing.T
	zk         zktest.Server
	zkDir      string
	dir, addr  string
	log        *logrus.Entry
	node       *Node
	allowOlder bool
}

func newRestorable(t *testing.T) *restorable {
	t.Parallel()
	log := logrus.New()
	log.SetOutput(io.Discard)
	r := &restorable{t: t, zkDir: filepath.Join(t.TempDir(), "zk"), dir: t.TempDir(), log: logrus.NewEntry(log),
		addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(lane.Port(t)))}
	r.zk = zktest.Embedded(t, "dataDir="+r.zkDir)
	t.Cleanup(func() {
		if r.node != nil {
			_ = r.stop()
		}
	})
	require.NoError(t, r.start())
	r.createTopic("orders")
	return r
}

func (r *restorable) start() error {
	v, err := config.New(map[string]string{"broker.id": "1", "listeners": "PLAINTEXT://" + r.addr, "log.dirs": r.dir,
		"zookeeper.connect": r.zk.Addr(), "zookeeper.session.timeout.ms": "60000", "auto.create.topics.enable": "false",
		"controlled.shutdown.enable": "false", "barnabas.zookeeper.allow.older": strconv.FormatBool(r.allowOlder),
		"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1", "transaction.state.log.num.partitions": "1"})
	require.NoError(r.t, err)
	r.node, err = Start(v, Options{Log: r.log})
	return err
}

func (r *restorable) stop() error {
	n := r.node
	r.node = nil
	return n.Stop()
}

func (r *restorable) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(r.addr), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(20*time.Millisecond))...)
	require.NoError(r.t, err)
	r.t.Cleanup(client.Close)
	return client
}

func (r *restorable) eventually(holds func() bool) {
	r.t.Helper()
	require.Eventually(r.t, holds, time.Minute, 20*time.Millisecond)
}

func (r *restorable) createTopic(name string) {
	admin := kadm.NewClient(r.client())
	r.eventually(func() bool {
		_, err := admin.CreateTopic(r.t.Context(), 1, 1, nil, name)
		return err == nil
	})
}

// produce writes one record with a new idempotent producer, and returns its offset.
func (r *restorable) produce() int64 {
	written, err := r.client().ProduceSync(lane.Patience(r.t), &kgo.Record{Topic: "orders"}).First()
	require.NoError(r.t, err)
	return written.Offset
}

func (r *restorable) backUp() string {
	backup := filepath.Join(r.t.TempDir(), "backup")
	r.zk.Stop()
	require.NoError(r.t, os.CopyFS(backup, os.DirFS(r.zkDir)))
	r.zk.Start()
	return backup
}

func (r *restorable) restore(backup string) {
	r.zk.Stop()
	require.NoError(r.t, os.RemoveAll(r.zkDir))
	require.NoError(r.t, os.CopyFS(r.zkDir, os.DirFS(backup)))
	r.zk.Start()
}

func (r *restorable) remove(names ...string) {
	for _, name := range names {
		require.NoError(r.t, os.RemoveAll(filepath.Join(r.dir, name)))
	}
}

func (r *restorable) run(ops ...zkstate.Op) []zkstate.Result {
	zk, err := zkstate.Connect(zkstate.Config{Servers: r.zk.Addr(), Log: r.log})
	require.NoError(r.t, err)
	defer zk.Close()
	results, err := zk.Do(lane.Patience(r.t), ops)
	require.NoError(r.t, err)
	return results
}

func (r *restorable) requireRefusal(err error) {
	r.t.Helper()
	require.ErrorIs(r.t, err, zkstamp.ErrBehind)
	require.ErrorContains(r.t, err, "barnabas recover")
}

func TestABrokerDoesNotStartOnAnEmptiedZooKeeper(t *testing.T) {
	r := newRestorable(t)
	require.EqualValues(t, 0, r.produce())
	require.NoError(t, r.stop())
	r.restore(t.TempDir())
	r.requireRefusal(r.start())
	require.ErrorIs(t, r.run(zkstate.Exists(zkstate.ClusterPath))[0].Err, zkstate.ErrNoNode, "a refused start writes nothing")

	r.remove("meta.properties", "orders-0/partition.metadata")
	require.NoError(t, r.start())
	r.createTopic("orders")
	require.EqualValues(t, 1, r.produce(), "the new producer is not taken for the old one")
}

func TestABrokerDoesNotStartOnARestoredZooKeeper(t *testing.T) {
	r := newRestorable(t)
	require.NoError(t, r.stop())
	older := r.backUp()
	require.NoError(t, r.start())
	require.EqualValues(t, 0, r.produce())
	r.createTopic("payments")
	require.NoError(t, r.stop())
	current := r.backUp()

	r.restore(older)
	r.requireRefusal(r.start())
	r.requireRefusal(r.start())
	r.restore(current)
	require.NoError(t, r.start(), "a copy that lacks nothing is accepted")
	require.NoError(t, r.stop())

	for i, consent := range []func(){func() { r.remove(zkstamp.File) }, func() { r.remove("meta.properties") }, func() { r.allowOlder = true }} {
		r.restore(older)
		r.requireRefusal(r.start())
		consent()
		require.NoError(t, r.start())
		require.EqualValues(t, i+1, r.produce(), "the new producer is not taken for the old one")
		require.NoError(t, r.stop())
	}
}

func TestABrokerStartsOnAZooKeeperThatHasMissedNothingThatMatters(t *testing.T) {
	r := newRestorable(t)
	r.produce()
	require.NoError(t, r.stop())
	older := r.backUp()
	for i := range 3 { // ZooKeeper loses a start, a block of producer ids and a shutdown each time
		require.NoError(t, r.start())
		require.EqualValues(t, i+1, r.produce(), "the new producer is not taken for the old one")
		require.NoError(t, r.stop())
		r.restore(older)
	}

	// An ACL changes while the broker is down.
	r.run(zkstate.Create(zkstate.ACLChangesPath, nil))
	require.NoError(t, r.run(zkstate.CreateSequential(zkstate.ACLChangesPath+"/acl_changes_", []byte("TOPIC:orders")))[0].Err)
	require.NoError(t, r.start())
	require.NoError(t, r.stop())
	r.restore(older)
	r.requireRefusal(r.start())
}

func TestAReplacedDiskAndADamagedStampAreNoAlarm(t *testing.T) {
	r := newRestorable(t)
	r.produce()
	require.NoError(t, r.stop())
	require.NoError(t, os.WriteFile(filepath.Join(r.dir, zkstamp.File), []byte(`{"version":1,"cluster":"c","broker":1,"count":99,"crc":1}`), 0o600))
	require.NoError(t, r.start())
	require.NoError(t, r.stop())
	r.remove("")
	require.NoError(t, r.start())
	require.NoError(t, r.run(zkstate.Delete(zkstamp.Path(1), zkstate.AnyVersion))[0].Err)
	require.NoError(t, r.stop())
	require.NoError(t, r.start(), "a running broker replaces a znode that was deleted by hand")
	block, err := zkstate.DecodeProducerIDBlock(r.run(zkstate.Get(zkstate.ProducerIDBlockPath))[0].Data)
	require.NoError(t, err)
	require.EqualValues(t, 999, block.Last)
}

// The broker's session is in the backup too, so it survives the restore.
func TestARunningBrokerStopsBeforeItReadsARestoredZooKeeper(t *testing.T) {
	r := newRestorable(t)
	r.produce()
	older := r.backUp()
	copied := filepath.Join(t.TempDir(), "zk")
	require.NoError(t, os.CopyFS(copied, os.DirFS(older)))
	reader := &restorable{t: t, log: r.log, zk: zktest.Embedded(t, "dataDir="+copied)}
	atBackup, err := zkstamp.Decode(reader.run(zkstate.Get(zkstamp.Path(1)))[0].Data)
	require.NoError(t, err)
	r.eventually(func() bool {
		s, _, _ := zkstamp.Read(vfs.OS, r.dir)
		return s.Count > atBackup.Count
	})

	r.restore(older)
	require.NoError(t, r.run(zkstate.Create(zkstate.DeleteTopicsPath+"/orders", nil))[0].Err)
	r.eventually(func() bool {
		r.run(zkstate.Set("/brokers", nil, zkstate.AnyVersion)) // a server accepts no client that has seen a later zxid
		select {
		case <-r.node.ZooKeeperBehind():
			return true
		default:
			return false
		}
	})
	r.requireRefusal(r.stop())
	require.DirExists(t, filepath.Join(r.dir, "orders-0"))
}

func TestTheIDOfATransactionalProducerThatWroteNothingIsNotAllocatedAgain(t *testing.T) {
	r := newRestorable(t)
	r.eventually(func() bool {
		_, _, err := r.client(kgo.TransactionalID("payments")).ProducerID(lane.Patience(t))
		return err == nil
	})
	require.NoError(t, r.stop())
	require.NoError(t, r.run(zkstate.Set(zkstate.ProducerIDBlockPath, nil, zkstate.AnyVersion))[0].Err)
	r.remove(zkstamp.File)
	require.NoError(t, r.start())
	r.eventually(func() bool { return len(r.run(zkstate.Get(zkstate.ProducerIDBlockPath))[0].Data) > 0 })
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(lane.Patience(t), r.client().SeedBrokers()[0])
	require.NoError(t, err)
	require.Greater(t, resp.ProducerID, int64(1e15))
}
