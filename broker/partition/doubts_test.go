package partition

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition/logends"
	"barnabas/integration/purecore"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/extension/logreport"
)

func TestDoubtsAreDecidedWithoutIO(t *testing.T) {
	purecore.Check(t, ".", "doubts.go", "commit_limit.go", "write_hold.go")
}

// doubtsWorld is a fixture that runs the broker's startup check for lost or outdated log
// directories. Its replica has 3 committed records of leader epoch 1.
type doubtsWorld struct {
	*world
	recorded Recorded
}

var everyReplica = []int32{1, 2, 3}

func newDoubtsWorld(t *testing.T) *doubtsWorld {
	w := &doubtsWorld{world: newThinISRFlushWorld(t)}
	w.begin()
	w.recorded.HasTopics = true
	w.lead(everyReplica, []int32{1})
	require.NoError(t, w.produceAndWait(-1, batch(3, 10)).Err)
	return w
}

func (w *doubtsWorld) begin() {
	w.recorded.LogEnds = w.m.cfg.LogEnds.Previous()
	SaveDoubts(w.logs, w.recorded, quiet())
	w.m.LoadDoubts(w.recorded)
	var stored bool
	w.recorded.Generation, stored = w.m.NextGeneration()
	require.True(w.t, stored)
}

// restart removes files of the log directory while the broker is stopped.
func (w *doubtsWorld) restart(remove ...string) {
	w.close()
	for _, name := range remove {
		require.NoError(w.t, os.RemoveAll(filepath.Join(w.dir, name)))
	}
	w.open()
	w.begin()
}

// applyWithLogComparison applies a LeaderAndIsr request with ComparesLogs set, and returns the log
// report in the response.
func (w *doubtsWorld) applyWithLogComparison(o LeaderAndISRPartition) *logreport.Log {
	all, each := w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerEpoch: 1, BrokerEpoch: 100, ComparesLogs: true, Partitions: []LeaderAndISRPartition{o}})
	require.NoError(w.t, all)
	require.NoError(w.t, each[0].Err)
	return each[0].Log
}

const cleanMarker = ".kafka_cleanshutdown"

func TestWhichReplicasMayLackRecordsAtStartup(t *testing.T) {
	for name, c := range map[string]struct {
		remove []string
		isr    []int32
		want   logreport.Doubt
	}{
		"a clean stop":                          {nil, everyReplica, logreport.None},
		"a crash of an unrecorded last member":  {[]string{cleanMarker}, []int32{1}, logreport.Unverified},
		"a crash among other members":           {[]string{cleanMarker}, everyReplica, logreport.Unverified},
		"an emptied directory":                  {[]string{"."}, []int32{1}, logreport.Suspect},
		"a missing partition":                   {[]string{"a-0"}, []int32{1}, logreport.Suspect},
		"a missing segment":                     {[]string{"a-0/00000000000000000000.log"}, []int32{1}, logreport.Suspect},
		"an older generation":                   {[]string{"barnabas-replica-state"}, []int32{1}, logreport.Outdated},
		"an older generation without a segment": {[]string{"barnabas-replica-state", "a-0/00000000000000000000.log"}, []int32{1}, logreport.Suspect},
		"outside the ISR":                       {[]string{"."}, []int32{2}, logreport.None},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDoubtsWorld(t)
			w.restart(c.remove...)
			require.Equal(t, c.want, w.applyWithLogComparison(w.partitionState(None, everyReplica, c.isr)).Doubt)
			w.restart()
			require.Equal(t, c.want, w.applyWithLogComparison(w.partitionState(None, everyReplica, c.isr)).Doubt, "a clean restart settles nothing")
		})
	}
}

func TestAnOnlyReplicaReportsThatItHasComeBackEmpty(t *testing.T) {
	only := []int32{1}
	for name, c := range map[string]struct {
		remove      []string
		isNew, want bool
	}{
		"a clean stop":                  {},
		"a crash":                       {remove: []string{cleanMarker}},
		"an emptied directory":          {remove: []string{"."}, want: true},
		"a missing partition":           {remove: []string{"a-0"}, want: true},
		"a new partition on a new disk": {remove: []string{"."}, isNew: true},
	} {
		for _, leader := range []int32{1, None} {
			t.Run(name, func(t *testing.T) {
				w := newDoubtsWorld(t)
				w.restart(c.remove...)
				emptied := func() bool {
					o := w.partitionState(leader, only, only)
					o.IsNew = c.isNew
					report := w.applyWithLogComparison(o)
					return report != nil && report.Emptied
				}
				require.Equal(t, c.want, emptied())
				require.False(t, emptied(), "it is reported once")
			})
		}
	}
}

