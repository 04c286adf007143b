package broker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/commitlog"
	"barnabas/broker/internal/brokertest"
	"barnabas/broker/internal/notify"
	"barnabas/config"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// startedBeside is the configuration of a broker that starts while topic "a" keeps its records for 1 ms. create writes the settings as a new topic of that name does.
func startedBeside(t *testing.T) (l *liveConfig, create func(retentionMs string)) {
	zk, ctx := brokertest.Connect(t, zktest.Embedded(t)), brokertest.Context(t, time.Minute)
	require.NoError(t, zk.MakePersistentPaths(ctx))
	path := zkstate.EntityPath(zkstate.TopicEntity, "a")
	require.NoError(t, zk.CreateRecursive(ctx, path, nil))
	create = func(retentionMs string) {
		_, err := zk.One(ctx, zkstate.Set(path, zkstate.EntityConfig{"retention.ms": retentionMs}.Encode(), zkstate.AnyVersion))
		require.NoError(t, err)
	}
	create("1")
	v, err := config.New(nil)
	require.NoError(t, err)
	l = newLiveConfig(zk, v, "1", brokertest.Log())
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
	l.logsOpened()
	require.EqualValues(t, 2, l.forTopic("a").RetentionMs, "a later log may be of another topic")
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
	l.zk = brokertest.Connect(t, zktest.Embedded(t))
	l.zk.Close()
	require.False(t, l.forTopic("a").CleanupDelete)
	l.apply, l.broker = func(c map[string]commitlog.Config) { require.Empty(t, c) }, func(*config.Values) {}
	l.applyAll()

	l.zk = reachable
	ctx, stop := context.WithCancel(brokertest.Context(t, time.Minute))
	defer stop()
	var told map[string]commitlog.Config
	l.apply, l.changed = func(c map[string]commitlog.Config) { told = c }, func(string, commitlog.Config) { stop() }
	l.follow(ctx, nil)
	require.True(t, told["a"].CleanupDelete)
	require.EqualValues(t, 1, told["a"].RetentionMs)
}

// firstLook has the configuration follow for its first look only, and tells the retention that the logs of "a" were given last, 0 for none.
func firstLook(t *testing.T, l *liveConfig) (retentionMs int64) {
	l.apply = func(c map[string]commitlog.Config) { retentionMs = c["a"].RetentionMs }
	l.changed, l.broker = func(string, commitlog.Config) {}, func(*config.Values) {}
	events := make(chan zkstate.Event)
	close(events)
	l.follow(brokertest.Context(t, time.Minute), events)
	return retentionMs
}

func TestAStartReadsTheSettingsAgainWhenItMayHaveMissedSome(t *testing.T) {
	l, changeUntold := startedBeside(t)
	changeUntold("2")
	require.Zero(t, firstLook(t, l), "a quick start reads them once")

	l.loaded.at = l.loaded.at.Add(-notify.Retention)
	require.EqualValues(t, 2, firstLook(t, l), "it took longer than notifications are kept")

	changeUntold("3")
	l.loaded.session--
	require.EqualValues(t, 3, firstLook(t, l), "it lost a session")
}

func TestSettingsThatANewSessionCannotReadDoNotEndTheFollowingOfOthers(t *testing.T) {
	l, _ := startedBeside(t)
	ctx := t.Context()
	var told int64
	l.apply, l.broker = func(map[string]commitlog.Config) {}, func(*config.Values) {}
	l.changed = func(_ string, c commitlog.Config) { told = c.RetentionMs }
	events, done := make(chan zkstate.Event), make(chan struct{})
	go func() {
		defer close(done)
		l.follow(ctx, events)
	}()
	events <- zkstate.Event{Kind: zkstate.Connected} // taken when the first look is over
	_, err := l.zk.One(ctx, zkstate.Delete(zkstate.EntityTypePath(zkstate.ClientEntity), zkstate.AnyVersion))
	require.NoError(t, err)
	require.NoError(t, l.zk.SetEntityConfig(ctx, zkstate.TopicEntity, "a", zkstate.EntityConfig{"retention.ms": "2"}))
	events <- zkstate.Event{Kind: zkstate.SessionStarted}
	close(events)
	<-done
	require.EqualValues(t, 2, told)
}

