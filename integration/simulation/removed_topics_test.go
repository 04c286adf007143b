package simulation

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/extension"
	"barnabas/zkstate"
)

func (c *scriptedCluster) deletions() *extension.Deletions {
	toController := extension.RequestorFunc(func(_ context.Context, req kmsg.Request) (resp kmsg.Response, _ error) {
		c.activeController().handleRequest(encodeAndDecode(req), func(r kmsg.Response) { resp = r })
		c.runFor(time.Second)
		return resp, nil
	})
	deletions, _, err := extension.DeletionsSubject.Call(c.t.Context(), toController, extension.ControllerQuery{Deletions: true})
	require.NoError(c.t, err)
	return deletions
}

func TestH37_ADeletionNamesTheLostBrokerUntilAnEmptyOneHasItsID(t *testing.T) {
	for _, ibp := range []string{"2.7", "3.9"} {
		c := newScriptedCluster(t, ibp, 0, "")
		c.follower.crash(processCrash)
		c.runFor(2 * sessionTimeout)
		c.create(zkstate.DeleteTopicPath(shortTP.Topic), nil)
		for range 2 {
			c.runFor(2 * sessionTimeout)
			require.Equal(t, []extension.PendingDeletion{{Topic: shortTP.Topic, Down: []int32{c.follower.id}}}, c.deletions().Pending)
			c.deposeController(nil)
		}
		c.follower.disk = vfstest.NewCrashFS()
		c.follower.start()
		c.runFor(2 * sessionTimeout)
		require.Empty(t, c.deletions().Pending)
		require.NotContains(t, c.topicNames(), shortTP.Topic)
	}
}

func (c *scriptedCluster) requireServed(records int64) {
	c.t.Helper()
	for _, n := range []*node{c.leader, c.follower} {
		require.Contains(c.t, n.broker.metadata, shortTP)
		_, hosted := n.broker.status(shortTP)
		require.True(c.t, hosted)
		require.Equal(c.t, records, c.log(n).HighWatermark())
	}
}

// withRemovedTopic runs a test on a topic with one record whose znodes are removed: once under the
// active controller, and once while there is none.
func withRemovedTopic(t *testing.T, ibp string, test func(c *scriptedCluster, putBack func())) {
	for _, controllerFails := range []bool{false, true} {
		c := newScriptedCluster(t, ibp, 0, "")
		c.produce(c.leader)
		c.runFor(time.Second)
		if controllerFails {
			c.controller.crash(processCrash)
		}
		putBack := c.removeZnodesOf(shortTP.Topic)
		c.runFor(3 * sessionTimeout)
		require.Equal(t, []string{shortTP.Topic}, c.deletions().Removed)
		test(c, putBack)
	}
}

func TestH37_ARemovedTopicIsServedAndCanBePutBack(t *testing.T) {
	for _, ibp := range []string{"2.4", "3.9"} {
		withRemovedTopic(t, ibp, func(c *scriptedCluster, putBack func()) {
			c.produceWithAcks(c.leader, -1)
			c.runFor(time.Second)
			c.requireServed(2)

			putBack()
			c.runFor(3 * sessionTimeout)
			require.Empty(t, c.deletions().Removed)
			c.produceWithAcks(c.leader, -1)
			c.runFor(time.Second)
			c.requireServed(3)

			c.leader.crash(processCrash)
			c.runFor(3 * sessionTimeout)
			require.Equal(t, c.follower.id, c.state().Leader, "the topic has elections again")
		})
	}
}

func TestH37_ARemovedTopicIsDeletedOnRequestAndKeepsItsLogs(t *testing.T) {
	withRemovedTopic(t, "3.9", func(c *scriptedCluster, _ func()) {
		for c.Done.RemovedTopicsDeleted == 0 { // some requests reach a broker that is not the controller
			require.Less(t, c.w.now, 10*time.Minute)
			c.deleteRemovedTopic(shortTP.Topic)
			c.runFor(time.Second)
		}
		require.Empty(t, c.deletions().Removed)
		for _, n := range []*node{c.leader, c.follower} {
			require.NotContains(t, n.broker.metadata, shortTP)
			_, hosted := n.broker.status(shortTP)
			require.False(t, hosted)
			require.EqualValues(t, 1, c.log(n).EndOffset())
		}
	})
}

