package partition

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/partition/logends"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/storage/commitlog"
)

// These tests are for the decisions of doubts.go. doubts_test.go has them on real log directories.

func doubtOfA(doubt logreport.Doubt) *lossDoubts {
	d := doubtsAtStart(nil, nil, Recorded{})
	d.raise(topicA, doubt)
	d.unsaved = false
	return &d
}

func TestTheStateOfALogDirectoryDecidesTheDoubts(t *testing.T) {
	type dir = commitlog.DirAtStart
	type state = commitlog.ReplicaState
	current, onlyA := state{Generation: 5}, []topicref.TopicPartition{topicA}
	known := Recorded{Generation: 5, HasTopics: true}
	for name, c := range map[string]struct {
		dir                    dir
		recorded               Recorded
		recovery               commitlog.Recovery
		ofLog, ofMissingLogs   logreport.Doubt
		lostWrites, lostMemory bool
	}{
		"a clean stop":          {dir: dir{Clean: true, State: current}, recorded: known},
		"a new cluster":         {dir: dir{Blank: true}},
		"a clean stop of Kafka": {dir: dir{Clean: true}, recorded: Recorded{HasTopics: true}},
		"no replicas so far":    {dir: dir{Clean: true, Blank: true, State: current}, recorded: known},

		"a crash":              {dir: dir{State: current}, recorded: known, ofLog: logreport.Crashed, ofMissingLogs: logreport.Crashed, lostWrites: true, lostMemory: true},
		"a crash of Kafka":     {dir: dir{}, ofLog: logreport.Crashed, ofMissingLogs: logreport.Crashed, lostWrites: true},
		"a crash, still blank": {dir: dir{Blank: true, State: current}, recorded: known, ofLog: logreport.Crashed, ofMissingLogs: logreport.Crashed, lostWrites: true, lostMemory: true},
		"a flush record":       {dir: dir{State: state{Generation: 5, Flushed: onlyA}}, recorded: known, ofMissingLogs: logreport.Crashed, lostWrites: true, lostMemory: true},
		"all were flushed":     {dir: dir{State: state{Generation: 5, AllFlushed: true}}, recorded: known, ofMissingLogs: logreport.Crashed, lostWrites: true, lostMemory: true},

		"an older copy":       {dir: dir{Clean: true, State: state{Generation: 4}}, recorded: known, ofLog: logreport.Outdated, ofMissingLogs: logreport.Suspect},
		"emptied after Kafka": {dir: dir{Blank: true}, recorded: Recorded{HasTopics: true}, ofLog: logreport.Outdated, ofMissingLogs: logreport.Suspect},
		"an older ZooKeeper":  {dir: dir{Clean: true, State: current}, recorded: Recorded{Generation: 4, OlderZooKeeper: true}, ofLog: logreport.Unverified},
		"a truncated tail":    {dir: dir{Clean: true, State: current}, recorded: known, recovery: commitlog.Recovery{Truncated: 1}, ofLog: logreport.Suspect},
		"lost commits":        {dir: dir{Clean: true, State: current}, recorded: known, recovery: commitlog.Recovery{Ran: true, KnownCommitted: 1}, ofLog: logreport.Suspect},
		"moved, not missing":  {dir: dir{Clean: true, State: current, Missing: onlyA}, recorded: known},
		"stored doubts": {
			dir:   dir{Clean: true, State: state{Generation: 5, LostWrites: true, Absent: int8(logreport.Suspect), Doubts: map[topicref.TopicPartition]int8{topicA: int8(logreport.Unverified)}}},
			ofLog: logreport.Unverified, ofMissingLogs: logreport.Suspect, lostWrites: true, lostMemory: true,
		},
	} {
		d := doubtsAtStart([]dir{c.dir}, []foundLog{{tp: topicA, recovery: c.recovery}}, c.recorded)
		assert.Equal(t, c.ofLog, d.byPartition[topicA], name)
		assert.Equal(t, c.ofMissingLogs, d.forMissingLogs, name)
		assert.Equal(t, c.lostWrites, d.lostWrites, name)
		assert.Equal(t, c.lostMemory, d.lostMemory, name)
	}
}

