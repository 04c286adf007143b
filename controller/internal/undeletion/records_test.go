package undeletion

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

func (f *fixture) listed() []undelete.Deleted {
	return f.ask(undelete.Command{Verb: undelete.List}).Topics
}

func TestTheRecordHasWhatAnUndeleteNeeds(t *testing.T) {
	f := deleted(t, func(f *fixture) {
		f.put("/config/topics/t", `{"version":1,"config":{"retention.ms":"5"}}`)
		f.partitions["t"][1] = undelete.Partition{Replicas: []int32{1}, ISR: []int32{1}, LeaderEpoch: 0}
		f.partitions["t"][2] = undelete.Partition{Replicas: []int32{3}, LeaderEpoch: -1}
		f.partitions["__consumer_offsets"] = map[int32]undelete.Partition{0: {}, 1: {}}
	})
	assert.Equal(t, &undelete.Record{
		Version: 1, Topic: "t", DeletedMs: startMs, UntilMs: startMs + hourMs, Configs: map[string]string{"retention.ms": "5"}, OffsetsPartitions: 2,
		Partitions: map[int32]undelete.Partition{ // with room for the leader epochs of the deletion
			0: {Replicas: []int32{1, 2}, ISR: []int32{1, 2}, LeaderEpoch: 104},
			1: {Replicas: []int32{1}, ISR: []int32{1}, LeaderEpoch: 100},
			2: {Replicas: []int32{3}, LeaderEpoch: -1},
		},
	}, f.record())
	assert.Equal(t, undelete.Result{Topics: []undelete.Deleted{
		{Topic: "t", TopicID: topicID, Partitions: 3, DeletedMs: startMs, UntilMs: startMs + hourMs, Down: []int32{3}},
	}}, f.ask(undelete.Command{Verb: undelete.List}))
	assert.Empty(t, f.warnings)
}

func TestACopyThatItsMirrorHasReplacedIsKeptForAWeek(t *testing.T) {
	for replaced, wantMs := range map[bool]int64{false: hourMs, true: 7 * 24 * hourMs} {
		f := deleted(t, func(f *fixture) { f.change("t", func(t *Topic) { t.Mirror = &mirrorstate.Topic{Replaced: replaced} }) })
		assert.Equal(t, startMs+wantMs, f.record().UntilMs)
	}
}

func TestATopicThatCannotBeRecordedIsNotKept(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*fixture)
		warning string
	}{
		"the retention is 0":         {change: func(f *fixture) { f.cfg.Retention = 0 }},
		"the deletion began earlier": {change: func(f *fixture) { f.change("t", func(t *Topic) { t.Started = true }) }},
		"its config is invalid":      {change: func(f *fixture) { f.put("/config/topics/t", "junk") }, warning: "reading its config: malformed"},
		"its config is unreadable": {change: func(f *fixture) { f.fail("get /config/topics/t", zkstate.ErrNoAuth) },
			warning: "reading its config: zookeeper: not authorised"},
		"the write fails": {change: func(f *fixture) { f.fail("create "+recordPath, zkstate.ErrNoAuth) }, warning: "writing " + recordPath},
		"too many are kept": {warning: "20000 deleted topics are kept already", change: func(f *fixture) {
			for i := range 20000 {
				f.records[strconv.Itoa(i)] = nil
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			c.change(f)
			f.beginDeletion()
			assert.NotContains(t, f.znodes, recordPath)
			assert.False(t, f.Keeps("t"))
			if c.warning == "" {
				assert.Empty(t, f.warnings)
				assert.NotContains(t, f.znodes, undelete.Root)
				return
			}
			require.Len(t, f.warnings, 1)
			assert.Contains(t, f.warnings[0], "Topic t cannot be undeleted: "+c.warning)
		})
	}
}

func TestTheListSaysWhenNoTopicIsKept(t *testing.T) {
	f := newFixture(t)
	f.cfg.Retention = 0
	assert.Equal(t, undelete.Result{KeepsNone: true}, f.ask(undelete.Command{Verb: undelete.List}))
}

func TestTheListBeginsWithTheOldest(t *testing.T) {
	f := deleted(t)
	f.pass(time.Second)
	f.topics["later"] = Topic{Name: "later", ID: topicref.TopicID{0, 1}}
	require.NoError(t, f.Record([]string{"later"}))
	require.Len(t, f.listed(), 1, "a topic in use is not listed")
	delete(f.topics, "later")
	assert.Equal(t, "t", f.listed()[0].Topic)
	assert.Equal(t, "later", f.listed()[1].Topic)
}

func TestTheNextControllerKeepsTheRecordOfARunningDeletion(t *testing.T) {
	f := newFixture(t)
	f.beginDeletion()
	f.pass(time.Minute)
	f.change("t", func(t *Topic) { t.Started = false })
	f.failover("t")
	f.beginDeletion()
	assert.EqualValues(t, startMs, f.record().DeletedMs, "the ISR may have shrunk since")
	assert.True(t, f.Keeps("t"))
	assert.Empty(t, f.warnings)
}

