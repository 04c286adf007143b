package day

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/embedded/client"
	"barnabas/zkstate/zktest"
)

// chores are what people do to a cluster. Each begins on a healthy one, and returns once it has
// started all servers again. None does more than it would have to on Kafka.
var chores = map[string]func(*day){
	"new-image":         newImage,
	"rolling-restart":   rollingRestart,
	"full-restart":      func(d *day) { d.down(); d.up() },
	"reboot":            reboot,
	"restart-zookeeper": func(d *day) { stop(d.zooKeeper); d.startZooKeeper() },
	"kill-broker":       func(d *day) { b := d.anyBroker(); kill(b); start(b) },
	"kill-controller":   killController,
	"kill-all":          func(d *day) { kill(d.servers()...); start(d.servers()...) },
	"one-returns-late":  oneReturnsLate,
	"thread-dump":       func(d *day) { d.anyBroker().signal(syscall.SIGQUIT) },
	"add-broker":        addBroker,
	"drain-broker":      drainBroker,
	"replace-broker":    replaceBroker,
	"topics":            createAndDeleteTopics,
	"cold-snapshots":    restoreColdSnapshots,
	"live-snapshots":    restoreLiveSnapshots,
	"move-zookeeper":    moveZooKeeper,
	"two-restarts":      restartBrokerAndZooKeeper,
	"hosts-in-turn":     shutDownHostsInTurn,
}

// unplanned are the chores that kill brokers. Kafka's rules then allow any loss of records that
// only a leader has acknowledged.
var unplanned = []string{"kill-broker", "kill-controller", "kill-all", "one-returns-late", "live-snapshots"}

// schedule returns every chore once. The new image is first, so that all others run on it.
func schedule(seed uint64) []string {
	names := slices.Sorted(maps.Keys(chores))
	swap := func(i, j int) { names[i], names[j] = names[j], names[i] }
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(names), swap)
	swap(0, slices.Index(names, "new-image"))
	if add, drain := slices.Index(names, "add-broker"), slices.Index(names, "drain-broker"); drain < add {
		swap(add, drain)
	}
	return names
}

func newImage(d *day) {
	if d.copied && d.copies.westIsOld {
		d.copies.upgradeBothSites(d)
		return
	}
	d.upgrade()
}

func (d *day) upgrade() {
	d.down()
	d.upOnNextImage()
}

func (d *day) upOnNextImage() {
	for _, b := range d.brokers {
		b.image = d.nextImage
	}
	if d.sharesNext {
		d.enableShareGroups()
	}
	d.up()
}

func rollingRestart(d *day) {
	for _, i := range d.random.Perm(len(d.brokers)) {
		stop(d.brokers[i])
		start(d.brokers[i])
		d.awaitFullISRs()
	}
}

// reboot stops and starts all servers at once, since the Docker daemon ignores depends_on.
func reboot(d *day) {
	stop(d.servers()...)
	d.boot()
	start(d.servers()...)
}

// killController leaves the broker down until the others have taken over.
func killController(d *day) {
	b := d.broker(d.awaitFullISRs())
	kill(b)
	d.await("writes without the controller", d.probes.writable(threeReplicas))
	start(b)
}

func oneReturnsLate(d *day) {
	late := d.anyBroker()
	kill(d.servers()...)
	start(slices.DeleteFunc(d.servers(), func(c *container) bool { return c == late })...)
	d.await("writes without "+late.name, d.probes.writable(threeReplicas))
	// The late broker may be the only ISR member of a partition with two replicas, so waiting for
	// it is no fault. It stays away for long enough that the comparison with Kafka shows a wait.
	_ = poll(2*allowance, d.probes.writable(twoReplicas))
	start(late)
}

func addBroker(d *day) {
	b, plan := d.newBroker(), filepath.Join(d.t.TempDir(), "plan.json")
	start(b)
	d.awaitFullISRs()
	d.must(d.barnabas("plan", "fill", brokerID(b), "--save", plan))
	d.must(d.barnabas("reassign", "run", plan, "--yes"))
	d.await("replicas on "+b.name, func() error {
		if replicas, _ := filepath.Glob(filepath.Join(b.volume, "logs", "*", "*.log")); len(replicas) == 0 {
			return errors.New("it has none")
		}
		return nil
	})
}

