package chaos

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// slowSession is a session timeout so long that these tests never wait for it. If a killed broker's
// session is not closed early, the test far exceeds its time limit.
const (
	slowSession   = time.Minute
	slowSessionMs = "60000"
)

// killAndRestart restarts a broker with SIGKILL and returns the time until it has registered again.
func killAndRestart(t *testing.T, r *cluster.Registry, b *cluster.Broker) time.Duration {
	t.Helper()
	before := r.Epoch(t, b)
	require.NotZero(t, before)
	killed := time.Now()
	b.Kill(t)
	b.Launch(t)
	for {
		if now := r.Epoch(t, b); now > before {
			return time.Since(killed)
		}
		require.Less(t, time.Since(killed), 2*slowSession, "broker %d:\n%s", b.ID, b.LogTail(4000))
		time.Sleep(10 * time.Millisecond) // poll interval
	}
}

// A killed broker registers again long before its session timeout, whether the controller is that
// broker, another one, or Apache Kafka, which may see only that the registration changed. No
// acknowledged record is lost.
func TestAKilledBrokerIsBackAtOnce(t *testing.T) {
	for _, setup := range []struct {
		name     string
		kafka    string // the Kafka version of broker 1, the controller; "" means Barnabas
		ibp      string
		restarts []int
	}{
		{"Barnabas", "", "3.9", []int{1, 2, 3, 1}},
		{"3.9.1", "3.9.1", "3.9", []int{2, 3}},
		{"2.8.2", "2.8.2", "2.8", []int{2, 3}},
	} {
		t.Run(setup.name, func(t *testing.T) {
			programs := []cluster.Program{cluster.Barnabas, cluster.Barnabas, cluster.Barnabas}
			if setup.kafka != "" {
				lane.KafkaJars(t, setup.kafka)
				programs[0] = cluster.Kafka(setup.kafka)
			}
			zk := zktest.Embedded(t)
			c := cluster.StartMixed(t, zk.Addr(), programs, map[string]string{
				// Disable the session watchdog, as if it had died with the broker.
				"barnabas.last.will.enable":    "false",
				"zookeeper.session.timeout.ms": slowSessionMs, "min.insync.replicas": "2", "inter.broker.protocol.version": setup.ibp,
			})
			cluster.CreateTopic(t, c, loadTopic, partitions, 3)
			registrations := cluster.OpenRegistry(t, zk.Addr())
			load := history.Start(t, history.Config{Seeds: c.Seeds(), Topic: loadTopic, Producers: 2, PerSecond: 2000, MaxValue: 200})
			for _, id := range setup.restarts {
				load.Progress(t, 500, "before a kill")
				took := killAndRestart(t, registrations, c.Brokers[id-1])
				t.Logf("broker %d was registered again after %v", id, took)
				assert.Less(t, took, slowSession/2)
				c.Brokers[id-1].WaitReady(t)
				c.WaitWhole(t, loadTopic, partitions, 3)
			}
			load.Progress(t, 500, "after the last kill")
			assert.Empty(t, load.Finish(t, history.Promise{Idempotent: true}))
			assert.Empty(t, load.Refused())
		})
	}
}

// A process started on a live broker's log directory, or on a copy of it, does not disturb that
// broker.
func TestASecondProcessOnALogDirectoryDoesNotDisturbItsBroker(t *testing.T) {
	zk := zktest.Embedded(t)
	// A broker started on the copied directory waits for this session timeout.
	settings := map[string]string{"zookeeper.session.timeout.ms": "6000"}
	c := cluster.Start(t, zk.Addr(), 1, map[string]string{"zookeeper.session.timeout.ms": slowSessionMs})
	living := c.Brokers[0]
	registrations := cluster.OpenRegistry(t, zk.Addr())
	epoch := registrations.Epoch(t, living)
	require.FileExists(t, filepath.Join(living.Dir, ".zookeeper-session"))
	ends := func(broker *cluster.Broker, says string) {
		t.Helper()
		broker.Start(t)
		assert.NotZero(t, broker.ExitCode(t, recoveryTimeout))
		assert.Contains(t, broker.LogTail(4000), says)
	}

	same := cluster.Prepare(t, zk.Addr(), 1, settings, func(int) map[string]string { return map[string]string{"log.dirs": living.Dir} }).Brokers[0]
	living.Pause(t) // a paused broker still holds its directory lock
	ends(same, "in use by another broker")
	living.Resume(t)

	copied := cluster.Prepare(t, zk.Addr(), 1, settings, func(int) map[string]string { return nil }).Brokers[0]
	require.NoError(t, os.CopyFS(copied.Dir, os.DirFS(living.Dir)))
	require.FileExists(t, filepath.Join(copied.Dir, ".zookeeper-session"))
	ends(copied, "another process uses the same id")
	assert.NotContains(t, copied.LogTail(1<<20), "was killed", "the second process must not try to close the live broker's session")

	living.WaitReady(t)
	assert.Equal(t, epoch, registrations.Epoch(t, living))
	living.Stop(t)
	assert.NoFileExists(t, filepath.Join(living.Dir, ".zookeeper-session"))
}
