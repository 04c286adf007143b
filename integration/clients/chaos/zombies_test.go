package chaos

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

const zombieGroup = "watched"

// requestOffsets sends OffsetFetch for partitions of the load topic to the client's seed broker,
// whether or not that is the group's coordinator.
func requestOffsets(ctx context.Context, client *kgo.Client, name string, partitions ...int32) (kmsg.Response, error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	group := kmsg.NewOffsetFetchRequestGroup()
	group.Group = name
	topic := kmsg.NewOffsetFetchRequestGroupTopic()
	topic.Topic, topic.Partitions = loadTopic, partitions
	group.Topics = append(group.Topics, topic)
	req.Groups = append(req.Groups, group)
	req.Group, req.Topics = name, []kmsg.OffsetFetchRequestTopic{{Topic: loadTopic, Partitions: partitions}}
	return client.SeedBrokers()[0].Request(ctx, req)
}

// offsetAtSeed returns the committed offset according to the client's seed broker.
func offsetAtSeed(client *kgo.Client) (int64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	resp, err := requestOffsets(ctx, client, zombieGroup, 0)
	if err != nil {
		return 0, err
	}
	response := resp.(*kmsg.OffsetFetchResponse)
	if len(response.Groups) > 0 {
		g := response.Groups[0]
		if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
			return 0, err
		}
		return g.Topics[0].Partitions[0].Offset, kerr.ErrorForCode(g.Topics[0].Partitions[0].ErrorCode)
	}
	return response.Topics[0].Partitions[0].Offset, kerr.ErrorForCode(response.ErrorCode)
}

// A coordinator that is paused or cut off from ZooKeeper is deposed without knowing it, while
// clients still reach it. It must not return an offset older than one committed at its successor,
// or an application would process and commit records twice.
func TestADeposedCoordinatorReturnsNoStaleOffset(t *testing.T) {
	w := newTestClusterWith(t, 3, 1, 7, map[string]string{"offsets.topic.num.partitions": "1"})
	lane.Need(t, w.firewall != nil, "nft, which root can use")
	for name, newFault := range map[string]func(*cluster.Broker, string) fault{"cut from ZooKeeper": w.cutFromZooKeeper, "asleep": w.freeze} {
		t.Run(name, func(t *testing.T) {
			client, err := kgo.NewClient(kgo.SeedBrokers(w.Seeds()...), kgo.MetadataMinAge(50*time.Millisecond))
			require.NoError(t, err)
			defer client.Close()
			commitTo(t, client, 10)
			w.otherTopics = map[string]int{"__consumer_offsets": 1}
			w.converge(t, nil)
			old := coordinatorOf(t, client, w)
			direct, err := kgo.NewClient(kgo.SeedBrokers(old.Addr), kgo.RequestTimeoutOverhead(15*time.Second))
			require.NoError(t, err)
			defer direct.Close()
			require.Eventually(t, func() bool { // this also opens the connection that is used later
				offset, err := offsetAtSeed(direct)
				return err == nil && assert.EqualValues(t, 10, offset)
			}, recoveryTimeout, 20*time.Millisecond, "the coordinator tells its offset")

			f := newFault(old, "coordinator")
			f.inject(t)
			t.Cleanup(func() {
				if t.Failed() {
					f.heal(t)
				}
			})
			others, err := kgo.NewClient(kgo.SeedBrokers(w.nextBroker(old).Addr), kgo.MetadataMinAge(50*time.Millisecond))
			require.NoError(t, err)
			defer others.Close()
			require.Eventually(t, func() bool { return coordinatorOf(t, others, w) != old }, recoveryTimeout, 20*time.Millisecond, "another is elected")
			commitTo(t, others, 20)

			type result struct {
				offset int64
				err    error
			}
			response := make(chan result, 1)
			go func() {
				offset, err := offsetAtSeed(direct)
				response <- result{offset, err}
			}()
			if name == "asleep" {
				// Wait so that the request is in the old coordinator's socket buffer when it
				// resumes.
				time.Sleep(200 * time.Millisecond)
				f.heal(t)
			}
			got := <-response
			require.True(t, got.err != nil || got.offset == 20, "the deposed coordinator tells %d", got.offset)
			t.Logf("the deposed coordinator says %d, %v", got.offset, got.err)
			if name != "asleep" {
				f.heal(t)
			}
			w.converge(t, []fault{f})
			require.Eventually(t, func() bool {
				all, err := kadm.NewClient(client).FetchOffsets(lane.Patience(t), zombieGroup)
				at, found := all.Lookup(loadTopic, 0)
				return err == nil && found && at.At == 20
			}, recoveryTimeout, 50*time.Millisecond, "the final coordinator returns the last offset")
		})
	}
}

func coordinatorOf(t testing.TB, client *kgo.Client, w *testCluster) *cluster.Broker {
	t.Helper()
	var b *cluster.Broker
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		found := kadm.NewClient(client).FindGroupCoordinators(ctx, zombieGroup)[zombieGroup]
		if found.Err != nil || found.NodeID < 1 {
			return false
		}
		b = w.Brokers[found.NodeID-1]
		return true
	}, recoveryTimeout, 20*time.Millisecond, "there is a coordinator")
	return b
}

// commitTo commits an offset until it is acknowledged.
func commitTo(t testing.TB, client *kgo.Client, offset int64) {
	t.Helper()
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: loadTopic, Partition: 0, At: offset, LeaderEpoch: -1})
		committed, err := kadm.NewClient(client).CommitOffsets(ctx, zombieGroup, offsets)
		return err == nil && committed.Error() == nil
	}, recoveryTimeout, 50*time.Millisecond, "offset %d is committed", offset)
}

// While ZooKeeper is down, a coordinator has no session, but its followers' fetches confirm its
// leadership. It keeps serving offsets and ending transactions.
func TestCoordinatorsRespondWhileZooKeeperIsDown(t *testing.T) {
	w := newTestClusterWith(t, 3, 1, 8, map[string]string{"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"})
	client, err := kgo.NewClient(kgo.SeedBrokers(w.Seeds()...), kgo.UnknownTopicRetries(-1),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.AlwaysRetryEOF(), kgo.DefaultProduceTopic(loadTopic), kgo.TransactionalID("steady"))
	require.NoError(t, err)
	defer client.Close()
	commitTo(t, client, 10)
	transact := func() {
		require.NoError(t, client.BeginTransaction())
		cluster.Produce(t, client, kgo.StringRecord("x"))
		require.NoError(t, client.EndTransaction(lane.Patience(t), kgo.TryCommit))
	}
	transact()
	w.otherTopics = map[string]int{"__consumer_offsets": 1, "__transaction_state": 1}
	w.converge(t, nil)
	direct, err := kgo.NewClient(kgo.SeedBrokers(coordinatorOf(t, client, w).Addr))
	require.NoError(t, err)
	defer direct.Close()
	w.zk.Stop()
	for away := time.Now(); time.Since(away) < 4*sessionTimeout; {
		// If a follower stalls for seconds, the coordinator doubts its leadership and returns an
		// error, so retry.
		require.Eventually(t, func() bool {
			offset, err := offsetAtSeed(direct)
			return err == nil && assert.EqualValues(t, 10, offset)
		}, recoveryTimeout, 20*time.Millisecond, "offsets are told")
		transact()
	}
	w.zk.Start()
	w.converge(t, nil)
}
