package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// planTest has topic t on broker 1, and plans that reassign all its partitions to broker 2.
type planTest struct {
	*harness
	partitions []topicref.TopicPartition
	cost       planCost
}

// planCost counts the effects of the core.
type planCost struct{ topicWrites, planWrites, stateWrites, roundTrips, requests int }

func newPlanTest(t *testing.T, ibp string, partitions, batch int) *planTest {
	s := &planTest{harness: newHarness(t)}
	s.partitionAfter(fmt.Sprintf("ibp %s; batch %d; broker 1; broker 2; broker 3; topic t%s; session", ibp, batch, strings.Repeat(" 1", partitions)))
	t.Cleanup(func() { s.core.Stop(s.now) })
	s.partitions = s.core.cluster.partitionsOf("t")
	s.observe = s.cost.count
	return s
}

func (c *planCost) count(e Effect) {
	switch e := e.(type) {
	case Send:
		c.requests++
	case ZKBatch:
		c.roundTrips++
		for _, op := range e.Ops {
			switch {
			case !op.Kind.Writes():
			case op.Path == zkstate.TopicPath("t"):
				c.topicWrites++
			case op.Path == zkstate.ReassignPartitionsPath:
				c.planWrites++
			case strings.HasSuffix(op.Path, "/state"):
				c.stateWrites++
			}
		}
	}
}

func (s *planTest) askForAll(words ...string) {
	command := append([]string{"ask", "reassign"}, words...)
	for _, tp := range s.partitions {
		command = append(command, tp.String())
	}
	s.command(command)
}

func (s *planTest) startByAPI() { s.askForAll("to=2") }

func (s *planTest) cancel() { s.askForAll() }

func (s *planTest) startByZnode() {
	var plan []zkstate.Reassignment
	for _, tp := range s.partitions {
		plan = append(plan, zkstate.Reassignment{TopicPartition: tp, Replicas: []int32{2}})
	}
	s.command([]string{"create", zkstate.ReassignPartitionsPath, string(zkstate.EncodeReassignments(plan))})
}

func (s *planTest) failOver() { s.partitionAfter("expire; delete /controller; session") }

func (s *planTest) endPause() { s.step(TimerFired{ID: timerGatherWait}) }

// catchUp makes the leader add broker 2 to the ISRs, all at once.
func (s *planTest) catchUp(tps ...topicref.TopicPartition) {
	topic := kmsg.AlterPartitionRequestTopic{Topic: "t"}
	for _, tp := range tps {
		l := *s.core.cluster.partition(tp).leadership
		l.isr = []int32{1, 2}
		topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionRequestTopicPartition{
			Partition: tp.Partition, LeaderEpoch: l.leaderEpoch, PartitionEpoch: l.version, NewISR: l.isr})
		if !s.core.cfg.IBP.alterPartition() {
			s.write(zkstate.Set(zkstate.PartitionStatePath("t", tp.Partition), encodeState(l), l.version))
		}
	}
	if !s.core.cfg.IBP.alterPartition() {
		s.flush()
		return
	}
	s.nextID++
	s.step(Requested{ID: s.nextID, Request: &kmsg.AlterPartitionRequest{
		Version: 1, BrokerID: 1, BrokerEpoch: s.core.cluster.brokers[1].epoch, Topics: []kmsg.AlterPartitionRequestTopic{topic}}})
}

func (s *planTest) complete() {
	s.catchUp(s.core.cluster.reassigningPartitions()...)
	s.endPause()
}

// stored returns the replicas of t's partitions in ZooKeeper.
func (s *planTest) stored() [][]int32 {
	node, err := zkstate.DecodeTopicAssignment(s.nodes[zkstate.TopicPath("t")].data)
	require.NoError(s.t, err)
	replicas := make([][]int32, len(node.Partitions))
	for i := range replicas {
		replicas[i] = node.Partitions[int32(i)].Replicas
	}
	return replicas
}

func (s *planTest) requireAllOn(replicas ...int32) {
	s.t.Helper()
	require.Equal(s.t, slices.Repeat([][]int32{replicas}, len(s.partitions)), s.stored())
}