func TestTopicsCreatedWhileAllSettingsAreReadKeepTheirs(t *testing.T) {
	l, create := startedBeside(t)
	l.logsOpened()
	ctx := t.Context()
	require.NoError(t, l.zk.CreateRecursive(ctx, zkstate.EntityPath(zkstate.TopicEntity, "broken"), []byte("{")))
	l.log.Logger.AddHook(brokertest.OnLog(func() { // of the broken one: all are read, and none is taken over yet
		create("2")
		require.NoError(t, l.zk.CreateRecursive(ctx, zkstate.EntityPath(zkstate.TopicEntity, "b"), zkstate.EntityConfig{"retention.ms": "3"}.Encode()))
		l.forTopic("a")
		l.forTopic("b")
	}))
	require.NoError(t, l.loadTopics(ctx))
	var told map[string]commitlog.Config
	l.apply, l.broker = func(c map[string]commitlog.Config) { told = c }, func(*config.Values) {}
	l.applyAll()
	require.Equal(t, []int64{2, 3}, []int64{told["a"].RetentionMs, told["b"].RetentionMs})
}

func TestALayerOfSettingsThatIsRefusedLeavesTheOtherAndItsOwnLastInForce(t *testing.T) {
	l := newLiveConfig(nil, values(t, nil), "1", brokertest.Log())
	bad := zkstate.EntityConfig{"log.roll.ms": "0"}
	for i, step := range []struct {
		all, own  zkstate.EntityConfig
		ms, bytes int64
	}{
		{zkstate.EntityConfig{"log.retention.ms": "-1"}, bad, -1, -1},
		{bad, zkstate.EntityConfig{"log.retention.bytes": "7"}, -1, 7},
		{bad, bad, -1, 7},
		{zkstate.EntityConfig{"log.retention.ms": "5"}, bad, 5, 7},
	} {
		l.mu.all, l.mu.own = step.all, step.own
		l.layerLocked()
		c := logConfig(l.values(), nil)
		require.Equal(t, []int64{step.ms, step.bytes}, []int64{c.RetentionMs, c.RetentionBytes}, "step %d", i)
	}
}

func TestARateMayHaveSpacesAroundIt(t *testing.T) {
	l := newLiveConfig(nil, values(t, nil), "1", brokertest.Log())
	l.mu.all = zkstate.EntityConfig{moveRate: "1000 "}
	require.EqualValues(t, 1000, l.rate(moveRate))
}

func TestABrokerStartsWithMalformedDynamicSettings(t *testing.T) {
	for _, name := range []string{"1", zkstate.DefaultEntity} {
		running, _ := startedBeside(t)
		ctx, before := brokertest.Context(t, time.Minute), running.forTopic("b").RetentionMs
		require.NoError(t, running.zk.CreateRecursive(ctx, zkstate.EntityPath(zkstate.BrokerEntity, name), []byte(`{"config":{`)))
		require.NoError(t, running.load(ctx))
		require.Equal(t, before, running.forTopic("b").RetentionMs, "a new session keeps what held")

		l := newLiveConfig(running.zk, running.mu.static, "1", brokertest.Log())
		require.NoError(t, l.load(ctx))
		require.EqualValues(t, -1, l.forTopic("b").RetentionMs, "the node may have meant more than the file")
		require.NoError(t, l.zk.SetEntityConfig(ctx, zkstate.BrokerEntity, name, nil))
		require.NoError(t, l.load(ctx))
		require.Equal(t, before, l.forTopic("b").RetentionMs)
	}
}

func TestANewSessionWithAnEmptiedZooKeeperKeepsTheDynamicRetention(t *testing.T) {
	for _, name := range []string{"1", zkstate.DefaultEntity} {
		l, _ := startedBeside(t)
		ctx, ofFile := brokertest.Context(t, time.Minute), l.forTopic("b").RetentionMs
		require.NoError(t, l.zk.SetEntityConfig(ctx, zkstate.BrokerEntity, name, zkstate.EntityConfig{"log.retention.ms": "-1"}))
		require.NoError(t, l.load(ctx))
		_, err := l.zk.One(ctx, zkstate.Delete(zkstate.EntityPath(zkstate.BrokerEntity, name), zkstate.AnyVersion))
		require.NoError(t, err)
		require.NoError(t, l.load(ctx))
		require.EqualValues(t, -1, l.forTopic("b").RetentionMs)

		require.NoError(t, l.zk.SetEntityConfig(ctx, zkstate.BrokerEntity, name, nil))
		require.NoError(t, l.load(ctx))
		require.Equal(t, ofFile, l.forTopic("b").RetentionMs, "a setting that was removed leaves its node")
	}
}
