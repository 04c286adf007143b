package undeletion

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

func assertRefused(t *testing.T, result undelete.Result, code *kerr.Error, message string) {
	t.Helper()
	assert.Equal(t, code.Code, result.Code, result.Message)
	assert.Contains(t, result.Message, message)
}

// assertGivenUp checks that the deletion of t continues, and that t can still be undeleted.
func (f *fixture) assertGivenUp() {
	f.t.Helper()
	assert.Equal(f.t, []Ended{{Topic: "t"}}, f.endings)
	assert.Contains(f.t, f.znodes, "/admin/delete_topics/t")
	assert.False(f.t, f.record().Undeleted)
	assert.False(f.t, f.Holds(topicref.TopicID{1}))
}

func offset(group string, partition int32, offset int64) undelete.Offset {
	return undelete.Offset{Group: []byte(group), Partition: partition, Offset: offset, LeaderEpoch: 4}
}

func withOpenTransaction(f *fixture) {
	f.logs[1][0].Open = []int64{7}
	f.logs[2][0].Open = []int64{7}
}

func withRemoteSegments(f *fixture) {
	f.put("/config/topics/t", `{"version":1,"config":{"remote.storage.enable":" True"}}`)
}

func TestAnUndeleteRestoresLogsThenOffsetsAndThenTheTopic(t *testing.T) {
	f := deleted(t, func(f *fixture) { f.put("/config/topics/t", `{"version":1,"config":{"retention.ms":"5"}}`) })
	f.register(3)
	f.logs[1][0].Start = new(int64(2))
	f.note("n", undelete.Note{Offsets: []undelete.Offset{offset("g", 0, 7), offset("g", 5, 1), offset("\xff", 0, 1)}})

	assert.Equal(t, undelete.Result{Pending: true, Message: "reading the saved offsets"}, f.ask(undeleteT()))
	assert.Contains(t, f.znodes, "/admin/delete_topics/t", "the name is taken by a topic that is being deleted")
	assert.Contains(t, f.data("/brokers/topics/t"), `{"partitions":{"0":[1,2]},"topic_id":"`+topicID+`"`)
	assert.Equal(t, `{"version":1,"config":{"retention.ms":"5"}}`, f.data("/config/topics/t"))
	assert.NotContains(t, f.znodes, mirrorstate.TopicPath("t"))
	assert.True(t, f.Holds(topicref.TopicID{1}))
	assert.False(t, f.Holds(topicref.TopicID{2}))
	assert.Equal(t, []int32{1, 2, 3}, f.restored)
	assert.Equal(t, &undelete.Step{Topic: "t", TopicID: topicref.TopicID{1}, Deletion: startMs}, f.pending[4].Step, "for broker 3, which has no replica")

	assert.True(t, f.tick(), "it waits for the brokers")
	assert.Equal(t, []bool{false, false, false, false, true}, f.respond())
	assert.True(t, f.tick())
	assert.NotContains(t, f.znodes, statePath)
	assert.Equal(t, []bool{false, false, true}, f.respond())
	assert.False(t, f.tick())

	assert.Equal(t, []string{
		"to 1: restore [0]", "to 2: restore [0]",
		"to 1: offsets g/0=7@4 \xff/0=1@4", "to 2: offsets g/0=7@4 \xff/0=1@4", "to 3: offsets g/0=7@4 \xff/0=1@4",
	}, f.steps)
	assert.Equal(t, undelete.Result{
		Partitions: []undelete.Restored{{ISR: []int32{1, 2}, End: 9}}, Groups: 2,
		Saved: &undelete.Saved{Configs: map[string]string{"retention.ms": "5"}, Starts: map[int32]int64{0: 2},
			Groups: map[string]map[int32]int64{"g": {0: 7, 5: 1}}},
	}, f.ask(undeleteT()))
	assert.Equal(t, `{"controller_epoch":3,"leader":-1,"version":1,"leader_epoch":105,"isr":[1,2]}`, f.data(statePath))
	assert.NotContains(t, f.znodes, "/admin/delete_topics/t")
	assert.True(t, f.record().Undeleted)
	assert.Equal(t, []Ended{{Topic: "t", Restored: true}}, f.endings)
	assert.Equal(t, []string{"t"}, f.forgotten)
}

