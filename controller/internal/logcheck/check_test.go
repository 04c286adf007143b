package logcheck

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/extension/logreport"
)

func ids(ids ...int32) []int32 { return ids }

// reported is the response of a Barnabas broker that has accepted a leader epoch.
func reported(l replicaLog, leaderEpoch int32) Response {
	return Response{Log: l.Log, Reported: true, Accepted: true, LeaderEpoch: leaderEpoch}
}

var (
	intact     = logOf(logreport.None, 5, 1, 5)
	doubtful   = logOf(logreport.Suspect, 5, 1, 5)
	withoutLog = Response{Accepted: true} // from Kafka, or from a broker with nothing to report
)

// outcome is what Responded returns.
type outcome struct{ due, confirmed bool }

func outcomeOf(due, confirmed bool) outcome { return outcome{due, confirmed} }

func TestARestartedMemberIsConfirmedByAResponseWithoutADoubt(t *testing.T) {
	var k Check
	assert.False(t, k.ExpectsResponses())
	k.Distrust(2)
	k.Distrust(2)
	k.Distrust(3)
	assert.Equal(t, ids(2, 3), k.Unconfirmed())
	assert.True(t, k.ExpectsResponses())
	assert.False(t, k.StaysInISR(2), "no member is only presumed to be up")

	assert.Equal(t, outcome{}, outcomeOf(k.Responded(1, withoutLog, 1, ids(1, 2, 3))))
	assert.Equal(t, outcome{confirmed: true}, outcomeOf(k.Responded(2, withoutLog, 1, ids(1, 2, 3))))
	assert.Equal(t, ids(3), k.Unconfirmed())
	assert.True(t, k.IsOpen())
	assert.Equal(t, outcome{confirmed: true}, outcomeOf(k.Responded(3, withoutLog, 1, ids(1, 2, 3))))
	assert.False(t, k.IsOpen())
}

func TestADoubtCallsForAnElection(t *testing.T) {
	var k Check
	assert.Equal(t, outcome{due: true}, outcomeOf(k.Responded(2, reported(doubtful, 0), 1, ids(1, 2))))
	assert.Equal(t, ids(2), k.Unconfirmed())
}

func TestAResponseFromBeforeTheLastElectionIsIgnored(t *testing.T) {
	var k Check
	k.Elected(Result{Leader: 1, ISR: ids(1, 2)}, 4)
	assert.Equal(t, outcome{}, outcomeOf(k.Responded(2, reported(doubtful, 3), 1, ids(1, 2))))
	assert.Empty(t, k.Unconfirmed())
	assert.Equal(t, outcome{due: true}, outcomeOf(k.Responded(2, reported(doubtful, 4), 1, ids(1, 2))))
}

func TestALogCountsOnlyIfItWasReportedWithoutALeader(t *testing.T) {
	var k Check
	k.Leaderless(4)
	k.Responded(2, reported(intact, 3), noLeader, ids(1))
	assert.Empty(t, k.logs)
	k.Responded(2, reported(intact, 4), noLeader, ids(1))
	assert.Equal(t, map[int32]replicaLog{2: intact}, k.logs)
}

func TestOnlyAReportThatCanEndTheWaitResumesAnElection(t *testing.T) {
	eligible := intact
	eligible.Eligible = true
	var k Check
	assert.Equal(t, outcome{due: true}, outcomeOf(k.Responded(1, reported(intact, 0), noLeader, ids(1))), "an ISR member")
	assert.Equal(t, outcome{due: true}, outcomeOf(k.Responded(2, reported(eligible, 0), noLeader, ids(1))), "an eligible replica")
	assert.Equal(t, outcome{}, outcomeOf(k.Responded(3, reported(intact, 0), noLeader, ids(1))), "another replica")
	assert.Equal(t, []bool{false, true, false}, []bool{k.IsIneligible(2), k.IsIneligible(3), k.IsIneligible(4)})

	k.Defer(Result{Missing: ids(3)}, false, time.Time{})
	assert.Equal(t, outcome{due: true}, outcomeOf(k.Responded(3, reported(intact, 0), noLeader, ids(1))), "while the election waits")
	k.Defer(Result{}, false, time.Time{})
	assert.Equal(t, outcome{}, outcomeOf(k.Responded(3, reported(intact, 0), noLeader, ids(1))), "once it waits for nothing")
}

