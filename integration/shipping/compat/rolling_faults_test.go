package compat

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/zkstate"
)

// The load's topic, which is tiered, and its client id.
const (
	loadTopic      = "loaded"
	loadPartitions = 3
	loadClient     = "load"
)

// The controller is restarted last in each direction. Until then it has the other version than both
// of its peers, and the checks of the mixed cluster run.
func TestRollingUpgradeAndRollbackWithDamageFencingAndTiering(t *testing.T) {
	newestRelease(t, func(t *testing.T, old *release, current tree) {
		c := startLoadedCluster(t, old.tree)
		for _, s := range old.swaps(current) {
			if !t.Run(s.String(), func(t *testing.T) { c.newRoll(t, s).run(t) }) {
				return
			}
		}

		assert.Empty(t, c.load.Finish(t, history.Promise{Idempotent: true}))
		assert.Empty(t, c.load.Refused())
		t.Logf("%d records acknowledged", c.load.Acked())
		c.deleteTiered(t, loadTopic)
		assert.Equal(t, []string{"barnabas-cluster-id"}, c.objects(t, ""), "objects that are left over")
	})
}

// loadedCluster is three brokers with tiered storage, under acks=all load.
type loadedCluster struct {
	mixedCluster
	zk       ensemble
	session  *zkstate.Client
	registry *cluster.Registry
	store    string
	load     *history.Load
}

func startLoadedCluster(t *testing.T, version tree) *loadedCluster {
	c := &loadedCluster{zk: startZooKeeper(t, version, 1), store: t.TempDir()}
	c.mixedCluster = newMixedCluster(t, cluster.StartProgram(t, version.brokerCommand, c.zk.connectString(), 3, map[string]string{
		// Neither expires within the test, so only fencing can replace a silent broker.
		"zookeeper.session.timeout.ms": "900000", "replica.lag.time.max.ms": "900000",
		"barnabas.last.will.enable": "false", // it would outlive the test, for as long as the session

		"barnabas.scrub.enable": "false", "offsets.topic.num.partitions": "1", "auto.create.topics.enable": "false",

		"remote.log.storage.system.enable": "true", "rsm.config.storage.root": c.store, "rsm.config.compression.enabled": "true",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "1", "remote.log.manager.task.interval.ms": "200",
		"remote.log.manager.task.retry.backoff.max.ms": "500", "log.retention.check.interval.ms": "200", "log.initial.task.delay.ms": "0",
		"barnabas.deleted.topic.retention.ms": "0", // the test waits for a deleted topic's objects to go
	}, func(int) map[string]string { return nil }))
	for _, b := range c.Brokers {
		b.ExpectDamage()
	}
	c.session, c.registry = cluster.ConnectZooKeeper(t, c.ZooKeeper), cluster.OpenRegistry(t, c.ZooKeeper)

	cluster.CreateTopic(t, c.client, loadTopic, loadPartitions, 3,
		"min.insync.replicas=2", "remote.storage.enable=true", "local.retention.bytes=1", "segment.bytes=20000")
	c.WaitWhole(t, loadTopic, loadPartitions, 3)
	// Batches grow while a broker is silent, and have to fit a segment.
	c.load = history.Start(t, history.Config{Seeds: c.Seeds(), Topic: loadTopic, Producers: len(codecs), PerSecond: 100, MaxValue: 200,
		Codecs: codecs, Options: []kgo.Opt{kgo.ClientID(loadClient), kgo.ProducerBatchMaxBytes(10000)}})
	c.startStuckGroup(t)
	return c
}

// roll is one direction of the rolling restart.
type roll struct {
	*loadedCluster
	swap
	// While the cluster is mixed, controller has the version from, and peer and victim have to.
	controller, peer, victim *cluster.Broker
	suffix                   string // of this direction's topics
}

func (c *loadedCluster) newRoll(t *testing.T, s swap) *roll {
	first := -1
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		id := metadataOf(try, c.Brokers[0]).ControllerID
		first = slices.IndexFunc(c.Brokers, func(b *cluster.Broker) bool { return b.ID == int(id) })
		require.NotEqual(try, -1, first)
	}, "a controller is known")
	return &roll{c, s, c.Brokers[first], c.Brokers[(first+1)%3], c.Brokers[(first+2)%3], "-" + strings.ReplaceAll(s.from.name, " ", "-")}
}

