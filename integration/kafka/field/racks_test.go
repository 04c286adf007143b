package field

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

// KIP-392 end to end: broker.rack reaches the leader through the registration and the controller,
// and decides the preferred read replica.
func TestAConsumerIsSentToTheFollowerInItsRack(t *testing.T) {
	rackOf := func(id int) string { return fmt.Sprint("rack-", id) }
	c := cluster.StartEach(t, zktest.Embedded(t).Addr(), 2, map[string]string{
		"replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector", "log.retention.ms": "-1",
	}, func(id int) map[string]string { return map[string]string{"broker.rack": rackOf(id)} })
	const topic = "near"
	createWritableTopic(t, c.Brokers[0].Addr, topic, 1, 2)
	c.WaitWhole(t, topic, 1, 2)
	replicas := describe(dial(t, c.Brokers[0].Addr), topic).Topics[0].Partitions[0].Replicas
	leader, follower := c.Brokers[replicas[0]-1], c.Brokers[replicas[1]-1]
	atLeader, atFollower := dial(t, leader.Addr), dial(t, follower.Addr)
	mustProduce(atLeader, topic, 0, batch{records: recordsAt(1, "news")})
	from := func(broker *conn, rack string) kmsg.FetchResponseTopicPartition {
		req := fetchRequest(11, topic, 0, 0, 1<<20)
		req.Rack = rack
		return roundTrip[*kmsg.FetchResponse](broker, req).Topics[0].Partitions[0]
	}

	sent := from(atLeader, rackOf(follower.ID))
	assert.EqualValues(t, follower.ID, sent.PreferredReadReplica)
	assert.Empty(t, sent.RecordBatches)
	cluster.Eventually(t, patience, func() bool { return len(from(atFollower, rackOf(follower.ID)).RecordBatches) > 0 }, "the follower serves the record")
	for _, rack := range []string{rackOf(leader.ID), "elsewhere", ""} {
		served := from(atLeader, rack)
		assert.EqualValues(t, -1, served.PreferredReadReplica, rack)
		assert.NotEmpty(t, served.RecordBatches, rack)
	}
}
