package metadata

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestABrokerIsLoneOnlyIfNoOtherRunsOrHasAReplica(t *testing.T) {
	c := NewCache()
	update := func(running int, leader int32, replicas ...int32) *Snapshot {
		p := partitionState(0, leader, 0)
		p.Replicas = replicas
		req := request(1, topic("a", 1, p))
		req.LiveBrokers = req.LiveBrokers[:running]
		apply(t, c, req)
		return c.Load()
	}
	assert.True(t, c.Load().IsLone(1), "no other broker is known yet")
	assert.True(t, update(1, 1, 1).IsLone(1))
	assert.False(t, update(2, 1, 1).IsLone(1), "broker 2 has joined")
	assert.False(t, update(1, 1, 1, 2).IsLone(1), "broker 2 is down")
	assert.False(t, update(1, NoLeader, 2).IsLone(1), "broker 2 is down with an only replica")
	assert.True(t, update(1, 1, 1).IsLone(1), "broker 2 was drained and removed")
}
