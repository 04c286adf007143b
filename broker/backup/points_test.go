package backup

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/backupstore"
)

// onePartition is a tracker of one topic with one partition, in leader epoch 0.
type onePartition struct {
	*tracker
	t       *testing.T
	cursor  *cursor
	now     time.Time
	configs map[string]string
}

func trackOne(t *testing.T, id string) *onePartition {
	logs := backupstore.LogID(0)
	o := &onePartition{t: t, now: time.UnixMilli(1e12), tracker: newTracker(trackerConfig{retention: time.Hour, patience: time.Minute, objectBytes: 1 << 20,
		newLog: func() backupstore.LogID { logs++; return logs }, newBuffer: func() []byte { return nil }, logf: t.Logf}, backupstore.Progress{}, 0)}
	o.observe([]listing{{"a", id, 1}}, o.now)
	o.cursor = o.Topics[topicKey("a", id)].Partitions[0]
	return o
}

func (o *onePartition) beginAt(end int64) {
	o.now = o.now.Add(time.Second)
	p := &backupstore.Point{Time: o.now.UnixMilli(), Quiet: true,
		Topics: []backupstore.Topic{{Name: "a", ID: o.cursor.topic.ID, Configs: o.configs, Partitions: []backupstore.Partition{{End: end}}}}}
	o.begin(p, map[string][]int32{"a": {0}}, o.now, o.now)
}

func (o *onePartition) fetch(highWatermark int64, batches ...batch) {
	o.now = o.now.Add(time.Second)
	require.NoError(o.t, o.fetched(o.cursor, batches, highWatermark, 0, o.now))
}

// completed returns the points since the last call.
func (o *onePartition) completed() (points []*backupstore.Point) {
	o.tick(o.now)
	o.complete()
	for _, j := range o.jobs {
		points = append(points, j.points...)
	}
	o.jobs = nil
	return points
}

func TestAPointDoesNotWaitForEverForOffsetsWithoutBatches(t *testing.T) {
	o := trackOne(t, "id")
	o.beginAt(5)
	o.fetch(5, batch{next: 3, count: 3})
	for range 60 {
		require.Empty(t, o.completed())
		o.cursor.drained(o.now)
		o.fetch(5)
	}
	points := o.completed()
	require.Len(t, points, 1)
	require.Len(t, points[0].Faults, 1)
	assert.Equal(t, "it is copied up to offset 3 of 5: "+errNoBatches.Error(), points[0].Faults[0].Cause)

	o.fetch(6, batch{next: 6, count: 1})
	o.cursor.drained(o.now)
	o.beginAt(6)
	assert.Empty(t, o.completed()[0].Faults)
	assert.NoError(t, o.cursor.failure)
}

func TestAPointHasNoBatchesOfAnEarlierTopicWithoutAnID(t *testing.T) {
	o := trackOne(t, "")
	o.beginAt(9)
	o.fetch(9, batch{next: 9, count: 9})
	old := o.completed()[0].Topics[0].Partitions[0].Spans

	o.cursor.fail(errNoLeader, o.now)
	o.beginAt(2)
	require.Empty(t, o.completed(), "the source has not agreed with the copy since")
	o.truncated(o.cursor, 0, o.now.Add(time.Second))
	assert.NotEmpty(t, o.completed()[0].Faults)
	o.fetch(2, batch{next: 2, count: 2})
	o.beginAt(2)
	p := o.completed()[0]
	assert.Empty(t, p.Faults)
	assert.NotEqual(t, old, p.Topics[0].Partitions[0].Spans)
}

func TestAPointIsNotQuietIfItsTransactionsWereNotWatched(t *testing.T) {
	first := trackOne(t, "id")
	first.beginAt(1)
	first.fetch(1, batch{next: 1, count: 1, transactional: true})
	require.True(t, first.complete(), "the first point is taken again")
	require.Empty(t, first.completed())
	first.beginAt(1)
	assert.True(t, first.completed()[0].Quiet)

	later := trackOne(t, "id")
	later.beginAt(0)
	later.fetch(0)
	assert.True(t, later.completed()[0].Quiet)
	later.beginAt(1)
	later.fetch(1, batch{next: 1, count: 1, transactional: true})
	assert.False(t, later.completed()[0].Quiet)
}

func TestTheBuiltInDefaultOfTombstonesCountsAsOneDay(t *testing.T) {
	const day = 24 * 3600 * 1000
	retention := func(value string) map[string]string { return map[string]string{"delete.retention.ms": value} }
	assert.EqualValues(t, day, sureDeleteRetentionMs(&backupstore.Topic{Defaults: retention("604800000")}))
	assert.EqualValues(t, 7*day, sureDeleteRetentionMs(&backupstore.Topic{Configs: retention("604800000")}))
	assert.EqualValues(t, 5, sureDeleteRetentionMs(&backupstore.Topic{Defaults: retention("5")}))
	assert.EqualValues(t, 30*day, sureDeleteRetentionMs(&backupstore.Topic{Defaults: retention("2592000000")}))
}