// The checkpoints do not cover the damaged record, so only the truncation during recovery shows
// that a record was lost.
func TestAFlippedBitAboveTheRecoveryPointMarksTheReplicaAsPossiblyIncomplete(t *testing.T) {
	w := newDoubtsWorld(t)
	w.close()
	segment := filepath.Join(w.dir, "a-0", "00000000000000000000.log")
	data, err := os.ReadFile(segment)
	require.NoError(t, err)
	data[len(data)-2] ^= 1
	require.NoError(t, os.WriteFile(segment, data, 0o644))
	for _, name := range []string{"recovery-point-offset-checkpoint", "replication-offset-checkpoint"} {
		require.NoError(t, os.WriteFile(filepath.Join(w.dir, name), []byte("0\n1\na 0 0\n"), 0o644))
	}
	require.NoError(t, os.Remove(filepath.Join(w.dir, cleanMarker)))
	w.open()
	w.begin()
	require.False(t, w.logs.Get(topicA).LacksCommitted())
	require.Equal(t, logreport.Suspect, w.applyWithLogComparison(w.partitionState(None, everyReplica, []int32{1})).Doubt)
}

func TestAScrubRewritesADamagedReplicaStateFile(t *testing.T) {
	w := newDoubtsWorld(t)
	require.NoError(t, os.Truncate(filepath.Join(w.dir, "barnabas-replica-state"), 3))
	require.NoError(t, w.logs.ScrubCheckpoints())
	w.restart()
	require.Equal(t, logreport.None, w.applyWithLogComparison(w.partitionState(None, everyReplica, []int32{1})).Doubt)
}

func TestAPossiblyIncompleteReplicaLeadsOnlyAfterTheControllerComparesLogs(t *testing.T) {
	w := newDoubtsWorld(t)
	w.restart("barnabas-replica-state")
	w.restart() // restart again before any LeaderAndIsr request arrives
	report := w.applyWithLogComparison(w.partitionState(1, everyReplica, []int32{1}))
	require.Equal(t, &logreport.Log{Doubt: logreport.Outdated, End: 3, HighWatermark: 3, Committed: 3, Epochs: []logreport.Epoch{{Epoch: 1}}}, report)
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 10)).Err, kerr.NotLeaderForPartition)

	o := w.partitionState(1, everyReplica, []int32{1})
	o.Compared = true
	require.Nil(t, w.applyWithLogComparison(o))
	require.NoError(t, w.produceAndWait(-1, batch(1, 10)).Err)
	w.restart()
	report = w.applyWithLogComparison(w.partitionState(None, everyReplica, []int32{1}))
	require.Equal(t, logreport.None, report.Doubt)
	require.Equal(t, []logreport.Epoch{{Epoch: o.LeaderEpoch, Start: 3}, {Epoch: 1}}, report.Epochs)
}

func TestAnEmptiedBrokerLeadsNewPartitionsAndSingleReplicasAtOnce(t *testing.T) {
	for _, replicas := range [][]int32{{1}, everyReplica} {
		w := newDoubtsWorld(t)
		w.restart(".")
		o := w.partitionState(1, replicas, replicas)
		report := &logreport.Log{Emptied: true}
		if len(replicas) > 1 {
			o.IsNew, o.LeaderEpoch = true, 0
			report = nil
		}
		require.Equal(t, report, w.applyWithLogComparison(o))
		require.NoError(t, w.produceAndWait(1, batch(1, 10)).Err)
	}
}

func TestASuspectReplicaGoesOfflineIfTheControllerDoesNotCompareLogs(t *testing.T) {
	for _, leader := range []int32{1, 2} {
		w := newDoubtsWorld(t)
		w.restart(".")
		err := w.apply(w.partitionState(leader, everyReplica, everyReplica))[0].Err
		require.ErrorIs(t, err, kerr.KafkaStorageError)
		require.ErrorContains(t, err, "--election-type unclean")
		w.m.StopUnassigned([]Assigned{{TP: topicA, Leader: 2, LeaderEpoch: w.epoch + 1, Replicas: everyReplica}})
		require.NoError(t, w.apply(w.partitionState(2, everyReplica, []int32{2, 3}))[0].Err)
	}
}

func TestLastISRMemberWritesCheckpointsBeforeTheLogDirGenerationRises(t *testing.T) {
	w := newDoubtsWorld(t)
	generation, _ := w.m.NextGeneration()
	require.Greater(t, generation, w.recorded.Generation)
	// The recovery point is 2 rather than 3, because it stays inside a segment whose indexes are
	// not synced.
	for name, line := range map[string]string{"recovery-point-offset-checkpoint": "a 0 2\n", "replication-offset-checkpoint": "a 0 3\n"} {
		text, err := os.ReadFile(filepath.Join(w.dir, name))
		require.NoError(t, err)
		require.Contains(t, string(text), line, name)
	}
}

