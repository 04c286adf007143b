package cli

import (
	"fmt"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

func startBrokerProcess(t *testing.T, zooKeeper, dir string) *watchedProcess {
	return startWatched(t, "broker", "--override", "broker.id=2", "--override", "log.dirs="+dir,
		"--override", "listeners=PLAINTEXT://"+cluster.FreeAddr(t), "--override", "zookeeper.connect="+zooKeeper,
		"--override", "zookeeper.connection.timeout.ms=600000", "--override", "controlled.shutdown.retry.backoff.ms=100")
}

func TestASignalRightAfterTheRegistrationCausesAControlledShutdown(t *testing.T) {
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 1, nil)
	dir := t.TempDir()
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		b := startBrokerProcess(t, c.ZooKeeper, dir)
		b.until(t, "Registered broker 2")
		require.NoError(t, b.cmd.Process.Signal(signal))
		b.until(t, "shut down completed")
		require.NoError(t, b.cmd.Wait(), signal)
		assert.FileExists(t, filepath.Join(dir, ".kafka_cleanshutdown"))
	}
}

func TestASignalBeforeTheRegistrationEndsTheProcess(t *testing.T) {
	b := startBrokerProcess(t, cluster.FreeAddr(t), t.TempDir()) // it waits for ZooKeeper
	b.until(t, "Starting Barnabas")
	require.NoError(t, b.cmd.Process.Signal(syscall.SIGTERM))
	assert.EqualError(t, b.cmd.Wait(), fmt.Sprint("signal: ", syscall.SIGTERM))
}

// A script may wait for the line "started" before it adds the brokers' ACLs.
func TestABrokerThatDeniesItsControllerStartsAndSaysSo(t *testing.T) {
	configs := map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:admin"}
	b := cluster.Prepare(t, zktest.Embedded(t).Addr(), 1, configs, func(int) map[string]string { return nil }).Brokers[0]
	b.Start(t)
	log := b.LogTail(1 << 20)
	assert.Regexp(t, `(?s)Clients cannot use this broker: [^\n]*User:ANONYMOUS lacks ClusterAction.*\] started`, log)
	assert.NotContains(t, log, "can reach its advertised.listeners", "the warning after the full wait")
}