func TestALogThatMayStillBeDeletedDoesNotCount(t *testing.T) {
	var k Check
	k.Responded(2, reported(intact, 0), noLeader, ids(1))
	k.Await(ids(2, 3), 4)
	assert.Empty(t, k.logs)

	k.Responded(2, reported(intact, 3), noLeader, ids(1))
	assert.Empty(t, k.logs, "an earlier leader epoch")
	rejected := reported(intact, 4)
	rejected.Accepted = false
	k.Responded(2, rejected, noLeader, ids(1))
	assert.Empty(t, k.logs, "a rejected request")
	k.Responded(2, reported(intact, 4), noLeader, ids(1))
	assert.Equal(t, ids(2), lists.SortedKeys(k.logs))

	k.Elected(Result{Leader: 1, ISR: ids(1)}, 5)
	assert.True(t, k.ExpectsResponses(), "broker 3 is still awaited")
	k.Removed(3)
	assert.False(t, k.ExpectsResponses())
}

func TestAnOfflineOrRemovedReplicaIsForgotten(t *testing.T) {
	for _, forget := range []func(*Check, int32){(*Check).Offline, (*Check).Removed} {
		var k Check
		k.Responded(2, reported(doubtful, 0), noLeader, ids(1, 2))
		k.Presume(ids(1), nil)
		forget(&k, 2)
		assert.Empty(t, k.logs)
		assert.Empty(t, k.Unconfirmed())
		assert.True(t, k.AwaitsSurvivor())
		forget(&k, 1)
		assert.False(t, k.AwaitsSurvivor())
	}
}

func TestRestartedMembersStayInTheISRUntilASurvivorResponds(t *testing.T) {
	isr := ids(1, 2, 3)
	var k Check
	k.Presume(ids(1, 3), ids(2))
	assert.True(t, k.IsOpen())
	assert.True(t, k.StaysInISR(2))
	assert.False(t, k.StaysInISR(1))
	assert.Equal(t, outcome{}, outcomeOf(k.Responded(2, withoutLog, 1, isr)), "its own response settles nothing")
	assert.Equal(t, outcome{}, outcomeOf(k.Responded(4, withoutLog, 1, isr)), "nor does an outsider's")
	assert.True(t, k.StaysInISR(2))

	assert.Equal(t, outcome{due: true}, outcomeOf(k.Responded(3, withoutLog, 1, isr)))
	assert.False(t, k.StaysInISR(2))
	assert.Equal(t, ids(2), k.Unconfirmed())
}

func TestASurvivorsResponseNeedsNoElectionIfNoMemberRestarted(t *testing.T) {
	var k Check
	k.Presume(ids(1, 2), nil)
	k.Responded(3, withoutLog, 1, ids(1, 2))
	assert.True(t, k.AwaitsSurvivor())
	assert.Equal(t, outcome{}, outcomeOf(k.Responded(1, withoutLog, 1, ids(1, 2))))
	assert.False(t, k.IsOpen())
}

func TestWithoutALeaderARestartedMemberNeedsNoSurvivor(t *testing.T) {
	var k Check
	k.Presume(ids(1), ids(2))
	assert.Equal(t, outcome{due: true, confirmed: true}, outcomeOf(k.Responded(2, reported(intact, 0), noLeader, ids(1, 2))))
}

