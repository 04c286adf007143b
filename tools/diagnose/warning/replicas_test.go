package warning

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// worldWith has the brokers 1 to 4 without racks, and the partition orders-0.
func worldWith(replicas, isr []int32) *cluster.World {
	w := &cluster.World{Alive: []cluster.Broker{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}, ISR: plan.Assignment{orders0: isr}}
	w.Partitions = []plan.Placed{{Partition: orders0, Replicas: replicas}}
	w.SetBrokers()
	return w
}

func TestTheTimeDuringAReassignmentIsWarnedOf(t *testing.T) {
	const lost = 9
	for _, c := range []struct {
		name              string
		replicas, isr, to []int32
		minISR            int
		rules             string
	}{
		{name: "a higher factor raises the required ISR", replicas: []int32{1}, isr: []int32{1}, to: []int32{1, 2, 3}, minISR: 2, rules: "writes_pause"},
		{name: "so does moving the only replica", replicas: []int32{1}, isr: []int32{1}, to: []int32{2}, minISR: 2, rules: "writes_pause"},
		{name: "one replica is enough", replicas: []int32{1}, isr: []int32{1}, to: []int32{2}, minISR: 1},
		{name: "min.insync.replicas is unknown", replicas: []int32{1}, isr: []int32{1}, to: []int32{2}, rules: "writes_may_pause"},
		{name: "the ISR is large enough", replicas: []int32{1, 2}, isr: []int32{1, 2}, to: []int32{1, 3}, minISR: 2},
		{name: "writes are refused already", replicas: []int32{1, lost}, isr: []int32{1}, to: []int32{1, 3}, minISR: 2},
		{name: "a target replica is down", replicas: []int32{1, 2, lost}, isr: []int32{1, 2}, to: []int32{1, 3, lost}, minISR: 2, rules: "waits_for_broker"},
		{name: "a new order waits for nothing", replicas: []int32{1, 2, lost}, isr: []int32{1, 2}, to: []int32{2, 1, lost}, minISR: 2},
		{name: "the only replica is down", replicas: []int32{lost}, isr: []int32{lost}, to: []int32{1}, minISR: 1, rules: "no_replica_to_copy"},
	} {
		list := Replicas(worldWith(c.replicas, c.isr), plan.Assignment{orders0: c.to}, []cluster.Topic{{Name: "orders", MinISR: c.minISR}})
		assert.Equal(t, c.rules, asked(list), c.name)
	}
}

func TestReplacingAReassignmentCanDeleteAnInSyncReplica(t *testing.T) {
	w := worldWith([]int32{1, 3}, []int32{1, 3})
	w.Moving = cluster.Moves{orders0: {Replicas: []int32{1, 3, 2}, Adding: []int32{3}, Removing: []int32{2}}}
	list := Replicas(w, plan.Assignment{orders0: {1, 4}}, []cluster.Topic{{Name: "orders", MinISR: 2}})
	assert.Equal(t, "writes_pause in_sync_replica_deleted", asked(list))
}

func TestAReplicaOnADrainedBrokerIsWarnedOf(t *testing.T) {
	w := worldWith([]int32{1, 2}, []int32{1, 2})
	w.Records = map[int32]cluster.BrokerRecord{2: {Drained: true}, 3: {Drained: true}}
	assert.Contains(t, Replicas(w, plan.Assignment{orders0: {3, 2}}, nil).Texts()[0], "added to broker 3, in spite of the drain: orders-0")
	assert.Empty(t, Replicas(w, plan.Assignment{orders0: {4, 2}}, nil))
}

func TestACancellationIsWarnedOfIfTheNewReplicaIsNeeded(t *testing.T) {
	moves := cluster.Moves{orders0: {Replicas: []int32{4, 2, 3, 1}, Adding: []int32{4}, Removing: []int32{1}}}
	for _, c := range []struct {
		isr   []int32
		rules string
	}{
		{[]int32{1, 4}, "cancel_stops_writes in_sync_replica_deleted"},
		{[]int32{1, 2, 4}, "in_sync_replica_deleted"},
		{[]int32{1, 2, 3, 4}, ""},
		{[]int32{1}, ""},
	} {
		topics := []cluster.Topic{{Name: "orders", MinISR: 2, Partitions: []cluster.Partition{{ISR: c.isr}}}}
		assert.Equal(t, c.rules, asked(Cancel(moves, topics)), "ISR %v", c.isr)
	}
}
