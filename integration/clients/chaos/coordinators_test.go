package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
)

const (
	defaultClusters = 2
	copierCount     = 3
	stepTimeout     = 30 * time.Second

	coordinatedPartitions = 6
	internalPartitions    = 5

	// stuckAfter is the time after which an open transaction counts as hanging. A transaction may
	// be open for its whole timeout and just miss one check for expired transactions. Its
	// coordinator may then be moving to a broker that is starting on a busy machine.
	stuckAfter = transactionTimeout + time.Minute
)

// coordinatorCluster is a cluster with consumer groups and transactional clients.
type coordinatorCluster struct {
	*testCluster
	recorder  *recorder
	admin     *kadm.Client
	consumers []*consumers
	copiers   *copiers // the transactional clients that use franz-go
	others    *copiers // the transactional clients that use another library
	load      *history.Load
	provoking sync.WaitGroup

	progress []history.Progress // written by watchProgress until it returns
}

// newCoordinatorCluster starts the cluster and its clients, with security if g is not nil. The
// copiers use franz-go and one other library.
func newCoordinatorCluster(t testing.TB, seed uint64, g *security, other copierLibrary) *coordinatorCluster {
	s := &coordinatorCluster{recorder: newRecorder(franzCopiers.topic, other.topic), consumers: allConsumers()}
	s.testCluster = startTestCluster(t, 3, coordinatedPartitions, seed, g, map[string]string{
		"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "5", "transaction.state.log.num.partitions": "5",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "500",
	})
	s.load = history.Start(t, history.Config{Seeds: s.clientAddrs(), Readers: s.Seeds(), Options: s.credentials(),
		Topic: loadTopic, Producers: 2, PerSecond: 100, MaxValue: 40})
	if g != nil {
		s.recorder.tap.TLS = g.tls
	}
	client, err := kgo.NewClient(s.throughTap(s.recorder, kgo.MetadataMinAge(50*time.Millisecond))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	s.admin = kadm.NewClient(client)
	for _, c := range s.consumers {
		c.startAll(t, s.testCluster, s.recorder)
		t.Cleanup(c.stopAll)
	}
	s.copiers = startCopiers(t, s.testCluster, s.recorder, franzCopiers)
	s.others = startCopiers(t, s.testCluster, s.recorder, other)
	s.otherTopics = map[string]int{"__consumer_offsets": internalPartitions, "__transaction_state": internalPartitions}
	for _, c := range s.allCopiers() {
		require.Eventually(t, func() bool { return c.countByOutcome()[history.Done] > 0 }, 2*recoveryTimeout, 50*time.Millisecond,
			"transactions of %s are committed; sessions ended by: %v", c.name, formatCounts(c.sessionErrors))
		s.otherTopics[c.name] = coordinatedPartitions
	}
	s.converge(t, nil)
	return s
}

func (s *coordinatorCluster) allCopiers() []*copiers { return []*copiers{s.copiers, s.others} }

// transactionalTopics returns the topics that transactions write to.
func (s *coordinatorCluster) transactionalTopics() []string {
	topics := []string{"__consumer_offsets"}
	for _, c := range s.allCopiers() {
		topics = append(topics, c.name)
	}
	return topics
}

// stepQueue hands out the protocol steps at which to inject faults (see faultPoint) to clusters
// that run in parallel. It hands out every step once, in random order, before it repeats any.
type stepQueue struct {
	mu    sync.Mutex
	rng   *rand.Rand
	left  int
	taken int
	steps []faultPoint
}

// take returns the next step, or false if none is left. It skips steps that need a firewall unless
// hasFirewall is set.
func (d *stepQueue) take(hasFirewall bool) (faultPoint, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.left > 0 {
		n := d.taken % len(d.steps)
		if n == 0 {
			d.rng.Shuffle(len(d.steps), func(i, j int) { d.steps[i], d.steps[j] = d.steps[j], d.steps[i] })
		}
		d.taken++
		if a := d.steps[n]; hasFirewall || !a.needsFirewall {
			d.left--
			return a, true
		}
	}
	return faultPoint{}, false
}

// Four kinds of groups consume and commit, and copiers of two libraries copy in transactions, while
// a fault hits their coordinators at each protocol step. The clients' requests and responses are
// then checked: no partition has two owners in a generation, no acknowledged commit is lost or goes
// back, no transaction is partly visible or hangs, each record is copied once and in order, and
// every zombie is fenced.
//
// $BARNABAS_CHAOS_KILLS sets the number of faults (by default one for each step).
// $BARNABAS_CHAOS_CLUSTERS sets how many clusters share them, since most of the time is spent
// waiting for recovery. The first cluster uses Java's copier instead of sarama's, and the second
// uses SASL_SSL, ACLs and quotas. $BARNABAS_CHAOS_SEED sets the seed.
func TestCoordinatorFaultsAtEachStep(t *testing.T) {
	seed := uint64(envInt("BARNABAS_CHAOS_SEED", int(time.Now().UnixNano()&0xffff)))
	t.Logf("BARNABAS_CHAOS_SEED=%d", seed)
	d := &stepQueue{rng: rand.New(rand.NewPCG(seed, 2)), left: envInt("BARNABAS_CHAOS_KILLS", len(faultPoints)), steps: slices.Clone(faultPoints)}
	var clusters sync.WaitGroup
	var began atomic.Bool // at least one cluster could start on this machine
	for i := range min(maxSlots, envInt("BARNABAS_CHAOS_CLUSTERS", defaultClusters)) {
		clusters.Go(func() {
			t.Run(fmt.Sprint("cluster ", i), func(t *testing.T) {
				var s *coordinatorCluster
				switch i {
				case 0:
					s = newCoordinatorCluster(t, seed, nil, javaCopiers(t))
				case 1:
					s = newCoordinatorCluster(t, seed+1, newSecurity(t, 50_000), saramaCopiers)
				default:
					s = newCoordinatorCluster(t, seed+uint64(i), nil, saramaCopiers)
				}
				began.Store(true)
				s.injectFaults(t, d)
			})
		})
	}
	clusters.Wait()
	if !began.Load() {
		lane.Unsupported(t, "no cluster could be made, for the reason that each gives")
	}
	assert.Zero(t, d.left, "steps that nothing was harmed at")
}

// injectFaults injects faults until no step is left, and then checks the history.
func (s *coordinatorCluster) injectFaults(t *testing.T, d *stepQueue) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var watching sync.WaitGroup
	watching.Go(func() { s.watchProgress(ctx, s.transactionalTopics()...) })
	for _, b := range s.Brokers {
		watching.Go(func() { s.pollOffsets(ctx, t, b) })
	}

	met, kinds := map[string]int{}, map[string]int{}
	injected, missed := 0, 0
	for a, more := d.take(s.firewall != nil); more; a, more = d.take(s.firewall != nil) {
		f, hit := s.injectAt(t, a)
		for ; !hit; f, hit = s.injectAt(t, a) {
			s.provoking.Wait()
			s.converge(t, nil) // a coordinator may just have moved
			missed++
			require.Less(t, missed, 10+injected/4, "%s does not come", a.name)
		}
		t.Logf("%s: %s at %s", time.Now().Format("15:04:05.000"), a.name, describe([]fault{f}))
		injected++
		met[a.name]++
		kinds[f.kind]++
		s.pause(0, 2*sessionMs*time.Millisecond)
		f.heal(t)
		s.converge(t, []fault{f})
		s.provoking.Wait()
		s.fetchOffsets()
	}
	s.finish(t)
	cancel()
	watching.Wait()
	assert.Empty(t, history.JudgeProgress(s.progress, stuckAfter))
	assignments, commits, fetches, epochs, acts := s.recorder.counts()
	t.Logf("%d coordinators harmed (%s) at steps (%s)", injected, formatCounts(kinds), formatCounts(met))
	t.Logf("%d records; heard: %d assignments, %d commits, %d fetched offsets, %d epochs, %d acts of producers; %d samples of progress",
		s.load.Acked(), assignments, commits, fetches, epochs, acts, len(s.progress))
	for _, c := range s.allCopiers() {
		fates := c.countByOutcome()
		t.Logf("%s: %d transactions committed, %d aborted, %d unknown to their producer, %d zombies refused; sessions ended by: %s",
			c.name, fates[history.Done], fates[history.Refused], fates[history.Unknown], c.zombies, formatCounts(c.sessionErrors))
		require.Greater(t, fates[history.Done], c.library.minTxnsPerFault*injected)
	}
	require.Greater(t, commits, 10*injected)
}