func TestAnUndeleteCancelsADeletionThatHasNotEnded(t *testing.T) {
	f := newFixture(t)
	f.beginDeletion()
	f.put("/brokers/topics/t/partitions", "")
	f.put("/brokers/topics/t/partitions/0", "")
	f.put(statePath, "left by the deletion")
	f.partitions["t"][0] = undelete.Partition{Replicas: []int32{2, 1}, ISR: []int32{2}, LeaderEpoch: 200}
	assert.Zero(t, f.finish(undeleteT()).Code)
	assert.Equal(t, `{"controller_epoch":3,"leader":-1,"version":1,"leader_epoch":201,"isr":[2,1]}`, f.data(statePath))
}

func TestAnUndeleteReplacesZnodesThatAFailedCreationHasLeft(t *testing.T) {
	f := deleted(t)
	f.put("/config/topics/t", "stale")
	assert.Zero(t, f.finish(undeleteT()).Code)
	assert.Equal(t, `{"version":1,"config":{}}`, f.data("/config/topics/t"))
}

func TestAnUndeleteIsRefused(t *testing.T) {
	other := func(topic Topic) func(*fixture) {
		topic.ID = topicref.TopicID{2}
		return func(f *fixture) { f.topics[topic.Name] = topic }
	}
	itself := func(topic Topic) func(*fixture) {
		topic.ID = topicref.TopicID{1}
		return func(f *fixture) { f.topics[topic.Name] = topic }
	}
	failing := func(err error) func(*fixture) { return func(f *fixture) { f.fail("set "+recordPath, err) } }
	for name, c := range map[string]struct {
		beforeDeletion, then func(*fixture)
		as                   string
		code                 *kerr.Error
		message              string
	}{
		"without a record":            {then: func(f *fixture) { delete(f.records, topicID) }, code: kerr.UnknownTopicOrPartition, message: "no deleted topic t with id"},
		"with another's id":           {then: func(f *fixture) { f.records[topicID].Topic = "u" }, code: kerr.UnknownTopicOrPartition},
		"after the expiry":            {then: func(f *fixture) { f.pass(time.Hour) }, code: kerr.UnknownTopicOrPartition},
		"if it is back as u":          {then: itself(Topic{Name: "u"}), code: kerr.UnknownTopicOrPartition},
		"if topics cannot be deleted": {then: func(f *fixture) { f.cfg.DeleteTopics = false }, code: kerr.TopicDeletionDisabled},
		"if the name is taken":        {then: other(Topic{Name: "t"}), code: kerr.TopicAlreadyExists, message: "Choose a new name with --as"},
		"if it has just been taken":   {then: func(f *fixture) { f.put("/brokers/topics/t", "") }, code: kerr.TopicAlreadyExists},
		"if it is taken by a topic whose deletion is paused": {then: other(Topic{Name: "t", Queued: true, Deleting: true, Paused: true}),
			code: kerr.TopicAlreadyExists, message: "its deletion waits for a replica or a reassignment"},
		"if it is taken while its own deletion runs": {as: "u", code: kerr.TopicAlreadyExists, then: func(f *fixture) {
			itself(Topic{Name: "t", Queued: true, Deleting: true})(f)
			other(Topic{Name: "u"})(f)
		}},
		"under a new name while its own deletion is paused": {as: "u", then: itself(Topic{Name: "t", Queued: true, Deleting: true, Paused: true}),
			code: kerr.InvalidRequest, message: "can only be undeleted under that name"},
		"under a name that collides":            {as: "a_b", then: other(Topic{Name: "a.b"}), code: kerr.InvalidTopicException, message: "collides with topic a.b"},
		"under a new name with remote segments": {beforeDeletion: withRemoteSegments, as: "u", code: kerr.InvalidRequest, message: "cannot get a new name"},
		"if the name of remote segments is taken": {beforeDeletion: withRemoteSegments, then: other(Topic{Name: "t"}),
			code: kerr.TopicAlreadyExists, message: "cannot get a new name"},
		"if the record is gone":       {then: failing(zkstate.ErrNoNode), code: kerr.UnknownServerError, message: "cannot write " + recordPath},
		"if the record has changed":   {then: failing(zkstate.ErrBadVersion), code: kerr.UnknownServerError},
		"if the write is too large":   {then: failing(zkstate.ErrTooLarge), code: kerr.UnknownServerError},
		"if the write is not allowed": {then: failing(zkstate.ErrNoAuth), code: kerr.UnknownServerError},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			if c.beforeDeletion != nil {
				c.beforeDeletion(f)
			}
			f.beginDeletion()
			f.endDeletion()
			if c.then != nil {
				c.then(f)
			}
			assertRefused(t, f.ask(undeleteAs(c.as)), c.code, c.message)
			assert.Empty(t, f.pending)
			assert.NotContains(t, f.znodes, "/admin/delete_topics/t")
		})
	}
}

