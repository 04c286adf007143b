package dynconfig

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

func TestTheChangesOfManyTopicsAreAppliedTogetherAndInOrder(t *testing.T) {
	m, _ := loadedManager(t)
	ctx := t.Context()
	for i := range 20 {
		require.NoError(t, m.zk.SetEntityConfig(ctx, zkstate.TopicEntity, fmt.Sprint("t", i), zkstate.EntityConfig{"retention.ms": "5"}))
	}
	_, err := m.zk.One(ctx, zkstate.Set(zkstate.EntityPath(zkstate.TopicEntity, "t3"), []byte("junk"), zkstate.AnyVersion))
	require.NoError(t, err)
	require.NoError(t, m.zk.SetEntityConfig(ctx, zkstate.BrokerEntity, "1", zkstate.EntityConfig{"log.retention.ms": "7"}))
	require.NoError(t, m.zk.SetEntityConfig(ctx, zkstate.TopicEntity, "a", nil))

	var applied []map[string]commitlog.Config
	m.subscribers = Subscribers{Topic: func(string, commitlog.Config) {}, Broker: func(*config.Values) {},
		Logs: func(c map[string]commitlog.Config) { applied = append(applied, c) }}
	require.Error(t, m.applyNotifications(ctx))
	require.Len(t, applied, 3, "the topics, the broker, and the last topic")
	assert.Len(t, applied[0], 19, "a malformed config does not hold up the others")
	assert.EqualValues(t, 5, applied[0]["t19"].RetentionMs)
	assert.EqualValues(t, 7, applied[2]["a"].RetentionMs)
}

func TestOverridesAreReadAgainIfTheTopicIsRecreatedDuringTheRead(t *testing.T) {
	m, _ := loadedManager(t)
	m.NoteTopicID("a", topicref.TopicID{1})
	m.zk.Observe(func([]zkstate.Op) func([]zkstate.Result) {
		return func([]zkstate.Result) { m.NoteTopicID("a", topicref.TopicID{2}) }
	})
	calls := 0
	m.subscribers = Subscribers{Topic: func(string, commitlog.Config) {}, Logs: func(map[string]commitlog.Config) { calls++ }}
	require.NoError(t, m.rereadTopics(t.Context(), []string{"a"}))
	assert.Zero(t, calls)
	require.NoError(t, m.rereadStale(t.Context()))
	assert.Equal(t, 1, calls)
}