// drainBroker removes the added broker or the other one in its rack.
func drainBroker(d *day) {
	i := len(d.brokers) - 1
	if rack := d.brokers[i].env["KAFKA_BROKER_RACK"]; d.random.IntN(2) == 0 {
		i = slices.IndexFunc(d.brokers, func(b *container) bool { return b.env["KAFKA_BROKER_RACK"] == rack })
	}
	d.must(d.barnabas("broker", "drain", brokerID(d.brokers[i]), "--wait", "--yes"))
	stop(d.brokers[i])
	d.brokers = slices.Delete(d.brokers, i, i+1)
}

// replaceBroker starts a broker with the same id on an empty volume.
func replaceBroker(d *day) {
	b := d.anyBroker()
	stop(b)
	b.volume = d.newVolume()
	start(b)
}

func createAndDeleteTopics(d *day) {
	d.must(d.command(python(d.t), "testdata/topics.py", d.bootstrap(), fmt.Sprint("report-", d.random.Uint32())))
}

// restoreColdSnapshots moves the stopped cluster to another machine.
func restoreColdSnapshots(d *day) {
	d.down()
	for _, c := range d.servers() {
		c.volume = d.snapshot(c.volume)
	}
	d.boot()
	d.up()
}

// restoreLiveSnapshots starts another machine on snapshots of running servers, of which ZooKeeper's
// is 5 s older. The clients pause for the brokers' snapshots. Otherwise the replicas could differ
// as after a power cut, and a critical finding would be right.
func restoreLiveSnapshots(d *day) {
	before := d.znodes()
	d.zooKeeper.signal(syscall.SIGSTOP)
	older := d.snapshot(d.zooKeeper.volume)
	d.zooKeeper.signal(syscall.SIGCONT)
	d.whileClientsPause(func() {
		time.Sleep(5 * time.Second)
		kill(d.brokers...)
	})
	after := d.znodes()
	kill(d.zooKeeper)
	for path, node := range after {
		// A ZooKeeper that has missed an election is a disaster, and has its own tests.
		if !strings.Contains(path, "barnabas") && !slices.Equal(node.Data, before[path].Data) {
			d.t.Logf("%s has changed since ZooKeeper's snapshot, which is taken again", path)
			older = d.snapshot(d.zooKeeper.volume)
			break
		}
	}
	d.zooKeeper.volume = older
	for _, b := range d.brokers {
		b.volume = d.snapshot(b.volume)
	}
	d.boot()
	d.up()
}

// moveZooKeeper copies the znodes to a chroot on a new server, which resets versions and zxids.
func moveZooKeeper(d *day) {
	stop(d.brokers...)
	nodes := d.znodes()
	stop(d.zooKeeper)
	d.zooKeeper = d.newZooKeeper("new-" + d.zooKeeper.name)
	d.startZooKeeper()
	zk := cluster.ConnectZooKeeper(d.t, d.zooKeeperAddress())
	defer zk.Close()
	for _, path := range slices.Sorted(maps.Keys(nodes)) {
		_, err := zk.One(lane.Patience(d.t), zkstate.Create(filepath.Join("/kafka", path), nodes[path].Data))
		require.NoError(d.t, err, path)
	}
	for _, b := range d.brokers {
		_, chroot, _ := strings.Cut(b.env["KAFKA_ZOOKEEPER_CONNECT"], "/")
		b.env["KAFKA_ZOOKEEPER_CONNECT"] = d.zooKeeperAddress() + filepath.Join("/kafka", chroot)
	}
	start(d.brokers...)
}

// znodes reads the persistent znodes, without ZooKeeper's own.
func (d *day) znodes() map[string]zktest.Znode {
	conn, err := client.Dial(d.zooKeeperAddress(), time.Minute, client.Session{}, func(client.Event) {})
	require.NoError(d.t, err)
	defer conn.Close()
	nodes := zktest.Tree(d.t, conn)
	maps.DeleteFunc(nodes, func(path string, n zktest.Znode) bool {
		return n.Stat.EphemeralOwner != 0 || strings.HasPrefix(path, "/zookeeper")
	})
	return nodes
}