func TestAnUndeleteWaitsForADeletionThatIsAboutToEnd(t *testing.T) {
	for holder, as := range map[topicref.TopicID]string{{2}: "", {1}: "u"} {
		f := deleted(t)
		f.topics["t"] = Topic{Name: "t", ID: holder, Queued: true, Deleting: true}
		assert.Equal(t, undelete.Result{Pending: true, Message: "waiting for a deletion to end"}, f.ask(undeleteAs(as)))
		assert.False(t, f.tick())
	}
}

func TestUnrelatedTopicsDoNotKeepAnUndeleteFromItsName(t *testing.T) {
	f := deleted(t, withRemoteSegments)
	f.topics["u"] = Topic{Name: "u", ID: topicref.TopicID{2}}
	assert.Zero(t, f.finish(undeleteT()).Code)
}

func TestAfterAFailoverATopicThatIsBackIsNeitherUndeletedNorPurged(t *testing.T) {
	f := deleted(t)
	f.topics["t"] = Topic{Name: "t", ID: topicref.TopicID{1}}
	assert.Equal(t, undelete.Result{Incomplete: []string{"the topic is back, but the result of that undelete is lost; check the groups' offsets"}},
		f.ask(undeleteT()))
	assertRefused(t, f.ask(purgeT()), kerr.UnknownTopicOrPartition, "no deleted topic")

	f.failover()
	delete(f.topics, "t")
	assertRefused(t, f.ask(purgeT()), kerr.UnknownTopicOrPartition, "no deleted topic")
	assert.Empty(t, f.steps)
}

func TestOneCommandRunsForATopicAndForAnID(t *testing.T) {
	f := deleted(t)
	f.ask(undeleteT())
	running := undelete.Result{Pending: true, Message: "loading the logs"}
	assert.Equal(t, running, f.ask(purgeT()))
	another := undeleteT()
	another.TopicID = "AgAAAAAAAAAAAAAAAAAAAA"
	assert.Equal(t, running, f.ask(another))
	another.ID = "second"
	assertRefused(t, f.ask(another), kerr.UnknownTopicOrPartition, "no deleted topic")
}

func TestAnAttemptLeavesTenMinutesForTheNext(t *testing.T) {
	f := deleted(t)
	f.pass(59 * time.Minute)
	f.ask(undeleteT())
	assert.EqualValues(t, startMs+69*60_000, f.record().UntilMs)
}

func TestALostResponseToTheReservationIsSettledByTheRecordsVersion(t *testing.T) {
	applied := deleted(t)
	applied.loseMulti = func() bool { return true }
	assert.Zero(t, applied.finish(undeleteT()).Code)

	notApplied := deleted(t)
	notApplied.put(recordPath, notApplied.data(recordPath))
	notApplied.once("set "+recordPath, func() error { return zkstate.ErrConnectionLoss })
	assert.Zero(t, notApplied.finish(undeleteT()).Code)
	assert.Contains(t, notApplied.znodes, "/brokers/topics/t")

	removed := deleted(t)
	removed.put(recordPath, removed.data(recordPath))
	removed.once("set "+recordPath, func() error { return zkstate.ErrConnectionLoss })
	removed.once("sync /controller_epoch", func() error { delete(removed.znodes, recordPath); return nil })
	assertRefused(t, removed.ask(undeleteT()), kerr.UnknownServerError, "node does not exist")
}

func TestAnExpiredSessionChangesNoRecord(t *testing.T) {
	f := deleted(t)
	f.fail("set "+recordPath, zkstate.ErrSessionExpired)
	for _, c := range []undelete.Command{undeleteT(), purgeT()} {
		_, begun, err := f.Command(c)
		assert.ErrorIs(t, err, zkstate.ErrSessionExpired)
		assert.False(t, begun)
	}
	assert.Len(t, f.listed(), 1)
}

