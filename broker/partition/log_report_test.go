package partition

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// newTwoEpochWorld has offsets 0 to 2 of leader epoch 1, and the batches 3 and 4 of epoch 3. A new
// segment starts at rollAt, if that is 4 or 5.
func newTwoEpochWorld(t *testing.T, rollAt int64) *doubtsWorld {
	w := newDoubtsWorld(t)
	w.lead(everyReplica, []int32{1})
	w.lead(everyReplica, []int32{1})
	for log := w.logs.Get(topicA); log.EndOffset() < 5; {
		require.NoError(t, w.produceAndWait(-1, batch(1, 10)).Err)
		if log.EndOffset() == rollAt {
			require.NoError(t, log.Roll())
		}
	}
	return w
}

func (w *doubtsWorld) reportedLastEpoch() int32 {
	epoch, known := w.applyWithLogComparison(w.partitionState(None, everyReplica, []int32{1})).LastEpoch()
	require.True(w.t, known)
	return epoch
}

// Its offsets may come from a damaged checkpoint, and must not discredit a shorter ISR member.
func TestALogWithoutRecordsReportsNoHighWatermark(t *testing.T) {
	w := newWorld(t)
	w.follow(everyReplica)
	log := w.logs.Get(topicA)
	require.NoError(t, log.TruncateFullyAndStartAt(90, None))
	report := describeLog(log, logreport.None)
	require.EqualValues(t, 90, report.End)
	require.Zero(t, report.HighWatermark)
	require.Zero(t, report.Committed)
}

func TestALogReportHasTheEpochOfTheLastBatchesDespiteAWrongCheckpoint(t *testing.T) {
	for _, entry := range []string{"3 3", "7 3", "2 3", "3 7"} {
		for _, rollAt := range []int64{0, 4, 5} {
			for _, clean := range []bool{true, false} {
				t.Run(fmt.Sprintf("entry %s, roll at %d, clean %v", entry, rollAt, clean), func(t *testing.T) {
					w := newTwoEpochWorld(t, rollAt)
					w.close()
					file := filepath.Join(w.dir, "a-0", "leader-epoch-checkpoint")
					require.NoError(t, os.WriteFile(file, []byte("0\n2\n1 0\n"+entry+"\n"), 0o644))
					if !clean {
						require.NoError(t, os.Remove(filepath.Join(w.dir, cleanMarker)))
					}
					w.open()
					w.begin()
					require.EqualValues(t, 3, w.reportedLastEpoch())

					w.restart()
					require.EqualValues(t, 3, w.reportedLastEpoch(), "after a second start")

					o := w.partitionState(1, everyReplica, []int32{1})
					o.Compared = true
					w.applyWithLogComparison(o)
					require.NoError(t, w.produceAndWait(-1, batch(1, 10)).Err)
					require.Equal(t, o.LeaderEpoch, w.reportedLastEpoch(), "after an append")
				})
			}
		}
	}
}

func TestAWrongEpochInTheLastBatchDoesNotChangeALogReport(t *testing.T) {
	const lastByteOfEpoch = 15
	for _, wrong := range []byte{1, 2, 7} {
		w := newTwoEpochWorld(t, 4)
		w.close()
		segment := filepath.Join(w.dir, "a-0", "00000000000000000004.log")
		data, err := os.ReadFile(segment)
		require.NoError(t, err)
		require.EqualValues(t, 3, data[lastByteOfEpoch])
		data[lastByteOfEpoch] = wrong
		require.NoError(t, os.WriteFile(segment, data, 0o644))
		w.open()
		w.begin()
		require.EqualValues(t, 3, w.reportedLastEpoch())
	}
}

func TestACompactedLogReportsAnEarlierEpochOnlyWithItsLastBatch(t *testing.T) {
	for base, want := range map[int64][]logreport.Epoch{
		3: {{Epoch: 6, Start: 3}, {Epoch: 1}},
		5: {{Epoch: 6, Start: 5}}, // offsets 3 and 4 may be of any epoch from 1 to 6
	} {
		w := newDoubtsWorld(t)
		w.follow(everyReplica)
		log := w.logs.Get(topicA)
		config := *log.Config()
		config.CleanupCompact = true
		log.SetConfig(config)
		b := record.Batch(batch(1, 10))
		b.SetBaseOffset(base)
		b.SetPartitionLeaderEpoch(6)
		_, err := log.AppendAsFollower(b)
		require.NoError(t, err)
		require.Equal(t, want, describeLog(log, logreport.None).Epochs)
	}
}

