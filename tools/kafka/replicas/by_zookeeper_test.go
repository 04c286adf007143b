package replicas

import (
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/plan"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestARunningReassignmentDoesNotDoubleTheFactor(t *testing.T) {
	quiet, _ := test.NewNullLogger()
	zk, err := zkstate.Connect(zkstate.Config{Servers: zktest.Embedded(t).Addr(), Log: logrus.NewEntry(quiet)})
	require.NoError(t, err)
	defer zk.Close()
	const moving = `{"version":2,"partitions":{"0":[3,4,1,2]},"adding_replicas":{"0":[3,4]},"removing_replicas":{"0":[1,2]}}`
	require.NoError(t, zk.CreateRecursive(t.Context(), zkstate.TopicPath("t"), []byte(moving)))
	svc := &ByZooKeeper{zk}
	now, _, err := svc.Replicas([]string{"t"})
	require.NoError(t, err)
	whole, err := svc.survey(t.Context())
	require.NoError(t, err)
	assert.Equal(t, plan.Assignment{{Topic: "t"}: {3, 4}}, whole.targetsOf(now))
}
