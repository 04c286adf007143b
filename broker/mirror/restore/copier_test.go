package restore

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

var orders = topicref.TopicPartition{Topic: "orders"}

type noPeers struct{}

func (noPeers) Add([]partition.FetchFrom)                                        {}
func (noPeers) Remove([]topicref.TopicPartition)                                 {}
func (noPeers) ChangeISR(partition.ISRChange, func(partition.ISRChanged, error)) {}

// restoreFixture is a broker that leads orders-0, and a backup whose point has its offsets 2 to 4. The
// first batch also has offset 1.
type restoreFixture struct {
	t        *testing.T
	root     string
	store    *backupstore.Store
	replicas partition.Driven
	copier   *Copier
	epoch    int32
	opens    int
	openErr  error
	onAppend func()
}

func newRestoreFixture(t *testing.T) *restoreFixture {
	f := &restoreFixture{t: t, root: t.TempDir(), epoch: mirrorstate.EpochMargin, onAppend: func() {}}
	logger := logrus.New()
	logger.SetLevel(logrus.PanicLevel)
	log := logrus.NewEntry(logger)
	disk := vfstest.NewCrashFS()
	logs, err := commitlog.OpenDriven(commitlog.ManagerConfig{
		Dirs: []string{"/data"}, FS: disk, Default: commitlog.DefaultConfig(), Now: time.Now, Log: log,
	}, time.Now())
	require.NoError(t, err)
	f.replicas = partition.NewDriven(partition.Config{BrokerID: 1, ReplicaLagTimeMax: time.Hour, FS: disk, Log: log, Now: time.Now},
		logs.Manager, noPeers{}, noPeers{})
	t.Cleanup(func() { f.replicas.Close() })

	f.store, err = f.open()
	require.NoError(t, err)
	point := &backupstore.Point{Number: 1, Objects: backupstore.Objects{{Writer: "w", From: 0, To: 2}}, Topics: []backupstore.Topic{{
		Name: "orders", ID: "id", Partitions: []backupstore.Partition{{Start: 2, End: 5, Spans: backupstore.Spans{{Log: 1}}}},
	}}}
	require.NoError(t, f.store.Put(t.Context(), point.Name().Key(), point))
	f.opens = 0
	f.copier = NewCopier(Config{Backup: mirrorstate.Backup{Point: point.Name().String()}, Open: f.open, Appended: func(int64) { f.onAppend() }, Log: log})
	return f
}

func (f *restoreFixture) open() (*backupstore.Store, error) {
	f.opens++
	if f.openErr != nil {
		return nil, f.openErr
	}
	return backupstore.Open(map[string]string{"storage.root": f.root})
}

// batch returns a batch with two records.
func (f *restoreFixture) batch(first int64) []byte {
	builder := record.NewBuilder(record.BuilderOptions{})
	builder.Append(1, nil, []byte("a"))
	builder.Append(1, nil, []byte("b"))
	batch, err := builder.Build()
	require.NoError(f.t, err)
	record.Batch(batch).SetBaseOffset(first)
	record.Batch(batch).SetPartitionLeaderEpoch(0)
	return batch
}

// putObject stores data object 0, with the offsets 1 and 2, or data object 1, with 3 and 4.
func (f *restoreFixture) putObject(number int64) {
	first := 1 + 2*number
	content := backupstore.Content{Extent: backupstore.Extent{Log: 1, From: first, To: first + 2}, Pieces: [][]byte{f.batch(first)}}
	_, err := f.store.PutData(f.t.Context(), backupstore.Object{Number: number, Writer: "w"}.Key(), []backupstore.Content{content})
	require.NoError(f.t, err)
}

// elect starts a leader epoch, of which the Copier is not told.
func (f *restoreFixture) elect(sourceID string) *partition.MirroredLeader {
	f.epoch++
	id := topicref.TopicID{1}
	err, _ := f.replicas.ApplyLeaderAndISR(partition.LeaderAndISR{
		BrokerEpoch: partition.None,
		Mirrored:    map[string]*mirrorstate.Topic{orders.Topic: {ID: id.String(), SourceID: sourceID, State: mirrorstate.Following}},
		Partitions: []partition.LeaderAndISRPartition{{
			Topic: orders.Topic, TopicID: id, Leader: 1, LeaderEpoch: f.epoch, PartitionEpoch: f.epoch, Replicas: []int32{1}, ISR: []int32{1},
		}},
	})
	require.NoError(f.t, err)
	return f.replicas.MirroredLeader(orders)
}

func (f *restoreFixture) status() mirrorstate.PartitionStatus {
	return f.copier.Status(f.replicas.MirroredLeader(orders), time.Now().Add(time.Hour))
}

func (f *restoreFixture) holds() []string {
	names, err := filepath.Glob(filepath.Join(f.root, backupstore.HoldsFolder, "*"))
	require.NoError(f.t, err)
	return names
}

func TestALogGetsExactlyTheOffsetsOfThePoint(t *testing.T) {
	f := newRestoreFixture(t)
	f.putObject(0)
	f.putObject(1)
	leader := f.elect("id")
	f.copier.Lead(leader)
	require.NoError(t, f.copier.pass(t.Context()))
	s := f.status()
	assert.EqualValues(t, 2, s.Start)
	assert.EqualValues(t, 5, s.End)
	assert.EqualValues(t, 5, s.SourceEnd)
	assert.Zero(t, s.BehindMs)
	assert.Empty(t, f.holds())

	f.copier.Lead(leader)
	require.NoError(t, f.copier.pass(t.Context()))
	assert.Equal(t, 1, f.opens, "nothing was left to do")
	f.elect("id")
	assert.EqualValues(t, -1, f.status().SourceEnd, "the Copier has an earlier leader epoch")
}

