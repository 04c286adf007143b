package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/wiretap"
	"barnabas/zkstate/zktest"
)

const groupTimeout = 4 * time.Minute

// consumerProtocolCluster is a cluster with the consumer protocol (KIP-848). Its offsets topic has
// one partition, so one broker coordinates every group.
type consumerProtocolCluster struct {
	*testCluster
	recorder   *recorder
	client     *kgo.Client
	timeout    time.Duration       // the session and rebalance timeouts
	heartbeats []history.Heartbeat // guarded by the recorder's mutex
}

func newConsumerProtocolCluster(t *testing.T, brokers int, timeout time.Duration) *consumerProtocolCluster {
	ms := fmt.Sprint(timeout.Milliseconds())
	c := cluster.Start(t, zktest.Embedded(t).Addr(), brokers, map[string]string{
		"group.coordinator.rebalance.protocols": "classic,consumer", "offsets.topic.num.partitions": "1", "zookeeper.session.timeout.ms": "18000",
		"group.consumer.heartbeat.interval.ms": "200", "group.consumer.min.heartbeat.interval.ms": "200",
		"group.consumer.session.timeout.ms": ms, "group.consumer.min.session.timeout.ms": ms, "group.consumer.max.session.timeout.ms": ms,
		"offsets.topic.segment.bytes": "65536", "log.cleaner.backoff.ms": "1000", "replica.fetch.backoff.ms": "100",
	})
	cluster.CreateTopic(t, c, loadTopic, partitions, brokers)
	c.WaitWhole(t, loadTopic, partitions, brokers)
	w := &consumerProtocolCluster{testCluster: &testCluster{Cluster: c, t: t}, recorder: &recorder{}, timeout: timeout}
	w.recorder.tap = wiretap.New(wiretap.Hooks{Sent: w.recorder.trigger.sent, Answered: func(x *wiretap.Exchange) {
		w.noteHeartbeat(x)
		w.recorder.onResponse(x)
	}}, kmsg.ConsumerGroupHeartbeat, kmsg.OffsetCommit, kmsg.OffsetFetch)
	w.client = w.connect(t)
	t.Cleanup(w.client.Close)
	return w
}

func (w *consumerProtocolCluster) connect(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(w.Seeds()...), kgo.Dialer(w.recorder.tap.DialContext), kgo.AlwaysRetryEOF(),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))...)
	require.NoError(t, err)
	return client
}

func loadTopicPartitions(indexes []int32) (list []history.Place) {
	for _, p := range indexes {
		list = append(list, history.Place{Topic: loadTopic, Partition: p})
	}
	return list
}

func (w *consumerProtocolCluster) noteHeartbeat(x *wiretap.Exchange) {
	req, ok := x.Request.(*kmsg.ConsumerGroupHeartbeatRequest)
	if !ok {
		return
	}
	h := history.Heartbeat{Group: req.Group, Member: req.MemberID, Epoch: req.MemberEpoch, Span: history.Span{Sent: x.Sent, Answered: x.Answered}}
	if req.Topics != nil {
		h.Owned = []history.Place{}
	}
	for _, t := range req.Topics {
		h.Owned = append(h.Owned, loadTopicPartitions(t.Partitions)...)
	}
	switch resp, ok := x.Response.(*kmsg.ConsumerGroupHeartbeatResponse); {
	case !ok:
	case resp.ErrorCode != 0:
		h.UnknownMember = resp.ErrorCode == kerr.UnknownMemberID.Code
	default:
		h.Fate, h.NewEpoch = history.Done, resp.MemberEpoch
		if resp.Assignment != nil {
			h.Assigned = []history.Place{}
			for _, t := range resp.Assignment.Topics {
				h.Assigned = append(h.Assigned, loadTopicPartitions(t.Partitions)...)
			}
		}
	}
	w.recorder.mu.Lock()
	defer w.recorder.mu.Unlock()
	w.heartbeats = append(w.heartbeats, h)
}

func (w *consumerProtocolCluster) check(t *testing.T) []string {
	w.recorder.mu.Lock()
	defer w.recorder.mu.Unlock()
	h := w.recorder.groups
	// Newer requests have the topic's id instead of its name.
	for i := range h.Commits {
		h.Commits[i].Place.Topic = loadTopic
	}
	for i := range h.Fetches {
		h.Fetches[i].Place.Topic = loadTopic
	}
	assignments := 0
	for _, beat := range w.heartbeats {
		if len(beat.Assigned) > 0 && !slices.Equal(beat.Assigned, beat.Owned) {
			assignments++
		}
	}
	t.Logf("judged %d heartbeats (%d with a new assignment), %d commits, %d fetched offsets", len(w.heartbeats), assignments, len(h.Commits), len(h.Fetches))
	require.NotZero(t, assignments*len(h.Commits)*len(h.Fetches))
	return slices.Concat(history.JudgeHeartbeats(w.heartbeats, w.timeout), history.JudgeGroups(h))
}