// A directory that was offline has missed the later changes.
func TestTheNewestDirectoryHasTheDoubtsAndAllMustHaveAFlushRecord(t *testing.T) {
	stale := commitlog.DirAtStart{Path: "/stale", Clean: true, State: commitlog.ReplicaState{
		Generation: 4, Flushed: []topicref.TopicPartition{topicA}, AllFlushed: true,
	}}
	newest := commitlog.DirAtStart{Path: "/newest", Clean: true, State: commitlog.ReplicaState{
		Generation: 5, Doubts: map[topicref.TopicPartition]int8{topicA: int8(logreport.Suspect)},
	}}
	for _, dirs := range [][]commitlog.DirAtStart{{stale, newest}, {newest, stale}} {
		d := doubtsAtStart(dirs, nil, Recorded{})
		assert.Equal(t, logreport.Suspect, d.byPartition[topicA])
		assert.False(t, d.flushed[topicA])
		assert.False(t, d.allFlushed)
	}
}

func TestWhichStatesEndADoubt(t *testing.T) {
	type state = LeaderAndISRPartition
	for name, c := range map[string]struct {
		state state
		ends  bool
	}{
		"an ISR member":                 {state: state{LeaderEpoch: 3, Replicas: everyReplica, ISR: everyReplica}},
		"an ISR member in epoch 0":      {state: state{Replicas: everyReplica, ISR: everyReplica}},
		"the last ISR member":           {state: state{LeaderEpoch: 3, Replicas: []int32{1, 2}, ISR: []int32{1}}},
		"a new replica of an old topic": {state: state{IsNew: true, LeaderEpoch: 3, Replicas: everyReplica, ISR: everyReplica}},
		"an added replica has joined":   {state: state{LeaderEpoch: 3, Replicas: []int32{1, 2}, Adding: []int32{2}, ISR: []int32{1, 2}}},
		"it is the added replica":       {state: state{LeaderEpoch: 3, Replicas: []int32{1, 2}, Adding: []int32{1}, ISR: []int32{1}}},

		"a new partition":       {state: state{IsNew: true, Replicas: everyReplica, ISR: everyReplica}, ends: true},
		"compared logs":         {state: state{Compared: true, LeaderEpoch: 3, Replicas: everyReplica, ISR: everyReplica}, ends: true},
		"outside the ISR":       {state: state{LeaderEpoch: 3, Replicas: everyReplica, ISR: []int32{2, 3}}, ends: true},
		"the only replica":      {state: state{LeaderEpoch: 3, Replicas: []int32{1}, ISR: []int32{1}}, ends: true},
		"the only replica, yet": {state: state{LeaderEpoch: 3, Replicas: []int32{1, 2}, Adding: []int32{2}, ISR: []int32{1}}, ends: true},
	} {
		d := doubtOfA(logreport.Suspect)
		c.state.Topic = "a"
		d.applyState(1, &c.state, true)
		assert.Equal(t, c.ends, d.byPartition[topicA] == logreport.None, name)
		assert.Equal(t, c.ends, d.unsaved, name)
	}
}

func TestACrashIsADoubtOnlyForAControllerThatComparesLogs(t *testing.T) {
	for comparesLogs, want := range map[bool]logreport.Doubt{true: logreport.Unverified, false: logreport.None} {
		d := doubtOfA(logreport.Crashed)
		d.applyState(1, &LeaderAndISRPartition{Topic: "a", Replicas: everyReplica, ISR: everyReplica, controllerComparesLogs: comparesLogs}, true)
		assert.Equal(t, want, d.byPartition[topicA])
	}
}

func TestADoubtThatDoesNotChangeCostsNoWrite(t *testing.T) {
	d := doubtOfA(logreport.Suspect)
	d.raise(topicA, logreport.Unverified)
	d.drop(topicref.TopicPartition{Topic: "other"})
	d.finishRequest(nil, func(topicref.TopicPartition) bool { return true })
	require.Equal(t, logreport.Suspect, d.byPartition[topicA])
	require.False(t, d.unsaved)
}

func TestADoubtEndsWithItsReplica(t *testing.T) {
	gone := func(topicref.TopicPartition) bool { return false }
	d := doubtOfA(logreport.Suspect)
	d.finishRequest(map[topicref.TopicPartition]logreport.Doubt{topicA: logreport.Suspect}, gone)
	require.Len(t, d.byPartition, 1, "its log is about to be created")
	d.finishRequest(nil, gone)
	require.Empty(t, d.byPartition)
}

