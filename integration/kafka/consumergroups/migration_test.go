package consumergroups

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
)

const (
	loadTopic, loadGroup = "out", "under-load"
	loadMembers          = 2
)

// loadedGroup is a producer, and a group whose members commit after each poll. It fails the test
// if a partition has two owners, a record is skipped, or one below a committed offset is read
// again.
type loadedGroup struct {
	t       *testing.T
	c       *cluster.Cluster
	load    *history.Load
	stop    [loadMembers]func()
	started int

	mu        sync.Mutex
	owners    map[int32]string
	next      map[int32]int64 // by partition, the offset after the highest one consumed
	committed map[int32]int64 // offsets whose commit was acknowledged
	commits   int
}

func startLoadedGroup(t *testing.T, c *cluster.Cluster) *loadedGroup {
	c.WaitWhole(t, loadTopic, partitions, len(c.Brokers))
	g := &loadedGroup{t: t, c: c, owners: map[int32]string{}, next: map[int32]int64{}, committed: map[int32]int64{}}
	g.load = history.Start(t, history.Config{
		Seeds: c.Seeds(), Topic: loadTopic, Producers: 1, PerSecond: 100, MaxValue: 100, Options: []kgo.Opt{kgo.RecordPartitioner(kgo.RoundRobinPartitioner())},
	})
	for i := range g.stop {
		g.startMember(i, "classic")
	}
	t.Cleanup(func() {
		for _, stop := range g.stop {
			stop()
		}
	})
	g.awaitStableAndCommitting("classic")
	return g
}

func (g *loadedGroup) trackOwner(name string) []kgo.Opt {
	release := func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, p := range topics[loadTopic] {
			if g.owners[p] == name {
				delete(g.owners, p)
			}
		}
	}
	return []kgo.Opt{kgo.OnPartitionsRevoked(release), kgo.OnPartitionsLost(release),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
			g.mu.Lock()
			defer g.mu.Unlock()
			for _, p := range topics[loadTopic] {
				assert.Contains(g.t, []string{"", name}, g.owners[p], "partition %d has two owners", p)
				g.owners[p] = name
			}
		})}
}