func TestALossNeedsConsent(t *testing.T) {
	doubted := func(f *fixture) {
		f.beginDeletion()
		f.change("t", func(t *Topic) { t.Doubted = []int32{1} })
		f.logs[2][0].Whole = false
		f.note("n", undelete.Note{Offsets: []undelete.Offset{offset("ahead", 0, 10), offset("at-end", 0, 9)}})
	}
	const loss = "partition 0 may lack records: every ISR member may have lost some, as in a power loss"
	f := newFixture(t)
	doubted(f)
	assertRefused(t, f.finish(undeleteT()), kerr.ReplicaNotAvailable, loss+". With --accept-loss")
	f.assertGivenUp()

	f = newFixture(t)
	doubted(f)
	accepting := undeleteT()
	accepting.AcceptLoss = true
	assert.Equal(t, []string{loss}, f.finish(accepting).Incomplete)
	assert.Contains(t, f.steps, "to 1: offsets ahead/0=9@-1 at-end/0=9@4", "a group beyond the end would skip the next records")
}

func TestWithoutALossAnOffsetBeyondTheEndIsRestoredAsItWas(t *testing.T) {
	f := deleted(t)
	f.note("n", undelete.Note{Offsets: []undelete.Offset{offset("g", 0, 10)}})
	f.finish(undeleteT())
	assert.Contains(t, f.steps, "to 1: offsets g/0=10@4")
}

func TestAnOpenTransactionWithoutAnOutcomeNeedsADecision(t *testing.T) {
	f := deleted(t, withOpenTransaction)
	assertRefused(t, f.finish(undeleteT()), kerr.InvalidTxnState, "no outcome is recorded: producer id 7 in partition 0")
	f.assertGivenUp()
}

func TestMarkersAreWrittenInALeaderEpochThatIsRecordedFirst(t *testing.T) {
	f := deleted(t, withOpenTransaction)
	f.note("n", undelete.Note{Outcomes: []undelete.Outcome{{ProducerID: 7, Commit: true}}})
	f.ask(undeleteT())
	f.respond()
	f.tick()
	assert.Equal(t, "to 1: markers [{Partition:0 LeaderEpoch:105 Commit:map[7:true] ResetProducers:false}]", f.steps[len(f.steps)-1])
	assert.EqualValues(t, 105, f.record().Partitions[0].LeaderEpoch)
	assert.Equal(t, "ending open transactions", f.ask(undeleteT()).Message)
	assert.Equal(t, []undelete.Restored{{ISR: []int32{1}, End: 10, Committed: 1}}, f.finish(undeleteT()).Partitions)
}

func TestANewNameResetsTheProducers(t *testing.T) {
	f := deleted(t)
	assert.Zero(t, f.finish(undeleteAs("u")).Code)
	assert.Contains(t, f.data("/brokers/topics/u/partitions/0/state"), `"leader_epoch":50105`)
	assert.Equal(t, []Ended{{Topic: "u", Restored: true}}, f.endings)
}

func TestACopyStaysOneOnlyIfItsMirrorCanFollowIt(t *testing.T) {
	const sameSource, otherSource = `{"version":1,"source_cluster_id":"a"}`, `{"version":1,"source_cluster_id":"b"}`
	for name, c := range map[string]struct {
		mirrorName, mirror, as string
		markedBefore, detached bool
	}{
		"its mirror exists":                     {mirrorName: "m", mirror: sameSource},
		"its mirror's znode is invalid":         {mirrorName: "m", mirror: "junk"},
		"it names no mirror":                    {},
		"its mirror is gone":                    {mirrorName: "m", detached: true},
		"its mirror has another source":         {mirrorName: "m", mirror: otherSource, detached: true},
		"it gets a new name":                    {mirrorName: "m", mirror: sameSource, as: "u", detached: true},
		"an earlier attempt may have marked it": {mirrorName: "m", mirror: sameSource, markedBefore: true, detached: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := deleted(t, withOpenTransaction, func(f *fixture) {
				f.change("t", func(t *Topic) { t.Mirror = &mirrorstate.Topic{Version: 1, Mirror: c.mirrorName, SourceCluster: "a"} })
			})
			f.records[topicID].Detached = c.markedBefore
			if c.mirror != "" {
				f.put(mirrorstate.Path("m"), c.mirror)
			}
			f.note("n", undelete.Note{Outcomes: []undelete.Outcome{{ProducerID: 7, Commit: true}}}) // of this cluster's producer 7
			command := undeleteAs(c.as)
			result := f.finish(command)
			assert.Equal(t, c.detached, result.Detached)
			assert.Equal(t, c.detached, f.record().Detached)
			if c.detached {
				assert.Contains(t, f.steps, "to 1: markers [{Partition:0 LeaderEpoch:50105 Commit:map[7:false] ResetProducers:true}]")
				assert.NotContains(t, f.znodes, mirrorstate.TopicPath(command.Name()))
			} else {
				assert.Equal(t, []undelete.Restored{{ISR: []int32{1, 2}, End: 9}}, result.Partitions, "the source ends the transaction")
				assert.Contains(t, f.znodes, mirrorstate.TopicPath("t"))
			}
		})
	}
}