// doubtAfterCrash restarts the broker without its clean shutdown marker.
func (w *doubtsWorld) doubtAfterCrash(isr []int32) logreport.Doubt {
	w.restart(cleanMarker)
	return w.applyWithLogComparison(w.partitionState(None, everyReplica, isr)).Doubt
}

func TestTheLastISRMemberIsTrustedAfterAPowerCutOnlyWhileItHasAFlushRecord(t *testing.T) {
	recorded := func() *doubtsWorld {
		w := newDoubtsWorld(t)
		w.recorded.Generation, _ = w.m.NextGeneration()
		return w
	}
	commitsFlushedOnly := func(w *doubtsWorld) bool {
		p := w.m.lookup(topicA)
		p.state.Lock()
		defer p.state.Unlock()
		return p.state.commitsFlushedOnly()
	}
	w := recorded()
	require.Equal(t, logreport.None, w.doubtAfterCrash([]int32{1}))
	require.Equal(t, logreport.None, w.doubtAfterCrash([]int32{1}), "the record outlasts a restart")
	w.lead(everyReplica, everyReplica)
	require.True(t, commitsFlushedOnly(w), "the record is still on disk")

	w = recorded()
	w.fetchAsFollower(2, 3)
	require.Len(t, w.m.lookup(topicA).Status().ISR, 2)
	require.True(t, commitsFlushedOnly(w), "the record is still on disk")
	w.recorded.Generation, _ = w.m.NextGeneration()
	require.False(t, commitsFlushedOnly(w))
	require.Equal(t, logreport.Unverified, w.doubtAfterCrash([]int32{1}))

	w = recorded()
	w.follow(everyReplica)
	require.Equal(t, logreport.Unverified, w.doubtAfterCrash([]int32{1}))

	w = recorded()
	w.m.TakeRoles([]LeaderAndISRPartition{w.partitionState(2, everyReplica, everyReplica)})
	require.Equal(t, logreport.Unverified, w.doubtAfterCrash([]int32{1}))
}

func TestAKilledBrokerIsTrustedIfItsLogEndsWhereItDid(t *testing.T) {
	running := func() *doubtsWorld {
		w := newDoubtsWorld(t)
		w.memory = &logends.Heap{}
		w.restart()
		w.lead(everyReplica, everyReplica)
		require.NoError(t, w.produceAndWait(1, batch(1, 10)).Err)
		return w
	}
	w := running()
	require.Equal(t, logreport.None, w.doubtAfterCrash(everyReplica))
	require.Equal(t, logreport.None, w.doubtAfterCrash(everyReplica), "killed again before it had a role")

	w = running()
	w.m.cfg.LogEnds.Track("a", 0, 5) // it had one more record, which no checkpoint covers
	require.Equal(t, logreport.Shortened, w.doubtAfterCrash(everyReplica))

	w = running()
	w.m.cfg.LogEnds.Invalidate()
	require.Equal(t, logreport.Unverified, w.doubtAfterCrash(everyReplica), "an fsync has failed")

	w = running()
	w.memory = &logends.Heap{}
	require.Equal(t, logreport.Unverified, w.doubtAfterCrash(everyReplica), "the host has rebooted")
}

func TestAFlushRecordDoesNotCoverALogThatShrankAfterItsDirectoryFailed(t *testing.T) {
	for reached, want := range map[int64]logreport.Doubt{3: logreport.None, 4: logreport.Shortened} {
		w := newDoubtsWorld(t)
		w.memory = &logends.Heap{}
		w.restart()
		w.lead(everyReplica, []int32{1})
		w.recorded.Generation, _ = w.m.NextGeneration()
		w.m.cfg.LogEnds.Track("a", 0, reached)
		w.m.cfg.LogEnds.Invalidate()
		require.Equal(t, want, w.doubtAfterCrash([]int32{1}), "the log ends at 3 and had reached %d", reached)
	}
}

// The controller distrusts an ISR member whose log ends below another replica's high watermark.
func TestAnEmptyLogWithARaisedStartOffsetReportsNothingAsCommitted(t *testing.T) {
	w := &doubtsWorld{world: newThinISRFlushWorld(t)}
	w.begin()
	w.follow(everyReplica)
	w.close()
	require.NoError(t, os.WriteFile(filepath.Join(w.dir, "log-start-offset-checkpoint"), []byte("0\n1\na 0 1000\n"), 0o644))
	w.open()
	w.begin()
	l := w.applyWithLogComparison(w.partitionState(None, everyReplica, []int32{2}))
	require.EqualValues(t, 0, l.End)
	require.Zero(t, l.HighWatermark)
	require.Zero(t, l.Committed)
}

