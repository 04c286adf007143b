package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/lifecycle/startcheck"
	"barnabas/broker/txn/producerids"
	"barnabas/config"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestABrokerRefusesAKRaftControllerUntilTheMigrationIsReverted(t *testing.T) {
	srv, ctx := zktest.Embedded(t), t.Context()
	logger, lines := test.NewNullLogger()
	log := logrus.NewEntry(logger)
	connect := func() *zkstate.Client {
		zk, err := zkstate.Connect(zkstate.Config{Servers: srv.Addr(), SessionTimeout: time.Minute, Log: log})
		require.NoError(t, err)
		t.Cleanup(zk.Close)
		return zk
	}
	zk, kraft := connect(), connect()
	_, err := kraft.Multi(ctx, []zkstate.Op{
		zkstate.Create(zkstate.ControllerPath, []byte(`{"version":2,"brokerid":3000,"timestamp":"1","kraftControllerEpoch":1}`)),
		zkstate.Create(zkstate.ControllerEpochPath, []byte("2")),
		zkstate.Create(zkstate.MigrationPath, zkstate.Migration{ControllerID: 3000, ControllerEpoch: 1}.Encode()),
	})
	require.NoError(t, err)

	v, err := config.New(map[string]string{"zookeeper.connect": srv.Addr(), "log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0"})
	require.NoError(t, err)
	_, err = Open(ctx, v, zk, log, Options{})
	require.ErrorContains(t, err, "KRaft controller 3000")
	require.ErrorContains(t, err, "hand the brokers back to Apache Kafka 3.9, then migrate")
	require.NoFileExists(t, v.LogDirs()[0]+"/meta.properties")
	_, err = producerids.New(zk, 1).Next(ctx)
	require.ErrorIs(t, err, zkstate.ErrKRaftController)
	require.ErrorIs(t, err, kerr.CoordinatorLoadInProgress, "the producer tries another broker")

	_, err = kraft.One(ctx, zkstate.Delete(zkstate.ControllerPath, zkstate.AnyVersion))
	require.NoError(t, err)
	require.NoError(t, startcheck.RefuseKRaft(ctx, zk, log))
	warned := false
	for _, e := range lines.AllEntries() {
		warned = warned || e.Level == logrus.WarnLevel && strings.Contains(e.Message, "/migration")
	}
	require.True(t, warned, "of the node that the revert left")

	_, err = kraft.One(ctx, zkstate.Set(zkstate.MigrationPath, nil, zkstate.AnyVersion))
	require.NoError(t, err)
	lines.Reset()
	require.NoError(t, startcheck.RefuseKRaft(ctx, zk, log))
	var logged string
	for _, e := range lines.AllEntries() {
		logged += e.Message + "\n"
	}
	require.Regexp(t, `/migration in ZooKeeper is empty.*delete it`, logged, "Kafka's zookeeper-security-migration leaves that znode")
	require.NotContains(t, logged, "reverted")
}
