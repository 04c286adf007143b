package simulation

import (
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/controller"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
	"barnabas/zkstate"
)

// shortReplicaCluster has a partition on brokers 2 and 3 whose last in-sync replica, 2, has come
// back from a crash with 4 of its 10 committed records. Broker 3 has all of them, and is down.
type shortReplicaCluster struct {
	*Sim
	t           *testing.T
	trace       strings.Builder
	short, peer *node
	processID   int // the process id of the broker with the short log
}

var shortTP = topicref.TopicPartition{Topic: "short"}

func newShortCluster(t *testing.T, seed uint64) *shortReplicaCluster {
	c := &shortReplicaCluster{t: t}
	c.Sim = newSim(seed, &c.trace, "", nil, scenario{groups: &groupKinds{}, prepare: func(s *Sim) {
		s.faultsOver, s.flush, s.zk.maxLag = true, partition.FlushThinISR, 5*time.Millisecond
		s.logConfig.SegmentBytes, s.logConfig.MinInsync = 1<<20, 1
	}})
	t.Cleanup(c.close)
	c.short, c.peer = c.nodes[1], c.nodes[2]
	c.runFor(time.Second)
	topic := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{2, 3}}}}
	c.create(zkstate.TopicPath(shortTP.Topic), topic.Encode())
	c.runFor(time.Second)
	var sizes []int64
	for range 10 {
		c.produce(c.short)
		sizes = append(sizes, c.log(c.short).Size())
	}
	c.runFor(time.Second)
	c.peer.crash(processCrash)
	c.runFor(20 * time.Second) // the ISR shrinks, and the checkpoints are written
	segment := path.Join(c.log(c.short).Dir(), "00000000000000000000.log")
	c.short.crash(processCrash)
	f, err := c.short.disk.OpenFile(segment, os.O_RDWR, 0)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(sizes[3]))
	require.NoError(t, f.Close())
	c.short.incompleteLogs[c.incarnation(shortTP)] = lostFiles
	c.runFor(5 * time.Second)
	c.short.start()
	c.processID = c.short.processID
	c.runFor(5 * time.Second)
	c.requireState(-1, 2)
	epoch := c.state().LeaderEpoch
	c.runFor(20 * time.Second)
	require.Equal(t, epoch, c.state().LeaderEpoch, "it is not elected again and again")
	return c
}

func (c *shortReplicaCluster) runFor(d time.Duration) {
	c.t.Helper()
	require.NoError(c.t, c.w.runUntil(c.w.now+d, c.checkStep))
}

func (c *shortReplicaCluster) create(path string, data []byte) {
	_, err := c.zk.commit(adminSessionID, []zkstate.Op{zkstate.Create(path, data)})
	require.NoError(c.t, err)
}

func (c *shortReplicaCluster) log(n *node) *commitlog.Log {
	return n.broker.logs.Get(shortTP)
}

func (c *shortReplicaCluster) state() zkstate.PartitionState {
	return c.facts.states[c.statePath(shortTP.Topic, shortTP.Partition)]
}

func (c *shortReplicaCluster) requireState(leader int32, isr ...int32) {
	c.t.Helper()
	require.Equal(c.t, leader, c.state().Leader, "leader")
	require.Equal(c.t, isr, slices.Sorted(slices.Values(c.state().ISR)), "ISR")
	require.Equal(c.t, c.processID, c.short.processID, "no restart")
}

func (c *shortReplicaCluster) produce(n *node) { c.produceWithAcks(n, 1) }

func (c *shortReplicaCluster) produceWithAcks(n *node, acks int16) {
	c.produceThen(n, acks, func(err error) { require.NoError(c.t, err) })
}

func (c *shortReplicaCluster) produceThen(n *node, acks int16, done func(error)) {
	c.history(c.incarnation(shortTP)).sent["v"] = true
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(c.wallClock().UnixMilli(), nil, []byte("v"))
	records, err := b.Build()
	require.NoError(c.t, err)
	n.broker.replicas.Produce(&partition.ProduceRequest{Acks: acks, Timeout: noTimeout, Version: 9,
		Partitions: []partition.ProducePartition{{Topic: shortTP.Topic, Records: records}}},
		func(rs []partition.ProduceResult) { done(rs[0].Err) })
	n.broker.afterStep()
}