func (g *loadedGroup) startMember(i int, protocol string) {
	g.started++
	opts := append(g.trackOwner(fmt.Sprint("member ", g.started)), kgo.ConsumerGroup(loadGroup), kgo.ConsumeTopics(loadTopic), kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(), kgo.HeartbeatInterval(200*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond), kgo.AlwaysRetryEOF())
	if protocol == "consumer" {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	cl := connect(g.t, g.c, opts...)
	ctx, cancel := context.WithCancel(context.Background())
	var working sync.WaitGroup
	working.Go(func() {
		for ctx.Err() == nil {
			g.consume(cl, cl.PollFetches(ctx).Records())
			cl.AllowRebalance()
		}
	})
	g.stop[i] = sync.OnceFunc(func() {
		cancel()
		working.Wait()
		cl.Close()
	})
}

func (g *loadedGroup) consume(cl *kgo.Client, polled []*kgo.Record) {
	if len(polled) == 0 {
		return
	}
	g.mu.Lock()
	for _, r := range polled {
		if r.Offset < g.committed[r.Partition] || r.Offset > g.next[r.Partition] {
			g.t.Errorf("partition %d: read offset %d; %d is committed, and %d is the first unread one", r.Partition, r.Offset, g.committed[r.Partition], g.next[r.Partition])
			break
		}
		g.next[r.Partition] = max(g.next[r.Partition], r.Offset+1)
	}
	g.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if cl.CommitRecords(ctx, polled...) != nil {
		return // the group rebalanced or its coordinator moved; a later commit covers these records
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.commits++
	for _, r := range polled {
		g.committed[r.Partition] = max(g.committed[r.Partition], r.Offset+1)
	}
}

func (g *loadedGroup) acknowledged() map[int32]int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return maps.Clone(g.committed)
}

// awaitStableAndCommitting waits until the group is stable and commits on every partition. An empty
// groupType is for Kafka, which does not report types.
func (g *loadedGroup) awaitStableAndCommitting(groupType string) {
	g.t.Helper()
	cl := connect(g.t, g.c)
	defer cl.Close()
	adm, ctx, before := kadm.NewClient(cl), testContext(g.t), g.acknowledged()
	cluster.Eventually(g.t, patience, func(t *assert.CollectT) {
		if groupType != "" {
			groups, err := adm.ListGroupsByType(ctx, []string{groupType}, "Stable")
			require.NoError(t, err)
			require.Contains(t, groups, loadGroup)
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		counts := map[string]int{}
		for p := range int32(partitions) {
			require.Greater(t, g.committed[p], before[p], "partition %d", p)
			require.Contains(t, g.owners, p)
			counts[g.owners[p]]++
		}
		require.Len(t, counts, loadMembers)
	})
}

// restartMembers restarts the members one at a time with the given protocol. The expected group
// type is "during" until the last restart, and "after" from then on.
func (g *loadedGroup) restartMembers(protocol, during, after string) {
	g.t.Helper()
	for i := range g.stop {
		g.stop[i]()
		g.startMember(i, protocol)
		if i == loadMembers-1 {
			during = after
		}
		g.awaitStableAndCommitting(during)
	}
}

// moveCoordinatorTo restarts one of the two brokers as the given program, and stops the other
// broker for a while so that the restarted one must coordinate the groups.
func (g *loadedGroup) moveCoordinatorTo(program cluster.Program, index int) {
	t, b, other := g.t, g.c.Brokers[index], g.c.Brokers[1-index]
	whole := func() {
		g.c.WaitWhole(t, "__consumer_offsets", 2, 2)
		g.c.WaitWhole(t, loadTopic, partitions, 2)
	}
	whole()
	b.Become(program)
	restart(t, g.c, b)
	whole()
	other.Stop(t)
	awaitCommitted(t, g.c, "idle")
	// Restart the members, so that they resume from the offsets that the new coordinator has
	// loaded.
	g.restartMembers("classic", "", "")
	require.NotRegexp(t, "Error loading offsets|Unknown message key|unreadable record", b.LogTail(1<<24))

	other.Start(t)
	other.WaitReady(t)
	whole()
	b.Become(cluster.Barnabas)
	restart(t, g.c, b)
}

// migrateAndPrepareHandback moves a group under load to the consumer protocol and back to the
// classic one, and then prepares the cluster for a return to Kafka (the handback). A second group,
// "idle", stays on the consumer protocol and never commits again.
func migrateAndPrepareHandback(t *testing.T) *loadedGroup {
	c := start(t, 2)
	idle := connect(t, c, memberOptions("idle")...)
	consumeAll(t, idle)
	idle.Close()
	g := startLoadedGroup(t, c)
	g.restartMembers("consumer", "consumer", "consumer")
	g.restartMembers("classic", "consumer", "classic")
	require.Contains(t, dumpOffsets(t, c), `"supportedProtocols":[{"name":"cooperative-sticky"`)

	for _, b := range c.Brokers {
		c.WaitWhole(t, loadTopic, partitions, 2)
		b.Set(protocols, "classic")
		restart(t, c, b)
	}
	g.awaitStableAndCommitting("classic")
	c.WaitWhole(t, "__consumer_offsets", 2, 2)
	out, code := run(t, cluster.Binary(t), "group", "prepare-handback", "--bootstrap-server", c.Bootstrap())
	require.Zero(t, code, out)
	return g
}

// finish stops the producer, and waits until the group has read every record.
func (g *loadedGroup) finish() {
	t := g.t
	g.awaitStableAndCommitting("classic")
	assert.Empty(t, g.load.Finish(t, history.Promise{Idempotent: true}))
	assert.Empty(t, g.load.Refused())
	adm, ctx := kadm.NewClient(connect(t, g.c)), testContext(t)
	ends := history.Offsets(t, adm.ListEndOffsets, loadTopic)
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		acked := g.acknowledged()
		stored, err := adm.FetchOffsets(ctx, loadGroup)
		require.NoError(t, err)
		g.mu.Lock()
		defer g.mu.Unlock()
		for p := range int32(partitions) {
			require.Equal(t, ends[loadTopic][p].Offset, g.next[p])
			require.GreaterOrEqual(t, stored[loadTopic][p].At, acked[p])
		}
	})
	awaitCommitted(t, g.c, "idle")
	g.mu.Lock()
	defer g.mu.Unlock()
	t.Logf("%d records, %d commits, %d members started", g.load.Acked(), g.commits, g.started)
}

func TestMigrationAndHandbackUnderLoad(t *testing.T) {
	g := migrateAndPrepareHandback(t)
	g.moveCoordinatorTo(cluster.Kafka("2.8.2"), 0)
	g.moveCoordinatorTo(cluster.Kafka("3.9.1"), 1)
	g.finish()
}