func TestAPlanCostsTheSameForEachBatch(t *testing.T) {
	const batch = 10
	nothing := func(*planTest) {}
	complete := (*planTest).complete
	for name, c := range map[string]struct {
		prepare, measured func(*planTest)
		replicas          []int32
		most              planCost // for each batch, but stateWrites for each partition
	}{
		"start by API":      {nothing, (*planTest).startByAPI, []int32{2, 1}, planCost{topicWrites: 1, stateWrites: 1, roundTrips: 7, requests: 9}},
		"start by znode":    {nothing, (*planTest).startByZnode, []int32{2, 1}, planCost{topicWrites: 1, stateWrites: 1, roundTrips: 9, requests: 9}},
		"complete by API":   {(*planTest).startByAPI, complete, []int32{2}, planCost{topicWrites: 1, stateWrites: 3, roundTrips: 11, requests: 16}},
		"complete by znode": {(*planTest).startByZnode, complete, []int32{2}, planCost{topicWrites: 1, planWrites: 1, stateWrites: 3, roundTrips: 16, requests: 16}},
		"cancel by API":     {(*planTest).startByAPI, (*planTest).cancel, []int32{1}, planCost{topicWrites: 1, stateWrites: 2, roundTrips: 11, requests: 17}},
		"cancel by znode":   {(*planTest).startByZnode, (*planTest).cancel, []int32{1}, planCost{topicWrites: 1, planWrites: 1, stateWrites: 2, roundTrips: 16, requests: 17}},
		"resume":            {(*planTest).startByAPI, (*planTest).failOver, []int32{2, 1}, planCost{stateWrites: 1, roundTrips: 10, requests: 9}},
	} {
		for _, batches := range []int{2, 20} {
			t.Run(fmt.Sprintf("%s/%d batches", name, batches), func(t *testing.T) {
				s := newPlanTest(t, "3.9", batches*batch, batch)
				c.prepare(s)
				s.cost = planCost{}
				c.measured(s)
				s.requireAllOn(c.replicas...)
				assert.Equal(t, batches*c.most.topicWrites, s.cost.topicWrites)
				assert.Equal(t, batches*c.most.planWrites, s.cost.planWrites)
				assert.Equal(t, batches*batch*c.most.stateWrites, s.cost.stateWrites)
				assert.LessOrEqual(t, s.cost.roundTrips, batches*c.most.roundTrips)
				assert.LessOrEqual(t, s.cost.requests, batches*c.most.requests)
			})
		}
	}
}

func TestReplicasThatCatchUpOneByOneCompleteInBatches(t *testing.T) {
	for _, ibp := range []string{"2.4", "3.9"} {
		t.Run(ibp, func(t *testing.T) {
			s := newPlanTest(t, ibp, 200, 50)
			s.startByZnode()
			s.cost = planCost{}
			for _, tp := range s.partitions {
				s.catchUp(tp)
			}
			s.endPause()
			s.requireAllOn(2)
			assert.Equal(t, 5, s.cost.topicWrites, "the first partition, three full batches, and the rest")
			assert.NotContains(t, s.nodes, zkstate.ReassignPartitionsPath)
		})
	}
}

func TestALeaderIsReplacedBetweenBatches(t *testing.T) {
	for name, c := range map[string]struct{ prepare, plan func(*planTest) }{
		"start by API":   {func(*planTest) {}, (*planTest).startByAPI},
		"start by znode": {func(*planTest) {}, (*planTest).startByZnode},
		"complete":       {(*planTest).startByAPI, (*planTest).complete},
		"cancel":         {(*planTest).startByAPI, (*planTest).cancel},
	} {
		t.Run(name, func(t *testing.T) {
			s := newPlanTest(t, "3.9", 50, 10)
			c.prepare(s)
			s.partitionAfter("topic u 3,1; before set /brokers/topics/t lost 3")
			s.printed.Reset()
			c.plan(s)
			before, after, elected := strings.Cut(s.printed.String(), "u-0 leader 1")
			require.True(t, elected)
			assert.Equal(t, 1, strings.Count(before, "zk: set /brokers/topics/t "))
			assert.Equal(t, 4, strings.Count(after, "zk: set /brokers/topics/t "))
		})
	}
}

func TestARequestIsAnsweredWithinItsTimeoutThoughABrokerIsSilent(t *testing.T) {
	s := newPlanTest(t, "3.9", 20, 2)
	s.partitionAfter("silent 2")
	began := s.now
	s.startByAPI()
	for len(s.core.openRequests) > 0 {
		s.now = s.now.Add(brokerWait)
		s.step(TimerFired{ID: timerBrokerWait})
	}
	assert.Equal(t, 15*time.Second, s.now.Sub(began))
	s.requireAllOn(2, 1)
}

// The controller is deposed before each of a plan's writes in turn, also within a batch.
func TestTheNextControllerFinishesAPlanFromAnyStep(t *testing.T) {
	for _, ibp := range []string{"2.4", "3.9"} {
		for name, c := range map[string]struct {
			plan   func(*planTest)
			target int32
		}{
			"by API":    {func(s *planTest) { s.startByAPI(); s.completeIfActive() }, 2},
			"by znode":  {func(s *planTest) { s.startByZnodeOnce(); s.completeIfActive() }, 2},
			"cancelled": {func(s *planTest) { s.startByAPI(); s.cancel() }, 1},
		} {
			t.Run(ibp+"/"+name, func(t *testing.T) {
				for writes := 0; ; writes++ {
					s := newPlanTest(t, ibp, 5, 2)
					s.deposeAfter(writes)
					c.plan(s)
					if s.core.cluster != nil {
						require.Greater(t, writes, 10)
						return
					}
					s.command([]string{"delete", zkstate.ControllerPath})
					s.endPause()
					c.plan(s) // as the client does after NOT_CONTROLLER
					s.requireAllOn(c.target)
					require.NotContains(t, s.nodes, zkstate.ReassignPartitionsPath)
					require.Empty(t, s.core.openRequests)
					for _, tp := range s.partitions {
						p := s.core.cluster.partition(tp)
						require.False(t, p.reassigning, "%s after %d writes", tp, writes)
						require.Equal(t, []int32{c.target}, p.leadership.isr, "%s after %d writes", tp, writes)
						require.Equal(t, c.target, p.leadership.leader, "%s after %d writes", tp, writes)
					}
				}
			})
		}
	}
}

