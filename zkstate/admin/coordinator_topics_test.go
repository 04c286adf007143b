package admin_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

import . "barnabas/zkstate/admin"

func aCoordinatorsTopicKeepsItsPartitionsAndItsState(t *testing.T, a *Admin, zk *zkstate.Client) {
	ctx := t.Context()
	for _, row := range topicref.CoordinatorTopics() {
		assignment := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{1}}}}
		require.NoError(t, zk.CreateRecursive(ctx, zkstate.TopicPath(row.Name), assignment.Encode()))
		require.NoError(t, zk.SetEntityConfig(ctx, zkstate.TopicEntity, row.Name, row.Overrides))
		require.ErrorIs(t, a.CreatePartitions(ctx, []PartitionsSpec{{Name: row.Name, Count: 7}}, false)[0].Err, kerr.PolicyViolation)

		spec := AlterSpec{Resource: Resource{Type: ResourceTopic, Name: row.Name}, Configs: []ConfigEntry{{Name: "min.insync.replicas", Value: new("1")}}}
		require.NoError(t, a.AlterConfigs(ctx, []AlterSpec{spec}, false)[0].Err)
		want := zkstate.EntityConfig{"min.insync.replicas": "1", "cleanup.policy": "compact"}
		if row.Name == topicref.ShareState {
			want = zkstate.EntityConfig{"min.insync.replicas": "1", "cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
		}
		stored, _, err := zk.EntityConfig(ctx, zkstate.TopicEntity, row.Name)
		require.NoError(t, err)
		require.Equal(t, want, stored)
	}
}