// pollOffsets repeatedly fetches the offsets of all groups from one broker, for the recorder. A
// deposed coordinator must not return stale offsets.
func (s *coordinatorCluster) pollOffsets(ctx context.Context, t testing.TB, b *cluster.Broker) {
	client, err := kgo.NewClient(s.throughTap(s.recorder, kgo.SeedBrokers(s.clientAddr(b)))...)
	if !assert.NoError(t, err) {
		return
	}
	defer client.Close()
	for ctx.Err() == nil {
		for _, c := range s.consumers {
			limited, cancel := context.WithTimeout(ctx, 5*time.Second)
			_, _ = requestOffsets(limited, client, c.group, 0, 1, 2, 3, 4, 5)
			cancel()
		}
		select {
		case <-ctx.Done():
		case <-time.After(250 * time.Millisecond):
		}
	}
}

// fetchOffsets fetches the offsets of all groups, for the recorder.
func (s *coordinatorCluster) fetchOffsets() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	for _, c := range s.consumers {
		_, _ = s.admin.FetchOffsets(ctx, c.group)
	}
}

// finish waits until everything is consumed and copied, stops all clients, and checks the history.
func (s *coordinatorCluster) finish(t testing.TB) {
	t.Helper()
	// Leave one copier's transaction open, to check that a zombie is fenced even if no more records
	// follow.
	s.abandonCopierSession(t, 0)
	assert.Empty(t, s.load.Finish(t, history.Promise{Idempotent: true}))
	assert.Empty(t, s.load.Refused())
	in := history.ReadAll(t, s.Seeds(), loadTopic)
	for _, c := range s.consumers {
		if !assert.Eventually(t, func() bool { return c.missed(in) == 0 }, 2*recoveryTimeout, 100*time.Millisecond, "group %s consumes every record", c.group) {
			t.Logf("group %s has not consumed %d records", c.group, c.missed(in))
		}
		assert.Eventually(t, func() bool {
			described, err := s.admin.DescribeGroups(lane.Patience(t), c.group)
			return err == nil && described[c.group].State == "Stable" && len(described[c.group].Members) == c.members
		}, 2*recoveryTimeout, 200*time.Millisecond, "group %s is whole", c.group)
	}
	for _, c := range s.allCopiers() {
		assert.Eventually(t, func() bool { return s.allCopied(c.name, in) }, 2*recoveryTimeout, 200*time.Millisecond, "everything is copied by %s", c.name)
	}
	for _, c := range s.allCopiers() {
		c.stop()
	}
	for _, c := range s.consumers {
		c.stopAll()
	}
	s.fetchOffsets()
	assert.Eventually(t, s.allStable, stuckAfter, 200*time.Millisecond, "no transaction stays open")
	for _, c := range s.allCopiers() {
		assert.Empty(t, c.check(t, in), c.name)
	}
	assert.Empty(t, s.recorder.check())
}

