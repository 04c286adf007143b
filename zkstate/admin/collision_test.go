package admin_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/zkstate"
	. "barnabas/zkstate/admin"
	"barnabas/zkstate/zktest"
)

// With 400 topics, a new name with up to two '.' or '_' characters is checked by looking up each
// colliding spelling. A name with more is checked by listing all topics. The test covers both.
func TestTopicNameCollisionsAreFoundAmongManyTopics(t *testing.T) {
	a, zk := newAdmin(t, zktest.Embedded(t).Addr(), nil)
	var ops []zkstate.Op
	for i := range 400 {
		ops = append(ops, zkstate.Create(zkstate.TopicPath(fmt.Sprint("filler-", i)), nil))
	}
	_, err := zk.Multi(t.Context(), ops)
	require.NoError(t, err)
	create := func(name string) error {
		return firstError(a.CreateTopics(t.Context(), []TopicSpec{topicWithReplicas(name, 1)}, false))
	}
	for existing, colliding := range map[string]string{"a.b": "a_b", "c_d.e": "c.d_e", "f_g_h_i": "f.g_h.i"} {
		require.NoError(t, create(existing))
		err := create(colliding)
		require.ErrorIs(t, err, kerr.InvalidTopicException)
		require.ErrorContains(t, err, "collides with existing topics: "+existing)
		require.NoError(t, create(colliding+"x"))
	}
}
