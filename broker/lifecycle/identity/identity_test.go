package identity

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"barnabas/broker/brokertest"
	"barnabas/config"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestIdentityMustMatchMetaProperties(t *testing.T) {
	zk, dir := brokertest.Connect(t, zktest.Embedded(t)), t.TempDir()
	establish := func(zk *zkstate.Client, brokerID string) (Identity, error) {
		v, err := config.New(map[string]string{"broker.id": brokerID, "log.dirs": dir})
		require.NoError(t, err)
		return Establish(t.Context(), zk, v, vfs.OS)
	}
	first, err := establish(zk, "3")
	require.NoError(t, err)
	require.EqualValues(t, 3, first.BrokerID)
	require.NoError(t, WriteMeta(vfs.OS, []commitlog.DirInfo{{Path: dir}}, first))

	stored, err := establish(zk, "-1")
	require.NoError(t, err)
	require.Equal(t, first, stored)
	_, err = establish(zk, "4")
	require.ErrorContains(t, err, "belongs to broker 3")
	_, err = establish(brokertest.Connect(t, zktest.Embedded(t)), "3")
	require.ErrorContains(t, err, "belongs to cluster "+first.ClusterID)
}
