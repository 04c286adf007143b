package simulation

import (
	"os"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

// beginOutage stops ZooKeeper until all clients have given their sessions up.
func (c *shortReplicaCluster) beginOutage() {
	c.only.resets = true
	c.zk.stop()
	c.runFor(2 * sessionTimeout)
	require.Nil(c.t, c.activeController())
}

func (c *shortReplicaCluster) createShort(replicas ...int32) {
	topic := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: replicas}}}
	c.facts.noteTopicCreated(shortTP.Topic)
	c.create(zkstate.TopicPath(shortTP.Topic), topic.Encode())
	c.runFor(time.Second)
}

func (c *scriptedCluster) deleteShort() {
	c.create(zkstate.DeleteTopicPath(shortTP.Topic), nil)
	c.runFor(time.Second)
	require.NotContains(c.t, c.topicNames(), shortTP.Topic)
}

// The brokers remember the serial of a purge or an undelete, and the controller does not.
func TestH64_BrokersAcceptTheControllerAfterAnOutageThatFollowsAPurgeOrAnUndelete(t *testing.T) {
	for _, command := range []undelete.Command{{Verb: undelete.Purge}, {Verb: undelete.Undelete}} {
		c := newKeepingCluster(t)
		command.ID, command.Topic, command.TopicID = "1", "scratch", c.createReplicated("scratch").String()
		c.create(zkstate.DeleteTopicPath(command.Topic), nil)
		c.runFor(time.Second)
		c.undeletes.send(command, 0, 40)
		c.runFor(3 * time.Second)
		require.Equal(t, 1, c.Done.Purges+c.Done.Undeletes)
		before := c.activeController()

		c.beginOutage()
		c.zk.restart()
		c.runFor(time.Second)
		c.createReplicated(freshTopic)
		for _, n := range c.nodes {
			require.Contains(t, n.broker.metadata, topicref.TopicPartition{Topic: freshTopic})
		}
		require.Same(t, before, c.activeController())
	}
}

// The host of the only replica also has ZooKeeper, and its broker registers before the controller is back.
// So no controller sees the restart, and only the broker can ask for a new leader epoch.
func TestH64_TheOnlyReplicaLeadsInANewEpochAfterAPowerCutThatAlsoTakesZooKeeper(t *testing.T) {
	c := newScriptedCluster(t, "3.9", 3, "")
	c.deleteShort()
	c.createShort(c.leader.id)
	c.produce(c.leader)
	epoch, session := c.state().LeaderEpoch, c.leader.zk.session
	segment := path.Join(c.log(c.leader).Dir(), "00000000000000000000.log")

	c.beginLosingWrites(c.leader)
	c.leader.crash(crashKind(powerCuts[0]))
	f, err := c.leader.disk.OpenFile(segment, os.O_RDWR, 0)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(0))
	require.NoError(t, f.Close())
	c.beginOutage()
	c.returnControllerLast(func() {
		c.zk.expire(session)
		c.leader.start()
	})

	require.Equal(t, c.leader.id, c.state().Leader)
	require.Greater(t, c.state().LeaderEpoch, epoch)
}

// A broker without a session misses the deletion of its replica. The topic is created again, and the
// broker first hears of that from a controller that has forgotten it too.
func TestH64_AStaleReplicaMakesWayForARecreatedTopicAfterAnOutage(t *testing.T) {
	c := newScriptedCluster(t, "3.9", 3, "")
	c.produce(c.leader)
	c.cutFromZooKeeper(c.follower)
	c.runFor(2 * sessionTimeout)
	c.alterReassignment(shortTP, []int32{c.leader.id})
	c.runFor(time.Second)
	c.deleteShort()
	c.createShort(c.leader.id, c.follower.id)
	_, stale := c.follower.broker.status(shortTP)
	require.True(t, stale)

	c.beginOutage()
	c.returnControllerLast(func() { c.follower.cutFromZK = false })

	require.Empty(t, c.follower.broker.topicIDMismatches)
	require.ElementsMatch(t, []int32{c.leader.id, c.follower.id}, c.state().ISR)
}

// returnControllerLast ends an outage. The controller reconnects a while after first has run.
func (c *scriptedCluster) returnControllerLast(first func()) {
	c.controller.cutFromZK = true
	c.zk.restart()
	first()
	c.runFor(sessionTimeout / 2)
	c.controller.cutFromZK = false
	c.runFor(3 * time.Second)
	require.Same(c.t, c.controller, c.activeController())
}

func TestH64_TheControllerReturnsAfterAnOutageWithoutDeleteOnTheRoot(t *testing.T) {
	c := newScriptedCluster(t, "3.9", 3, "")
	c.zk.rootDeniesDelete = true
	for range 2 {
		epoch := c.controller.status.Epoch
		c.beginOutage()
		c.zk.restart()
		c.runFor(time.Second)
		require.Same(t, c.controller, c.activeController())
		require.Equal(t, epoch+1, c.controller.status.Epoch)
	}
}

func TestH64_BrokersGetWhatTheyHaveRefusedWithoutAnotherChange(t *testing.T) {
	for _, ibp := range []string{"2.4", "3.9"} {
		c := newScriptedCluster(t, ibp, 0, "")
		for _, n := range c.nodes {
			n.deniesUntil = c.w.now + 7*time.Second
		}
		c.create(zkstate.DeleteTopicPath(shortTP.Topic), nil)
		c.writeTopic(freshTopic, 2)
		c.runFor(5 * time.Second)
		require.Len(t, c.controller.core.MetadataRefusals(), len(c.nodes))
		c.runFor(15 * time.Second)
		require.Empty(t, c.controller.core.MetadataRefusals())
		require.NotContains(t, c.topicNames(), shortTP.Topic)
		fresh, _, _ := c.topicNode(freshTopic)
		require.NoError(t, c.partitionConverged(topicref.TopicPartition{Topic: freshTopic}, fresh))
	}
}

// ACLs deny the controller now and then, ZooKeeper denies it Delete on the root, and each leader has three
// fetchers.
func TestH64_RefusedRequestsAreMadeUpFor(t *testing.T) {
	requirePasses(t, 10, "H64-refusals", func(d Tally) int { return d.Denied })
}