func TestAFailedRestoreKeepsItsHoldAndGoesOnAtTheLogsEnd(t *testing.T) {
	for _, newEpoch := range []bool{false, true} {
		f := newRestoreFixture(t)
		f.putObject(0)
		f.copier.Lead(f.elect("id"))
		require.ErrorContains(t, f.copier.pass(t.Context()), "partition orders-0: no data object has offset 3")
		s := f.status()
		assert.EqualValues(t, 3, s.End)
		assert.Contains(t, s.Error, "no data object has offset 3")
		assert.True(t, s.BackupIncomplete)
		assert.Positive(t, s.BehindMs)
		assert.Len(t, f.holds(), 1)

		f.putObject(1)
		if newEpoch {
			f.copier.Lead(f.elect("id"))
		}
		appends := 0
		f.onAppend = func() { appends++ }
		require.NoError(t, f.copier.pass(t.Context()))
		assert.Equal(t, 1, appends)
		assert.EqualValues(t, 5, f.status().End)
		assert.Empty(t, f.status().Error)
		assert.Empty(t, f.holds())
	}
}

func TestNothingIsAppendedFromAnotherTopicOrAStoreThatFails(t *testing.T) {
	f := newRestoreFixture(t)
	f.putObject(0)
	f.copier.Lead(f.elect("another id"))
	f.openErr = errors.New("no key file")
	require.ErrorContains(t, f.copier.pass(t.Context()), "no key file")
	assert.Equal(t, "no key file", f.status().Error)
	f.openErr = nil
	require.ErrorContains(t, f.copier.pass(t.Context()), "the restore point does not have this partition")
	assert.Zero(t, f.status().End)
}

func TestARemovedPartitionGetsNoMoreBatchesAndIsNoFailure(t *testing.T) {
	f := newRestoreFixture(t)
	f.putObject(0)
	f.putObject(1)
	f.copier.Lead(f.elect("id"))
	f.onAppend = func() { f.copier.Remove(orders) }
	require.NoError(t, f.copier.pass(t.Context()))
	assert.EqualValues(t, 3, f.status().End)
}

func TestAnInterruptedPassKeepsItsHold(t *testing.T) {
	f := newRestoreFixture(t)
	f.putObject(0)
	f.copier.Lead(f.elect("id"))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	f.onAppend = cancel
	f.copier.Run(ctx)
	assert.Empty(t, f.status().Error)
	assert.Len(t, f.holds(), 1)
}

func TestTheHoldNamesThePoint(t *testing.T) {
	f := newRestoreFixture(t)
	f.copier.Lead(f.elect("id"))
	require.Error(t, f.copier.pass(t.Context()))
	require.Len(t, f.holds(), 1)
	point, _, _ := backupstore.ParseHold(filepath.Base(f.holds()[0]))
	assert.EqualValues(t, 1, point)
}

func TestALogThatACrashLeftStartingTooEarlyGetsThePointsStart(t *testing.T) {
	f := newRestoreFixture(t)
	f.putObject(1)
	leader := f.elect("id")
	require.NoError(t, leader.Append(f.batch(1)))
	f.copier.Lead(leader)
	require.NoError(t, f.copier.pass(t.Context()))
	assert.EqualValues(t, 2, f.status().Start)
	assert.EqualValues(t, 5, f.status().End)
}

func TestARepeatedPassSkipsWhatTheLogHasGotMeanwhile(t *testing.T) {
	f := newRestoreFixture(t)
	f.putObject(0)
	leader := f.elect("id")
	f.copier.Lead(leader)
	require.Error(t, f.copier.pass(t.Context()))
	require.NoError(t, leader.Append(f.batch(3))) // as by an append that failed after its write
	require.NoError(t, f.copier.pass(t.Context()))
	assert.Empty(t, f.status().Error)
}

func TestAPassIsInterruptedForNewPartitionsOnlyAfterItsInterval(t *testing.T) {
	for name, c := range map[string]struct {
		added bool
		age   time.Duration
		want  error
	}{
		"none was added": {age: time.Hour},
		"a young pass":   {added: true, age: -time.Hour},
		"an old pass":    {added: true, age: time.Hour, want: errAdded},
	} {
		f := newRestoreFixture(t)
		f.copier.Lead(f.elect("id"))
		r := f.copier.beginPass()[0]
		if c.added {
			f.copier.Lead(f.elect("id"))
		}
		var cause error
		_ = f.copier.append(r, nil, time.Now().Add(-c.age), func(err error) { cause = err })
		assert.Equal(t, c.want, cause, name)
	}
}

func TestAFailingRestoreIsRetriedWithABackoffAndLoggedOnce(t *testing.T) {
	f := newRestoreFixture(t)
	leader := f.elect("id")
	synctest.Test(t, func(t *testing.T) {
		logger, logged := logtest.NewNullLogger()
		began := time.Now()
		var attempts []time.Duration
		copier := NewCopier(Config{Log: logrus.NewEntry(logger), Open: func() (*backupstore.Store, error) {
			attempts = append(attempts, time.Since(began)/time.Millisecond)
			return nil, errors.New("no key file")
		}})
		copier.Lead(leader)
		<-copier.wake
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		copier.Run(ctx)
		assert.Equal(t, []time.Duration{0, 250, 750, 1750, 3750, 7750, 15750, 25750}, attempts)
		require.Len(t, logged.AllEntries(), 1)
		assert.Equal(t, 750*time.Millisecond, logged.LastEntry().Time.Sub(began))
		copier.Close()
		assert.Empty(t, copier.beginPass())
	})
}
