package controller

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/writehold"
	"barnabas/zkstate"
)

// handoverHarness is a harness whose brokers can hold writes.
type handoverHarness struct {
	*harness
	older    []int32 // the brokers that cannot
	behind   []int32 // the successors that lack writes
	holds    []writehold.Hold
	released []writehold.Partition
	writes   int // ZooKeeper batches with a write
}

func newHandoverHarness(t *testing.T, ibp, setUp string, older ...int32) *handoverHarness {
	s := &handoverHarness{harness: newHarness(t), older: older}
	s.boot(ibp)
	t.Cleanup(func() { s.core.Stop(s.now) })
	s.core.cfg.Handovers = true
	s.amendResponse = s.respondToHolds
	s.observe = func(e Effect) {
		switch e := e.(type) {
		case ZKBatch:
			if len(e.Ops) > 0 && e.Ops[0].Kind.Writes() {
				s.writes++
			}
		case Send:
			if req, ok := e.Request.(*kmsg.LeaderAndISRRequest); ok && isHoldRequest(req) {
				require.NotContains(t, s.older, e.BrokerID)
				s.holds = append(s.holds, writehold.InRequest(req).Hold...)
				s.released = append(s.released, writehold.InRequest(req).Release...)
			}
		}
	}
	s.partitionAfter("brokers 1 2 3 4;" + setUp)
	s.holds, s.released, s.writes = nil, nil, 0
	s.printed.Reset()
	return s
}

func (s *handoverHarness) respondToHolds(id int32, req *kmsg.LeaderAndISRRequest, resp *kmsg.LeaderAndISRResponse) {
	var result writehold.Response
	if holds := writehold.InRequest(req); holds != nil {
		for _, h := range holds.Hold {
			if slices.Contains(s.behind, h.Successor) {
				result.Behind = append(result.Behind, writehold.Partition(h.TP()))
			}
		}
	}
	if !slices.Contains(s.older, id) {
		result.Attach(resp)
	}
}

func (s *handoverHarness) leaderAfter(commands string) int32 {
	return s.partitionAfter(commands).leadership.leader
}

func (s *handoverHarness) leaderOf(partition int32) int32 {
	return s.core.cluster.partition(topicref.TopicPartition{Topic: "t", Partition: partition}).leadership.leader
}

const (
	ledBy2        = "topic t 2,3,4; session;"
	prefers3      = ledBy2 + "ask reassign t-0 to=3,4,2;"
	preferredNode = `create /admin/preferred_replica_election {"version":1,"partitions":[{"topic":"t","partition":0}]}`
)

// plannedElections each move the leadership of t-0 from broker 2 to broker 3.
var plannedElections = map[string]struct{ setUp, start string }{
	"controlled shutdown":    {ledBy2, "ask shutdown broker=2"},
	"ElectLeaders":           {prefers3, "ask elect t-0"},
	"the election's znode":   {prefers3, preferredNode},
	"leader imbalance":       {prefers3, "timer rebalance"},
	"a reassignment by API":  {ledBy2, "ask reassign t-0 to=3,4"},
	"a reassignment's znode": {ledBy2, `create /admin/reassign_partitions {"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[3,4]}]}`},
	"a cancellation": {"topic t 3,4; session; ask reassign t-0 to=2,1; ask isr t-0 broker=3 epoch=1 version=1 to=3,4,2; ask elect t-0",
		"ask reassign t-0"},
}

func TestAPlannedElectionChangesNothingUntilTheSuccessorHasCaughtUp(t *testing.T) {
	for name, e := range plannedElections {
		t.Run(name, func(t *testing.T) {
			s := newHandoverHarness(t, "3.9", e.setUp)
			s.behind = []int32{3}
			require.EqualValues(t, 2, s.leaderAfter(e.start+"; pass 900ms; timer handovers"))
			require.Len(t, s.holds, 2)
			assert.EqualValues(t, 3, s.holds[0].Successor)
			assert.Zero(t, s.writes)
			assert.False(t, s.core.Busy())
			assert.NotContains(t, s.printed.String(), "answer")

			s.behind = []int32{4}
			assert.EqualValues(t, 3, s.leaderAfter("timer handovers"), "only the successor counts")
			assert.Empty(t, s.released)
			assert.Empty(t, s.core.openRequests)
			assert.Empty(t, s.core.cluster.handovers)
			assert.NotContains(t, s.printed.String(), "may lack")
		})
	}
}