func TestOnlyADetachedCopyLosesTheZnodeThatItsDeletionHasLeft(t *testing.T) {
	for _, mirrorExists := range []bool{true, false} {
		f := newFixture(t)
		f.change("t", func(t *Topic) { t.Mirror = &mirrorstate.Topic{Version: 1, Mirror: "m"} })
		f.put(mirrorstate.TopicPath("t"), "")
		if mirrorExists {
			f.put(mirrorstate.Path("m"), `{"version":1}`)
		}
		f.beginDeletion()
		assert.Zero(t, f.finish(undeleteT()).Code)
		_, kept := f.znodes[mirrorstate.TopicPath("t")]
		assert.Equal(t, mirrorExists, kept)
	}
}

func TestAnUndeleteBeginsAgainWhenTheReportsMayBeStale(t *testing.T) {
	for name, disturb := range map[string]func(*fixture){
		"a broker has restarted":           func(f *fixture) { f.register(2) },
		"the deletion was announced again": func(f *fixture) { f.DeletionAnnounced(topicref.TopicID{1}) },
		"a broker restarts as the states are written": func(f *fixture) {
			f.once("create "+statePath, func() error { f.register(2); return nil })
		},
	} {
		f := deleted(t)
		f.ask(undeleteT())
		f.DeletionAnnounced(topicref.TopicID{2})
		f.respond()
		disturb(f)
		delete(f.logs, 2)
		assert.Equal(t, []undelete.Restored{{ISR: []int32{1}, End: 9}}, f.finish(undeleteT()).Partitions, name)
	}
}

func TestAResponseToAnEarlierAttemptIsIgnored(t *testing.T) {
	f := deleted(t)
	f.ask(undeleteT())
	f.register(2)
	f.tick()
	assert.False(t, f.respondWith(undelete.Report{Error: "late"}, 0))

	withoutStep := &kmsg.StopReplicaRequest{}
	undelete.Attach(&withoutStep.UnknownTags, undelete.Control{Serial: f.serial})
	assert.False(t, f.StepAnswered(2, withoutStep, &kmsg.StopReplicaResponse{ErrorCode: kerr.KafkaStorageError.Code}))
	assert.Zero(t, f.finish(undeleteT()).Code)
}

func TestAnUndeleteIsGivenUp(t *testing.T) {
	for name, c := range map[string]struct {
		then    func(*fixture)
		code    *kerr.Error
		message string
	}{
		"if a broker reports an error": {then: func(f *fixture) { f.respondWith(undelete.Report{Error: "disk full"}, 0) },
			code: kerr.KafkaStorageError, message: "broker 1 failed in loading the logs: disk full"},
		"if a broker rejects a step": {then: func(f *fixture) { f.respondWith(undelete.Report{}, kerr.StaleBrokerEpoch.Code) },
			code: kerr.KafkaStorageError, message: "STALE_BROKER_EPOCH"},
		"if the epoch of the markers cannot be recorded": {code: kerr.UnknownServerError, message: "cannot write " + recordPath, then: func(f *fixture) {
			withOpenTransaction(f)
			f.once("set "+recordPath, func() error { return zkstate.ErrNoAuth })
		}},
		"if a state cannot be written": {then: func(f *fixture) { f.fail("create "+statePath, zkstate.ErrNoAuth) },
			code: kerr.UnknownServerError, message: "cannot write " + statePath},
		"if the deletion request cannot be removed": {then: func(f *fixture) { f.fail("delete /admin/delete_topics/t", zkstate.ErrNoAuth) },
			code: kerr.UnknownServerError, message: "cannot write " + recordPath},
	} {
		t.Run(name, func(t *testing.T) {
			f := deleted(t)
			command := undeleteT()
			command.OpenTransactions = undelete.Abort
			f.ask(command)
			c.then(f)
			assertRefused(t, f.finish(command), c.code, c.message)
			f.assertGivenUp()
		})
	}
}

