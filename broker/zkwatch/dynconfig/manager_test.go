package dynconfig

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/brokertest"
	"barnabas/broker/zkwatch/notify"
	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// loadedManager returns the Manager of a broker that starts while topic "a" has a retention of 1
// ms. create writes overrides without a notification, as the creation of a topic does.
func loadedManager(t *testing.T) (m *Manager, create func(retentionMs string)) {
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
	m = New(zk, v, "1", brokertest.Log())
	require.NoError(t, m.Load(ctx))
	return m, create
}

func TestRecreatedTopicDoesNotInheritOverrides(t *testing.T) {
	m, create := loadedManager(t)
	m.LogsOpened()
	create("2")
	require.EqualValues(t, 2, m.LogConfig("a").RetentionMs, "the earlier one had no replica here")
	create("3")
	require.EqualValues(t, 2, m.LogConfig("a").RetentionMs, "ZooKeeper is not asked for each partition")
	m.LogDeleted("a", false)
	require.EqualValues(t, 3, m.LogConfig("a").RetentionMs)
}

func TestRecreatedTopicDoesNotInheritOverridesAfterAMissedDeletion(t *testing.T) {
	m, create := loadedManager(t)
	m.LogsOpened()
	retention := func(id byte) int64 {
		m.NoteTopicID("a", topicref.TopicID{id})
		return m.LogConfig("a").RetentionMs
	}
	require.EqualValues(t, 1, retention(1))
	create("2")
	require.EqualValues(t, 1, retention(1), "ZooKeeper is not asked for each partition")
	require.EqualValues(t, 2, retention(2))
	m.LogDeleted("a", true)
	require.Empty(t, m.mu.topicIDs)
}

func TestLogsFoundAtStartupUseTheLoadedOverrides(t *testing.T) {
	m, create := loadedManager(t)
	create("2")
	require.EqualValues(t, 1, m.LogConfig("a").RetentionMs)
	m.LogsOpened()
	require.EqualValues(t, 2, m.LogConfig("a").RetentionMs, "a later log may be of another topic")
}

func TestTopicConfigIsAppliedUntilTheTopicsLastLocalLogIsDeleted(t *testing.T) {
	m, _ := loadedManager(t)
	var applied map[string]commitlog.Config
	m.subscribers.Logs, m.subscribers.Broker = func(c map[string]commitlog.Config) { applied = c }, func(*config.Values) {}
	m.LogDeleted("a", false)
	m.applyAll()
	require.EqualValues(t, 1, applied["a"].RetentionMs)
	m.LogDeleted("a", true)
	m.applyAll()
	require.Empty(t, applied)
}

func TestCleanupIsPausedUntilOverridesCanBeRead(t *testing.T) {
	m, _ := loadedManager(t)
	m.LogsOpened()
	reachable := m.zk
	m.zk = brokertest.Connect(t, zktest.Embedded(t))
	m.zk.Close()
	require.False(t, m.LogConfig("a").CleanupDelete)
	m.subscribers.Logs, m.subscribers.Broker = func(c map[string]commitlog.Config) { require.Empty(t, c) }, func(*config.Values) {}
	m.applyAll()

	m.zk = reachable
	ctx, stop := context.WithCancel(brokertest.Context(t, time.Minute))
	defer stop()
	var applied map[string]commitlog.Config
	m.subscribers.Logs, m.subscribers.Topic = func(c map[string]commitlog.Config) { applied = c }, func(string, commitlog.Config) { stop() }
	m.follow(ctx, nil)
	require.True(t, applied["a"].CleanupDelete)
	require.EqualValues(t, 1, applied["a"].RetentionMs)
}

// retentionAfterCatchUp runs only the initial catch-up of Follow. It returns the retention last
// applied to the logs of "a", or 0.
func retentionAfterCatchUp(t *testing.T, m *Manager) (retentionMs int64) {
	m.subscribers.Logs = func(c map[string]commitlog.Config) { retentionMs = c["a"].RetentionMs }
	m.subscribers.Topic, m.subscribers.Broker = func(string, commitlog.Config) {}, func(*config.Values) {}
	events := make(chan zkstate.Event)
	close(events)
	m.follow(brokertest.Context(t, time.Minute), events)
	return retentionMs
}