func TestAPlannedElectionNeedsNoTimerIfNothingIsMissingOrTheLeaderIsOlder(t *testing.T) {
	for name, e := range plannedElections {
		t.Run(name, func(t *testing.T) {
			s := newHandoverHarness(t, "3.9", e.setUp)
			assert.EqualValues(t, 3, s.leaderAfter(e.start))
			assert.Len(t, s.holds, 1)

			s = newHandoverHarness(t, "3.9", e.setUp, 2)
			assert.EqualValues(t, 3, s.leaderAfter("silent 2;"+e.start))
		})
	}
}

func TestAReassignmentWaitsForItsSuccessorOnceTheTargetIsInTheISR(t *testing.T) {
	s := newHandoverHarness(t, "3.9", "topic t 2; session; ask reassign t-0 to=3")
	s.behind = []int32{3}
	require.EqualValues(t, 2, s.leaderAfter("ask isr t-0 broker=2 epoch=1 version=1 to=2,3"))
	require.Len(t, s.holds, 1)
	s.behind = nil
	assert.Equal(t, []int32{3}, s.partitionAfter("timer handovers").assignment.replicas)
}

func TestAllPartitionsOfAnElectionShareOneSecond(t *testing.T) {
	s := newHandoverHarness(t, "3.9", "topic t 2,3 4,3 2,1; session; ask reassign t-0 to=3,2; ask reassign t-1 to=3,4; ask reassign t-2 to=1,2")
	s.behind = []int32{3}
	s.partitionAfter("silent 4; ask elect; pass 999ms; timer handovers")
	assert.Equal(t, []int32{2, 4, 2}, []int32{s.leaderOf(0), s.leaderOf(1), s.leaderOf(2)})
	s.partitionAfter("pass 1ms; timer handovers")
	assert.Equal(t, []int32{3, 3, 1}, []int32{s.leaderOf(0), s.leaderOf(1), s.leaderOf(2)})
	assert.Regexp(t, "may lack writes with acks=1.*: t-0, ?t-1\n", s.printed.String())
}

func TestAFailoverDoesNotWaitForAHandover(t *testing.T) {
	s := newHandoverHarness(t, "3.9", prefers3)
	s.behind = []int32{3}
	assert.EqualValues(t, 3, s.leaderAfter("ask elect t-0; lost 2"))
	s.partitionAfter("timer handovers")
	assert.Empty(t, s.core.openRequests)
	assert.NotContains(t, s.printed.String(), "Failed to elect")
}

func TestAnElectionIsCheckedAgainAfterItsWait(t *testing.T) {
	t.Run("the hold ends if no successor is left", func(t *testing.T) {
		s := newHandoverHarness(t, "3.9", prefers3)
		s.behind = []int32{3}
		assert.EqualValues(t, 2, s.leaderAfter("ask elect t-0; lost 3; timer handovers"))
		assert.Equal(t, []writehold.Partition{{Topic: "t"}}, s.released)
		assert.Empty(t, s.core.openRequests)
	})
	t.Run("another successor is waited for", func(t *testing.T) {
		s := newHandoverHarness(t, "3.9", ledBy2)
		s.behind = []int32{4}
		assert.EqualValues(t, 2, s.leaderAfter("silent 2; ask shutdown broker=2; lost 3; silent 2 no"))
		assert.EqualValues(t, 4, s.holds[len(s.holds)-1].Successor)
		s.behind = nil
		assert.EqualValues(t, 4, s.leaderAfter("timer handovers"))
	})
	t.Run("a restarted broker is not shut down", func(t *testing.T) {
		s := newHandoverHarness(t, "3.9", ledBy2)
		s.behind = []int32{3}
		s.partitionAfter("ask shutdown broker=2; bounce 2; timer handovers")
		assert.Empty(t, s.core.cluster.shuttingDown)
		assert.Empty(t, s.core.openRequests)
	})
	t.Run("a hold stays for another election", func(t *testing.T) {
		s := newHandoverHarness(t, "3.9", ledBy2+"ask reassign t-0 to=4,3,2")
		s.behind = []int32{3, 4}
		s.partitionAfter("ask elect t-0; ask shutdown broker=2; lost 4; timer handovers")
		assert.Len(t, s.core.cluster.handovers, 1)
		assert.Empty(t, s.released)
	})
}

