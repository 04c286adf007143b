package commitlog

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/record"
)

// A partition is created, deleted, and created again with a new topic id, next to another partition
// in the same directory. After a power failure at any point, records are found only under the topic
// id that wrote them, the other partition has all its flushed records, and a completed deletion is
// not undone.
func TestRecordsAreNeverFoundUnderTheIDOfAnotherTopic(t *testing.T) {
	neighbour := topicref.TopicPartition{Topic: "neighbour", Partition: 3}
	ids := map[topicref.TopicID]byte{{1}: 'x', {2}: 'y', {3}: 'z'}
	type guarantee struct {
		ops              int
		what             string
		id               topicref.TopicID // the log's topic id; zero if the log need not exist
		flushed          int64
		gone             topicref.TopicID // a topic id whose deletion is durable
		neighbourFlushed int64            // the flushed offset of the neighbouring partition
	}
	fs, clk := vfstest.NewCrashFS(), newClock()
	m, err := bootOn(fs, clk)
	require.NoError(t, err)
	var now guarantee
	var guarantees []guarantee
	done := func(what string) {
		now.ops, now.what = fs.Ops(), what
		guarantees = append(guarantees, now)
	}
	appendTo := func(tp topicref.TopicPartition, id topicref.TopicID, value byte) *Log {
		l, err := m.GetOrCreate(tp, id, false)
		require.NoError(t, err)
		for i := range 5 {
			b := record.NewBuilder(record.BuilderOptions{})
			b.Append(int64(i), nil, bytes.Repeat([]byte{value}, 150))
			batch, err := b.Build()
			require.NoError(t, err)
			_, err = l.AppendAsLeader(batch, 0, AppendOptions{RequireV2: true})
			require.NoError(t, err)
		}
		return l
	}
	done("boot")
	for instance, id := range []topicref.TopicID{{1}, {2}, {3}} {
		beside := appendTo(neighbour, topicref.TopicID{9}, 'n')
		require.NoError(t, beside.Flush())
		now.neighbourFlushed = beside.EndOffset()
		done("neighbour")
		if instance > 0 {
			// After a power failure during the deletion, the log may or may not exist.
			old := &guarantees[len(guarantees)-1]
			now.gone, now.id, now.flushed = old.id, topicref.TopicID{}, 0
			old.id, old.flushed = topicref.TopicID{}, 0
			require.NoError(t, m.Delete(tp0))
			done("delete")
		}
		l := appendTo(tp0, id, ids[id])
		now.id = id
		done("create and append")
		require.NoError(t, l.Flush())
		now.flushed = l.EndOffset()
		done("flush")
		m.checkpointRecoveryPoints()
		m.CheckpointHighWatermarks()
		done("checkpoints")
		clk.advance(2 * time.Second)
		m.removeDue(clk.at)
		done("remove")
		if instance == 1 {
			require.NoError(t, m.Close())
			done("close")
			m, err = bootOn(fs, clk)
			require.NoError(t, err)
			done("open")
		}
	}

	disks := 0
	for _, cut := range powerFailurePoints(fs) {
		before := guarantees[0]
		for _, p := range guarantees {
			if p.ops <= cut {
				before = p
			}
		}
		for _, a := range vfstest.Adversaries {
			for seed := range uint64(2) {
				where := fmt.Sprintf("cut behind operation %d, %s %d, after %q: %v", cut, a, seed, before.what, fs.History(max(0, cut-4))[:min(4, cut)])
				disk := fs.Image(cut, a, seed)
				m, err := bootOn(disk, clk)
				require.NoError(t, err, where)
				disks++
				if l := m.Get(neighbour); l != nil {
					require.NoError(t, l.Err(), where)
					require.GreaterOrEqual(t, l.EndOffset(), before.neighbourFlushed, where)
				} else {
					require.Zero(t, before.neighbourFlushed, where)
				}
				l := m.Get(tp0)
				if l == nil {
					require.Zero(t, before.flushed, "the log is gone: %s", where)
					continue
				}
				require.NoError(t, l.Err(), where)
				id := l.TopicID()
				if before.gone != (topicref.TopicID{}) {
					require.NotEqual(t, before.gone, id, "a deleted log is back: %s", where)
				}
				if before.flushed > 0 {
					require.Equal(t, before.id, id, where)
					require.GreaterOrEqual(t, l.EndOffset(), before.flushed, where)
				}
				for _, r := range readAll(t, l, l.StartOffset(), l.EndOffset()) {
					require.Equal(t, ids[id], r.Value[0], "a record of another topic under id %v: %s", id, where)
				}
			}
		}
	}
	t.Logf("%d disks", disks)
}