func TestStartupReloadsWhenNotificationsMayBeMissed(t *testing.T) {
	m, changeSilently := loadedManager(t)
	changeSilently("2")
	require.Zero(t, retentionAfterCatchUp(t, m), "a quick start reads them once")

	m.loaded.at = m.loaded.at.Add(-notify.Retention)
	require.EqualValues(t, 2, retentionAfterCatchUp(t, m), "it took longer than notifications are kept")

	changeSilently("3")
	m.loaded.session--
	require.EqualValues(t, 3, retentionAfterCatchUp(t, m), "it lost a session")
}

func TestFailedReloadDoesNotStopOtherConfigChanges(t *testing.T) {
	m, _ := loadedManager(t)
	ctx := t.Context()
	var applied int64
	m.subscribers.Logs, m.subscribers.Broker = func(map[string]commitlog.Config) {}, func(*config.Values) {}
	m.subscribers.Topic = func(_ string, c commitlog.Config) { applied = c.RetentionMs }
	events, done := make(chan zkstate.Event), make(chan struct{})
	go func() {
		defer close(done)
		m.follow(ctx, events)
	}()
	// Follow receives this event only after its initial catch-up, so the send waits for that.
	events <- zkstate.Event{Kind: zkstate.Connected}
	_, err := m.zk.One(ctx, zkstate.Delete(zkstate.EntityTypePath(zkstate.ClientEntity), zkstate.AnyVersion))
	require.NoError(t, err)
	require.NoError(t, m.zk.SetEntityConfig(ctx, zkstate.TopicEntity, "a", zkstate.EntityConfig{"retention.ms": "2"}))
	events <- zkstate.Event{Kind: zkstate.SessionStarted}
	close(events)
	<-done
	require.EqualValues(t, 2, applied)
}

func TestTopicsCreatedDuringALoadKeepTheirOverrides(t *testing.T) {
	m, create := loadedManager(t)
	m.LogsOpened()
	ctx := t.Context()
	require.NoError(t, m.zk.CreateRecursive(ctx, zkstate.EntityPath(zkstate.TopicEntity, "broken"), []byte("{")))
	// Load logs after it has read all topics and before it caches any, so the hook runs between the
	// two.
	m.log.Logger.AddHook(brokertest.OnLog(func() {
		create("2")
		require.NoError(t, m.zk.CreateRecursive(ctx, zkstate.EntityPath(zkstate.TopicEntity, "b"), zkstate.EntityConfig{"retention.ms": "3"}.Encode()))
		m.LogConfig("a")
		m.LogConfig("b")
	}))
	require.NoError(t, m.loadTopics(ctx))
	var applied map[string]commitlog.Config
	m.subscribers.Logs, m.subscribers.Broker = func(c map[string]commitlog.Config) { applied = c }, func(*config.Values) {}
	m.applyAll()
	require.Equal(t, []int64{2, 3}, []int64{applied["a"].RetentionMs, applied["b"].RetentionMs})
}

func TestRejectedLayerKeepsItsLastValidContentAndTheOtherLayer(t *testing.T) {
	m := New(nil, values(t, nil), "1", brokertest.Log())
	bad := zkstate.EntityConfig{"log.roll.ms": "0"}
	for i, step := range []struct {
		clusterWide, perBroker zkstate.EntityConfig
		ms, bytes              int64
	}{
		{zkstate.EntityConfig{"log.retention.ms": "-1"}, bad, -1, -1},
		{bad, zkstate.EntityConfig{"log.retention.bytes": "7"}, -1, 7},
		{bad, bad, -1, 7},
		{zkstate.EntityConfig{"log.retention.ms": "5"}, bad, 5, 7},
	} {
		m.mu.clusterWide, m.mu.perBroker = step.clusterWide, step.perBroker
		m.rebuildEffectiveLocked()
		c := logConfig(m.Values(), "", nil)
		require.Equal(t, []int64{step.ms, step.bytes}, []int64{c.RetentionMs, c.RetentionBytes}, "step %d", i)
	}
}

func TestAThrottleRateMayHaveSurroundingSpaces(t *testing.T) {
	m := New(nil, values(t, nil), "1", brokertest.Log())
	m.mu.clusterWide = zkstate.EntityConfig{LogDirRate: "1000 "}
	require.EqualValues(t, 1000, m.Rate(LogDirRate))
}

