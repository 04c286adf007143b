package commitlog

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
)

func syncsSince(disk *vfstest.CrashFS, from int) []vfstest.Op {
	return slices.DeleteFunc(disk.History(from), func(o vfstest.Op) bool { return o.Kind != vfstest.OpSync && o.Kind != vfstest.OpSyncDir })
}

func TestALateAppendWaitsForNoSync(t *testing.T) {
	right := newClock()
	leader, follower := newTimedLog(t, deletingConfig(), right), newTimedLog(t, deletingConfig(), right)
	leader.write(0, 0) // creates the files
	follower.copyFrom(leader)
	leaderOps, followerOps := leader.disk.Ops(), follower.disk.Ops()
	for range 5 {
		leader.write(2*time.Minute, 0)
		follower.copyFrom(leader)
		right.advance(time.Hour) // more than any lead of the file
	}
	assert.Empty(t, syncsSince(leader.disk, leaderOps))
	assert.Empty(t, syncsSince(follower.disk, followerOps))
}

func TestAFlushSavesArrivalsOncePerLead(t *testing.T) {
	c := deletingConfig()
	c.FlushMessages = 1
	x := newTimedLog(t, c, newClock())
	for range 20 {
		x.write(month, 0)
		x.right.advance(time.Minute)
	}
	saves := slices.DeleteFunc(x.disk.History(0), func(o vfstest.Op) bool { return filepath.Base(o.To) != fileformat.ArrivalsFile })
	assert.Len(t, saves, 2, "the lead is 1 % of a day")
}

// The history has flushes, checkpoints, rolls and a truncation between its late appends. A crash after
// any operation must leave each surviving offset an arrival that is no earlier than the real one.
func TestNoCrashMakesAnArrivalEarlier(t *testing.T) {
	x := newTimedLog(t, deletingConfig(), newClock())
	type write struct {
		offset, arrivedMs int64
		timestamp         int64 // tells it from a write that a truncation has replaced
	}
	var writes []write
	late := func() {
		x.right.advance(20 * time.Minute)
		info := x.write(month, 0)
		writes = append(writes, write{info.FirstOffset, x.right.now().UnixMilli(), info.MaxTimestamp})
	}
	checkpoint := x.m.dirSet.checkpointRecoveryPoints
	first := x.disk.Ops()
	late()
	late()
	require.NoError(t, x.Flush())
	checkpoint()
	late()
	x.write(0, 0)
	require.NoError(t, x.Roll())
	late()
	require.NoError(t, x.flushSealed())
	checkpoint()
	late()
	require.NoError(t, x.Flush())
	checkpoint()
	require.NoError(t, x.TruncateTo(x.EndOffset()-2))
	late()
	require.True(t, x.advanceResumePoint())
	checkpoint()
	late()

	history, checked := x.disk, 0
	for ops := first; ops <= history.Ops(); ops++ {
		for _, a := range vfstest.Adversaries {
			x.disk = history
			x.crash(ops, a, 1)
			// A second crash must keep what the first has presumed, whether or not a flush has saved it.
			if ops%2 == 0 {
				require.NoError(t, x.Flush())
				x.m.dirSet.checkpointRecoveryPoints()
			}
			x.crash(x.disk.Ops(), vfstest.Everything, 0)
			for _, b := range allBatches(t, x.Log) {
				i := slices.IndexFunc(writes, func(w write) bool { return w.timestamp == b.MaxTimestamp() })
				if i < 0 {
					continue
				}
				w := writes[i]
				require.GreaterOrEqual(t, x.arrivals.Load().Latest(w.offset, w.offset+1), w.arrivedMs, fmt.Sprint(a, " after ", ops, " operations: offset ", w.offset))
				checked++
			}
		}
	}
	assert.Greater(t, checked, 1000)
}

func TestAfterACrashOnlyUnflushedOffsetsCountFromTheModificationTime(t *testing.T) {
	c := deletingConfig()
	c.RetentionMs = -1
	x := newTimedLog(t, c, newClock())
	x.write(month, 7)
	x.write(0, 0)
	require.NoError(t, x.Flush())
	x.m.dirSet.checkpointRecoveryPoints()
	x.right.advance(12 * time.Hour)
	x.write(month, 8)
	x.crash(x.disk.Ops(), vfstest.Everything, 0)
	x.startAfter(0)
	assert.Len(t, x.ProducerStates(), 2)
	x.startAfter(13 * time.Hour)
	require.Len(t, x.ProducerStates(), 1)
	assert.True(t, x.write(month, 8).Duplicate)
	x.startAfter(12 * time.Hour)
	assert.Empty(t, x.ProducerStates())
}

// A lone broker trusts its clock at once, so it would forget the producer while it loads the snapshot.
func TestALateProducerInAnUnflushedSnapshotSurvivesACrash(t *testing.T) {
	x := newTimedLog(t, deletingConfig(), newClock())
	x.write(month, 7)
	require.NoError(t, x.Roll())
	x.cfg.FS, x.cfg.Clock = x.disk.Image(x.disk.Ops(), vfstest.Everything, 0), nil
	m, err := OpenDriven(x.cfg, x.right.now())
	require.NoError(t, err)
	assert.Len(t, m.Get(tp0).ProducerStates(), 1)
}

func TestACrashGivesCurrentRecordsNoArrivalTimes(t *testing.T) {
	x := newTimedLog(t, deletingConfig(), newClock())
	x.write(0, 0)
	x.right.advance(time.Hour)
	x.crash(x.disk.Ops(), vfstest.Everything, 0)
	assert.Nil(t, x.arrivals.Load())
}

func TestACrashLosesNoArrivalToAClockThatWasBehind(t *testing.T) {
	for name, change := range map[string]func(*timedLog){
		"a late append":    func(x *timedLog) { x.write(2*month, 0) },
		"a current append": func(x *timedLog) { x.write(0, 0) },
		"a truncation":     func(x *timedLog) { require.NoError(t, x.TruncateTo(1)) },
	} {
		x := newTimedLog(t, deletingConfig(), newClock())
		x.write(2*month, 0)
		x.write(2*month, 0)
		x.ahead = -month
		change(x)
		x.ahead = 0
		x.crash(x.disk.Ops(), vfstest.Everything, 0)
		assert.GreaterOrEqual(t, x.arrivals.Load().Latest(0, 1), x.right.now().UnixMilli(), name)
		assert.Zero(t, x.startAfter(23*time.Hour), name)
	}
}
