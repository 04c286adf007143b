package mirror_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate/brokerstate"
)

func TestARestoreGivesReplicasToABrokerThatRestarts(t *testing.T) {
	for stopped, want := range map[time.Duration][]int32{time.Minute: {1, 2, 3}, 2 * time.Hour: {1, 2}} {
		c := newFakeCluster(t)
		c.put(brokerstate.RunningPath(3), brokerstate.Running{Time: c.now.Add(-stopped).UnixMilli()}.Encode())
		c.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: definitionOfBackup()})
		require.Empty(t, c.sync().Errors)
		assert.ElementsMatch(t, want, c.assignment("orders").Partitions[0].Replicas, "stopped for %v", stopped)
	}
}
