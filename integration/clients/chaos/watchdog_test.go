package chaos

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// watchdogs returns the process ids of a broker's session watchdogs.
func watchdogs(t *testing.T, b *cluster.Broker) (ids []int) {
	t.Helper()
	processes, err := filepath.Glob("/proc/[0-9]*/stat")
	require.NoError(t, err)
	for _, path := range processes {
		stat, err := os.ReadFile(path)
		if err != nil {
			continue // the process has exited in the meantime
		}
		// The command name may contain anything. The fields after it are the state and the parent.
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		if len(fields) > 1 && fields[1] == strconv.Itoa(b.PID()) {
			id, err := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			require.NoError(t, err)
			ids = append(ids, id)
		}
	}
	return ids
}

func running(id int) bool {
	_, err := os.Stat(fmt.Sprintf("/proc/%d", id))
	return err == nil
}

// When a broker is killed, its registration disappears and other brokers lead long before the
// session timeout, without a restart. This also holds if it was the controller, and under Apache
// Kafka's controller. No acknowledged record is lost.
func TestLeadershipMovesBeforeTheSessionTimeoutWhenABrokerIsKilled(t *testing.T) {
	for _, setup := range []struct {
		name, kafka, ibp string
		killed           []int
	}{
		{"Barnabas", "", "3.9", []int{1, 2, 3}},
		{"3.9.1", "3.9.1", "3.9", []int{2, 3}},
	} {
		t.Run(setup.name, func(t *testing.T) {
			programs := []cluster.Program{cluster.Barnabas, cluster.Barnabas, cluster.Barnabas}
			if setup.kafka != "" {
				lane.KafkaJars(t, setup.kafka)
				programs[0] = cluster.Kafka(setup.kafka)
			}
			zk := zktest.Embedded(t)
			c := cluster.StartMixed(t, zk.Addr(), programs, map[string]string{"zookeeper.session.timeout.ms": slowSessionMs,
				"min.insync.replicas": "2", "inter.broker.protocol.version": setup.ibp})
			cluster.CreateTopic(t, c, loadTopic, partitions, 3)
			registrations := cluster.OpenRegistry(t, zk.Addr())
			load := history.Start(t, history.Config{Seeds: c.Seeds(), Topic: loadTopic, Producers: 2, PerSecond: 2000, MaxValue: 200})
			for _, id := range setup.killed {
				load.Progress(t, 500, "before a kill")
				b := c.Brokers[id-1]
				before := registrations.Epoch(t, b)
				killed := time.Now()
				b.Kill(t)
				require.Eventually(t, func() bool { return registrations.Epoch(t, b) != before }, slowSession/2, 5*time.Millisecond, "the registration of broker %d", id)
				t.Logf("broker %d was missed after %v", id, time.Since(killed))
				load.Progress(t, 500, "while it is away")
				b.Start(t)
				b.WaitReady(t)
				c.WaitWhole(t, loadTopic, partitions, 3)
			}
			assert.Empty(t, load.Finish(t, history.Promise{Idempotent: true}))
			assert.Empty(t, load.Refused())
		})
	}
}

// The watchdog leaves the session of a live broker alone, whether it is paused or stopping, and
// exits with the broker. The broker also works without its watchdog.
func TestTheWatchdogLeavesALiveBrokersSessionAlone(t *testing.T) {
	_, err := os.Stat("/proc/self/stat")
	lane.Need(t, err == nil, "/proc")
	zk := zktest.Embedded(t)
	c := cluster.Start(t, zk.Addr(), 1, map[string]string{"zookeeper.session.timeout.ms": slowSessionMs})
	b := c.Brokers[0]
	registrations := cluster.OpenRegistry(t, zk.Addr())
	epoch := registrations.Epoch(t, b)
	require.NotZero(t, epoch)
	with := watchdogs(t, b)
	require.Len(t, with, 1)

	b.Pause(t)
	require.Never(t, func() bool { return registrations.Epoch(t, b) != epoch }, 2*time.Second, 50*time.Millisecond)
	b.Resume(t)
	b.WaitReady(t)
	require.Equal(t, epoch, registrations.Epoch(t, b))
	b.Stop(t)
	assert.False(t, running(with[0]), "the executor is left behind")
	assert.Zero(t, registrations.Epoch(t, b))

	b.Start(t)
	b.WaitReady(t)
	watchdog, err := os.FindProcess(watchdogs(t, b)[0])
	require.NoError(t, err)
	require.NoError(t, watchdog.Kill())
	b.Stop(t)
	assert.Zero(t, b.ExitCode(t, recoveryTimeout))
	assert.Zero(t, registrations.Epoch(t, b))
}