func TestTheFirstRequestEndsTheDoubtsAboutUnnamedReplicas(t *testing.T) {
	for _, d := range []lossDoubts{{forMissingLogs: logreport.Suspect}, {lostWrites: true}} {
		d.finishRequest(nil, nil)
		require.Equal(t, lossDoubts{unsaved: true}, d)
	}
}

func TestAFlushRecordIsRevokedOnlyToFollowAnotherLeader(t *testing.T) {
	for leader, kept := range map[int32]bool{1: true, None: true, 2: false} {
		d := doubtOfA(logreport.None)
		d.setFlushed(topicA, true)
		o := LeaderAndISRPartition{Topic: "a", Leader: leader}
		d.reviewFlushRecord(1, &o)
		assert.Equal(t, kept, d.flushed[topicA], "leader %d", leader)
		assert.Equal(t, !kept, d.unsaved, "leader %d", leader)
		assert.True(t, o.flushRecorded, "it is still on disk")
	}
	d := doubtOfA(logreport.None)
	d.setFlushed(topicA, false)
	d.reviewFlushRecord(1, &LeaderAndISRPartition{Topic: "a", Leader: 2})
	require.Empty(t, d.flushed, "there was none to revoke")
	require.False(t, d.unsaved)
}

func TestARevokedFlushRecordIsForgottenOnlyOnceItIsOffTheDisk(t *testing.T) {
	d := doubtOfA(logreport.None)
	without := d.toReplicaState(1)
	d.setFlushed(topicA, true)
	d.forgetRevoked(without)
	require.True(t, d.flushed[topicA], "it is not revoked")
	with := d.toReplicaState(1)
	d.setFlushed(topicA, false)
	d.forgetRevoked(with)
	require.Contains(t, d.flushed, topicA)
	d.forgetRevoked(d.toReplicaState(1))
	require.Empty(t, d.flushed)
}

func TestWhichRequestsMayResumeAnEpochAfterLostWrites(t *testing.T) {
	type state = LeaderAndISRPartition
	alone := []int32{1}
	for name, c := range map[string]struct {
		state               state
		lostMemory, resumes bool
	}{
		"an earlier controller's state": {state: state{Leader: 1, ControllerEpoch: 1, Replicas: everyReplica, ISR: everyReplica}, resumes: true},
		"this controller's state":       {state: state{Leader: 1, ControllerEpoch: 2, Replicas: everyReplica, ISR: everyReplica}},
		"another leader":                {state: state{Leader: 2, ControllerEpoch: 1, Replicas: everyReplica, ISR: everyReplica}},
		"the last ISR member":           {state: state{Leader: 1, ControllerEpoch: 1, Replicas: everyReplica, ISR: alone, controllerComparesLogs: true}, lostMemory: true},
		"the only replica":              {state: state{Leader: 1, ControllerEpoch: 1, Replicas: alone, ISR: alone, controllerComparesLogs: true}, lostMemory: true, resumes: true},
		"the only replica, killed":      {state: state{Leader: 1, ControllerEpoch: 1, Replicas: alone, ISR: alone, controllerComparesLogs: true}},
		"the only replica, under Kafka": {state: state{Leader: 1, ControllerEpoch: 1, Replicas: alone, ISR: alone}, lostMemory: true},
	} {
		d := lossDoubts{lostWrites: true, lostMemory: c.lostMemory}
		d.reviewResumption(1, 2, &c.state)
		assert.Equal(t, c.resumes, c.state.mayResume, name)

		d.finishRequest(nil, nil)
		assert.Equal(t, c.resumes, d.toReplicaState(1).LostWrites, "%s, at the next start", name)
		d.reviewResumption(1, 2, &c.state)
		assert.Equal(t, c.resumes, c.state.mayResume, "%s, sent again", name)
		d.reviewResumption(1, 2, &state{Leader: 2})
		assert.False(t, d.toReplicaState(1).LostWrites, "%s, after an election", name)
	}
}

