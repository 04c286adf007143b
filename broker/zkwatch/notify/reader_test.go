package notify

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"barnabas/broker/brokertest"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestNotificationsAreReadOnceAndOldOnesRemoved(t *testing.T) {
	srv := zktest.Embedded(t)
	zk := brokertest.Connect(t, srv)
	ctx := brokertest.Context(t, time.Minute)
	require.NoError(t, zk.MakePersistentPaths(ctx))
	notify := func(topic string) {
		require.NoError(t, zk.SetEntityConfig(ctx, zkstate.TopicEntity, topic, nil))
	}
	read := func(c *Reader) (topics []string) {
		payloads, err := c.Next(ctx)
		require.NoError(t, err)
		for _, data := range payloads {
			change, err := zkstate.DecodeConfigChange(data)
			require.NoError(t, err)
			topics = append(topics, change.Name)
		}
		return topics
	}
	keeping, purging := NewReader(zk, zkstate.ConfigChangesPath), NewReader(zk, zkstate.ConfigChangesPath)
	purging.retention = -time.Second // the server's clock may be a little ahead
	notify("a")
	notify("b")
	assert.Equal(t, []string{"a", "b"}, read(keeping))
	assert.Empty(t, read(keeping))
	notify("c")
	assert.Equal(t, []string{"c"}, read(keeping))
	assert.Equal(t, []string{"a", "b", "c"}, read(purging))
	left, err := zk.One(ctx, zkstate.Children(zkstate.ConfigChangesPath))
	require.NoError(t, err)
	assert.Empty(t, left.Children)
	notify("d")
	assert.Equal(t, []string{"d"}, read(keeping), "what was removed leaves no gap")
}

func TestMissedNotificationsAreNoticed(t *testing.T) {
	zktest.Each(t, func(t *testing.T, srv zktest.Server) {
		zk, ctx := brokertest.Connect(t, srv), brokertest.Context(t, time.Minute)
		const dir = zkstate.ConfigChangesPath
		require.NoError(t, zk.MakePersistentPaths(ctx))
		c := NewReader(zk, dir)
		notify := func() { require.NoError(t, zk.SetEntityConfig(ctx, zkstate.TopicEntity, "a", nil)) }
		expect := func(count int, want error) {
			t.Helper()
			payloads, err := c.Next(ctx)
			require.ErrorIs(t, err, want)
			require.Len(t, payloads, count)
		}
		notify()
		expect(1, nil)
		brokertest.Purge(t, zk, dir)
		notify()
		expect(1, nil)

		notify()
		brokertest.Purge(t, zk, dir)
		notify()
		expect(0, ErrMissed)
		notify()
		expect(1, nil)

		// When the parent znode is recreated, its notifications are numbered from 0 again.
		brokertest.Purge(t, zk, dir)
		_, err := zk.One(ctx, zkstate.Delete(dir, zkstate.AnyVersion))
		require.NoError(t, err)
		expect(0, zkstate.ErrNoNode)
		notify()
		expect(0, ErrMissed)
		notify()
		expect(1, nil)
	})
}

func TestANotificationCostsThreeRequestsHoweverManyAreKept(t *testing.T) {
	srv := zktest.Embedded(t)
	writer, zk, ctx := brokertest.Connect(t, srv), brokertest.Connect(t, srv), brokertest.Context(t, time.Minute)
	require.NoError(t, writer.MakePersistentPaths(ctx))
	var requests atomic.Int32
	zk.OnRequest(func(time.Duration) { requests.Add(1) })
	r := NewReader(zk, zkstate.ConfigChangesPath)
	for i := range purgeBatch + 10 {
		require.NoError(t, writer.SetEntityConfig(ctx, zkstate.TopicEntity, "a", nil))
		requests.Store(0)
		payloads, err := r.Next(ctx)
		require.NoError(t, err)
		require.Len(t, payloads, 1)
		require.LessOrEqual(t, requests.Load(), int32(3), "notification %d", i)
	}

	// A remembered time alone deletes nothing: the name may belong to a newer notification by now.
	for name := range r.created {
		r.created[name] = time.Time{}
	}
	kept := func() int {
		_, err := r.Next(ctx)
		require.NoError(t, err)
		listed, err := writer.One(ctx, zkstate.Children(zkstate.ConfigChangesPath))
		require.NoError(t, err)
		return len(listed.Children)
	}
	assert.Equal(t, purgeBatch+10, kept())
	r.retention = -time.Second
	assert.Equal(t, 10, kept())
	assert.Zero(t, kept())
}
