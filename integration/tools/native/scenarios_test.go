package native

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	admin "barnabas/tools/cluster"
	"barnabas/tools/plan"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// said is what a front end must report: whether it is done, and a phrase of its output.
type said struct {
	done   bool
	phrase string
}

// reports has the expected report of each front end. One that lacks the workflow has no entry.
type reports map[string]said

func everywhere(done bool, phrase string) reports {
	return reports{"native": {done, phrase}, "console": {done, phrase}, "kafka": {done, phrase}}
}

// scenarios run in this order on one cluster for each front end. Each has its own topic, with one
// partition on the brokers 1 and 2. After each, no reassignment and no throttle may be left.
var scenarios = []struct {
	name string
	play func(s *scene) outcome
	want reports
}{
	{"a broker is drained", func(s *scene) outcome {
		s.release(s.topic)
		got := s.front.drain(s, "2", "", "").wait()
		s.awaitOff(2, s.topic)
		states, err := s.admin.BrokerStates(s.Context())
		require.NoError(s, err)
		assert.True(s, states[2].Drained)
		require.NoError(s, s.admin.SetDrained(s.Context(), []int32{2}, false))
		return got
	}, reports{"native": {true, "it can be stopped"}, "console": {true, "it can be stopped"}}},

	{"a plan completes", func(s *scene) outcome {
		j := s.startReassignment(3, 1)
		s.release(s.topic)
		got := j.wait()
		s.awaitReplicas(s.topic, 3, 1)
		if s.front == (kafkaTools{}) { // like Kafka's tool, it elects no leader
			s.awaitLeader(1)
		} else {
			s.awaitLeader(3)
		}
		return got
	}, everywhere(true, "")},

	{"another client cancels", func(s *scene) outcome {
		j := s.startReassignment(3, 1)
		s.reassignAsAnotherClient(nil)
		got := j.wait()
		s.awaitReplicas(s.topic, 1, 2)
		return got
	}, reports{"native": {false, "another client cancelled"}, "console": {false, "another client cancelled"}, "kafka": {false, "1,2 rather than 3,1"}}},

	{"another client cancels an added replica", func(s *scene) outcome {
		j := s.startReassignment(1, 2, 3)
		s.reassignAsAnotherClient(nil)
		return j.wait()
	}, reports{"native": {false, "another client cancelled"}, "console": {false, "another client cancelled"}, "kafka": {false, "1,2 rather than 1,2,3"}}},

	{"another client replaces the target", func(s *scene) outcome {
		j := s.startReassignment(3, 1)
		s.reassignAsAnotherClient(s.to(2))
		got := j.wait()
		s.awaitReplicas(s.topic, 2)
		return got
	}, reports{"native": {false, "another client"}, "console": {false, "another client"}, "kafka": {false, "2 rather than 3,1"}}},

	{"a topic is deleted meanwhile", func(s *scene) outcome {
		to, other := s.to(3, 1), s.createLargerTopic()
		to[plan.Partition{Topic: other}] = []int32{3, 1}
		j := s.front.reassign(s, to)
		s.awaitCopying()
		s.deleteTopic(other)
		s.release(s.topic)
		return j.wait()
	}, everywhere(false, "was deleted")},

	{"an interrupted plan is resumed", func(s *scene) outcome {
		s.startReassignment(3, 1).interrupt()
		s.awaitCopying()
		j := s.front.resume(s, s.to(3, 1))
		s.release(s.topic)
		got := j.wait()
		s.awaitReplicas(s.topic, 3, 1)
		return got
	}, everywhere(true, "")},

	{"a cancellation changes the preferred leader", func(s *scene) outcome {
		s.startReassignment(2, 3).interrupt()
		got := s.front.cancel(s, s.to(2, 3))
		s.awaitReplicas(s.topic, 2, 1)
		return got
	}, everywhere(true, "another preferred leader")},

	{"an interrupted plan is rolled back", func(s *scene) outcome {
		s.startReassignment(2, 3).interrupt()
		got := s.front.rollBack(s, s.to(1, 2)).wait()
		s.awaitReplicas(s.topic, 1, 2)
		return got
	}, everywhere(true, "")},

	{"the controller fails over", func(s *scene) outcome {
		j := s.startReassignment(3, 1)
		s.failOverController()
		s.release(s.topic)
		got := j.wait()
		s.awaitReplicas(s.topic, 3, 1)
		return got
	}, everywhere(true, "")},

	{"a wildcard is removed on another machine", func(s *scene) outcome {
		// One more replica takes this list past the protocol's limit.
		var entries []string
		for id := range 4096 {
			entries = append(entries, fmt.Sprintf("%d:9", 10000+id))
		}
		earlier := admin.ThrottledReplicas{Leaders: strings.Join(entries, ",")}
		s.setThrottledReplicas(earlier)
		j := s.startReassignment(3, 1)
		s.awaitThrottledReplicas(admin.ThrottledReplicas{Leaders: "*", Followers: "0:3"})
		j.interrupt()
		s.release(s.topic)
		s.stateDir = s.TempDir()
		watched := s.command("reassign", "watch").wait()
		require.True(s, watched.done, watched.text)
		s.awaitThrottledReplicas(earlier)
		s.setThrottledReplicas(admin.ThrottledReplicas{})
		s.awaitNothingLeft()
		return s.front.resume(s, s.to(3, 1)).wait()
	}, reports{"native": {true, ""}, "console": {true, "also throttles the topic's other replicas"}}},

	{"a drain of one topic moves its leader first", func(s *scene) outcome {
		other := s.createLargerTopic()
		j := s.front.drain(s, "1", "topic", s.topic)
		s.awaitCopying()
		s.awaitLeader(2)
		s.release(s.topic)
		got := j.wait()
		s.awaitOff(1, s.topic)
		s.awaitReplicas(other, 1, 2)
		states, err := s.admin.BrokerStates(s.Context())
		require.NoError(s, err)
		assert.False(s, states[1].Drained)
		return got
	}, reports{"native": {true, "no replicas of the selected topics left"}, "console": {true, "no replicas of the selected topics left"}}},

	{"topics are created and deleted during a drain", func(s *scene) outcome {
		deleted, late := s.createLargerTopic(), s.topic+"-late"
		j := s.front.drain(s, "2", "match", s.topic+".*")
		s.awaitCopying()
		s.createTopic(late, 0, 2)
		s.deleteTopic(deleted)
		s.release(s.topic)
		got := j.wait()
		s.awaitOff(2, s.topic)
		s.awaitOff(2, late)
		return got
	}, reports{"native": {true, "added meanwhile"}, "console": {true, "added meanwhile"}}},

	{"another client cancels a drain", func(s *scene) outcome {
		j := s.front.drain(s, "2", "topic", s.topic)
		s.awaitCopying()
		s.reassignAsAnotherClient(nil)
		got := j.wait()
		s.awaitReplicas(s.topic, 1, 2)
		return got
	}, reports{"native": {false, "another client cancelled"}, "console": {false, "another client cancelled"}}},

	{"a reset stays within the log", func(s *scene) outcome {
		got := s.front.reset(s, s.topic, "to-offset", "99999")
		require.True(s, got.done, got.text)
		committed, err := s.admin.Committed(s.Context(), s.topic)
		require.NoError(s, err)
		assert.Equal(s, map[plan.Partition]int64{{Topic: s.topic}: heldRecords}, committed)
		return got
	}, everywhere(true, "99999")},

	{"a reset names an unknown partition", func(s *scene) outcome {
		got := s.front.reset(s, s.topic, "from-file", fmt.Sprintf("%[1]s,0,5\n%[1]s,7,5\n", s.topic))
		committed, err := s.admin.Committed(s.Context(), s.topic)
		require.NoError(s, err)
		assert.Empty(s, committed)
		return got
	}, everywhere(false, "line 2 of the file")},

	{"a group with a member is not reset", func(s *scene) outcome {
		member, err := kgo.NewClient(kgo.SeedBrokers(s.cluster.Seeds()...), kgo.ConsumerGroup(s.topic), kgo.ConsumeTopics(s.topic), kgo.DisableAutoCommit())
		require.NoError(s, err)
		defer member.Close()
		s.await("a stable group", func() (bool, any) {
			groups, err := s.admin.DescribeGroups(s.Context(), []string{s.topic})
			return groups[s.topic].State == "Stable", err
		})
		return s.front.reset(s, s.topic, "to-offset", "5")
	}, reports{"native": {false, "stop its members first"}, "console": {false, "stop its members first"},
		"kafka": {false, "can only be reset if the group"}}},

	{"a broker is lost meanwhile", func(s *scene) outcome {
		j := s.startReassignment(3, 1)
		s.loseBroker2()
		s.release(s.topic)
		got := j.wait()
		s.awaitReplicas(s.topic, 3, 1)
		return got
	}, everywhere(true, "")},

	{"a target is down", func(s *scene) outcome {
		s.createTopic(s.topic+"-single", 0, 1)
		s.loseBroker2()
		got := s.front.reassign(s, plan.Assignment{{Topic: s.topic + "-single"}: {1, 2}}).wait()
		assert.NotContains(s, got.text, "does not exist")
		return got
	}, reports{"native": {false, "broker 2 is down"}, "console": {false, "broker 2 is down"}, "kafka": {false, "Unknown broker id 2"}}},
}