// allCopied reports whether a group of copiers has committed the end offsets of the load topic.
func (s *coordinatorCluster) allCopied(group string, in map[int32][]history.Read) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	stored, err := s.admin.FetchOffsets(ctx, group)
	if err != nil {
		return false
	}
	for p, log := range in {
		if at, found := stored.Lookup(loadTopic, p); len(log) > 0 && (!found || at.At < log[len(log)-1].Offset+1) {
			return false
		}
	}
	return true
}

// allStable reports whether no transaction is open in the output topics and in __consumer_offsets.
func (s *coordinatorCluster) allStable() bool {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	stable, err := s.admin.ListCommittedOffsets(ctx, s.transactionalTopics()...)
	ends, endErr := s.admin.ListEndOffsets(ctx, s.transactionalTopics()...)
	if err != nil || endErr != nil || stable.Error() != nil || ends.Error() != nil {
		return false
	}
	open := 0
	stable.Each(func(o kadm.ListedOffset) {
		if end, _ := ends.Lookup(o.Topic, o.Partition); end.Offset != o.Offset {
			open++
		}
	})
	return open == 0
}

func progressOf(stable, end kadm.ListedOffset, at time.Duration) history.Progress {
	return history.Progress{Place: history.Place{Topic: stable.Topic, Partition: stable.Partition}, Stable: stable.Offset, End: end.Offset, At: at}
}