func TestAnUndeleteIsGivenUpAMinuteAfterTheLastResponse(t *testing.T) {
	f := deleted(t)
	f.ask(undeleteT())
	f.pass(time.Minute)
	f.respondWith(undelete.Report{}, 0)
	f.respondWith(undelete.Report{}, 0)
	f.pass(time.Minute)
	assert.True(t, f.tick())
	f.pass(time.Millisecond)
	assert.False(t, f.tick())
	assert.Equal(t, undelete.Result{Code: kerr.RequestTimedOut.Code, Message: "brokers did not respond in loading the logs: 2"}, f.ask(undeleteT()))
	f.assertGivenUp()
}

func TestAnUndeleteLeavesATopicAloneThatIsNoLongerTheReservedOne(t *testing.T) {
	for _, now := range []Topic{{Name: "t", ID: topicref.TopicID{2}, Deleting: true}, {Name: "t", ID: topicref.TopicID{1}}} {
		f := deleted(t)
		f.ask(undeleteT())
		f.topics["t"] = now
		assertRefused(t, f.finish(undeleteT()), kerr.UnknownServerError, "the znode of topic t was removed meanwhile")
		assert.Empty(t, f.endings)
	}
}

func TestAGroupGetsItsOffsetsAgainUntilFiveSecondsPassWithoutProgress(t *testing.T) {
	f := deleted(t)
	f.note("n", undelete.Note{Offsets: []undelete.Offset{offset("late", 0, 1), offset("never", 0, 2), offset("prompt", 0, 3)}})
	f.refusing = map[string]bool{"late": true, "never": true}
	f.ask(undeleteT())
	f.respond()
	f.tick()
	assert.Equal(t, []bool{false, false}, f.respond(), "the next try waits for the timer")

	f.pass(4 * time.Second)
	f.tick()
	assert.Equal(t, "to 2: offsets late/0=1@4 never/0=2@4", f.steps[len(f.steps)-1])
	delete(f.refusing, "late")
	f.respond()
	f.pass(4 * time.Second)
	assert.True(t, f.tick())
	f.respondWith(undelete.Report{Groups: [][]byte{[]byte("prompt")}}, 0) // no progress
	f.respond()
	f.pass(time.Second)
	assert.False(t, f.tick())

	result := f.ask(undeleteT())
	assert.Equal(t, 2, result.Groups)
	assert.Equal(t, []string{"groups whose coordinator did not take their offsets: never"}, result.Incomplete)
}

func TestAnUndeleteWaitsFiveSecondsForAMissingNoteAndReportsIt(t *testing.T) {
	f := deleted(t, func(f *fixture) { f.partitions["__consumer_offsets"] = map[int32]undelete.Partition{0: {}, 1: {}} })
	f.note("n", undelete.Note{Complete: []int32{0}})
	f.pass(30 * time.Second)
	f.ask(undeleteT())
	f.pass(4999 * time.Millisecond)
	f.tick()
	assert.Empty(t, f.steps)
	f.pass(time.Millisecond)
	f.tick()
	assert.NotEmpty(t, f.steps)
	assert.Regexp(t, "none were saved for 1 of the 2 partitions", f.finish(undeleteT()).Incomplete)
}

func TestOffsetsThatWouldNotFitInTheResponseAreLeftOutOfIt(t *testing.T) {
	f := deleted(t)
	f.note("n", undelete.Note{Offsets: []undelete.Offset{offset(strings.Repeat("g", 256<<10), 0, 1)}})
	result := f.finish(undeleteT())
	assert.Equal(t, 1, result.Groups)
	assert.Nil(t, result.Saved.Groups)
}

func TestEachPartitionHasItsOwnLogsAndAStepRestoresFifty(t *testing.T) {
	f := deleted(t, func(f *fixture) {
		for id := range int32(51) {
			f.partitions["t"][id] = undelete.Partition{Replicas: []int32{1}, ISR: []int32{1}}
			l := wholeLog(int64(id))
			l.Partition = id
			f.logs[1] = append(f.logs[1], l)
		}
	})
	assert.Equal(t, undelete.Restored{Partition: 50, ISR: []int32{1}, End: 50}, f.finish(undeleteT()).Partitions[50])
	require.Len(t, f.steps, 2)
	assert.Equal(t, "to 1: restore [50]", f.steps[1])
}

