package undeleting

import (
	"context"
	"encoding/json"
	"path"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/txn"
	"barnabas/internal/undelete"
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
	n.remember(map[string]DeletedTopic{"orders": {ID: "kept"}})
	n.add("kept", undelete.Note{Complete: []int32{3}, Offsets: offsets})
	n.add("purged", undelete.Note{Offsets: offsets})
	for id := range int64(producers) {
		n.MarkerSkipped(txn.TopicPartition{Topic: "orders"}, id, true)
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