// If the topic's znode comes back without its children, the controller starts the partition in leader
// epoch 0, on a replica that lacks records. The running replica must not follow it.
func TestH37_ZnodesThatArePutBackOneAtATimeTruncateNoRunningReplica(t *testing.T) {
	c := newScriptedCluster(t, "3.9", 3, "")
	behind, ahead := c.leader, c.follower
	c.produceWithAcks(behind, -1)
	c.runFor(time.Second)
	behind.crash(processCrash)
	c.runFor(3 * sessionTimeout)
	c.produceWithAcks(ahead, -1)
	c.runFor(time.Second)
	assignment := c.zk.leader.nodes[zkstate.TopicPath(shortTP.Topic)].data
	epoch := ahead.epochAt(shortTP)

	c.removeZnodesOf(shortTP.Topic)
	behind.start()
	c.runFor(3 * sessionTimeout)
	c.facts.noteTopicCreated(shortTP.Topic) // its leader epochs start again
	c.history(c.incarnation(shortTP)).sent["v"] = true
	c.create(zkstate.TopicPath(shortTP.Topic), assignment)
	c.runFor(3 * sessionTimeout)
	require.Equal(t, behind.id, c.state().Leader)
	require.Equal(t, epoch, ahead.epochAt(shortTP))
	require.EqualValues(t, 2, c.log(ahead).EndOffset())
}

// The new state znode starts at version 0. A new controller sees no change, and holds no election.
func TestH37_TheISRChangesAfterZnodesArePutBackDuringAFailover(t *testing.T) {
	c := newScriptedCluster(t, "3.9", 3, "")
	c.leaveFollowerBehind()
	c.controller.crash(processCrash)
	c.removeZnodesOf(shortTP.Topic)()
	c.runFor(3 * sessionTimeout)
	c.setCut(c.leader, c.follower, false)
	c.runFor(3 * sessionTimeout)
	require.Len(t, c.state().ISR, 2)
}

// The znodes may return between the controller's reads of the topic's znode and of the list of topics.
func TestH37_TheControllerNoticesZnodesThatArePutBackAtOnce(t *testing.T) {
	for gap := time.Duration(0); gap < 30*time.Millisecond; gap += 250 * time.Microsecond {
		c := newScriptedCluster(t, "3.9", 3, "")
		putBack := c.removeZnodesOf(shortTP.Topic)
		c.runFor(gap)
		putBack()
		c.runFor(time.Second)
		require.Positive(t, c.leader.epochAt(shortTP), "after %v", gap)
	}
}

// A broker that registers again forgets the topic in its metadata, and goes on running the replica.
func TestH37_ADeletionStopsTheReplicaOfABrokerThatHasLostItsSession(t *testing.T) {
	for _, returnsFirst := range []bool{true, false} {
		c := newScriptedCluster(t, "3.9", 3, "")
		c.removeZnodesOf(shortTP.Topic)
		c.runFor(time.Second)
		c.zk.expire(c.follower.zk.session)
		c.follower.zk.cut()
		c.follower.cutFromZK = !returnsFirst
		c.runFor(2 * sessionTimeout)
		require.True(t, c.follower.broker.replicas.Hosts(shortTP))
		for c.Done.RemovedTopicsDeleted == 0 {
			require.Less(t, c.w.now, 10*time.Minute)
			c.deleteRemovedTopic(shortTP.Topic)
			c.runFor(time.Second)
		}
		c.follower.cutFromZK = false
		c.runFor(2 * sessionTimeout)
		require.False(t, c.follower.broker.replicas.Hosts(shortTP))
		require.NotNil(t, c.log(c.follower))
	}
}
