package admin_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
	. "barnabas/zkstate/admin"
)

func aCopyKeepsItsRetention(t *testing.T, a *Admin, zk *zkstate.Client) {
	ctx, topic := t.Context(), Resource{Type: ResourceTopic, Name: "copy"}
	assignment := zkstate.TopicAssignment{Version: 3, ID: topicref.TopicID{1}, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{1}}}}
	require.NoError(t, zk.CreateRecursive(ctx, zkstate.TopicPath("copy"), assignment.Encode()))
	require.NoError(t, zk.CreateRecursive(ctx, mirrorstate.TopicPath("copy"), nil))
	overrides := func() zkstate.EntityConfig {
		stored, _, err := zk.EntityConfig(ctx, zkstate.TopicEntity, "copy")
		require.NoError(t, err)
		return stored
	}
	needed := zkstate.EntityConfig{"retention.ms": "2592000000"}
	for name, c := range map[string]struct {
		znode   mirrorstate.Topic
		guarded bool
	}{
		"following":           {mirrorstate.Topic{ID: assignment.ID.String(), State: mirrorstate.Following}, true},
		"in a drill":          {mirrorstate.Topic{ID: assignment.ID.String(), State: mirrorstate.Promoting, Drill: &mirrorstate.Drill{}}, true},
		"promoting":           {mirrorstate.Topic{ID: assignment.ID.String(), State: mirrorstate.Promoting}, false},
		"of an earlier topic": {mirrorstate.Topic{ID: "another", State: mirrorstate.Following}, false},
	} {
		c.znode.Version = mirrorstate.TopicVersion
		_, err := zk.One(ctx, zkstate.Set(mirrorstate.TopicPath("copy"), c.znode.Encode(), zkstate.AnyVersion))
		require.NoError(t, err)
		require.NoError(t, zk.SetEntityConfig(ctx, zkstate.TopicEntity, "copy", needed))
		incremental := func(op ConfigOp) error {
			return a.IncrementalAlterConfigs(ctx, []IncrementalSpec{{Resource: topic, Ops: []ConfigOp{op}}}, false)[0].Err
		}
		require.NoError(t, a.AlterConfigs(ctx, []AlterSpec{{Resource: topic}}, false)[0].Err, name)
		require.NoError(t, incremental(ConfigOp{Name: "retention.ms", Op: OpDelete}), name)
		err = incremental(ConfigOp{Name: "retention.ms", Op: OpSet, Value: new("1000")})
		if c.guarded {
			require.ErrorIs(t, err, kerr.PolicyViolation, name)
			require.Equal(t, needed, overrides(), name)
		} else {
			require.NoError(t, err, name)
			require.Equal(t, zkstate.EntityConfig{"retention.ms": "1000"}, overrides(), name)
		}
	}
}
