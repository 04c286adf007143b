package simulation

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/controller"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/zkstate"
)

// scriptedCluster has one partition on two brokers, neither of which is the controller. It has no
// faults but those that a test causes.
type scriptedCluster struct {
	*shortReplicaCluster
	controller, leader, follower *node
}

func newScriptedCluster(t *testing.T, ibp string, alterPartitionVersion int16, plant string) *scriptedCluster {
	c := &scriptedCluster{shortReplicaCluster: &shortReplicaCluster{t: t}}
	c.Sim = newSim(1, &c.trace, plant, nil, scenario{groups: &groupKinds{}, prepare: func(s *Sim) {
		s.ibp, _ = controller.ParseIBP(ibp)
		s.alterPartition, s.alterPartitionVersion = s.ibp.AtLeast(2, 7, 2), alterPartitionVersion
		s.faultsOver, s.flush, s.zk.maxLag = true, partition.FlushThinISR, 5*time.Millisecond
		s.logConfig.SegmentBytes, s.logConfig.MinInsync = 1<<20, 1
	}})
	t.Cleanup(c.close)
	c.runFor(time.Second)
	c.controller = c.activeController()
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == c.controller })
	c.leader, c.follower = others[0], others[1]
	topic := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{c.leader.id, c.follower.id}}}}
	c.create(zkstate.TopicPath(shortTP.Topic), topic.Encode())
	c.runFor(time.Second)
	return c
}

func (c *scriptedCluster) setCut(a, b *node, cut bool) {
	c.cut[[2]int32{min(a.id, b.id), max(a.id, b.id)}] = cut
}

// leaveFollowerBehind cuts the follower off from the leader until it has left the ISR.
func (c *scriptedCluster) leaveFollowerBehind() {
	c.setCut(c.leader, c.follower, true)
	c.produce(c.leader)
	c.runFor(2 * time.Second)
	require.Equal(c.t, []int32{c.leader.id}, c.state().ISR)
}

// requireJoinOnlyWithPlant requires that the follower stays outside the ISR. With a planted bug it
// must join without committed records.
func (c *scriptedCluster) requireJoinOnlyWithPlant() {
	c.recordCommitted(c.incarnation(shortTP), c.state().LeaderEpoch, c.log(c.leader).HighWatermark()-1, "v", "below the high watermark")
	err := c.w.runUntil(c.w.now+time.Second, c.checkStep)
	if c.bugInjector.name == "" {
		require.NoError(c.t, err)
		require.Equal(c.t, []int32{c.leader.id}, c.state().ISR)
	} else {
		require.ErrorContains(c.t, err, "joins the ISR")
	}
}

// The request that adds a follower to the ISR is delayed, and its retry is rejected because the
// follower is shutting down. The next controller does not know that, and gets the delayed request.
func TestH59_AnAlterPartitionAfterItsRejectedRetryAddsNoFollower(t *testing.T) {
	for _, version := range []int16{1, 2, 3} {
		for _, plant := range []string{"", "a rejection counts for earlier attempts too"} {
			c := newScriptedCluster(t, "3.9", version, plant)
			c.leaveFollowerBehind()
			c.setCut(c.leader, c.controller, true)
			c.setCut(c.leader, c.follower, false)
			var delayed *kmsg.AlterPartitionRequest
			for changes := c.leader.broker.isr; delayed == nil; c.runFor(10 * time.Millisecond) {
				require.Less(t, c.w.now, time.Minute)
				if item, timedOut := changes.waiting[shortTP]; timedOut {
					delayed = changes.request([]isrItem{item})
				}
			}
			shutdown := kmsg.NewPtrControlledShutdownRequest()
			shutdown.Version, shutdown.BrokerID, shutdown.BrokerEpoch = 3, c.follower.id, c.follower.broker.epoch
			c.controller.handleRequest(shutdown, func(kmsg.Response) {})
			c.runFor(100 * time.Millisecond)
			c.setCut(c.leader, c.controller, false)
			c.produce(c.leader)
			c.runFor(2 * time.Second)
			require.EqualValues(t, 2, c.log(c.leader).HighWatermark(), "the leader does not wait for the follower")
			require.Equal(t, plant == "", strings.Contains(c.trace.String(), "Withdrawing the rejected change"))

			c.deposeController(nil)
			c.runFor(time.Second)
			c.activeController().handleRequest(encodeAndDecode(delayed), func(kmsg.Response) {})
			c.requireJoinOnlyWithPlant()
		}
	}
}

// A follower's Fetch at the log end arrives after the follower has restarted on an empty disk.
func TestH59_AFetchFromBeforeARestartAddsNoFollower(t *testing.T) {
	for ibp, alterPartitionVersion := range map[string]int16{"2.4": 0, "2.7": 0, "2.8": 2, "3.4": 3} {
		for _, plant := range []string{"", "a restarted follower keeps its leader epoch"} {
			c := newScriptedCluster(t, ibp, alterPartitionVersion, plant)
			c.leaveFollowerBehind()
			at := kmsg.NewFetchRequestTopicPartition()
			at.FetchOffset, at.CurrentLeaderEpoch, at.PartitionMaxBytes = c.log(c.leader).EndOffset(), c.state().LeaderEpoch, 1<<10
			delayed := kmsg.NewPtrFetchRequest()
			delayed.Version, delayed.ReplicaID = 11, c.follower.id
			delayed.Topics = []kmsg.FetchRequestTopic{{Topic: shortTP.Topic, Partitions: []kmsg.FetchRequestTopicPartition{at}}}

			c.follower.crash(processCrash)
			c.follower.disk = vfstest.NewCrashFS()
			c.follower.start()
			c.runFor(2 * sessionTimeout)
			c.leader.broker.serve(delayed, 0, func() {}, func(kmsg.Response) {})
			c.requireJoinOnlyWithPlant()
		}
	}
}