func TestAPurgeEndsTheRecordBeforeItErasesTheLogs(t *testing.T) {
	f := deleted(t)
	assert.Equal(t, undelete.Result{Pending: true, Message: "erasing the logs"}, f.ask(purgeT()))
	assert.Zero(t, f.record().UntilMs)
	assert.Equal(t, []string{"to 1: purge", "to 2: purge"}, f.steps)
	assert.False(t, f.Holds(topicref.TopicID{1}))
	assert.True(t, f.tick())
	assert.Equal(t, undelete.Result{}, f.finish(purgeT()))
	assert.NotContains(t, f.znodes, recordPath)
}

func TestAPurgeThatCannotEndTheRecordErasesNothing(t *testing.T) {
	f := deleted(t)
	f.fail("set "+recordPath, zkstate.ErrNoAuth)
	assertRefused(t, f.ask(purgeT()), kerr.UnknownServerError, "cannot write")
	assert.Empty(t, f.steps)
}

func TestAPurgeSaysWhereLogsRemain(t *testing.T) {
	for name, stopWaiting := range map[string]func(*fixture){
		"a broker is silent": func(f *fixture) { f.pass(61 * time.Second) },
		"the brokers change": func(f *fixture) { delete(f.brokers, 3) },
	} {
		f := deleted(t)
		delete(f.brokers, 2)
		f.register(3)
		f.ask(purgeT())
		f.respondWith(undelete.Report{Error: "disk failed"}, 0)
		stopWaiting(f)
		assert.False(t, f.tick(), name)
		assert.Equal(t, []string{"brokers that did not respond delete their logs later: 2,3", "broker 1 failed in erasing the logs: disk failed"},
			f.ask(purgeT()).Incomplete, name)
	}
}

func TestThePlanOfAPartition(t *testing.T) {
	short := func(end, highWatermark int64) undelete.Log {
		return undelete.Log{End: end, HighWatermark: highWatermark}
	}
	open := undelete.Log{End: 9, Whole: true, Open: []int64{7}}
	commit, abort := undelete.Outcome{ProducerID: 7, Commit: true}, undelete.Outcome{ProducerID: 7}
	for name, c := range map[string]struct {
		neverLed, allDown bool
		logs              []undelete.Log // of brokers 1 and 2
		ending            ending
		want              string
	}{
		"it never had a leader":    {neverLed: true, want: "ISR [1 2], end 0, epoch 0"},
		"nor a whole log":          {neverLed: true, logs: []undelete.Log{{}, {}}, want: "ISR [1 2], end 0, epoch 0"},
		"all its brokers are down": {allDown: true, want: "ISR [1 2], end 0, epoch 1, has no log: brokers that are down: 1,2"},
		"a broker has not kept its log": {logs: []undelete.Log{short(5, 5)},
			want: "ISR [1], end 5, epoch 1, may lack records: brokers that have not kept it, as when short of disk space or on Apache Kafka: 2"},
		"committed records are gone": {logs: []undelete.Log{short(3, 8), short(5, 5)},
			want: "ISR [2], end 5, epoch 1, ends at offset 5, but offsets below 8 were committed"},
		"no log is whole": {logs: []undelete.Log{short(5, 5), short(5, 5)},
			want: "ISR [1 2], end 5, epoch 1, may lack records: every ISR member may have lost some, as in a power loss"},
		"a log has a later epoch": {logs: []undelete.Log{wholeLog(9)}, want: "ISR [1], end 9, epoch 5"},
		"a recorded commit counts": {logs: []undelete.Log{open, open}, ending: ending{outcomes: []undelete.Outcome{commit}, unknown: undelete.Abort},
			want: "ISR [1], end 10, epoch 1, commit map[7:true] (1 committed, 0 aborted)"},
		"a recorded abort counts": {logs: []undelete.Log{open}, ending: ending{outcomes: []undelete.Outcome{abort}, unknown: undelete.Commit},
			want: "ISR [1], end 10, epoch 1, commit map[7:false] (0 committed, 1 aborted)"},
		"the operator commits": {logs: []undelete.Log{open}, ending: ending{unknown: undelete.Commit},
			want: "ISR [1], end 10, epoch 1, commit map[7:true] (1 committed, 0 aborted)"},
		"contradicting outcomes say nothing": {logs: []undelete.Log{open}, ending: ending{outcomes: []undelete.Outcome{commit, abort}},
			want: "ISR [1], end 9, epoch 1, undecided [7]"},
		"so the operator aborts": {logs: []undelete.Log{open}, ending: ending{outcomes: []undelete.Outcome{commit, abort}, unknown: undelete.Abort},
			want: "ISR [1], end 10, epoch 1, commit map[7:false] (0 committed, 1 aborted)"},
		"an empty log has no producers to reset": {logs: []undelete.Log{{Whole: true}}, ending: ending{resetProducers: true}, want: "ISR [1], end 0, epoch 1"},
		"the leader resets the producers":        {logs: []undelete.Log{wholeLog(9)}, ending: ending{resetProducers: true}, want: "ISR [1], end 9, epoch 50005"},
		"unless markers come first": {logs: []undelete.Log{open}, ending: ending{unknown: undelete.Abort, resetProducers: true},
			want: "ISR [1], end 11, epoch 50001, commit map[7:false] (0 committed, 1 aborted)"},
	} {
		saved, live, logs := undelete.Partition{Replicas: []int32{1, 2}, ISR: []int32{1, 2}}, []int32{1, 2}, map[int32]undelete.Log{}
		if c.neverLed {
			saved = undelete.Partition{Replicas: []int32{1, 2}, LeaderEpoch: -1}
		}
		if c.allDown {
			live = nil
		}
		for i, l := range c.logs {
			logs[int32(i+1)] = l
		}
		assert.Equal(t, c.want, describePlan(planReturn(0, saved, logs, live, c.ending)), name)
	}
}