func TestEveryFrontEndReportsTheTrueResult(t *testing.T) {
	console := &webConsole{address: cluster.FreeAddr(t), dataDir: t.TempDir()}
	t.Cleanup(console.kill)
	for name, front := range map[string]frontEnd{"native": nativeCommands{}, "console": console, "kafka": kafkaTools{}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			shared := newScene(t, front)
			for i, scenario := range scenarios {
				want, applies := scenario.want[name]
				if !applies {
					continue
				}
				t.Run(scenario.name, func(t *testing.T) {
					s := shared.with(t, fmt.Sprintf("t%02d", i))
					got := scenario.play(s)
					assert.Equal(t, want.done, got.done, got.text)
					assert.Contains(t, got.text, want.phrase)
					s.awaitNothingLeft()
				})
			}
		})
	}
}

// scene is a cluster of three brokers, a front end, and the topic of the current scenario.
type scene struct {
	*testing.T
	front    frontEnd
	cluster  *cluster.Cluster
	client   *kgo.Client
	admin    *admin.Cluster
	stateDir string
	topic    string
}

// heldRecords take over six minutes to copy at 1 kB/s, so that a reassignment runs until release.
const heldRecords = 500

func newScene(t *testing.T, front frontEnd) scene {
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 3, map[string]string{
		"zookeeper.session.timeout.ms": "60000", "auto.leader.rebalance.enable": "false", "min.insync.replicas": "1",
		"offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
		"replica.fetch.max.bytes": "1000", "replica.fetch.response.max.bytes": "1000", // a throttle lets one batch through at a time
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(1024), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(10*time.Millisecond))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return scene{front: front, cluster: c, client: client, admin: admin.New(client)}
}