func TestASlowCopyOfACompactedLogIsNotTrusted(t *testing.T) {
	o := trackOne(t, "id")
	o.configs = map[string]string{"cleanup.policy": "compact", "delete.retention.ms": "1000"}
	copyAll := func(c *cursor, outage time.Duration) *backupstore.Point {
		require.NoError(t, o.fetched(c, []batch{{next: 1, count: 1}}, 9, 0, o.now))
		o.now = o.now.Add(outage)
		require.NoError(t, o.fetched(c, []batch{{next: 9, count: 1}}, 9, 0, o.now))
		o.beginAt(9)
		return o.completed()[0]
	}
	spans := func(p *backupstore.Point) backupstore.Spans { return p.Topics[0].Partitions[0].Spans }
	first := copyAll(o.cursor, 2*slowCopy)
	require.Len(t, first.Faults, 1)
	assert.Contains(t, first.Faults[0].Cause, "tombstones")

	second := copyAll(o.cursor.Base, time.Minute)
	assert.Empty(t, second.Faults)
	assert.NotEqual(t, spans(first), spans(second))

	o.fetch(10, batch{next: 10, count: 1})
	o.now = o.now.Add(2 * o.retention)
	o.beginAt(10)
	o.completed()
	base := o.cursor.Base
	require.NoError(t, o.fetched(base, []batch{{next: 1, count: 1}}, 10, 0, o.now))
	o.now = o.now.Add(2 * slowCopy)
	require.NoError(t, o.fetched(base, []batch{{next: 10, count: 1}}, 10, 0, o.now))
	o.beginAt(10)
	third := o.completed()[0]
	assert.Empty(t, third.Faults)
	assert.Equal(t, spans(second), spans(third), "the copy that has the tombstones stays")
	assert.Nil(t, o.cursor.Base)
}

func TestAMarkerThatWasWrittenWhileAPointWasReadMarksIt(t *testing.T) {
	for _, early := range []bool{false, true} {
		for marker, quiet := range map[int64]bool{2: true, 3: false, 4: false, 5: true} {
			o := trackOne(t, "id")
			o.cursor.topic.Transactional = true
			var batches []batch
			for offset := range int64(6) {
				batches = append(batches, batch{next: offset + 1, count: 1, marker: offset == marker, producer: 7})
			}
			if o.watch(); early {
				o.fetch(6, batches...)
			}
			o.beginAt(5)
			if o.expectNoMarkers(map[string][]int64{"a": {3}}, map[string][]int64{"a": {5}}); !early {
				o.fetch(6, batches...)
			}
			assert.Equal(t, quiet, o.completed()[0].Quiet, "marker at %d", marker)
			assert.Equal(t, []int64{7}, o.watch())
		}
	}
}

func TestAnIncompletePointIsRetriedAFewTimesAfterEachOutage(t *testing.T) {
	o := trackOne(t, "id")
	retriesLater := func() bool { return o.takeRetry(o.now.Add(retryDelay)) }
	for range 2 {
		o.beginAt(0)
		o.fetch(0)
		require.Empty(t, o.completed()[0].Faults)
		require.False(t, retriesLater())
		for i := range maxRetries + 1 {
			o.cursor.fail(errNoLeader, o.now)
			o.beginAt(-1)
			require.NotEmpty(t, o.completed()[0].Faults)
			require.False(t, retriesLater(), "the partition still fails")
			o.fetch(0)
			require.False(t, o.takeRetry(o.now), "it is too soon")
			require.Equal(t, i < maxRetries, retriesLater())
		}
	}
}

func TestTheNextPointIsDueWithinOneInterval(t *testing.T) {
	for began, want := range map[int64]int64{1: 61, 60: 120, 65: 120, 100: 160} {
		assert.Equal(t, want, nextDue(time.Unix(60, 0), time.Unix(began, 0), time.Minute).Unix())
	}
	assert.EqualValues(t, 61, nextDue(time.Time{}, time.Unix(1, 0), time.Minute).Unix())
}

func TestARecreatedTopicIsNotLoggedAsGone(t *testing.T) {
	o, logged := trackOne(t, "id"), ""
	o.logf = func(format string, args ...any) { logged = fmt.Sprintf(format, args...) }
	o.beginAt(0)
	o.observe([]listing{{"a", "new", 1}}, o.now)
	assert.Contains(t, logged, "Topic a has a new topic id")
}
