package partition

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

func (w *drivenWorld) moveTo(dir string) error {
	return w.m.AlterLogDirs([]LogDirChange{{TP: topicA, Dir: dir}})[0].Err
}

// newMovingWorld leads with batches of one record in /a, and has begun to move them to /b.
func newMovingWorld(t *testing.T, batches int) *drivenWorld {
	w := newDrivenWorld(t)
	w.lead(everyReplica, []int32{1})
	for range batches {
		w.write(1)
	}
	require.NoError(t, w.moveTo("/b"))
	require.True(t, w.moving[topicA])
	return w
}

// finishMove copies one batch at a time, and returns the number of steps.
func (w *drivenWorld) finishMove() (steps int) {
	w.t.Helper()
	for done := false; !done; steps++ {
		var err error
		_, done, err = w.replica().Move(len(batch(1, 10)))
		require.NoError(w.t, err)
		require.Less(w.t, steps, 100)
	}
	return steps
}

func TestAMoveSwapsTheLogsOnceTheCopyHasCaughtUp(t *testing.T) {
	w := newMovingWorld(t, 3)
	waiting := w.fetchAt(ConsumerReplica, 3)
	require.Equal(t, 4, w.finishMove())
	require.False(t, w.hasLogged("Cannot move"))
	require.Equal(t, "/b", w.log().ParentDir())
	require.Equal(t, offsets{committed: 3, end: 3}, w.offsets())
	w.write(1)
	got := responseNow(t, waiting)
	require.NoError(t, got.Err)
	got.Records.Release()
	_, _, err := w.replica().Move(1000)
	require.ErrorIs(t, err, ErrNotMoving)
}

func TestTheSwapCopiesOnlyALittleWithTheReplicaLocked(t *testing.T) {
	w := newMovingWorld(t, chunksAtSwap+1)
	_, done, err := w.replica().swapInFutureLog(1)
	require.NoError(t, err)
	require.False(t, done)
	require.Equal(t, "/a", w.log().ParentDir())
	_, done, err = w.replica().swapInFutureLog(1)
	require.NoError(t, err)
	require.True(t, done)
	require.EqualValues(t, chunksAtSwap+1, w.log().EndOffset())
}

func TestAMoveIsCancelledOnlyByAnotherTarget(t *testing.T) {
	w := newMovingWorld(t, 1)
	future := w.logs.GetFuture(topicA)
	clear(w.moving)
	require.NoError(t, w.moveTo("/b"))
	require.Empty(t, w.moving, "no second mover")
	require.ErrorIs(t, w.moveTo("/c"), kerr.LogDirNotFound)
	require.Same(t, future, w.logs.GetFuture(topicA))

	require.NoError(t, w.moveTo("/a"))
	require.Nil(t, w.logs.GetFuture(topicA))
	require.Empty(t, w.moving)
	require.EqualValues(t, 1, w.log().EndOffset())
}

func TestTheDirectoryOfAReplicaThatDoesNotExistYetIsRemembered(t *testing.T) {
	require.ErrorIs(t, newDrivenWorld(t).moveTo("/b"), kerr.UnknownTopicOrPartition)
	w := newDrivenWorld(t, func(c *Config) { c.InMetadata = func(tp topicref.TopicPartition) bool { return tp == topicA } })
	_, err := w.m.hostedPartition(topicref.TopicPartition{Topic: "other"})
	require.ErrorIs(t, err, kerr.UnknownTopicOrPartition)
	require.ErrorIs(t, w.moveTo("/b"), kerr.ReplicaNotAvailable)
	w.follow(everyReplica)
	require.Equal(t, "/b", w.log().ParentDir())
	require.Empty(t, w.moving)
}

func TestAMoveResumesAfterARestartOnlyForTheSameTopic(t *testing.T) {
	for _, leader := range []int32{1, 2} {
		w := newMovingWorld(t, 3)
		w.restartAfter(func() { clear(w.moving) })
		require.NoError(t, w.apply(w.state(leader, 1, 2))[0].Err)
		require.True(t, w.moving[topicA])
		w.finishMove()
		require.EqualValues(t, 3, w.log().EndOffset())
	}

	w := newDrivenWorld(t)
	w.store(0)
	require.NoError(t, w.logs.PreferDir(topicA, "/b"))
	_, err := w.logs.GetOrCreate(topicA, topicref.TopicID{2}, true)
	require.NoError(t, err)
	w.follow(everyReplica)
	require.Empty(t, w.moving)
	require.Nil(t, w.logs.GetFuture(topicA))
}