func TestTheRecordOfAnEarlierDeletionIsReplacedWithItsNotes(t *testing.T) {
	for name, comeBack := range map[string]func(*fixture){
		"the topic was created again": func(f *fixture) {
			f.topics["t"] = Topic{Name: "t", ID: topicref.TopicID{1}, Czxid: f.zxid + 1}
			f.failover("t")
		},
		"the deletion was cancelled": func(f *fixture) {
			f.topics["t"] = Topic{Name: "t", ID: topicref.TopicID{1}}
			f.failover()
		},
	} {
		f := deleted(t)
		f.note("n", undelete.Note{})
		comeBack(f)
		f.pass(time.Second)
		f.beginDeletion()
		assert.EqualValues(t, startMs+1000, f.record().DeletedMs, name)
		assert.NotContains(t, f.znodes, recordPath+"/n", name)
	}
}

func TestTheRecordOfACancelledDeletionExpiresAtOnce(t *testing.T) {
	f := deleted(t)
	f.topics["t"] = Topic{Name: "t", ID: topicref.TopicID{1}}
	f.timers = nil
	f.failover()
	assert.Equal(t, []time.Duration{time.Second}, f.timers)
	require.NoError(t, f.Expire())
	assert.NotContains(t, f.znodes, recordPath)
}

func TestANewControllerLoadsOnlyValidRecords(t *testing.T) {
	f := deleted(t)
	f.put(undelete.Path("junk"), "junk")
	f.failover()
	assert.Len(t, f.listed(), 1)
	assert.Len(t, f.warnings, 1)

	f.cfg.Enabled = false
	f.failover()
	assert.Empty(t, f.listed())
}

func TestARecordExpiresAtItsTimeButNotDuringItsDeletion(t *testing.T) {
	f := newFixture(t)
	assert.Empty(t, f.timers)
	f.beginDeletion()
	assert.Equal(t, []time.Duration{61 * time.Second}, f.timers, "at most a minute, since the clock may be set forward")
	f.note("n", undelete.Note{})
	f.pass(time.Hour)
	require.NoError(t, f.Expire())
	assert.Contains(t, f.znodes, recordPath)
	assert.Empty(t, f.listed())

	f.endDeletion()
	f.pass(-time.Millisecond)
	require.NoError(t, f.Expire())
	assert.Contains(t, f.znodes, recordPath)
	assert.Equal(t, 1001*time.Millisecond, f.timers[len(f.timers)-1])

	f.pass(time.Millisecond)
	f.once("delete "+recordPath, func() error { f.note("late", undelete.Note{}); return nil })
	require.NoError(t, f.Expire())
	assert.Contains(t, f.znodes, recordPath, "it has got a note meanwhile")
	f.timers = nil
	require.NoError(t, f.Expire())
	assert.NotContains(t, f.znodes, recordPath)
	assert.Empty(t, f.timers)
}

func TestALaterDeletionDoesNotPutOffTheExpiry(t *testing.T) {
	f := deleted(t)
	f.topics["u"] = Topic{Name: "u", ID: topicref.TopicID{2}}
	require.NoError(t, f.Record([]string{"u"}))
	assert.Len(t, f.timers, 1)
}

func TestBrokersAreToldToKeepOnlyTheLogsOfARecordedDeletion(t *testing.T) {
	f := newFixture(t)
	control := func(broker int32) *undelete.Control {
		req := &kmsg.StopReplicaRequest{Topics: []kmsg.StopReplicaRequestTopic{{Topic: "t"}}}
		f.AttachControl(broker, req)
		if c, found := undelete.Read[undelete.Control](&req.UnknownTags); found {
			return &c
		}
		return nil
	}
	require.NoError(t, f.Record([]string{"t"}))
	assert.Nil(t, control(1), "a replica that a reassignment removes")
	assert.False(t, f.Keeps("t"))

	f.beginDeletion()
	f.change("t", func(t *Topic) { t.Doubted = []int32{2} })
	f.pass(time.Second)
	keep := undelete.Keep{TopicID: topicref.TopicID{1}, ForMs: hourMs - 1000, Deletion: startMs}
	assert.Equal(t, &undelete.Control{Keep: map[string]undelete.Keep{"t": keep}}, control(1))
	keep.Doubted = true
	assert.Equal(t, &undelete.Control{Keep: map[string]undelete.Keep{"t": keep}}, control(2))

	f.pass(time.Hour)
	assert.Nil(t, control(1), "its time is over")
	delete(f.records, topicID)
	assert.Nil(t, control(1), "it has no record")
}

func TestRequestsAfterACommandCarryASerialAboveItsSteps(t *testing.T) {
	f := deleted(t)
	f.finish(purgeT()) // steps 1 and 2
	metadata, roles := &kmsg.UpdateMetadataRequest{}, &kmsg.LeaderAndISRRequest{}
	f.AttachControl(1, metadata)
	f.AttachControl(1, roles)
	control, _ := undelete.Read[undelete.Control](&metadata.UnknownTags)
	assert.Equal(t, undelete.Control{Serial: 3}, control)
	assert.Zero(t, roles.UnknownTags.Len())
}
