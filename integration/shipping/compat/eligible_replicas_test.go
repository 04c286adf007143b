package compat

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/internal/protocol/elr"
)

// limitV1 is a partition's state with a commit limit, which every later release must read.
const (
	stateWithoutLimit = `{"controller_epoch":5,"leader":1,"version":1,"leader_epoch":4,"isr":[1]}`
	limitV1           = `{"controller_epoch":5,"leader":1,"version":1,"leader_epoch":4,"isr":[1],"barnabas_commit_limit":{"offset":10,"last_epoch":2,"log_start":3,"elr":[2],"leader_broker_epoch":77,"for_controller_epoch":5}}`
)

func TestVersion1OfTheCommitLimitIsWrittenAndRead(t *testing.T) {
	limit := &elr.Limit{Offset: 10, LastEpoch: 2, LogStart: 3, Replicas: []int32{2}, BrokerEpoch: 77, Controller: 5}
	assert.Equal(t, limitV1, string(limit.AddToState([]byte(stateWithoutLimit))))
	assert.Equal(t, limit, elr.InState([]byte(limitV1)))
}

// The last ISR member stores a commit limit, and stays down. The other replica returns with the next
// version, and only that limit lets it lead.
func TestAnEligibleReplicaLeadsAfterASwap(t *testing.T) {
	stopsSince(t, "1.2.0", func(t *testing.T, old *release, current tree, signal syscall.Signal) {
		c := startSmallClusterWith(t, old.tree, 2, map[string]string{
			// The last ISR member has no replica to hand over to.
			"controlled.shutdown.max.retries": "1", "controlled.shutdown.retry.backoff.ms": "0",
		})
		zk := cluster.ConnectZooKeeper(t, c.ZooKeeper)
		last, eligible := c.Brokers[0], c.Brokers[1]
		for i, s := range old.swaps(current) {
			topic := fmt.Sprint("orders", i)
			c.createOn(t, topic, []string{"min.insync.replicas=2"}, last, eligible)
			newMixedCluster(t, c.Cluster).produce(t, topic, 0, 10)
			eligible.Stop(t)
			cluster.Eventually(t, patience, func(try *assert.CollectT) {
				// A controller trusts only its direct predecessor's limit, so a new one has to renew it.
				require.Contains(try, znode(t, zk, "/controller"), `"brokerid":1,`)
				epoch := znode(t, zk, "/controller_epoch")
				state := znode(t, zk, "/brokers/topics/"+topic+"/partitions/0/state")
				require.Contains(try, state, `"for_controller_epoch":`+epoch+"}")
				require.Contains(try, state, `"isr":[1],"barnabas_commit_limit":{"offset":10,`)
				assert.Subset(try, jsonShape(state), jsonShape(limitV1))
			}, "%s stores the limit", s.from.name)
			stopWith(t, last, signal)

			startAs(t, eligible, s.to)
			cluster.Eventually(t, patience, func(try *assert.CollectT) {
				assert.EqualValues(try, eligible.ID, partitionAt(try, eligible, topic).Leader)
			}, "%s elects the eligible replica", s.to.name)
			startAs(t, last, s.to)
			c.WaitWhole(t, topic, 1, 2)
			c.verifyRecords(t, topic, 10)
			cluster.Eventually(t, patience, func(try *assert.CollectT) {
				health := s.to.health(t, try, eligible)
				assert.True(try, health.Healthy, health.Findings)
			})
		}
	})
}