// with returns the scene of one scenario.
func (s scene) with(t *testing.T, topic string) *scene {
	s.T, s.topic, s.stateDir = t, topic, t.TempDir()
	s.createTopic(topic, heldRecords, 1, 2)
	t.Cleanup(func() {
		if t.Failed() { // the next scenario must not fail for the same reason
			run(t, s.cluster.Bootstrap(), "reassign", "cancel", "--all")
			run(t, s.cluster.Bootstrap(), "reassign", "throttle", "off")
		}
	})
	return &s
}

// await polls a condition, which also returns what to show if it never holds.
func (s *scene) await(what string, holds func() (bool, any)) {
	s.Helper()
	for deadline := time.Now().Add(2 * settle); ; time.Sleep(250 * time.Millisecond) {
		reached, seen := holds()
		if reached {
			return
		}
		require.True(s, time.Now().Before(deadline), "waiting for %s: %v", what, seen)
	}
}

func (s *scene) createTopic(name string, records int, replicas ...int32) {
	cluster.CreateTopicOn(s, s.client, name, [][]int32{replicas})
	s.awaitReplicas(name, replicas...)
	if records > 0 {
		cluster.Produce(s, s.client, cluster.Records(name, 0, records, make([]byte, 800))...)
	}
}

// createLargerTopic creates a topic that the console reassigns after the scene's.
func (s *scene) createLargerTopic() string {
	s.createTopic(s.topic+"-larger", heldRecords+100, 1, 2)
	return s.topic + "-larger"
}

// deleteTopic releases the topic first, since a deletion waits for the end of a reassignment.
func (s *scene) deleteTopic(name string) {
	s.release(name)
	s.await("the end of the reassignment", func() (bool, any) {
		moves, err := s.admin.Moves(s.Context())
		_, running := moves[plan.Partition{Topic: name}]
		return err == nil && !running, err
	})
	require.NoError(s, s.admin.DeleteTopics(s.Context(), []string{name}))
	s.awaitReplicas(name)
}

// release deletes a topic's records, so that its reassignment has nothing left to copy.
func (s *scene) release(topic string) {
	s.await("the deletion of the records", func() (bool, any) {
		_, failed, err := s.admin.DeleteRecords(s.Context(), map[plan.Partition]int64{{Topic: topic}: -1})
		return err == nil && len(failed) == 0, fmt.Sprint(failed, err)
	})
}

