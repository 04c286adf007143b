package site_test

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"testing"
	"time"
	"weak"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/barnabastest"
	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

func clientOf(t *testing.T, brokers *barnabastest.Cluster, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(brokers.Addrs()...))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

type wrapped struct{ *cluster.Cluster }

func (w wrapped) SnapshotCluster() *cluster.Cluster { return w.Cluster }

// consoleOf returns a console without a recorder. Its cluster is wrapped, as the program's is.
func consoleOf(t *testing.T, admin *cluster.Cluster) *core.Console {
	log := logrus.New()
	log.SetOutput(io.Discard)
	c, err := core.NewConsole(consoletest.Site, core.Config{Cluster: wrapped{admin}, Bootstrap: "kafka:9091", Log: logrus.NewEntry(log)})
	require.NoError(t, err)
	t.Cleanup(func() {
		c.Stop()
		c.Close()
	})
	return c
}

func TestTheChecksKeepNoReadingOfIdleGroupsOfTheirOwn(t *testing.T) {
	const groups = 1001
	ctx := t.Context()
	admin := cluster.New(clientOf(t, barnabastest.Start(t, barnabastest.WithTopic("t", 1))))
	commit := func(group string, offset int64) {
		require.NoError(t, admin.Commit(ctx, group, map[plan.Partition]int64{{Topic: "t"}: offset}))
	}
	for i := range groups {
		commit(fmt.Sprint(i), 0)
	}
	c := consoleOf(t, admin)
	diagnosed := func() map[string][]cluster.GroupPartition {
		s, err := c.Snapshot(ctx, time.Hour)
		require.NoError(t, err)
		return c.DiagnoseQuickly(s).Snapshot.Groups
	}
	read := func() weak.Pointer[cluster.GroupPartition] {
		c.Invalidate()
		g, err := c.AllGroups(ctx, 0)
		require.NoError(t, err)
		return weak.Make(&g.Partitions["1"][0])
	}

	_, err := c.ThoroughSnapshot(ctx, 0)
	require.NoError(t, err)
	require.Len(t, diagnosed(), groups)
	g, err := c.AllGroups(ctx, time.Hour)
	require.NoError(t, err)
	assert.Same(t, &g.Partitions["1"][0], &diagnosed()["1"][0], "the checks use the reading of the pages")
	first := weak.Make(&g.Partitions["1"][0])

	commit("0", 5)
	read()
	latest := read()
	runtime.GC()
	assert.Nil(t, first.Value(), "the third reading releases the first")
	assert.NotNil(t, latest.Value())
	require.Len(t, diagnosed(), groups)
	assert.Zero(t, diagnosed()["0"][0].Current, "a new commit waits for new log start offsets")
}

func TestIdleMembersOfRealGroupsAreFound(t *testing.T) {
	brokers := barnabastest.Start(t, barnabastest.WithTopic("a", 1), barnabastest.WithTopic("b", 1))
	for range 2 {
		clientOf(t, brokers, kgo.ConsumerGroup("classic"), kgo.ConsumeTopics("a"))
		clientOf(t, brokers, kgo.ConsumerGroup("range"), kgo.ConsumeTopics("a", "b"), kgo.Balancers(kgo.RangeBalancer()), kgo.HeartbeatInterval(100*time.Millisecond))
		clientOf(t, brokers, kgo.ConsumerGroup("modern"), kgo.ConsumeTopics("a"), kgo.ServerSideBalancer())
	}
	c := consoleOf(t, cluster.New(clientOf(t, brokers)))
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		s, err := c.ThoroughSnapshot(t.Context(), 0)
		require.NoError(collect, err)
		require.Equal(collect, []string{"modern"}, s.ConsumerProtocolGroups)
		found := slices.DeleteFunc(slices.Clone(c.DiagnoseQuickly(s).Findings), func(f finding.Finding) bool { return f.Rule != "group_members_idle" })
		require.Len(collect, found, 3)
		assert.Contains(collect, found[0].Summary, "group classic has 2 members for 1 partition of a, so 1 is idle")
		assert.Contains(collect, found[1].Summary, "group modern has 2 members for 1 partition of a, so 1 is idle")
		assert.Contains(collect, found[2].Summary, "group range has 2 members for 2 partitions of a, b, and the range assignor")
	}, 2*time.Minute, 100*time.Millisecond)
}