func TestAFailedTargetEndsOnlyTheMove(t *testing.T) {
	w := newMovingWorld(t, 1)
	w.forgetCalls()
	w.failDir(w.logs.GetFuture(topicA))
	assert.Empty(t, w.moving)
	assert.Empty(t, w.roles)
	w.write(1)
	assert.ErrorIs(t, w.moveTo("/b"), kerr.KafkaStorageError)
	assert.True(t, w.hasLogged("Cannot move the replica to log directory /b"))

	w.recoverDir("/b")
	assert.True(t, w.moving[topicA])
	assert.Zero(t, w.requests, "no replica was offline")
}

func TestAnOfflineReplicaIsNotMoved(t *testing.T) {
	w := newMovingWorld(t, 1)
	p := w.replica()
	w.failDir(w.log())
	assert.Empty(t, w.moving)
	assert.ErrorIs(t, w.moveTo("/b"), kerr.KafkaStorageError)
	_, _, err := p.Move(1000)
	assert.ErrorIs(t, err, ErrNotMoving)
}

func TestLogDirsShowTheLagOfAMoveAndAFullDirectory(t *testing.T) {
	w := newMovingWorld(t, 3)
	w.lead(everyReplica, everyReplica)
	w.write(2)
	dirs := w.m.LogDirs()
	assert.Equal(t, []LogDirPartition{{TP: topicA, Size: w.log().Size()}}, dirs[0].Partitions)
	assert.Equal(t, []LogDirPartition{{TP: topicA, OffsetLag: 5, IsFuture: true}}, dirs[1].Partitions)

	w.failDir(w.log())
	dirs = w.m.LogDirs()
	assert.Equal(t, LogDirDescription{Path: "/a", Err: kerr.KafkaStorageError, Total: None, Usable: None, Full: true}, dirs[0])
	assert.Equal(t, []LogDirPartition{{TP: topicA, OffsetLag: None, IsFuture: true}}, dirs[1].Partitions)
}

func TestAMoveFlushesALargeCopyBeforeItLocksTheReplica(t *testing.T) {
	w := newDrivenWorld(t)
	w.configure(func(c *commitlog.Config) { c.MaxMessageBytes = 2 * unflushedAtSwap })
	w.store(1, batch(1, unflushedAtSwap))
	w.follow(everyReplica)
	require.NoError(t, w.moveTo("/b"))
	require.Equal(t, 3, w.finishMove(), "a copy, a flush and the swap")
}

func TestAFutureLogWithoutATopicIDBelongsToItsReplica(t *testing.T) {
	w := newDrivenWorld(t)
	w.store(0)
	require.NoError(t, w.logs.PreferDir(topicA, "/b"))
	_, err := w.logs.GetOrCreate(topicA, topicref.TopicID{}, true)
	require.NoError(t, err)
	w.follow(everyReplica)
	require.True(t, w.moving[topicA])
}

func TestADirectoryThatFailedForAnotherReasonIsNotShownAsFull(t *testing.T) {
	for cause, full := range map[syscall.Errno]bool{syscall.EDQUOT: true, syscall.EIO: false} {
		w := newDrivenWorld(t)
		log := w.store(0)
		w.failWrites("/a", cause)
		_, err := log.AppendAsFollower(stored{}.batch())
		require.Error(t, err)
		assert.Equal(t, full, w.m.LogDirs()[0].Full, cause)
	}
}

func TestAMoveIsNotAffectedByOtherDirectoriesThatFailAndReturn(t *testing.T) {
	w := newMovingWorld(t, 1)
	w.m.LogDirFailed("/c")
	w.driven.FollowDirs()
	require.True(t, w.moving[topicA])
	clear(w.moving)
	w.m.LogDirReturned("/c")
	w.driven.FollowDirs()
	require.Empty(t, w.moving, "no second mover")
}
