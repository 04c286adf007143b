package simulation

import "testing"

// ZooKeeper is emptied or restored from an older copy, under running and restarting brokers.
func TestNoBrokerUsesAZooKeeperThatIsOlderThanItsLogs(t *testing.T) {
	requirePasses(t, 8, "older-zookeeper", func(d Tally) int { return min(d.Restores, d.RefusedZooKeeper/3) })
	for _, plant := range []string{"stamps are not compared", "stamps are read from a lagging server", "a stamp is stored before ZooKeeper has it"} {
		requireDetected(t, 40, scenarios["older-zookeeper"], plant)
	}
}