// deposeAfter elects broker 3 once the core has made so many round trips with writes.
func (s *planTest) deposeAfter(writes int) {
	s.observe = func(e Effect) {
		if b, ok := e.(ZKBatch); !ok || b.Fence < 0 {
			return
		}
		writes--
		if writes == -1 {
			s.nodes[zkstate.ControllerEpochPath].version++
			s.nodes[zkstate.ControllerPath] = &fakeZnode{data: zkstate.Controller{Version: 1, BrokerID: 3}.Encode(), owner: 1}
		}
	}
}

func (s *planTest) completeIfActive() {
	if s.core.cluster != nil {
		s.complete()
	}
}

func (s *planTest) startByZnodeOnce() {
	if s.nodes[zkstate.ReassignPartitionsPath] == nil {
		s.startByZnode()
	}
}

func TestAPartitionThatFailsLeavesItsBatch(t *testing.T) {
	t.Run("a cancellation would lose records", func(t *testing.T) {
		s := newPlanTest(t, "3.9", 3, 10)
		s.askForAll("to=2,3")
		s.partitionAfter("ask isr t-1 broker=1 epoch=1 version=1 to=1,2; lost 1")
		s.cancel()
		assert.Equal(t, [][]int32{{1}, {2, 3, 1}, {1}}, s.stored())
		assert.Regexp(t, `t-0 ok; t-1 INVALID_REPLICA_ASSIGNMENT .*; t-2 ok`, s.printed.String())
	})
	t.Run("no target can lead", func(t *testing.T) {
		s := newPlanTest(t, "3.9", 1, 10)
		s.partitionAfter("topic t 1 1,2 1,3; ask shutdown broker=3")
		// A controlled shutdown has removed broker 3 from this ISR.
		s.partitionAfter(`set /brokers/topics/t/partitions/2/state {"controller_epoch":1,"leader":1,"version":1,"leader_epoch":1,"isr":[1,3]}`)
		s.partitionAfter(`create /admin/reassign_partitions {"version":1,"partitions":[` +
			`{"topic":"t","partition":1,"replicas":[2]},{"topic":"t","partition":2,"replicas":[3]}]}`)
		assert.Equal(t, [][]int32{{1}, {2}, {3, 1}}, s.stored(), "the write for t-1 must not complete t-2")
	})
	t.Run("its topic is gone", func(t *testing.T) {
		s := newPlanTest(t, "3.9", 1, 10)
		s.partitionAfter("topic a 1")
		delete(s.nodes, zkstate.TopicPath("a"))
		s.askForAll("a-0", "to=2")
		s.requireAllOn(2, 1)
		assert.Regexp(t, `a-0 UNKNOWN_SERVER_ERROR .*; t-0 ok`, s.printed.String())
	})
	t.Run("the znode is full", func(t *testing.T) {
		s := newPlanTest(t, "3.9", 4, 10)
		s.maxZnodeBytes = len(s.nodes[zkstate.TopicPath("t")].data) + 40
		s.startByAPI()
		assert.Equal(t, [][]int32{{2, 1}, {2, 1}, {1}, {1}}, s.stored())
		assert.Regexp(t, `t-1 ok; t-2 UNKNOWN_SERVER_ERROR .*; t-3 UNKNOWN_SERVER_ERROR`, s.printed.String())
	})
}

func TestALaterBatchSeesWhatChangedMeanwhile(t *testing.T) {
	t.Run("the target is down", func(t *testing.T) {
		s := newPlanTest(t, "3.9", 3, 2)
		s.partitionAfter("before set /brokers/topics/t lost 2")
		s.startByAPI()
		assert.Equal(t, [][]int32{{2, 1}, {2, 1}, {1}}, s.stored())
		assert.Contains(t, s.printed.String(), "t-1 ok; t-2 INVALID_REPLICA_ASSIGNMENT")
	})
	t.Run("the znode is deleted", func(t *testing.T) {
		s := newPlanTest(t, "3.9", 3, 2)
		s.partitionAfter("before set /brokers/topics/t delete /admin/reassign_partitions")
		s.startByZnode()
		assert.Equal(t, [][]int32{{2, 1}, {2, 1}, {1}}, s.stored())
	})
}
