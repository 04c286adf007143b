package api

import (
	"net"
	"testing"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// TestALiveBrokerPlaysGroupsAsKafkaDoes has the plays performed by a whole broker
// of this project, over the network and its own offsets topic, with Apache's
// ZooKeeper behind it.
func TestALiveBrokerPlaysGroupsAsKafkaDoes(t *testing.T) {
	lane.Long(t)
	program := cluster.Binary(t)
	addr := oneBroker(t, func(dir, properties string) { start(t, dir, program, "broker", properties) })
	for _, name := range groupPlayNames() {
		t.Run(name, func(t *testing.T) {
			p := newGroupPlay(t, &network{t: t, addr: addr, conns: map[string]net.Conn{}}, parked)
			groupPlays[name](p)
			comparePlay(t, name, p)
		})
	}
}
