package chaos

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// Brokers are killed and restart before the controller notices. A kill may hit a broker during its
// startup, or while controller requests for its previous process are in flight, or both. The
// controller is either a broker that is killed too, or Apache Kafka's, which may see only a new
// broker epoch. No acknowledged record is lost, every partition has a leader that its followers
// follow, and every ISR becomes full again without an operator.
//
// $BARNABAS_CHAOS_BOUNCES sets the number of bounces and enables all controller versions.
// $BARNABAS_CHAOS_SEED sets the seed.
func TestRapidBouncesLoseNoRecords(t *testing.T) {
	seed := uint64(envInt("BARNABAS_CHAOS_SEED", int(time.Now().UnixNano()&0xffff)))
	t.Logf("BARNABAS_CHAOS_SEED=%d", seed)
	for _, first := range []struct {
		name, ibp string
		program   cluster.Program
		// manualOnly cases need $BARNABAS_CHAOS_BOUNCES. A Kafka 2.8 leader that gets a new epoch
		// while its AlterPartition is in flight drops its next ISR change unsent when the old
		// response arrives (KAFKA-12686). It then stays alone in the ISR until the next epoch.
		// Below protocol version 2.7 it writes the ISR to ZooKeeper itself and is not affected.
		manualOnly bool
		sampled    bool
	}{
		{"Barnabas", "3.9", cluster.Barnabas, false, true},
		{"2.8.2 at 2.6", "2.6", cluster.Kafka("2.8.2"), false, true},
		{"2.8.2", "2.8", cluster.Kafka("2.8.2"), true, false},
		{"2.4.1", "2.4", cluster.Kafka("2.4.1"), false, false},
		{"3.9.1", "3.9", cluster.Kafka("3.9.1"), false, false},
	} {
		if os.Getenv("BARNABAS_CHAOS_BOUNCES") == "" && (first.manualOnly || !lane.Include(t, first.sampled)) {
			continue
		}
		t.Run(first.name, func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(seed, 3))
			lag := "3000"
			if first.name != "Barnabas" {
				// A Kafka 2.8 leader that shrinks an ISR while the controller changes it may never
				// change that ISR again. A long lag time avoids the shrink.
				lag = "60000"
			}
			c := cluster.StartMixed(t, zktest.Real(t).Addr(), []cluster.Program{first.program, cluster.Barnabas, cluster.Barnabas}, map[string]string{
				"zookeeper.session.timeout.ms": "30000", "min.insync.replicas": "2", "inter.broker.protocol.version": first.ibp, "replica.lag.time.max.ms": lag,
			})
			cluster.CreateTopic(t, c, loadTopic, partitions, replicas)
			load := history.Start(t, history.Config{Seeds: c.Seeds(), Topic: loadTopic, Producers: 2, PerSecond: 500, MaxValue: 120})
			load.Progress(t, recordsPerRound, "at first")
			bouncing := c.Brokers
			if first.name != "Barnabas" {
				bouncing = bouncing[1:]
			}
			for range envInt("BARNABAS_CHAOS_BOUNCES", 6) {
				b := bouncing[rng.IntN(len(bouncing))]
				b.Kill(t)
				b.Launch(t)
				// the next kill may hit any stage of startup
				time.Sleep(time.Duration(rng.Int64N(int64(time.Second))))
			}
			for _, b := range c.Brokers {
				b.WaitReady(t)
			}
			c.WaitWhole(t, loadTopic, partitions, replicas)
			load.Progress(t, recordsPerRound, "in the end")
			assert.Empty(t, load.Finish(t, history.Promise{Idempotent: true}))
			assert.Empty(t, load.Refused())
			var dirs []string
			for _, b := range c.Brokers {
				b.Stop(t)
				dirs = append(dirs, b.Dir)
			}
			for p := range partitions {
				assert.Empty(t, history.CompareReplicas(dirs, loadTopic+"-"+strconv.Itoa(p)))
			}
			t.Logf("%d records acknowledged", load.Acked())
		})
	}
}