func describePlan(r returning) string {
	text := fmt.Sprintf("ISR %v, end %d, epoch %d", r.ISR, r.End, r.leaderEpoch)
	if r.needsMarkers() {
		text += fmt.Sprintf(", commit %v (%d committed, %d aborted)", r.commit, r.Committed, r.Aborted)
	}
	if len(r.undecided) > 0 {
		text += fmt.Sprint(", undecided ", r.undecided)
	}
	if r.loss != "" {
		text += ", " + r.loss
	}
	return text
}

func TestARefusalIsRepeatedOnlyForTheSameCommand(t *testing.T) {
	f := deleted(t, withOpenTransaction)
	f.finish(undeleteT())
	assert.Equal(t, kerr.InvalidTxnState.Code, f.ask(undeleteT()).Code)
	deciding := undeleteT()
	deciding.OpenTransactions = undelete.Commit
	assert.Zero(t, f.finish(deciding).Code)
}

func TestMarkersAreAwaitedBeforeTheOffsetsAndOtherwiseNothingIsRecorded(t *testing.T) {
	f := deleted(t, withOpenTransaction)
	f.note("n", undelete.Note{Outcomes: []undelete.Outcome{{ProducerID: 7}}})
	f.ask(undeleteT())
	f.respond()
	f.tick()
	assert.Equal(t, []bool{true}, f.respond())

	f = deleted(t)
	f.ask(undeleteT())
	reserved := f.znodes[recordPath].Stat.Version
	f.respond()
	f.tick()
	assert.Equal(t, reserved, f.znodes[recordPath].Stat.Version)
}

func TestANewAttemptDoesNotWaitForTheGroupsOfTheLast(t *testing.T) {
	f := deleted(t)
	f.note("n", undelete.Note{Offsets: []undelete.Offset{offset("g", 0, 1)}})
	f.refusing["g"] = true
	f.ask(undeleteT())
	f.respond()
	f.tick()
	f.respond()
	f.register(2)
	f.tick()
	assert.Equal(t, []bool{false, false, false, true}, f.respond())
}

func TestANoteThatArrivesDuringAnUndeleteProlongsTheWait(t *testing.T) {
	f := deleted(t, func(f *fixture) { f.partitions["__consumer_offsets"] = map[int32]undelete.Partition{0: {}, 1: {}} })
	f.ask(undeleteT())
	f.pass(time.Minute) // as when the controller was busy
	f.note("n", undelete.Note{Complete: []int32{0}})
	f.tick()
	assert.Empty(t, f.steps)
}

func TestAPurgeEndsWithTheLastResponse(t *testing.T) {
	f := deleted(t)
	f.ask(purgeT())
	f.respond()
	assert.False(t, f.tick())
}
