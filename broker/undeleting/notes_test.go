package undeleting

import (
	"context"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestAShutdownWritesTheNotesThatAreLeft(t *testing.T) {
	logger, _ := test.NewNullLogger()
	log := logrus.NewEntry(logger)
	zk, err := zkstate.Connect(zkstate.Config{Servers: zktest.Embedded(t).Addr(), SessionTimeout: time.Minute, Log: log})
	require.NoError(t, err)
	defer zk.Close()
	do := func(op zkstate.Op) zkstate.Result {
		r, err := zk.One(t.Context(), op)
		require.NoError(t, err)
		return r
	}
	for _, znode := range []string{path.Dir(undelete.Root), undelete.Root, undelete.Path("kept")} {
		do(zkstate.Create(znode, nil))
	}

	const producers = 6000 // too many for one note
	offsets := []undelete.Offset{{Group: []byte("g"), Offset: 7}}
	n := NewNotes(zk, log)
	n.deletions.remember(map[string]DeletedTopic{"orders": {ID: "kept"}}, time.Now())
	n.add("kept", undelete.Note{Complete: []int32{3}, Offsets: offsets})
	n.add("purged", undelete.Note{Offsets: offsets})
	for id := range int64(producers) {
		n.TransactionEnded(markerOf(id, true), 0)
	}
	stopped, stop := context.WithCancel(t.Context())
	stop()
	n.writePending(stopped) // the shutdown interrupts a write
	n.Run(stopped)

	var all undelete.Note
	outcomes := map[undelete.Outcome]bool{}
	for _, name := range do(zkstate.Children(undelete.Path("kept"))).Children {
		var note undelete.Note
		data := do(zkstate.Get(undelete.Path("kept") + "/" + name)).Data
		require.NoError(t, json.Unmarshal(data, &note))
		assert.LessOrEqual(t, len(data), maxNoteBytes)
		all.Complete, all.Offsets = append(all.Complete, note.Complete...), append(all.Offsets, note.Offsets...)
		for _, o := range note.Outcomes {
			outcomes[o] = true
		}
	}
	assert.Contains(t, all.Complete, int32(3))
	assert.Contains(t, all.Offsets, offsets[0])
	assert.Equal(t, producers, len(outcomes))
}

func TestAShutdownDoesNotWaitTwiceForZooKeeper(t *testing.T) {
	n := NewNotes(nil, nil)
	assert.Equal(t, 5*time.Second, n.shutdownTimeout())
	n.ZooKeeperUnreachable()
	assert.Equal(t, time.Second, n.shutdownTimeout())
}

func markerOf(producer int64, commit bool) *txn.Marker {
	return &txn.Marker{Producer: txn.Producer{ID: producer}, Commit: commit, Partitions: []topicref.TopicPartition{{Topic: "orders"}, {Topic: "other"}}}
}

func TestAnOutcomeIsSavedForTheTopicsThatWereDeletedDuringItsTransaction(t *testing.T) {
	var ds deletions
	ended := func(producer, beganSecond int64) []string {
		return slices.Sorted(maps.Keys(ds.newOutcomes(markerOf(producer, true), 1000*beganSecond, time.Unix(100, 0))))
	}
	ds.remember(map[string]DeletedTopic{"orders": {ID: "first", First: true}}, time.Unix(10, 0))
	ds.remember(map[string]DeletedTopic{"orders": {ID: "second", First: true}}, time.Unix(20, 0))
	ds.remember(map[string]DeletedTopic{"orders": {ID: "first"}}, time.Unix(30, 0)) // after a refused undelete
	assert.Equal(t, []string{"first", "second"}, ended(1, 5))
	assert.Empty(t, ended(1, 5), "a retry of the marker")
	assert.Equal(t, []string{"second"}, ended(2, 15))
	assert.Empty(t, ended(3, 25))
	ds.remember(map[string]DeletedTopic{"orders": {ID: "first", First: true}}, time.Unix(40, 0)) // undeleted, and deleted again
	assert.Equal(t, []string{"first"}, ended(1, 35))
}

func TestACoordinatorWaitsForItsOffsetsOnlyUntilZooKeeperIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, topics := NewNotes(nil, nil), map[string]DeletedTopic{"orders": {ID: "id", First: true}}
		waited := func(taken map[string][]undelete.Offset) time.Duration {
			began := time.Now()
			n.saveOffsets(topics, 0, taken)
			return time.Since(began)
		}
		offsets := map[string][]undelete.Offset{"orders": {{Offset: 7}}}
		assert.Equal(t, []time.Duration{0, maxSaveWait, 0}, []time.Duration{waited(nil), waited(offsets), waited(offsets)})
	})
}
