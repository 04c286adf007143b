package configs

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/kafka/cli"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestTheConfigsOfManyEntitiesAreReadTogether(t *testing.T) {
	const users = 150
	var out strings.Builder
	service, err := openConfigsByZooKeeper(cli.Command{Stdout: &out}, zktest.Embedded(t).Addr(), "")
	require.NoError(t, err)
	zk := service.(*byZooKeeper).zk
	defer zk.Close()
	var want strings.Builder
	for i := range users {
		name, quota := fmt.Sprintf("u%03d", i), zkstate.EntityConfig{"producer_byte_rate": fmt.Sprint(i)}
		require.NoError(t, zk.CreateRecursive(t.Context(), zkstate.EntityPath(zkstate.UserEntity, zkstate.UserClientEntity(name, "app")), quota.Encode()))
		fmt.Fprintf(&want, "Configs for user-principal '%s', client-id 'app' are producer_byte_rate=%d\n", name, i)
	}
	require.NoError(t, zk.CreateRecursive(t.Context(), zkstate.EntityPath(zkstate.UserEntity, "without-clients"), zkstate.EntityConfig{}.Encode()))

	var reads atomic.Int32
	zk.Observe(func(ops []zkstate.Op) func([]zkstate.Result) {
		if ops[0].Kind == zkstate.OpGet {
			reads.Add(1)
		}
		return nil
	})
	require.NoError(t, service.describe(configsArgs{types: []string{usersType, clientsType}}))
	assert.Equal(t, want.String(), out.String())
	assert.EqualValues(t, 1, reads.Load())
}