func (r *roll) run(t *testing.T) {
	step := func(name string, check func(*testing.T)) {
		if !t.Run(name, check) {
			t.FailNow()
		}
	}
	var left leftByScrub
	step("tools of the next version", func(t *testing.T) { r.checkTools(t, r.to) })
	step("damage without a good copy", func(t *testing.T) { left = r.leaveDamage(t) })

	r.restart(t, r.peer)
	r.restart(t, r.victim)
	step("fencing", r.checkFencing)
	step("repair", r.checkRepair)
	step("tiering", r.checkTiering)

	r.restart(t, r.controller)
	r.zk[0].stop(t, syscall.SIGTERM)
	r.zk[0].start(t, r.to)
	r.zk.waitServing(t)
	step("damage is still reported", func(t *testing.T) { r.checkLeftDamage(t, left) })
	step("remote segments are read and deleted", r.checkTieredAfterwards)
}

// restart gives a broker the next version.
func (r *roll) restart(t *testing.T, b *cluster.Broker) {
	b.Stop(t)
	r.load.Progress(t, 200, fmt.Sprintf("while broker %d is down", b.ID))
	startAs(t, b, r.to)
	r.WaitWhole(t, loadTopic, loadPartitions, 3)
}

// checkFencing pauses a leader. Fencing takes the reports of both other brokers, so the controller
// has to understand the report of the other version.
func (r *roll) checkFencing(t *testing.T) {
	topic, victim := "fenced"+r.suffix, int32(r.victim.ID)
	r.createOn(t, topic, nil, r.victim, r.peer, r.controller)
	fenced := fmt.Sprintf("Fenced broker %d", victim)
	fences, epoch := timesLogged(r.controller, fenced), r.registry.Epoch(t, r.victim)
	// A broker may lead before it has published its first report, and is not probed until then.
	cluster.Eventually(t, patience, func() error {
		_, err := r.session.One(t.Context(), zkstate.Exists(fmt.Sprint("/cluster/barnabas_liveness/", victim)))
		return err
	}, "the broker has a liveness report")
	r.awaitPreferredLeader(t, topic, r.victim)

	r.victim.Pause(t)
	defer r.victim.Resume(t) // after a failure, so that the load can end
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		r.keepController(t, try)
		p := partitionAt(try, r.controller, topic)
		assert.Contains(try, idsOf(r.peer, r.controller), p.Leader)
		assert.NotContains(try, p.ISR, victim)
		assert.Greater(try, timesLogged(r.controller, fenced), fences)
	}, "the silent broker is fenced")
	r.load.Progress(t, 200, "while a broker is silent")
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		assert.Contains(try, r.to.health(t, try, r.controller).summaries("broker_silent"), fmt.Sprintf("Broker %d is fenced", victim))
	}, "health reports the fence")

	r.victim.Resume(t)
	r.WaitWhole(t, loadTopic, loadPartitions, 3)
	r.awaitPreferredLeader(t, topic, r.victim) // the election passes over a fenced broker
	assert.Equal(t, epoch, r.registry.Epoch(t, r.victim), "the broker has kept its registration")
}

// keepController forces an election if another broker has become the controller, as happens when a
// busy machine keeps the controller from responding for the failure timeout.
func (r *roll) keepController(t *testing.T, try *assert.CollectT) {
	node, err := r.session.One(t.Context(), zkstate.Get(zkstate.ControllerPath))
	require.NoError(try, err)
	elected, err := zkstate.DecodeController(node.Data)
	require.NoError(try, err)
	if int(elected.BrokerID) != r.controller.ID {
		_, err = r.session.One(t.Context(), zkstate.Delete(zkstate.ControllerPath, -1))
		require.Fail(try, "another controller", "broker %d; deleting its znode: %v", elected.BrokerID, err)
	}
}

func (r *roll) awaitPreferredLeader(t *testing.T, topic string, leader *cluster.Broker) {
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		_, err := r.admin().ElectLeaders(t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}})
		require.NoError(try, err)
		assert.EqualValues(try, leader.ID, partitionAt(try, r.controller, topic).Leader)
	}, "the preferred replica leads")
}
