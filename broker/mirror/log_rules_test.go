package mirror

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/record"
)

func TestWhenTheLastBatchCanBeCompared(t *testing.T) {
	for name, c := range map[string]struct {
		log         logState
		sourceStart int64
		want        bool
	}{
		"both have it":              {log: logState{start: 9, localStart: 9, end: 10}, sourceStart: 9, want: true},
		"the source has deleted it": {log: logState{end: 10}, sourceStart: 10},
		"the copy is empty":         {log: logState{start: 10, end: 10}},
		"it is only remote":         {log: logState{localStart: 10, end: 10}},
		"a cleaner may change it":   {log: logState{end: 10, compacted: true}},
	} {
		assert.Equal(t, c.want, canCompareLastBatch(c.log, c.sourceStart), name)
	}
}

func TestWhatBecomesOfALogWithoutARecordOfTheSource(t *testing.T) {
	const failback = 100_000
	for name, c := range map[string]struct {
		log         logState
		sourceStart int64
		want        startAction
	}{
		"the source has its last record": {log: logState{highWatermark: 10, end: 10}, sourceStart: 9, want: keepLog},
		"the source has deleted all":     {log: logState{highWatermark: 10, end: 10}, sourceStart: 10, want: emptyLog},
		"a follower lacks a record":      {log: logState{highWatermark: 9, end: 10}, sourceStart: 10, want: keepLog},
		"nothing is left":                {log: logState{start: 10, highWatermark: 10, end: 10, blank: true}, sourceStart: 10, want: keepLog},
		"an open transaction is left":    {log: logState{start: 10, highWatermark: 10, end: 10}, sourceStart: 10, want: emptyLog},
		"records from before a failback": {
			log: logState{highWatermark: 10, end: 10, latestEpoch: failback - 1, failbackEpoch: failback}, sourceStart: 10, want: stopAtOwnEnd},
		"records from after a failback": {
			log: logState{highWatermark: 10, end: 10, latestEpoch: failback, failbackEpoch: failback}, sourceStart: 10, want: emptyLog},
		"an empty failback without epochs": {
			log: logState{start: 10, end: 10, blank: true, failbackEpoch: failback}, sourceStart: 0, want: stopAtSourceStart},
		"an empty failback with an epoch": {
			log: logState{start: 10, end: 10, blank: true, hasEpoch: true, failbackEpoch: failback}, sourceStart: 0, want: keepLog},
		"an empty failback at the source's start": {
			log: logState{start: 10, end: 10, blank: true, failbackEpoch: failback}, sourceStart: 10, want: keepLog},
		"an empty failback, the source's start is unknown": {
			log: logState{start: 10, end: 10, blank: true, failbackEpoch: failback}, sourceStart: -1, want: keepLog},
		"a failback with records": {log: logState{start: 9, end: 10, failbackEpoch: failback}, sourceStart: 0, want: keepLog},
		"empty, but no failback":  {log: logState{start: 10, end: 10, blank: true}, sourceStart: 0, want: keepLog},
	} {
		assert.Equal(t, c.want, decideStart(c.log, c.sourceStart), name)
	}
}

func TestWhenALeaderSkipsDeletedRecordsByItself(t *testing.T) {
	empty := logState{start: 20, end: 20}
	realignedTo := func(offset int64) []mirrorstate.Realignment { return []mirrorstate.Realignment{{To: offset}} }
	for name, c := range map[string]struct {
		deletion
		want     deletionAction
		wantFrom int64
	}{
		"a first copy":           {deletion: deletion{log: empty}, want: skipUnreported},
		"it has a record":        {deletion: deletion{log: logState{start: 19, end: 20}, realignments: realignedTo(20)}, want: stopForDeletion},
		"it was complete before": {deletion: deletion{log: empty, begun: true}, want: stopForDeletion},
		"just realigned":         {deletion: deletion{log: empty, begun: true, realignments: realignedTo(20)}, want: skipAndReport, wantFrom: 20},
		"realigned long ago":     {deletion: deletion{log: empty, begun: true, realignments: realignedTo(10)}, want: stopForDeletion},
		"another partition was realigned": {
			deletion: deletion{partition: 1, log: empty, begun: true, realignments: realignedTo(20)}, want: stopForDeletion},
		"a second skip in a row": {
			deletion: deletion{log: empty, begun: true, realignments: realignedTo(10), skipped: &mirrorstate.Missed{From: 10, To: 20}},
			want:     skipAndReport, wantFrom: 10},
		"it has copied since its last skip": {
			deletion: deletion{log: empty, begun: true, realignments: realignedTo(10), skipped: &mirrorstate.Missed{From: 10, To: 15}},
			want:     stopForDeletion},
	} {
		action, from := decideDeletion(c.deletion)
		assert.Equal(t, c.want, action, name)
		assert.Equal(t, c.wantFrom, from, name)
	}
}