func TestAnElectionKeepsTheDoubtsThatItDidNotSettle(t *testing.T) {
	for name, c := range map[string]struct {
		result                Result
		presumed, unconfirmed []int32
	}{
		"a restarted member stays": {result: Result{Leader: 4, ISR: ids(1, 2, 4)}, presumed: ids(1), unconfirmed: ids(2)},
		"a presumed member leads":  {result: Result{Leader: 1, ISR: ids(1, 4)}, presumed: ids(1)},
		"a confirmed member leads": {result: Result{Leader: 4, ISR: ids(1, 4)}},
		"the logs were compared":   {result: Result{Leader: 1, ISR: ids(1, 2), Compared: true}},
	} {
		var k Check
		k.Presume(ids(1, 5), ids(2, 3))
		k.Elected(c.result, 1)
		assert.ElementsMatch(t, c.presumed, k.presumed, name)
		assert.ElementsMatch(t, c.unconfirmed, k.Unconfirmed(), name)
		assert.Equal(t, c.presumed != nil, k.IsOpen(), name)
	}
}

func TestKafkaIsAskedOnceForItsLogEndOffset(t *testing.T) {
	var k Check
	askLength := func() []int32 { return k.Defer(Result{Pending: ids(2), Missing: ids(3)}, false, time.Time{}).AskLength }
	assert.Empty(t, askLength(), "before its response, it may be a broker that reports")
	assert.True(t, k.IsOpen())
	assert.False(t, k.LengthReceived(2, 7, nil), "nothing was requested")

	k.Responded(2, withoutLog, noLeader, ids(1))
	assert.Equal(t, ids(2), askLength())
	k.Responded(2, withoutLog, noLeader, ids(1))
	assert.Empty(t, askLength(), "the request is pending")

	assert.True(t, k.LengthReceived(2, 0, errors.New("not a replica")))
	assert.Equal(t, replicaLog{length: lengthFailed}, k.logs[2])
	k.Responded(2, withoutLog, noLeader, ids(1))
	assert.Equal(t, ids(2), askLength(), "its next response allows another try")

	assert.True(t, k.LengthReceived(2, 7, nil))
	k.Responded(2, withoutLog, noLeader, ids(1))
	assert.Equal(t, replicaLog{Log: logreport.Log{End: 7}}, k.logs[2])
}

func TestOnlineBrokersHaveOneTimeoutForTheirReports(t *testing.T) {
	var k Check
	assert.Equal(t, Deferral{}, k.Defer(Result{}, false, time.Time{}))
	assert.False(t, k.IsOpen())
	assert.False(t, k.TimeOutReports(), "no election waits")

	pending := Result{Pending: ids(2)}
	assert.Equal(t, Deferral{StartTimer: true}, k.Defer(pending, false, time.Time{}))
	assert.Equal(t, Deferral{}, k.Defer(pending, false, time.Time{}))
	assert.True(t, k.TimeOutReports())
	assert.False(t, k.TimeOutReports())

	k.RestartTimeout()
	assert.Equal(t, Deferral{StartTimer: true}, k.Defer(pending, false, time.Time{}))
	assert.True(t, k.TimeOutReports())
}

func TestARequestedUncleanElectionLastsOnlyWhileReportsArePending(t *testing.T) {
	p := Partition{Leader: noLeader, ISR: ids(1), Replicas: ids(1, 2), Online: ids(2)}
	elect := func(requested bool, then Result) Result {
		var k Check
		k.Defer(Result{Pending: ids(2)}, requested, time.Time{})
		k.Defer(then, false, time.Time{})
		k.Responded(2, reported(intact, 0), noLeader, p.ISR)
		return k.Elect(p, time.Time{})
	}
	r := elect(true, Result{Pending: ids(2)})
	assert.True(t, r.Elected)
	assert.True(t, r.Requested)
	assert.False(t, elect(false, Result{Pending: ids(2)}).Elected)
	assert.False(t, elect(true, Result{Missing: ids(1)}).Elected)
}