func (s *scene) to(replicas ...int32) plan.Assignment {
	return plan.Assignment{{Topic: s.topic}: replicas}
}

func (s *scene) startReassignment(replicas ...int32) job {
	j := s.front.reassign(s, s.to(replicas...))
	s.awaitCopying()
	return j
}

func (s *scene) awaitCopying() {
	s.await("the reassignment", func() (bool, any) {
		moves, err := s.admin.Moves(s.Context())
		return len(moves[plan.Partition{Topic: s.topic}].Adding) > 0, err
	})
	if console, is := s.front.(*webConsole); is { // a console that has not seen its reassignment submits it again
		s.await("the console", func() (bool, any) {
			page := console.request(s, console.planPage, nil)
			return strings.Contains(page.source, ">copying<"), page.text()
		})
	}
}

// reassignAsAnotherClient cancels the reassignment if to is nil.
func (s *scene) reassignAsAnotherClient(to plan.Assignment) {
	refused, err := s.admin.Reassign(s.Context(), []plan.Partition{{Topic: s.topic}}, to)
	require.NoError(s, err)
	require.Empty(s, refused)
}

func (s *scene) failOverController() {
	zk := cluster.ConnectZooKeeper(s, s.cluster.ZooKeeper)
	epoch := func() string {
		node, err := zk.One(s.Context(), zkstate.Get(zkstate.ControllerEpochPath))
		require.NoError(s, err)
		return string(node.Data)
	}
	before := epoch()
	_, err := zk.One(s.Context(), zkstate.Delete(zkstate.ControllerPath, -1))
	require.NoError(s, err)
	s.await("the next controller", func() (bool, any) { return epoch() != before, before })
}

func (s *scene) loseBroker2() {
	if s.cluster.Brokers[1].Running() {
		s.cluster.Brokers[1].Kill(s)
	}
	s.await("two brokers", func() (bool, any) {
		alive, _, err := s.admin.Brokers(s.Context())
		return len(alive) == 2, err
	})
}

// awaitReplicas waits until every broker reports the replicas; none for a deleted topic.
func (s *scene) awaitReplicas(topic string, replicas ...int32) {
	s.Helper()
	at := plan.Partition{Topic: topic}
	s.await(fmt.Sprint("the replicas ", replicas), func() (bool, any) {
		now, err := s.admin.AwaitReplicas(s.Context(), plan.Assignment{at: replicas})
		return err == nil && slices.Equal(now[at], replicas), fmt.Sprint(now, err)
	})
}

// awaitOff waits until a topic has no replica on a broker.
func (s *scene) awaitOff(broker int32, topic string) {
	s.Helper()
	s.await("an empty broker", func() (bool, any) {
		partitions, err := s.admin.ReplicasOn(s.Context(), broker)
		return err == nil && !slices.Contains(partitions, plan.Partition{Topic: topic}), partitions
	})
}

func (s *scene) awaitLeader(leader int32) {
	s.Helper()
	s.await(fmt.Sprint("the leader ", leader), func() (bool, any) {
		topics, err := s.admin.AllTopics(s.Context())
		at := slices.IndexFunc(topics, func(t admin.Topic) bool { return t.Name == s.topic })
		return at >= 0 && topics[at].Partitions[0].Leader == leader, err
	})
}

func (s *scene) setThrottledReplicas(lists admin.ThrottledReplicas) {
	require.NoError(s, s.admin.SetThrottledReplicas(s.Context(), map[string]admin.ThrottledReplicas{s.topic: lists}))
	s.awaitThrottledReplicas(lists)
}

func (s *scene) awaitThrottledReplicas(want admin.ThrottledReplicas) {
	s.Helper()
	s.await("the throttled replicas", func() (bool, any) {
		lists, err := s.admin.ThrottledReplicasOf(s.Context(), []string{s.topic})
		return err == nil && lists[s.topic] == want, fmt.Sprintf("%.40q, %v", lists[s.topic], err)
	})
}

func (s *scene) awaitNothingLeft() {
	s.await("the removal of the throttle", func() (bool, any) {
		moves, movesErr := s.admin.Moves(s.Context())
		rates, ratesErr := s.admin.Throttles(s.Context())
		topics, topicsErr := s.admin.ThrottledTopics(s.Context())
		defaults, defaultsErr := s.admin.DefaultBrokerConfig(s.Context())
		err := errors.Join(movesErr, ratesErr, topicsErr, defaultsErr)
		return err == nil && len(moves)+len(rates)+len(topics)+len(defaults) == 0, fmt.Sprint(moves, rates, topics, len(defaults), err)
	})
}
