package compat

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
)

// The controller is restarted too, so each version acts as the controller for brokers of the other
// version.
func TestRollingUpgradeAndRollbackUnderLoad(t *testing.T) {
	newestRelease(t, func(t *testing.T, old *release, current tree) {
		const topic, partitions = "loaded", 6
		zk := startZooKeeper(t, old.tree, 3)
		c := cluster.StartProgram(t, old.brokerCommand, zk.connectString(), 3,
			map[string]string{"min.insync.replicas": "2", "zookeeper.session.timeout.ms": "30000", "log.segment.bytes": "100000"},
			func(int) map[string]string { return nil })
		cluster.CreateTopic(t, newClient(t, c.Seeds()), topic, partitions, 3)
		c.WaitWhole(t, topic, partitions, 3)
		load := history.Start(t, history.Config{Seeds: c.Seeds(), Topic: topic, Producers: len(codecs), PerSecond: 150, MaxValue: 200, Codecs: codecs})

		rollBrokers := func(version tree) {
			for _, b := range c.Brokers {
				load.Progress(t, 300, fmt.Sprintf("before broker %d stops", b.ID))
				b.Stop(t)
				load.Progress(t, 300, fmt.Sprintf("while broker %d is down", b.ID))
				b.Become(version.brokerCommand)
				b.Start(t)
				b.WaitReady(t)
				c.WaitWhole(t, topic, partitions, 3)
			}
		}
		rollZooKeeper := func(version tree) {
			for _, s := range zk {
				s.stop(t, syscall.SIGTERM)
				s.start(t, version)
				zk.waitServing(t)
				load.Progress(t, 300, "after the restart of ZooKeeper "+s.addr)
			}
		}
		rollBrokers(current)
		rollZooKeeper(current)
		rollBrokers(old.tree)
		rollZooKeeper(old.tree)

		assert.Empty(t, load.Finish(t, history.Promise{Idempotent: true}))
		assert.Empty(t, load.Refused())
		t.Logf("%d records acknowledged", load.Acked())
		c.WaitWhole(t, topic, partitions, 3)
		var dirs []string
		for _, b := range c.Brokers {
			b.Kill(t)
			dirs = append(dirs, b.Dir)
		}
		for p := range partitions {
			assert.Empty(t, history.CompareReplicas(dirs, fmt.Sprintf("%s-%d", topic, p)))
		}
	})
}
