package broker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/commitlog"
	"barnabas/config"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// startedBeside is the configuration of a broker that starts while topic "a" keeps its records for 1 ms. create writes the settings as a new topic of that name does.
func startedBeside(t *testing.T) (l *liveConfig, create func(retentionMs string)) {
	zk, ctx := zkClient(t, zktest.Embedded(t)), within(t, time.Minute)
	require.NoError(t, zk.MakePersistentPaths(ctx))
	create = func(retentionMs string) {
		require.NoError(t, zk.PutEntityConfig(ctx, zkstate.TopicEntity, "a", zkstate.EntityConfig{"retention.ms": retentionMs}))
	}
	create("1")
	v, err := config.New(nil)
	require.NoError(t, err)
	l = newLiveConfig(zk, v, "1", quietLog())
	require.NoError(t, l.load(ctx))
	return l, create
}

func TestATopicDoesNotInheritTheSettingsOfAnEarlierOneOfItsName(t *testing.T) {
	l, create := startedBeside(t)
	l.logsOpened()
	create("2")
	require.EqualValues(t, 2, l.forTopic("a").RetentionMs, "the earlier one had no replica here")
	create("3")
	require.EqualValues(t, 2, l.forTopic("a").RetentionMs, "ZooKeeper is not asked for each partition")
	l.logDeleted("a", false)
	require.EqualValues(t, 3, l.forTopic("a").RetentionMs)
}

func TestLogsThatAStartFindsTakeTheSettingsThatItHasRead(t *testing.T) {
	l, create := startedBeside(t)
	create("2")
	require.EqualValues(t, 1, l.forTopic("a").RetentionMs)
}

func TestLogsFollowTheBrokersDefaultsAfterOneOfTheirTopicWasMovedAway(t *testing.T) {
	l, _ := startedBeside(t)
	var told map[string]commitlog.Config
	l.apply, l.broker = func(c map[string]commitlog.Config) { told = c }, func(*config.Values) {}
	l.logDeleted("a", false)
	l.applyAll()
	require.EqualValues(t, 1, told["a"].RetentionMs)
	l.logDeleted("a", true)
	l.applyAll()
	require.Empty(t, told)
}

func TestALogWhoseSettingsCouldNotBeReadKeepsAllUntilTheyAre(t *testing.T) {
	l, _ := startedBeside(t)
	l.logsOpened()
	reachable := l.zk
	l.zk = zkClient(t, zktest.Embedded(t))
	l.zk.Close()
	require.False(t, l.forTopic("a").CleanupDelete)

	l.zk = reachable
	ctx, stop := context.WithCancel(within(t, time.Minute))
	defer stop()
	var told map[string]commitlog.Config
	l.apply, l.changed = func(c map[string]commitlog.Config) { told = c }, func(string, commitlog.Config) { stop() }
	l.follow(ctx, nil)
	require.True(t, told["a"].CleanupDelete)
	require.EqualValues(t, 1, told["a"].RetentionMs)
}