// group returns a group of three franz-go members that commit after each poll.
func (w *consumerProtocolCluster) group(name string, static bool, opts ...kgo.Opt) *consumers {
	return &consumers{group: name, members: 3, start: func(t testing.TB, _ *testCluster, _ *recorder, c *consumers, index int) func() {
		all := append(slices.Clone(opts), kgo.ConsumerGroup(name), kgo.ServerSideBalancer(), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
			kgo.RebalanceTimeout(w.timeout), kgo.FetchMaxWait(time.Second))
		if static {
			all = append(all, kgo.InstanceID(fmt.Sprint(name, index)))
		}
		client := w.connect(t, all...)
		ctx, cancel := context.WithCancel(context.Background())
		var working sync.WaitGroup
		working.Go(func() {
			for ctx.Err() == nil {
				client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { c.saw(r.Partition, r.Offset) })
				limited, done := context.WithTimeout(ctx, w.timeout/2)
				_ = client.CommitUncommittedOffsets(limited) // the recorder sees the commit's outcome
				done()
				client.AllowRebalance()
			}
		})
		return sync.OnceFunc(func() {
			cancel()
			working.Wait()
			client.Close()
		})
	}}
}

func (w *consumerProtocolCluster) await(t *testing.T, check func(t *assert.CollectT, ctx context.Context)) {
	t.Helper()
	cluster.Eventually(t, groupTimeout, func(c *assert.CollectT) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		check(c, ctx)
	})
}

// awaitConvergence waits until each group is stable, with its partitions spread evenly over its
// members.
func (w *consumerProtocolCluster) awaitConvergence(t *testing.T, groups []*consumers) {
	t.Helper()
	for _, c := range groups {
		w.await(t, func(t *assert.CollectT, ctx context.Context) {
			described, err := kadm.NewClient(w.client).DescribeConsumerGroups(ctx, c.group)
			require.NoError(t, err)
			g := described[c.group]
			require.Equal(t, "Stable", g.State, c.group)
			require.Len(t, g.Members, c.members, c.group)
			for _, m := range g.Members {
				require.Positive(t, m.MemberEpoch, c.group)
				require.Len(t, m.Assignment[loadTopic], partitions/c.members, c.group)
			}
		})
	}
}

func (w *consumerProtocolCluster) fetchOffsets(t *testing.T, group string) {
	t.Helper()
	w.await(t, func(t *assert.CollectT, ctx context.Context) {
		offsets, err := kadm.NewClient(w.client).FetchOffsets(ctx, group)
		require.NoError(t, err)
		require.NoError(t, offsets.Error())
	})
}

func (w *consumerProtocolCluster) coordinator(t *testing.T) (b *cluster.Broker) {
	w.await(t, func(t *assert.CollectT, ctx context.Context) {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: new("__consumer_offsets")}}
		resp, err := req.RequestWith(ctx, w.client)
		require.NoError(t, err)
		require.Len(t, resp.Topics[0].Partitions, 1)
		require.Positive(t, resp.Topics[0].Partitions[0].Leader)
		b = w.Brokers[resp.Topics[0].Partitions[0].Leader-1]
	})
	return b
}

// killMoments are the steps of a rebalance at which the coordinator is killed.
var killMoments = []string{"leave sent", "join sent", "join answered", "assignment changed within an epoch", "new epoch answered", "commit sent"}

func matchesProtocolStep(moment, group string, x *wiretap.Exchange, responded bool) bool {
	if commit, ok := x.Request.(*kmsg.OffsetCommitRequest); ok {
		return moment == "commit sent" && commit.Group == group && !responded
	}
	req, ok := x.Request.(*kmsg.ConsumerGroupHeartbeatRequest)
	if !ok || req.Group != group {
		return false
	}
	resp, _ := x.Response.(*kmsg.ConsumerGroupHeartbeatResponse)
	switch assigned := resp != nil && resp.Assignment != nil && req.MemberEpoch > 0; moment {
	case "leave sent":
		return req.MemberEpoch < 0 && !responded
	case "join sent", "join answered":
		return req.MemberEpoch == 0 && responded == (moment == "join answered")
	case "assignment changed within an epoch":
		return assigned && req.Topics == nil && resp.MemberEpoch == req.MemberEpoch
	case "new epoch answered":
		return assigned && resp.MemberEpoch > req.MemberEpoch
	}
	return false
}