func TestNoHoldBeginsForAPartitionWithoutASuccessor(t *testing.T) {
	s := newHandoverHarness(t, "3.9", "topic t 2,4 2 2,3; session; lost 4")
	s.partitionAfter("ask shutdown broker=2")
	assert.Equal(t, []writehold.Hold{{Topic: "t", Partition: 2, Successor: 3}}, s.holds)
}

func TestANewControllerWaitsToLearnWhetherALeaderCanHoldWrites(t *testing.T) {
	s := newHandoverHarness(t, "3.9", prefers3)
	require.EqualValues(t, 2, s.leaderAfter("resign;"+preferredNode+"; silent 2; session; timer handovers"))
	require.Empty(t, s.holds)
	assert.EqualValues(t, 3, s.leaderAfter("silent 2 no; timer handovers"))
	assert.Len(t, s.holds, 1)
}

// Below protocol version 2.7 the controller learns of a larger ISR seconds after the leader has written it.
func TestASuccessorThatOnlyZooKeeperKnowsIsWaitedFor(t *testing.T) {
	s := newHandoverHarness(t, "2.6", "topic t 2,3; session; lost 3; broker 3")
	s.behind = []int32{3}
	const joined = `set /brokers/topics/t/partitions/0/state {"controller_epoch":1,"leader":2,"version":1,"leader_epoch":9,"isr":[2,3]}`
	assert.EqualValues(t, 2, s.leaderAfter(joined+"; ask shutdown broker=2"))
	assert.Len(t, s.holds, 1)
}

func TestAReplicaThatJoinsBetweenTheReviewAndTheElectionIsNotElectedWithoutAHandover(t *testing.T) {
	const state = "/brokers/topics/t/partitions/0/state"
	withISR := func(isr string) string {
		return `{"controller_epoch":1,"leader":2,"version":1,"leader_epoch":9,"isr":[` + isr + `]}`
	}
	for name, e := range map[string]struct{ setUp, start string }{
		"controlled shutdown": {"topic t 2,3; session; lost 3; broker 3", "ask shutdown broker=2"},
		"preferred election":  {"topic t 3,2; session; lost 3; broker 3", "ask elect t-0"},
		"reassignment":        {"topic t 2; session; ask reassign t-0 to=3", "set " + state + " " + withISR("2")},
	} {
		t.Run(name, func(t *testing.T) {
			s := newHandoverHarness(t, "2.6", e.setUp)
			s.behind = []int32{3}
			reads := 0
			s.intercept = func(b ZKBatch) bool {
				if len(b.Ops) == 0 || b.Ops[0].Kind != zkstate.OpGet || b.Ops[0].Path != state {
					return false
				}
				if reads++; reads == 2 { // the first read is the review's
					s.nodes[state].data = []byte(withISR("2,3"))
				}
				return false
			}
			assert.EqualValues(t, 2, s.leaderAfter(e.start))
			require.GreaterOrEqual(t, reads, 2)
			if name == "reassignment" {
				s.behind = nil
				assert.EqualValues(t, 3, s.leaderAfter("timer handovers"))
			}
		})
	}
}
