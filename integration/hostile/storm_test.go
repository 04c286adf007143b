package hostile

import (
	"testing"
	"time"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

func TestABrokerSurvivesAFloodOfMalformedRequests(t *testing.T) {
	zk := zktest.Embedded(t)
	c := cluster.Start(t, zk.Addr(), 1, map[string]string{"group.coordinator.rebalance.protocols": "classic,consumer,share"})
	target := Target{Addr: c.Brokers[0].Addr, PID: c.Brokers[0].PID(), Duration: 10 * time.Second, Malformed: 100_000, Seed: 1}
	Storm(t, target)
}