// batchAt returns a batch with one record.
func batchAt(t *testing.T, offset int64, epoch int32) []byte {
	builder := record.NewBuilder(record.BuilderOptions{})
	builder.Append(1, nil, []byte("v"))
	batch, err := builder.Build()
	require.NoError(t, err)
	record.Batch(batch).SetBaseOffset(offset)
	record.Batch(batch).SetPartitionLeaderEpoch(epoch)
	return batch
}

func TestWhichFetchedBatchesAreAppended(t *testing.T) {
	first := batchAt(t, 5, 999)
	size := len(first)
	for name, c := range map[string]struct {
		second []byte
		want   inspection
	}{
		"consecutive":          {second: batchAt(t, 6, 999), want: inspection{size: 2 * size}},
		"an offset is missing": {second: batchAt(t, 7, 999), want: inspection{size: 2 * size, sparse: true}},
		"the copy's own epoch": {second: batchAt(t, 6, 1000), want: inspection{size: size, refusedEpoch: 1000}},
		"a part of a batch":    {second: first[:20], want: inspection{size: size + 20}},
	} {
		assert.Equal(t, c.want, inspect(slices.Concat(first, c.second), 5, 1000), name)
	}
}

func TestSinceWhenACopyIsBehind(t *testing.T) {
	second := func(n int64) time.Time { return time.Unix(n, 0) }
	p := progress{currentAt: second(1)}
	for _, step := range []struct {
		name           string
		at             int64
		end, sourceEnd int64
		wantCurrentAt  int64
		wantBegun      bool
	}{
		{name: "nothing is copied yet", at: 2, end: 0, sourceEnd: 100, wantCurrentAt: 1},
		{name: "one record before the sample", at: 3, end: 99, sourceEnd: 200, wantCurrentAt: 1, wantBegun: true},
		{name: "at the sample", at: 4, end: 100, sourceEnd: 300, wantCurrentAt: 2, wantBegun: true},
		{name: "at the next sample", at: 5, end: 300, sourceEnd: 301, wantCurrentAt: 4, wantBegun: true},
		{name: "complete", at: 6, end: 400, sourceEnd: 400, wantCurrentAt: 6, wantBegun: true},
		{name: "behind again", at: 7, end: 450, sourceEnd: 500, wantCurrentAt: 6, wantBegun: true},
	} {
		p = p.after(0, step.end, endSample{end: step.sourceEnd, at: second(step.at)})
		assert.Equal(t, second(step.wantCurrentAt), p.currentAt, step.name)
		assert.Equal(t, step.wantBegun, p.begun, step.name)
		assert.Equal(t, step.sourceEnd, p.sourceEnd, step.name)
	}
	assert.True(t, progress{}.after(0, 0, endSample{at: second(1)}).begun, "an empty copy of an empty log")
}

func TestOnlyALogWithoutRemoteRecordsCanBeSetAside(t *testing.T) {
	for name, c := range map[string]struct {
		localStart, remoteEnd int64
		want                  bool
	}{
		"it is not tiered":                {localStart: 10, want: true},
		"its remote records have expired": {localStart: 10, remoteEnd: 10, want: true},
		"a record is also remote":         {localStart: 10, remoteEnd: 11},
		"a record is only remote":         {localStart: 11},
	} {
		assert.Equal(t, c.want, canSetAside(10, c.localStart, c.remoteEnd), name)
	}
}
