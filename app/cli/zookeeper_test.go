package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

func TestQuickstartsZooKeeperTakesDashDOptions(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "-Dzookeeper.enforce.auth.enabled=true -Dzookeeper.enforce.auth.schemes=digest")
	zk, err := startLocalZooKeeper(t.TempDir(), loopback(cluster.Port(t)), newLog(logrus.InfoLevel))
	require.NoError(t, err)
	defer zk.Close()
	out, code := call(t, nil, cluster.Binary(t), "zookeeper-shell", zk.Addr(), "create", "/anonymous")
	assert.Equal(t, 1, code)
	assert.Contains(t, out, "Session closed because client failed to authenticate")
}

func TestZooKeepersMainClassTakesPortAndDataDir(t *testing.T) {
	cfg, err := zooKeeperConfig([]string{"2181", "/data", "500"}, nil)
	require.NoError(t, err)
	assert.Equal(t, []any{":2181", "/data", 500 * time.Millisecond}, []any{cfg.Addr, cfg.DataDir, cfg.TickTime})
}

func TestAnImportNeedsTheOptionsOfJavaEnv(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "zoo.cfg")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "dataDir=%s/data\nclientPort=%d\nclientPortAddress=127.0.0.1\n", dir, cluster.Port(t)), 0o600))
	require.NoError(t, checkZooKeeperEnvFiles(file))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "java.env"), []byte(`# JVMFLAGS=-Dzookeeper.skipACL=yes
export CLIENT_JVMFLAGS="-Dzookeeper.client.secure=true \
  -Dzookeeper.sasl.client=false"
SERVER_JVMFLAGS="-Xmx1g -Dzookeeper.log.dir=/logs -Dzookeeper.sessionRequireClientSASLAuth=true \
  -Djute.maxbuffer=4000000"
`), 0o600))
	out, code := call(t, nil, cluster.Binary(t), "zookeeper", "import", "--config", file)
	assert.Equal(t, 1, code)
	assert.Contains(t, out, "gives Apache ZooKeeper -Dzookeeper.sessionRequireClientSASLAuth, -Djute.maxbuffer, which")
	t.Setenv("SERVER_JVMFLAGS", "-Dzookeeper.sessionRequireClientSASLAuth=true -Djute.maxbuffer=4000000")
	assert.NoError(t, checkZooKeeperEnvFiles(file))
}