func TestADoubtEndsOnlyIfTheReplicaHasTakenItsRole(t *testing.T) {
	doubted := &LeaderAndISRPartition{doubt: logreport.Suspect}
	for name, c := range map[string]struct {
		change transition
		ends   bool
	}{
		"it has a role":           {change: transition{request: doubted, out: &PartitionError{}}, ends: true},
		"it has refused the role": {change: transition{request: doubted, out: &PartitionError{Err: errIncompleteLog}}},
		"there is no leader":      {change: transition{request: doubted, out: &PartitionError{}, leaderNotAlive: true}},
		"the doubt is newer":      {change: transition{request: &LeaderAndISRPartition{}, out: &PartitionError{}}},
	} {
		d := doubtOfA(logreport.Suspect)
		c.change.p = &Partition{tp: topicA}
		d.dropAccepted([]transition{c.change})
		assert.Equal(t, c.ends, len(d.byPartition) == 0, name)
	}
}

// logEndsOf returns what a process of generation 5 leaves of some logs of topic a, which end at 10.
func logEndsOf(partitions ...int32) *logends.Previous {
	memory := &logends.Heap{}
	table := logends.New(memory)
	table.Reset()
	table.SetGeneration(5)
	for _, partition := range partitions {
		table.Track("a", partition, 10)
	}
	return logends.New(memory).Previous()
}

func TestTheLogEndsOfAKilledProcessDecideTheDoubts(t *testing.T) {
	for name, c := range map[string]struct {
		log        foundLog
		clean      bool
		generation int64 // in ZooKeeper
		want       logreport.Doubt
		lostWrites bool
	}{
		"it ends where it did": {log: foundLog{end: 10}, generation: 5},
		"a torn write beyond":  {log: foundLog{end: 10, recovery: commitlog.Recovery{Truncated: 7}}, generation: 5},
		"it is shorter":        {log: foundLog{end: 9}, generation: 5, want: logreport.Shortened, lostWrites: true},
		"an older copy":        {log: foundLog{end: 10}, generation: 6, want: logreport.Outdated},
		"a shorter older copy": {log: foundLog{end: 9}, generation: 6, want: logreport.Suspect},
		"after a clean stop":   {log: foundLog{end: 9}, clean: true, generation: 5},
	} {
		c.log.tp = topicA
		dirs := []commitlog.DirAtStart{{Clean: c.clean, State: commitlog.ReplicaState{Generation: 5}}}
		d := doubtsAtStart(dirs, []foundLog{c.log}, Recorded{Generation: c.generation, LogEnds: logEndsOf(0)})
		assert.Equal(t, c.want, d.byPartition[topicA], name)
		assert.Equal(t, c.lostWrites, d.lostWrites, name)
	}
}

func TestOneKnownLogEndShowsThatTheHostKeptItsMemory(t *testing.T) {
	logs := []foundLog{{tp: topicA, end: 10}, {tp: topicref.TopicPartition{Topic: "a", Partition: 1}}}
	d := doubtsAtStart([]commitlog.DirAtStart{{State: commitlog.ReplicaState{Generation: 5}}}, logs, Recorded{Generation: 5, LogEnds: logEndsOf(0)})
	assert.True(t, d.lostWrites)
	assert.False(t, d.lostMemory)
}

func TestEachReplicaThatMayResumeIsRemembered(t *testing.T) {
	d := lossDoubts{lostWrites: true}
	for partition := range int32(2) {
		d.reviewResumption(1, 2, &LeaderAndISRPartition{Topic: "a", Partition: partition, Leader: 1, ISR: everyReplica})
	}
	require.Len(t, d.resuming, 2)
}

// The copy is written only now and then, so a truncated batch may have been committed since.
func TestACopyOfTheLogEndsDoesNotVouchForATruncatedLog(t *testing.T) {
	saved := &logends.HeapCopy{}
	table := logends.New(&logends.Heap{})
	table.UseCopy(saved)
	table.Reset()
	table.SetGeneration(5)
	table.Track("a", 0, 10)
	table.SaveCopy()
	next := logends.New(&logends.Heap{})
	next.UseCopy(saved)
	for truncated, want := range map[int64]logreport.Doubt{0: logreport.None, 7: logreport.Suspect} {
		log := foundLog{tp: topicA, end: 10, recovery: commitlog.Recovery{Truncated: truncated}}
		dirs := []commitlog.DirAtStart{{State: commitlog.ReplicaState{Generation: 5}}}
		assert.Equal(t, want, doubtsAtStart(dirs, []foundLog{log}, Recorded{Generation: 5, LogEnds: next.Previous()}).byPartition[topicA])
	}
}