func TestAStartWarnsOfMissingLogsAndOlderDirectories(t *testing.T) {
	warnings := func(generation int64, whileStopped func(*drivenWorld)) string {
		w := newDrivenWorld(t)
		w.store(3, stored{records: 3}.batch())
		w.m.NextGeneration()
		w.restartAfter(func() { whileStopped(w) })
		SaveDoubts(w.logs, Recorded{Generation: generation}, w.m.cfg.Log)
		return w.logged.String()
	}
	require.Empty(t, warnings(1, func(*drivenWorld) {}))
	require.Contains(t, warnings(2, func(*drivenWorld) {}), "it has generation 1, and ZooKeeper has 2")
	require.Contains(t, warnings(1, func(w *drivenWorld) { require.NoError(t, w.disk.Rename("/a/a-0", "/elsewhere")) }),
		"The checkpoints list 1 partition without a directory: a-0")
	require.Empty(t, warnings(1, func(w *drivenWorld) { require.NoError(t, w.disk.Rename("/a/a-0", "/b/a-0")) }), "it was moved by hand")
}

func TestARequestWritesTheDoubtsOnlyUntilTheyAreStored(t *testing.T) {
	w := newDrivenWorld(t)
	raise := func(d *lossDoubts) { d.raise(topicA, logreport.Suspect) }
	w.m.updateAndSaveDoubts(raise)
	require.False(t, w.m.doubtState.doubts.unsaved)
	written := w.disk.Ops()
	w.m.updateAndSaveDoubts(raise)
	require.Equal(t, written, w.disk.Ops(), "a stalled disk would hold up every request")

	w.disk.Inject(func(vfstest.Op) error { return errDiskFailure })
	w.m.updateAndSaveDoubts(func(d *lossDoubts) { d.drop(topicA) })
	require.True(t, w.m.doubtState.doubts.unsaved)
}

func TestARequestForOtherPartitionsEndsADoubtOnlyIfItsLogCannotExist(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*drivenWorld)
		stays   bool
	}{
		"no log":                 {prepare: func(*drivenWorld) {}},
		"a log":                  {prepare: func(w *drivenWorld) { w.store(0) }, stays: true},
		"the replica is offline": {prepare: func(w *drivenWorld) { w.m.setLocked(topicA, nil) }, stays: true},
		"a directory is offline": {stays: true, prepare: func(w *drivenWorld) {
			other, err := w.logs.GetOrCreate(topicref.TopicPartition{Topic: "other"}, topicref.TopicID{}, false)
			require.NoError(t, err)
			w.failDir(other)
		}},
	} {
		w := newDrivenWorld(t)
		c.prepare(w)
		w.m.doubtState.doubts.raise(topicA, logreport.Suspect)
		w.apply()
		require.Equal(t, c.stays, len(w.m.doubtState.doubts.byPartition) == 1, name)
	}
}

func TestAReplicaThatMayReturnShorterIsComparedWithTheOtherISRMembers(t *testing.T) {
	for name, c := range map[string]struct {
		endBefore int64
		leader    int32
		isr       []int32
		want      logreport.Doubt
	}{
		"shorter":         {endBefore: 7, leader: None, isr: []int32{1, 2}, want: logreport.Unverified},
		"as long":         {endBefore: 6, leader: None, isr: []int32{1, 2}},
		"the last member": {endBefore: 7, leader: None, isr: []int32{1}},
		"another leads":   {endBefore: 7, leader: 2, isr: []int32{1, 2}},
	} {
		w := newCopyWorld(t, 6)
		w.epoch = 4
		w.m.setLocked(topicA, nil)
		w.m.mu.offline[topicA] = offlineReplica{recovered: true, endOffset: c.endBefore}
		w.send(comparesLogs, w.state(c.leader, c.isr...))
		require.Equal(t, c.want, w.m.doubtState.doubts.byPartition[topicA], name)
	}
}

func TestOnlyAnUnverifiedLogIsReportedAsFromTheSameBoot(t *testing.T) {
	for name, c := range map[string]struct {
		doubt          logreport.Doubt
		sameBoot, want bool
	}{
		"the same boot": {doubt: logreport.Unverified, sameBoot: true, want: true},
		"a reboot":      {doubt: logreport.Unverified},
		"a suspect log": {doubt: logreport.Suspect, sameBoot: true},
	} {
		ends := logends.New(&logends.Heap{})
		if c.sameBoot {
			ends.NoteSameBoot()
		}
		w := newDrivenWorld(t, func(cfg *Config) { cfg.LogEnds = ends })
		w.store(0)
		w.m.doubtState.doubts.raise(topicA, c.doubt)
		require.Equal(t, c.want, w.send(comparesLogs, w.state(None, 1, 2)).Log.SameBoot, name)
	}
}
