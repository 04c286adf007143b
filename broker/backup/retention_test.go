package backup

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/backupstore"
)

func TestRetentionCountsTimeWithoutPointsOnlyBriefly(t *testing.T) {
	for name, c := range map[string]struct {
		minutes []int
		want    int
	}{
		"none":                         {nil, 0},
		"younger":                      {[]int{0, 5, 10, 15}, 0},
		"one is as old as retention":   {[]int{0, 5, 10, 15, 20, 25, 30}, 2},
		"an outage or a clock ahead":   {[]int{0, 5, 100000}, 0},
		"points after an outage count": {[]int{0, 5, 100000, 100005, 100010}, 1},
		"a clock that is set back":     {[]int{100000, 100005, 0, 5}, 0},
	} {
		var points []backupstore.PointName
		for _, m := range c.minutes {
			points = append(points, backupstore.PointName{Time: time.Unix(int64(60*m), 0)})
		}
		assert.Equal(t, c.want, firstKept(points, time.Minute, 20*time.Minute), name)
	}
}

func TestDeletedRecordsStayUntilTheirLastPointExpires(t *testing.T) {
	store, memory := newMemoryStore(t)
	a := &archive{store: store, writer: "w", confirm: func(context.Context) error { return nil }}
	a.state.IntervalMs, a.state.RetentionMs = 1000, 3000
	o := trackOne(t, "id")
	point := func(start int64) {
		o.now = o.now.Add(time.Second)
		o.begin(&backupstore.Point{Time: o.now.UnixMilli(), Topics: []backupstore.Topic{{Name: "a", ID: "id",
			Partitions: []backupstore.Partition{{Start: start, End: 1}}}}}, map[string][]int32{"a": {0}}, o.now, o.now)
		o.complete()
		for _, j := range o.jobs {
			if j.object != nil {
				_, err := a.upload(t.Context(), j.object)
				require.NoError(t, err)
			}
			require.NoError(t, a.commit(t.Context(), j))
		}
		o.jobs = nil
		require.NoError(t, a.expire(t.Context()))
		require.NoError(t, a.collect(t.Context(), time.Now()))
	}
	o.fetch(1, batch{bytes: []byte("record"), next: 1, count: 1})
	o.seal()
	point(0)
	key := backupstore.Object{Writer: "w"}.Key()
	for range 3 {
		point(1)
		require.Contains(t, memory.objects, key)
	}
	point(1)
	assert.NotContains(t, memory.objects, key)
	assert.Len(t, memory.objects, 5, "four points and the state")
}

func TestAnExpiredPointWhoseDeletionArrivesLateIsNotMissing(t *testing.T) {
	store, memory := newMemoryStore(t)
	start := func(writer string) *archive {
		a := &archive{store: store, writer: writer, confirm: func(context.Context) error { return nil }}
		require.NoError(t, a.load(t.Context()))
		a.state.IntervalMs, a.state.RetentionMs = 1000, 1000
		return a
	}
	first := start("first")
	require.NoError(t, first.commit(t.Context(), job{progress: &backupstore.Progress{}, points: []*backupstore.Point{{Time: 0}, {Time: 1000}, {Time: 2000}}}))
	memory.limitWrites(3) // the state, the deletion of the one before, and that of the point
	require.ErrorIs(t, first.expire(t.Context()), errKilled)
	memory.limitWrites(-1)

	second := start("second")
	require.NoError(t, second.collect(t.Context(), time.Now()))
	require.NoError(t, second.commit(t.Context(), job{progress: &backupstore.Progress{}}))
	memory.late[0]()
	v, err := store.Verify(t.Context(), func(_, _, _ int64) {})
	require.NoError(t, err)
	assert.Empty(t, v.Problems)
	assert.Equal(t, 2, v.Points)
}

func TestAPointExpiresOnlyAfterItsHoldAndItsLock(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, store *backupstore.Store, memory *memoryStore) {
		a := &archive{store: store, writer: "w", confirm: func(context.Context) error { return nil }, logf: t.Logf}
		a.state.IntervalMs, a.state.RetentionMs = 1000, 1000
		points := []*backupstore.Point{{Time: 0}, {Time: 1000}, {Time: 2000}, {Time: 3000}}
		require.NoError(t, a.commit(t.Context(), job{progress: &backupstore.Progress{}, points: points}))
		oldest := func() int64 {
			require.NoError(t, a.expire(t.Context()))
			require.NoError(t, a.sweep(t.Context()))
			names, err := store.Points(t.Context())
			require.NoError(t, err)
			return names[0].Number
		}
		hold := backupstore.Hold{Point: points[1].Name()}
		for range 3 {
			require.NoError(t, hold.Renew(t.Context(), store))
			time.Sleep(backupstore.HoldDuration - time.Second)
			require.EqualValues(t, 1, oldest())
		}
		time.Sleep(time.Minute)
		memory.locked = true
		assert.EqualValues(t, 1, oldest())
		assert.NotEmpty(t, a.state.Refusal)
		memory.locked = false
		assert.EqualValues(t, 2, oldest())
		assert.Empty(t, a.state.Refusal)
		assert.Len(t, memory.objects, 3, "two points and the state")
	})
}
