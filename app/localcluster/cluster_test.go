package localcluster

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"barnabas/broker/metadata"
)

func TestAPendingElectionIsAwaited(t *testing.T) {
	live := []int32{2, 3}
	require.False(t, staysOffline(&metadata.Partition{Leader: metadata.NoLeader, ISR: []int32{1, 2, 3}}, live))
	require.True(t, staysOffline(&metadata.Partition{Leader: metadata.NoLeader, ISR: []int32{1}}, live))
}

func TestClosingIsNotLoggedAsACrash(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer log.Close()
	c, err := Start(t.Context(), Config{Brokers: 3, Log: func(int) io.Writer { return log }, LogLevel: logrus.InfoLevel})
	require.NoError(t, err)
	require.NoError(t, c.Close())

	lines, err := os.ReadFile(log.Name())
	require.NoError(t, err)
	require.Contains(t, string(lines), "Registered broker")
	require.NotRegexp(t, `Broker \d is down`, string(lines))
}

func TestOnlyASingleBrokerGetsKafkasFlushPolicy(t *testing.T) {
	require.Equal(t, "kafka", defaults(1)["barnabas.flush.policy"])
	require.NotContains(t, defaults(2), "barnabas.flush.policy")
}