func TestTheWaitForOfflineReplicasRunsWhileEnoughAreOnline(t *testing.T) {
	first, later := time.Unix(100, 0), time.Unix(200, 0)
	enough := Result{Missing: ids(3), mayStopWaiting: true}
	var k Check
	assert.False(t, k.HasWaited(later), "no wait has begun")
	assert.False(t, k.Defer(enough, false, first).Repeated)
	k.Defer(Result{Pending: ids(2)}, false, later)
	assert.True(t, k.Defer(enough, false, later).Repeated)
	assert.Equal(t, first, k.WaitEnds())
	assert.False(t, k.HasWaited(first.Add(-time.Millisecond)))
	assert.True(t, k.HasWaited(first))

	assert.False(t, k.Defer(Result{Missing: ids(2, 3)}, false, later).Repeated)
	assert.Zero(t, k.WaitEnds())
	k.Defer(enough, false, later)
	assert.Equal(t, later, k.WaitEnds())
}

func TestAFindingNamesTheReplicaThatKnewOfTheMostCommittedRecords(t *testing.T) {
	r := Result{Leader: 2, Loss: extension.LossTimed, Missing: ids(5), logs: map[int32]replicaLog{
		1: logOf(logreport.Suspect, 5, 1, 0), 2: intact, 3: logOf(logreport.Suspect, 9, 1, 0), 4: logOf(logreport.Suspect, 9, 1, 0),
	}}
	loss, witness := r.Finding()
	assert.Equal(t, extension.Loss{Cause: extension.LossTimed, Leader: 2, End: 5, Committed: 9, Absent: ids(5)}, loss)
	assert.EqualValues(t, 3, witness)

	loss, witness = Result{Leader: 2, Agreed: true, logs: map[int32]replicaLog{1: intact, 2: intact}}.Finding()
	assert.Equal(t, extension.Loss{Leader: 2, End: 5, Committed: 5, LastEpoch: 1}, loss)
	assert.EqualValues(t, 2, witness)

	loss, _ = Result{Leader: 2, logs: map[int32]replicaLog{2: {length: lengthFailed}}}.Finding()
	assert.EqualValues(t, -1, loss.End, "an unknown end is not 0")
}

func TestAReturningLogAgreesIfItIsTheLeadersOrAnIntactPartOfIt(t *testing.T) {
	for name, c := range map[string]struct {
		log    replicaLog
		agrees bool
	}{
		"equal":                       {log: logOf(logreport.Unverified, 5, 1, 5), agrees: true},
		"behind and intact":           {log: logOf(logreport.None, 3, 1, 3), agrees: true},
		"behind after a crash":        {log: logOf(logreport.Unverified, 3, 1, 3)},
		"ahead":                       {log: logOf(logreport.None, 5, 1, 6)},
		"of another epoch":            {log: logOf(logreport.None, 5, 2, 5)},
		"shortened":                   {log: logOf(logreport.Shortened, 5, 1, 5)},
		"with more records committed": {log: logOf(logreport.None, 6, 1, 5)},
	} {
		assert.Equal(t, c.agrees, AgreesOnReturn(c.log.Log, extension.Loss{End: 5, LastEpoch: 1}), name)
	}
}

func TestTheComparedLogsAreDescribedAsFarAsTheyAreKnown(t *testing.T) {
	describe := func(logs map[int32]replicaLog) string { return Result{logs: logs}.DescribeLogs() }
	unknown := replicaLog{length: lengthFailed}
	assert.Empty(t, describe(map[int32]replicaLog{1: intact}))
	assert.Equal(t, "no log end is known", describe(map[int32]replicaLog{1: unknown, 2: unknown}))
	assert.Equal(t, "logs end: 1 at 5 in epoch 1, 3 at 7",
		describe(map[int32]replicaLog{1: intact, 2: unknown, 3: {Log: logreport.Log{End: 7}}}))
}

func TestMostCompleteReturnsAllLogsThatEndAlike(t *testing.T) {
	best, equal := MostComplete(ids(4, 3, 2, 1), map[int32]logreport.Log{
		1: logOf(logreport.None, 0, 2, 5).Log, 2: logOf(logreport.None, 0, 2, 5).Log,
		3: logOf(logreport.None, 0, 1, 5).Log, 4: logOf(logreport.None, 0, 2, 4).Log,
	})
	assert.EqualValues(t, 2, best)
	assert.Equal(t, ids(2, 1), equal)
}