// allowUnclean sets unclean.leader.election.enable.
func (c *shortReplicaCluster) allowUnclean(on bool) {
	c.unclean = on
	config := *c.log(c.short).Config()
	config.UncleanElection = on
	c.log(c.short).SetConfig(config)
	if on {
		c.activeController().step(controller.UncleanElectionEnabled{Topic: shortTP.Topic})
	}
}

// withShortClusters runs a test on a shortReplicaCluster for several seeds, which cover
// inter-broker protocol versions with and without AlterPartition.
func withShortClusters(t *testing.T, test func(*testing.T, *shortReplicaCluster)) {
	withAlterPartition := map[bool]bool{}
	for seed := uint64(1); seed <= 8; seed++ {
		c := newShortCluster(t, seed)
		withAlterPartition[c.alterPartition] = true
		test(t, c)
	}
	require.Len(t, withAlterPartition, 2)
}

func TestTheTopicOfAShortLastReplicaIsDeletedWithoutARestart(t *testing.T) {
	withShortClusters(t, func(t *testing.T, c *shortReplicaCluster) {
		c.create(zkstate.DeleteTopicPath(shortTP.Topic), nil)
		c.runFor(time.Second)
		c.peer.start()
		c.runFor(5 * time.Second)
		require.Empty(t, c.topicNames())
		require.Nil(t, c.log(c.short))
		require.Zero(t, c.short.broker.replicas.Counts().Offline)
		require.Equal(t, c.processID, c.short.processID)
	})
}

func TestAShortLastReplicaFollowsOnceTheOtherIsBack(t *testing.T) {
	withShortClusters(t, func(t *testing.T, c *shortReplicaCluster) {
		require.Contains(t, c.trace.String(), "waiting for brokers 3 to compare logs")
		c.peer.start()
		c.runFor(20 * time.Second)
		c.requireState(2, 2, 3) // the preferred replica leads again
		require.EqualValues(t, 10, c.log(c.short).HighWatermark(), "the other replica had every record")
		require.NotContains(t, c.trace.String(), "Data loss in partition")
	})
}

func TestAShortLastReplicaLeadsAfterAnUncleanElection(t *testing.T) {
	withShortClusters(t, func(t *testing.T, c *shortReplicaCluster) {
		c.uncleanRequested = true
		req := kmsg.NewPtrElectLeadersRequest()
		req.Version, req.ElectionType = 2, 1
		c.activeController().handleRequest(req, func(kmsg.Response) {})
		c.runFor(5 * time.Second)
		c.requireState(2, 2)
		require.Contains(t, c.trace.String(), "Data loss in partition short-0: offsets 4 to 9 were committed")
	})
}

func TestAShortLastReplicaLeadsOnceItsTopicAllowsUncleanElections(t *testing.T) {
	withShortClusters(t, func(t *testing.T, c *shortReplicaCluster) {
		c.allowUnclean(true)
		c.runFor(5 * time.Second)
		c.requireState(2, 2)
		require.Contains(t, c.trace.String(), "Data loss: committed offsets 4 to 9 were lost")
		c.produce(c.short)
		require.EqualValues(t, 5, c.log(c.short).EndOffset())

		// The records lost in the unclean election stay an accepted loss, even if unclean elections
		// are turned off and the replica is then elected again.
		c.allowUnclean(false)
		epoch := c.state().LeaderEpoch
		require.Equal(t, permitted, c.endSession(c.short))
		c.runFor(10 * time.Second)
		c.requireState(2, 2)
		require.Greater(t, c.state().LeaderEpoch, epoch)

		c.peer.start()
		c.runFor(10 * time.Second)
		c.requireState(2, 2, 3)
		require.EqualValues(t, 5, c.log(c.peer).EndOffset())
	})
}
