package reassignment

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/integration/purecore"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

var t0, t1 = plan.Partition{Topic: "t"}, plan.Partition{Topic: "t", ID: 1}

// worldOf has the running brokers 1 to 4.
func worldOf(replicas plan.Assignment) *cluster.World {
	w := &cluster.World{Alive: []cluster.Broker{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}}
	for _, at := range replicas.Partitions() {
		w.Partitions = append(w.Partitions, plan.Placed{Partition: at, Replicas: replicas[at]})
	}
	w.SetBrokers()
	return w
}

// midDrain moves t-0 from broker 3 to 2, and gives t-1 a second replica on broker 4.
func midDrain() *cluster.World {
	w := worldOf(plan.Assignment{t0: {2}, t1: {1, 4}})
	w.Moving = cluster.Moves{t0: MoveOf([]int32{3}, []int32{2}), t1: MoveOf([]int32{1}, []int32{1, 4})}
	return w
}

func TestARepeatedCommandJoinsItsReassignments(t *testing.T) {
	w, none := midDrain(), plan.Assignment{}
	assert.Equal(t, Work{Start: none, Joined: plan.Assignment{t0: {2}}, Others: 1, Drains: true}, Drain{Brokers: []int32{3}}.Work(w, none))
	assert.Equal(t, Work{Start: plan.Assignment{t1: {1, 2}}, Joined: plan.Assignment{t0: {2}}, Drains: true},
		Drain{Brokers: []int32{3, 4}}.Work(w, plan.Assignment{t1: {1, 2}}), "a reassignment to a leaving broker is replaced")

	never := func(plan.Partition, cluster.Move) bool { return false }
	assert.Equal(t, Work{Start: plan.Assignment{t1: {1, 2}}, Joined: plan.Assignment{t0: {2}}, Others: 1},
		WorkOf(w.Moving, plan.Assignment{t0: {2}, t1: {1, 2}}, never))
	assert.Equal(t, plan.Assignment{t0: {3}}, Origin(w, plan.Assignment{t0: {2}}), "a rollback undoes the running reassignment too")
}

func TestOnlyAnEmptyBrokerCanBeStopped(t *testing.T) {
	w := midDrain()
	w.MayHide = []int32{6}
	for id, want := range map[int32]string{3: "still has replicas of 1 partition", 5: "it can be stopped", 6: "may not describe"} {
		v := verdictOn(w, id)
		assert.Contains(t, v.Text, want)
		assert.Equal(t, id == 6, v.Unknown)
		assert.Equal(t, id == 3, v.Left)
	}
	w.Moves = func(p plan.Partition) bool { return p == t1 }
	assert.Equal(t, Verdict{Text: "Broker 3 has no replicas of the selected topics left."}, verdictOn(w, 3))
}

func TestADrainHasALimitedNumberOfRounds(t *testing.T) {
	d, w := Drain{Brokers: []int32{3}, To: []int32{4}}, worldOf(plan.Assignment{t0: {3, 1}})
	for range maxRounds - 1 {
		round, err := d.Next(w)
		require.NoError(t, err)
		assert.ElementsMatch(t, []int32{1, 4}, round.To[t0])
		assert.Contains(t, round.Note, "1 partition were added meanwhile")
	}
	_, err := d.Next(w)
	assert.EqualError(t, err, "replicas keep being added to broker 3, now of t-0")
}

// Apache Kafka forgets a lost broker with its last replica.
func TestADrainEndsThoughItsBrokerIsNoLongerKnown(t *testing.T) {
	d := Drain{Brokers: []int32{9}}
	round, err := d.Next(worldOf(plan.Assignment{t0: {1}}))
	assert.NoError(t, err)
	assert.Nil(t, round)
}

func TestLeadershipMovesFirstToAReplicaInTheISR(t *testing.T) {
	d, w, to := Drain{Brokers: []int32{3}}, worldOf(plan.Assignment{t0: {3, 1, 4}}), plan.Assignment{t0: {4, 2, 1}}
	for _, c := range []struct{ isr, want []int32 }{
		{[]int32{3, 1, 4}, []int32{4, 1, 3}},
		{[]int32{3, 1}, []int32{1, 4, 3}},
		{[]int32{3}, []int32{4, 1, 3}},
	} {
		w.ISR = plan.Assignment{t0: c.isr}
		assert.Equal(t, plan.Assignment{t0: c.want}, d.LeadersFirst(w, to), "ISR %v", c.isr)
	}
}

func TestLeadersMoveFirstUnlessReassignmentsAreRunning(t *testing.T) {
	d, w, to := Drain{Brokers: []int32{3}}, worldOf(plan.Assignment{t0: {3, 1}}), plan.Assignment{t0: {2, 1}}
	assert.Equal(t, plan.Assignment{t0: {1, 3}}, d.LeadersFirst(w, to))
	w.Moving = cluster.Moves{t1: {}}
	assert.Empty(t, d.LeadersFirst(w, to))
}

