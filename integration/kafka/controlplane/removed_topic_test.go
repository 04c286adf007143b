package controlplane

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/extension"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// Broker 1 runs this tree, and broker 2 the release whose controller drops such a topic by itself.
func TestATopicWithoutZnodesInAClusterWithRelease140(t *testing.T) {
	lane.Long(t)
	c := cluster.StartMixed(t, zktest.Embedded(t).Addr(), []cluster.Program{cluster.Barnabas, release(t, "1.4.0")},
		map[string]string{"zookeeper.session.timeout.ms": "40000", "min.insync.replicas": "1"})
	m := connectMixed(t, c)
	ours, earlier := c.Brokers[0], c.Brokers[1]
	createAndRemove := func() {
		cluster.CreateTopicOn(t, c, "orders", [][]int32{{2}})
		c.WaitWhole(t, "orders", 1, 1)
		state := zkstate.PartitionStatePath("orders", 0)
		var deletes []zkstate.Op
		for _, path := range []string{state, zkstate.TopicPartitionPath("orders", 0), zkstate.TopicPartitionsPath("orders"), zkstate.TopicPath("orders")} {
			deletes = append(deletes, zkstate.Delete(path, zkstate.AnyVersion))
		}
		_, err := m.zk.Multi(lane.Patience(t), deletes)
		require.NoError(t, err)
	}
	awaitListed := func() {
		cluster.Eventually(t, timeout, func() bool {
			listed, _, _ := extension.DeletionsSubject.Call(lane.Patience(t), m.recordClient.Broker(ours.ID), extension.ControllerQuery{Deletions: true})
			return listed.WasRemoved("orders")
		})
	}
	awaitDropped := func() {
		for _, b := range c.Brokers {
			cluster.Eventually(t, timeout, func() bool {
				resp, err := kmsg.NewPtrMetadataRequest().RequestWith(lane.Patience(t), m.recordClient.Broker(b.ID))
				return err == nil && !slices.ContainsFunc(resp.Topics, func(topic kmsg.MetadataResponseTopic) bool { return *topic.Topic == "orders" })
			})
		}
	}

	createAndRemove()
	awaitListed()
	m.write("orders", 0, 1)
	m.makeController(ours)
	awaitListed()
	cluster.Eventually(t, timeout, func() error {
		_, err := m.admin.DeleteTopic(lane.Patience(t), "orders")
		return err
	})
	awaitDropped()
	assert.Len(t, m.partitionDirs(earlier.ID, "orders"), 1, "the log is kept")

	m.makeController(earlier)
	createAndRemove()
	awaitDropped()
}