// Members of three groups consume, commit and are replaced, while their coordinator is killed with
// SIGKILL at a step of each rebalance. BARNABAS_CHAOS_GROUP_KILLS is the number of kills.
func TestConsumerProtocolOverCoordinatorKills(t *testing.T) {
	kills := envInt("BARNABAS_CHAOS_GROUP_KILLS", len(killMoments))
	w := newConsumerProtocolCluster(t, 3, 6*time.Second)
	w.rng = rand.New(rand.NewPCG(uint64(envInt("BARNABAS_CHAOS_SEED", 1)), 3))
	load := history.Start(t, history.Config{Seeds: w.Seeds(), Topic: loadTopic, Producers: 1, PerSecond: 100, MaxValue: 1000})
	groups := []*consumers{
		w.group("uniform", false, kgo.ConsumeTopics(loadTopic)),
		w.group("regex", false, kgo.ConsumeRegex(), kgo.ConsumeTopics("^"+loadTopic+"$"), kgo.Balancers(kgo.RangeBalancer())),
		w.group("static", true, kgo.ConsumeTopics(loadTopic)),
	}
	for _, c := range groups {
		c.startAll(t, w.testCluster, w.recorder)
		t.Cleanup(c.stopAll)
	}
	w.awaitConvergence(t, groups)
	met := map[string]int{}
	for n := range kills {
		w.WaitWhole(t, "__consumer_offsets", 1, replicas)
		w.WaitWhole(t, loadTopic, partitions, replicas)
		victim, moment, c, index := w.coordinator(t), killMoments[n%len(killMoments)], groups[w.rng.IntN(len(groups))], w.rng.IntN(3)
		point := w.recorder.trigger.arm(func(x *wiretap.Exchange, responded bool) bool {
			return matchesProtocolStep(moment, c.group, x, responded)
		})
		var replacing sync.WaitGroup
		replacing.Go(func() {
			c.stop[index]()
			time.Sleep(500 * time.Millisecond) // the other members take over its partitions
			c.stop[index] = c.start(t, w.testCluster, w.recorder, c, index)
		})
		select {
		case <-point.reached:
		// The step may never occur: a static member's restart, for example, moves no partition.
		case <-time.After(2 * time.Second):
			moment = "another moment"
		}
		w.recorder.trigger.disarm()
		victim.Kill(t)
		close(point.release)
		met[moment]++
		victim.Launch(t)
		for _, c := range groups {
			w.fetchOffsets(t, c.group)
		}
		victim.WaitReady(t)
		replacing.Wait()
		if n%20 == 19 {
			w.awaitConvergence(t, groups)
			t.Logf("%s: converged after %d kills", time.Now().Format(time.TimeOnly), n+1)
		}
	}
	w.awaitConvergence(t, groups)
	assert.Empty(t, load.Finish(t, history.Promise{Idempotent: true}))
	in := history.ReadAll(t, w.Seeds(), loadTopic)
	for _, c := range groups {
		w.await(t, func(t *assert.CollectT, _ context.Context) {
			require.Zero(t, c.missed(in), "records that group %s has not consumed", c.group)
		})
		c.stopAll()
		w.fetchOffsets(t, c.group)
	}
	t.Logf("%d kills (%s), %d records", kills, formatCounts(met), load.Acked())
	assert.Empty(t, w.check(t))
}

// The planted fault is a coordinator that comes back with an older copy of its log.
func TestTheCheckerFindsACoordinatorThatLostItsLog(t *testing.T) {
	w := newConsumerProtocolCluster(t, 1, time.Hour)
	b, backup := w.Brokers[0], t.TempDir()
	restart := func(while func() error) {
		b.Stop(t)
		require.NoError(t, while())
		b.Start(t)
		b.WaitReady(t)
	}
	heartbeat := func(member string, epoch int32, want int16) (newEpoch int32) {
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Group, req.MemberID, req.MemberEpoch, req.RebalanceTimeoutMillis = "g", member, epoch, int32(w.timeout.Milliseconds())
		req.SubscribedTopicNames, req.Topics = []string{loadTopic}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		w.await(t, func(t *assert.CollectT, ctx context.Context) {
			resp, err := req.RequestWith(ctx, w.client)
			require.NoError(t, err)
			require.Equal(t, want, resp.ErrorCode)
			newEpoch = resp.MemberEpoch
		})
		return newEpoch
	}
	commit := func(offset int64) {
		var offsets kadm.Offsets
		offsets.AddOffset(loadTopic, 0, offset, -1)
		w.await(t, func(t *assert.CollectT, ctx context.Context) {
			require.NoError(t, kadm.NewClient(w.client).CommitAllOffsets(ctx, "g", offsets))
		})
	}
	commit(5)
	restart(func() error { return os.CopyFS(backup, os.DirFS(b.Dir)) })
	commit(9)
	epoch := heartbeat("a", 0, 0)
	w.fetchOffsets(t, "g")
	require.Empty(t, w.check(t))

	restart(func() error {
		require.NoError(t, os.RemoveAll(b.Dir))
		return os.CopyFS(b.Dir, os.DirFS(backup))
	})
	heartbeat("b", 0, 0)
	heartbeat("a", epoch, kerr.UnknownMemberID.Code)
	w.fetchOffsets(t, "g")
	faults := strings.Join(w.check(t), "\n")
	for _, want := range []string{"owned twice", "lost member", "is 5 at"} {
		assert.Contains(t, faults, want)
	}
}