func TestALogReportFromOutsideTheISRLeavesOutLostUncommittedRecords(t *testing.T) {
	for name, c := range map[string]struct {
		lost           []int64
		isr            []int32
		end, leadsFrom int64
		comparedAll    bool
	}{
		"the last segment":       {[]int64{4}, []int32{2}, 4, 4, true},
		"a replica is offline":   {[]int64{4}, []int32{2}, 4, 5, false},
		"committed records too":  {[]int64{0, 3, 4}, []int32{2}, 3, 5, true},
		"a later record is left": {[]int64{3}, []int32{2}, 5, 5, true},
		"an ISR member":          {[]int64{4}, everyReplica, 5, 5, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDoubtsWorld(t)
			w.lead(everyReplica, everyReplica)
			log := w.logs.Get(topicA)
			require.NoError(t, log.Roll())
			for range 2 {
				require.NoError(t, w.produceAndWait(1, batch(1, 10)).Err)
				require.NoError(t, log.Roll())
			}
			var files []string
			for _, base := range c.lost {
				files = append(files, fmt.Sprintf("a-0/%020d.log", base))
			}
			w.restart(files...)
			report := w.applyWithLogComparison(w.partitionState(None, everyReplica, c.isr))
			require.Equal(t, c.end, report.End)
			require.Less(t, report.Epochs[0].Start, c.end)

			elected := w.partitionState(1, everyReplica, []int32{1})
			elected.Compared, elected.ComparedAll = true, c.comparedAll
			require.NoError(t, w.apply(elected)[0].Err)
			log = w.logs.Get(topicA)
			require.Equal(t, c.leadsFrom, log.EndOffset())
			_, damaged := log.FirstListed()
			require.Equal(t, c.leadsFrom == 5, damaged)
		})
	}
}

func TestALeaderResignsBeforeItReportsItsLog(t *testing.T) {
	w := newDoubtsWorld(t)
	w.lead(everyReplica, everyReplica)
	waiting := w.produce(-1, time.Minute, batch(1, 10))
	require.NoError(t, w.apply(w.partitionState(None, everyReplica, []int32{1}))[0].Err)
	require.NoError(t, w.produceAndWait(1, batch(1, 10)).Err, "Kafka's controller compares no logs")

	require.EqualValues(t, 5, w.applyWithLogComparison(w.partitionState(None, everyReplica, []int32{1})).End)
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 10)).Err, kerr.NotLeaderForPartition)
	require.ErrorIs(t, (<-waiting)[0].Err, kerr.NotLeaderForPartition)
	require.Empty(t, w.fetchers.added)

	w.lead(everyReplica, []int32{1})
	require.NoError(t, w.produceAndWait(-1, batch(1, 10)).Err)
}

func TestALogReportOfACompactedLogEndsAtTheHighWatermark(t *testing.T) {
	for highWatermark, want := range map[int64][]logreport.Epoch{
		3: {{Epoch: 2, Start: 3}, {Epoch: 0}},
		4: {{Epoch: 2, Start: 3}},
	} {
		w := newDrivenWorld(t)
		w.configure(compacted)
		log := w.store(highWatermark, stored{records: 3}.batch(), stored{offset: 3, epoch: 2}.batch())
		require.Equal(t, want, describeLog(log, logreport.None).Epochs)
	}
}

func TestALogReportHasNoEpochsBelowTheLogStart(t *testing.T) {
	w := newCopyWorld(t, 6)
	w.deleteBelow(2)
	require.Equal(t, []logreport.Epoch{{Epoch: 4, Start: 2}}, describeLog(w.log(), logreport.None).Epochs)
}

func TestLostRecordsAreNotTruncatedIfTheyMayStillMatter(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*drivenWorld)
		end       int64
	}{
		"nobody has them":         {meanwhile: func(*drivenWorld) {}, end: 3},
		"remote storage may":      {meanwhile: func(w *drivenWorld) { w.configure(func(c *commitlog.Config) { c.Tiered = true }) }, end: 5},
		"they are committed":      {meanwhile: func(w *drivenWorld) { w.log().SetHighWatermark(4) }, end: 5},
		"it has led all the time": {meanwhile: func(w *drivenWorld) { w.replica().leadership.Store(1) }, end: 5},
	} {
		w := newDrivenWorld(t)
		require.NoError(t, w.store(3, stored{records: 3}.batch()).Roll())
		require.NoError(t, w.store(3, stored{offset: 3, records: 2}.batch()).Roll())
		w.restartAfter(func() { require.NoError(t, w.disk.Remove(segmentOfA(3))) })
		require.EqualValues(t, 3, w.send(comparesLogs, w.state(None, 2)).Log.End)
		c.meanwhile(w)
		elected := w.state(1, 1)
		elected.Compared = true
		elected.ComparedAll = true
		require.NoError(t, w.send(comparesLogs, elected).Err)
		require.Equal(t, c.end, w.log().EndOffset(), name)
	}
}