func TestATargetThatIsDownIsNotSaidToBeMissing(t *testing.T) {
	w := worldOf(plan.Assignment{t0: {1}, t1: {5, 1}})
	w.Down = []cluster.Broker{{ID: 5}}
	assert.NoError(t, CheckTargets(w, plan.Assignment{t1: {2, 5}}), "it may keep its replica")
	for id, want := range map[int32]string{5: "partition t-0: broker 5 is down, and cannot get replicas", 9: "partition t-0: broker 9 is not registered"} {
		err := CheckTargets(w, plan.Assignment{t0: {id}})
		assert.EqualError(t, err, want)
		assert.ErrorAs(t, err, new(*cluster.NotFoundError), "for the exit code")
	}
	w.Moving = cluster.Moves{t0: MoveOf([]int32{5}, []int32{1})}
	assert.NoError(t, CheckTargets(w, plan.Assignment{t0: {5}}), "a rollback returns to a replica that is being removed")
}

func TestOnlyTheTargetReplicasAreASuccess(t *testing.T) {
	from, to := []int32{1, 2}, []int32{1, 2, 3}
	for want, seen := range map[State]Seen{
		Running:     {Target: to, Replicas: to},
		Replaced:    {Target: []int32{4}, Replicas: to},
		Unconfirmed: {Replicas: to, ISR: from},
		Complete:    {Replicas: to, ISR: to},
		Reverted:    {Replicas: []int32{2, 1}},
		Changed:     {Replicas: []int32{3, 2, 1}},
		Deleted:     {},
	} {
		assert.Equal(t, want, Judge(from, to, seen), "%+v", seen)
	}
	assert.Equal(t, Complete, Judge(from, to, Seen{Replicas: to, ISR: from, Settled: true}))
	assert.Equal(t, Complete, Judge(from, []int32{2, 1}, Seen{Replicas: []int32{2, 1}}), "a new order")

	results := Compare(plan.Assignment{t0: to, t1: to}, nil, plan.Assignment{t0: to})
	assert.ErrorContains(t, results.Err(), "t-1 does not exist: its topic was deleted")
	assert.NoError(t, results.WithoutDeleted().Err())
}

func TestARollbackLeavesOtherClientsChangesAlone(t *testing.T) {
	from, to, now := plan.Assignment{}, plan.Assignment{}, plan.Assignment{}
	for topic, replicas := range map[string][]int32{"done": {2, 3}, "reordered": {2, 1}, "untouched": {1, 2}, "changed": {4}} {
		at := plan.Partition{Topic: topic}
		from[at], to[at], now[at] = []int32{1, 2}, []int32{2, 3}, replicas
	}
	back, changed := Rollback(worldOf(now), from, to)
	assert.Equal(t, plan.Assignment{{Topic: "done"}: {1, 2}, {Topic: "reordered"}: {1, 2}}, back)
	assert.Equal(t, []plan.Partition{{Topic: "changed"}}, changed)
}

func TestACancellationNamesTheNewPreferredLeaders(t *testing.T) {
	topics := []cluster.Topic{{Name: "t", Partitions: []cluster.Partition{{Leader: 1}, {ID: 1, Leader: 1}}}}
	keeps := cluster.Move{Replicas: []int32{3, 1, 2}, Adding: []int32{3}, Removing: []int32{2}}
	changes := cluster.Move{Replicas: []int32{2, 3, 1}, Adding: []int32{3}, Removing: []int32{1}}
	assert.Empty(t, CancellationNote(cluster.Moves{t0: keeps}, topics))
	assert.Contains(t, CancellationNote(cluster.Moves{t0: keeps, t1: changes}, topics), "leaves t-1 with another preferred leader")
}

// electing responds to elections with its results.
type electing struct {
	Client
	results map[plan.Partition]error
}

func (c electing) Elect(context.Context, cluster.ElectionType, []plan.Partition) (map[plan.Partition]error, error) {
	return c.results, nil
}

func TestAFailedElectionNamesItsCause(t *testing.T) {
	for code, want := range map[*kerr.Error]string{kerr.PreferredLeaderNotAvailable: "offline or not in the ISR", kerr.EligibleLeadersNotAvailable: "online"} {
		c := electing{results: map[plan.Partition]error{t0: kerr.ElectionNotNeeded, t1: errors.Join(code, errors.New("under strategy X"))}}
		failed, err := Elect(t.Context(), c, cluster.ElectPreferred, []plan.Partition{t0, t1})
		require.NoError(t, err)
		require.Len(t, failed, 1)
		assert.ErrorIs(t, failed[t1], code)
		assert.ErrorContains(t, failed[t1], want)
		assert.NotContains(t, failed[t1].Error(), "strategy")
	}
}

func TestTheDecisionsHaveNoIO(t *testing.T) {
	purecore.Check(t, ".", "drain.go", "readback.go", "targets.go", "undo.go", "work.go")
}

func TestLogsThatStayOnABrokerThatIsDownAreNamed(t *testing.T) {
	moving := cluster.Moves{t0: {Replicas: []int32{2, 1, 3}, Adding: []int32{1}, Removing: []int32{3}}}
	w := worldOf(plan.Assignment{t0: {2, 1}, t1: {2, 4}})
	w.Moving = moving
	rollback := DroppedByPlan(w, plan.Assignment{t0: {2, 3}})
	for _, dropped := range []plan.Assignment{DroppedByCancelling(moving), rollback} {
		assert.Contains(t, LeftoverNote(dropped, []int32{2, 3}), "logs of t-0 may stay on broker 1.")
		assert.Empty(t, LeftoverNote(dropped, []int32{1, 2}))
	}
	drain := DroppedByPlan(w, plan.Assignment{t1: {2, 3}})
	assert.Contains(t, LeftoverNote(drain, []int32{1, 2, 3}), "logs of t-1 may stay on broker 4.")
}