func TestBrokerStartsWithMalformedDynamicConfigs(t *testing.T) {
	for _, name := range []string{"1", zkstate.DefaultEntity} {
		running, _ := loadedManager(t)
		ctx, before := brokertest.Context(t, time.Minute), running.LogConfig("b").RetentionMs
		require.NoError(t, running.zk.CreateRecursive(ctx, zkstate.EntityPath(zkstate.BrokerEntity, name), []byte(`{"config":{`)))
		require.NoError(t, running.Load(ctx))
		require.Equal(t, before, running.LogConfig("b").RetentionMs, "a new session keeps what held")

		m := New(running.zk, running.mu.static, "1", brokertest.Log())
		require.NoError(t, m.Load(ctx))
		require.EqualValues(t, -1, m.LogConfig("b").RetentionMs, "the node may have meant more than the file")
		require.NoError(t, m.zk.SetEntityConfig(ctx, zkstate.BrokerEntity, name, nil))
		require.NoError(t, m.Load(ctx))
		require.Equal(t, before, m.LogConfig("b").RetentionMs)
	}
}

func TestANewSessionWithAnEmptiedZooKeeperKeepsTheDynamicRetention(t *testing.T) {
	for _, name := range []string{"1", zkstate.DefaultEntity} {
		m, _ := loadedManager(t)
		ctx, static := brokertest.Context(t, time.Minute), m.LogConfig("b").RetentionMs
		require.NoError(t, m.zk.SetEntityConfig(ctx, zkstate.BrokerEntity, name, zkstate.EntityConfig{"log.retention.ms": "-1"}))
		require.NoError(t, m.Load(ctx))
		_, err := m.zk.One(ctx, zkstate.Delete(zkstate.EntityPath(zkstate.BrokerEntity, name), zkstate.AnyVersion))
		require.NoError(t, err)
		require.NoError(t, m.Load(ctx))
		require.EqualValues(t, -1, m.LogConfig("b").RetentionMs)

		require.NoError(t, m.zk.SetEntityConfig(ctx, zkstate.BrokerEntity, name, nil))
		require.NoError(t, m.Load(ctx))
		require.Equal(t, static, m.LogConfig("b").RetentionMs, "removing a config leaves its znode")
	}
}

func TestConfigChangesMissedWhileDisconnectedApplyAfterReconnect(t *testing.T) {
	m, _ := loadedManager(t)
	var applied, announced commitlog.Config
	reloads := 0
	m.subscribers.Logs = func(c map[string]commitlog.Config) { applied = c["a"] }
	m.subscribers.Topic = func(_ string, c commitlog.Config) { announced = c }
	m.subscribers.Broker = func(*config.Values) { reloads++ }
	reconnect := brokertest.WithoutWatches(t, m.follow)

	require.NoError(t, m.zk.SetEntityConfig(t.Context(), zkstate.TopicEntity, "a", zkstate.EntityConfig{"retention.ms": "2"}))
	reconnect()
	require.EqualValues(t, 2, applied.RetentionMs)
	brokertest.Purge(t, m.zk, zkstate.ConfigChangesPath)
	reconnect()
	require.Zero(t, reloads, "all notifications were read before the purge")

	require.NoError(t, m.zk.SetEntityConfig(t.Context(), zkstate.TopicEntity, "a", zkstate.EntityConfig{"unclean.leader.election.enable": "true"}))
	brokertest.Purge(t, m.zk, zkstate.ConfigChangesPath)
	reconnect()
	require.True(t, applied.UncleanElection)
	require.True(t, announced.UncleanElection, "the controller has to elect")
}

func TestTheLogsOfATopicThatIsNotInZooKeeperAreKeptUntilItIsCreated(t *testing.T) {
	m, _ := loadedManager(t)
	require.False(t, m.LogConfig("lost").CleanupDelete)
	m.LogsOpened()

	ctx := brokertest.Context(t, time.Minute)
	require.NoError(t, m.zk.CreateRecursive(ctx, zkstate.TopicPath("lost"), nil))
	var applied commitlog.Config
	m.subscribers = Subscribers{Logs: func(map[string]commitlog.Config) {}, Topic: func(_ string, c commitlog.Config) { applied = c }}
	m.NoteTopicID("lost", topicref.TopicID{1})
	require.NoError(t, m.rereadStale(ctx))
	require.True(t, applied.CleanupDelete)
}
