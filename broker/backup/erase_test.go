package backup

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
)

// eraser stores a backup whose one point has the topic orders, and returns a Runner for it.
func eraser(t *testing.T, store *backupstore.Store) (*Runner, *logtest.Hook) {
	a := &archive{store: store, writer: newID(), confirm: func(context.Context) error { return nil }}
	require.NoError(t, a.load(t.Context()))
	point := &backupstore.Point{Time: time.Now().UnixMilli(), Topics: []backupstore.Topic{{Name: "orders"}}}
	require.NoError(t, a.commit(t.Context(), job{progress: &backupstore.Progress{}, points: []*backupstore.Point{point}}))
	log, lines := logtest.NewNullLogger()
	r, err := NewRunner(Config{Store: store, Topics: mirrorstate.Selection{Include: []string{".*"}}, Log: logrus.NewEntry(log)})
	require.NoError(t, err)
	return r, lines
}

func TestOnlyATopicThatTheBackupHadIsReportedAsErased(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, store *backupstore.Store, _ *memoryStore) {
		r, log := eraser(t, store)
		for _, topic := range []string{"absent", "orders", "orders"} {
			require.NoError(t, r.Erase(t.Context(), topic))
		}
		require.Len(t, log.AllEntries(), 1)
		assert.Equal(t, "Erased topic orders from the backup", log.LastEntry().Message)
	})
}

func TestAnErasureWaitsForTheRunningWriter(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, store *backupstore.Store, _ *memoryStore) {
		r, log := eraser(t, store)
		_, held, err := hold(t, store)
		require.NoError(t, err)
		done := make(chan error, 1)
		go func() { done <- r.Erase(t.Context(), "orders") }()
		time.Sleep(5*time.Minute + 5*time.Second)
		synctest.Wait()
		require.Empty(t, done)

		requests, err := store.List(t.Context(), backupstore.ErasuresFolder)
		require.NoError(t, err)
		require.NoError(t, store.Delete(t.Context(), requests[0]))
		erased := time.Now()
		require.NoError(t, <-done)
		assert.LessOrEqual(t, time.Since(erased), DefaultLease/20, "it does not wait for the next renewal")
		assert.NoError(t, held.Err())
		require.Len(t, log.AllEntries(), 1)
		assert.Contains(t, log.LastEntry().Message, "Waiting for the backup's writer, process ")
	})
}

func TestAnErasureThatALockRefusesFailsAndSucceedsLater(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, store *backupstore.Store, memory *memoryStore) {
		r, log := eraser(t, store)
		memory.locked = true
		require.ErrorContains(t, r.Erase(t.Context(), "orders"), "topic orders is not erased, because the store refuses")
		require.NoError(t, r.Erase(t.Context(), "absent"), "though its request cannot be deleted")
		assert.Empty(t, log.AllEntries())
		assert.NoError(t, (&session{Runner: r, begun: true}).eraseRequested(t.Context()), "a writer neither repeats nor reports them")

		memory.locked = false
		require.NoError(t, r.Erase(t.Context(), "orders"))
		assert.Equal(t, "Erased topic orders from the backup", log.LastEntry().Message)

		memory.objects[backupstore.Object{Number: 9, Writer: "killed"}.Key()], memory.locked = []byte("orders"), true
		assert.ErrorContains(t, r.Erase(t.Context(), "orders"), "is not erased", "a leftover may have it")
	})
}
