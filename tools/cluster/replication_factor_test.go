package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestANewTopicGetsAReplicaOnUpToThreeUndrainedBrokers(t *testing.T) {
	for _, c := range []struct{ live, drained, want int32 }{{1, 0, -1}, {2, 0, 2}, {3, 0, 3}, {5, 0, 3}, {3, 1, 2}, {4, 1, 3}, {3, 2, -1}, {3, 3, -1}} {
		var brokers []Broker
		states := map[int32]BrokerRecord{}
		for id := range c.live {
			brokers = append(brokers, Broker{ID: id})
			states[id] = BrokerRecord{Drained: id < c.drained}
		}
		assert.EqualValues(t, c.want, factorFor(brokers, states), "%+v", c)
	}
}
