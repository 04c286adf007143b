package undeletion

import (
	"fmt"
	"path"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/controller/internal/zkio"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

func TestThePlanOfAnUndeleteTrustsOnlyWholeLogsOfTheISR(t *testing.T) {
	log := func(end int64, epoch int32, whole bool) undelete.Log {
		return undelete.Log{End: end, HighWatermark: end, Epochs: []undelete.Epoch{{Epoch: epoch}}, Whole: whole}
	}
	type logs = map[int32]undelete.Log
	saved := undelete.Partition{Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}, LeaderEpoch: 4}
	for name, c := range map[string]struct {
		logs logs
		isr  []int32
		loss string
	}{
		"equal logs":           {logs{1: log(9, 4, true), 2: log(9, 4, true), 3: log(9, 4, true)}, []int32{1, 2}, ""},
		"the longer one":       {logs{1: log(8, 4, true), 2: log(9, 4, true)}, []int32{2}, ""},
		"an abandoned history": {logs{1: log(5, 4, true), 3: log(20, 2, true)}, []int32{1}, ""},
		"only an outsider":     {logs{3: log(7, 4, true)}, []int32{3}, "brokers that are down: 2"},
		"a power loss":         {logs{1: log(5, 4, false), 2: log(6, 4, false), 3: log(7, 4, true)}, []int32{3}, "may lack records"},
		"nothing":              {nil, []int32{1, 3}, "has no log"},
	} {
		r := planReturn(0, saved, c.logs, []int32{1, 3}, ending{})
		assert.Equal(t, c.isr, r.ISR, name)
		assert.Contains(t, r.loss, c.loss, name)
		assert.Equal(t, c.loss == "", r.loss == "", name)
		assert.EqualValues(t, 5, r.leaderEpoch, name)
	}
}

func TestOffsetsAreCompleteOnlyWithANoteForEveryPartition(t *testing.T) {
	note := func(text string) zkstate.Result { return zkstate.Result{Data: []byte(text)} }
	first := note(`{"version":1,"complete":[0],"offsets":[{"group":"Zw==","offset":7}]}`)
	second := note(`{"version":1,"complete":[0,1],"offsets":[{"group":"Zw==","offset":3}]}`)
	all := mergeNotes([]zkstate.Result{first, second}, 3)
	assert.Equal(t, []undelete.Offset{{Group: []byte("g"), Offset: 7}}, all.Offsets)
	assert.Regexp(t, `^\[[^;]*none were saved for 1 of the 3 partitions`, all.gaps("id", 3))
	assert.Empty(t, mergeNotes([]zkstate.Result{second}, 2).gaps("id", 2))
}

func TestAnUnreadableNoteIsReportedAndHidesNoOther(t *testing.T) {
	good := zkstate.Result{Data: []byte(`{"version":1,"complete":[0],"offsets":[{"group":"Zw==","offset":3}],"outcomes":[{"producer_id":5,"commit":true}]}`)}
	for _, bad := range []zkstate.Result{{Data: []byte("{")}, {Data: []byte(`{"version":2}`)}, {Data: []byte(`{"version":1,"offsets":7}`)}, {Err: zkstate.ErrNoAuth}} {
		all := mergeNotes([]zkstate.Result{bad, good}, 1)
		assert.Equal(t, []undelete.Offset{{Group: []byte("g"), Offset: 3}}, all.Offsets)
		assert.Equal(t, []undelete.Outcome{{ProducerID: 5, Commit: true}}, all.Outcomes)
		assert.Equal(t, []string{"groups may lack their offsets: 1 of the znodes below /cluster/barnabas_deleted/id could not be read"}, all.gaps("id", 1))
	}
}

func mergeNotes(notes []zkstate.Result, offsetsPartitions int) (all savedNotes) {
	all.merge(notes, offsetsPartitions)
	return all
}

func TestAnUndeleteWaitsWhileCoordinatorsSaveOffsets(t *testing.T) {
	deleted := time.Unix(1_700_000_000, 0)
	now, reads := deleted, 0
	var notes []string // the i'th is about partition i of __consumer_offsets
	zk := &zkio.Conn{Run: func(ops []zkstate.Op, _ bool, _ int32) (results []zkstate.Result, _ error) {
		for _, op := range ops {
			partition, err := strconv.Atoi(path.Base(op.Path))
			if err != nil {
				results = append(results, zkstate.Result{Children: notes})
				continue
			}
			reads++
			note := undelete.Note{Version: undelete.Version, Complete: []int32{int32(partition)}, Offsets: []undelete.Offset{{Group: []byte(op.Path)}}}
			results = append(results, zkstate.Result{Data: undelete.Encode(note)})
		}
		return results, nil
	}}
	m := New(Config{Now: func() time.Time { return now }}, nil, zk)
	u := &run{Command: undelete.Command{TopicID: "id"}, record: &deletedTopic{Record: &undelete.Record{DeletedMs: deleted.UnixMilli(), OffsetsPartitions: 50}}}
	waits := func() bool {
		require.NoError(t, m.readNewNotes(u))
		return u.notes.moreMayCome(now)
	}
	for i := range 49 {
		now = now.Add(4 * time.Second)
		require.True(t, waits(), "before note %d", i)
		notes = append(notes, strconv.Itoa(i))
		require.True(t, waits(), "after note %d", i)
	}
	assert.Equal(t, 49, reads, "each note is read once")
	assert.Len(t, u.notes.Offsets, 49)

	now = now.Add(6 * time.Second)
	assert.False(t, waits(), "the last coordinator may never write one")
	u.notes = savedNotes{}
	assert.False(t, waits(), "a later undelete does not wait at all")
}

func TestOffsetsAreRestoredInStepsOfWholeGroups(t *testing.T) {
	var offsets []undelete.Offset
	for p := range int32(30) {
		for g := range 1000 {
			offsets = append(offsets, undelete.Offset{Group: fmt.Append(nil, g), Partition: p})
		}
	}
	total := 0
	for _, step := range inSteps(offsets) {
		assert.Less(t, len(step), offsetsPerStep+30)
		assert.Zero(t, len(step)%30)
		total += len(step)
	}
	assert.Equal(t, len(offsets), total)
	assert.Len(t, inSteps(nil), 1)

	offsets = nil
	for g := range 5001 {
		offsets = append(offsets, undelete.Offset{Group: fmt.Append(nil, g)})
	}
	assert.Len(t, inSteps(offsets)[0], 5000)
}
