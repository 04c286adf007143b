package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/record"
)

// heldLog is an in-memory offsets topic. While it is held, appends do not complete.
type heldLog struct {
	mu      sync.Mutex
	batches map[int32][]record.Batch
	next    map[int32]int64
	held    bool
	waiting []func()
	err     error
	largest int           // maximum number of records in a batch; 0: no limit
	reading chan struct{} // not nil: Read waits for it
	readErr error
}

func newHeldLog() *heldLog {
	return &heldLog{batches: map[int32][]record.Batch{}, next: map[int32]int64{}}
}

func (l *heldLog) Append(p int32, b []byte, _ coordinator.Terms, done func(int64, error)) {
	l.mu.Lock()
	batch := record.Batch(b)
	if l.err != nil || l.largest > 0 && int(batch.Count()) > l.largest {
		err := l.err
		if err == nil {
			err = kerr.MessageTooLarge
		}
		l.mu.Unlock()
		done(-1, err)
		return
	}
	first := l.next[p]
	batch.SetBaseOffset(first)
	l.batches[p] = append(l.batches[p], batch)
	l.next[p] = first + int64(batch.Count())
	if l.held {
		l.waiting = append(l.waiting, func() { done(first, nil) })
		l.mu.Unlock()
		return
	}
	l.mu.Unlock()
	done(first, nil)
}

func (l *heldLog) hold(on bool) {
	l.mu.Lock()
	l.held = on
	waiting := l.waiting
	l.waiting = nil
	l.mu.Unlock()
	for _, f := range waiting {
		f()
	}
}

func (l *heldLog) count(p int32) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.batches[p])
}

func (*heldLog) Began(int32)                         {}
func (*heldLog) Ended(int32)                         {}
func (*heldLog) Leads(int32) bool                    { return true }
func (*heldLog) Confirm(context.Context, int32) bool { return true }
func (*heldLog) Replaced(int32) bool                 { return false }

func (l *heldLog) Read(ctx context.Context, p int32, each func(record.Entry)) error {
	l.mu.Lock()
	batches, err, reading := l.batches[p], l.readErr, l.reading
	l.readErr = nil
	l.mu.Unlock()
	if reading != nil {
		select {
		case <-reading:
		case <-ctx.Done():
		}
	}
	for _, b := range batches {
		each(record.Entry(b))
	}
	return err
}

func newShell(t *testing.T, l *heldLog) *Coordinator { return newShellOver(t, l, l) }

func newShellOver(t *testing.T, l *heldLog, topic coordinator.Topic) *Coordinator {
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	cfg := harnessConfig()
	cfg.InitialRebalanceDelayMs = 0
	c := New(Config{
		Core: cfg, MinSessionTimeoutMs: 1000, MaxSessionTimeoutMs: 60_000, ExpiryCheck: time.Hour,
		Partitions: func() (int32, bool) { return 2, true }, Now: time.Now, Log: logrus.NewEntry(quiet),
	}, topic)
	t.Cleanup(func() {
		l.hold(false)
		c.Close()
	})
	return c
}

// groupForPartition returns a group id that hashes to partition p of the offsets topic.
func groupForPartition(c *Coordinator, p int32, n int) string {
	for i := 0; ; i++ {
		if g := fmt.Sprintf("g%d", i); c.PartitionFor(g) == p {
			if n == 0 {
				return g
			}
			n--
		}
	}
}

func commitTo(c *Coordinator, group string, offset int64) <-chan error {
	gotResponse := make(chan error, 2)
	c.Commit(commitOne(group, NoGeneration, "", "t", offset), func(r CommitResult) { gotResponse <- r.Errs[0] })
	return gotResponse
}

func fetchFrom(c *Coordinator, group string) (int64, error) {
	gotResponse := make(chan FetchOffsetsResult, 1)
	c.FetchOffsets(&FetchOffsetsRequest{Group: group, Partitions: []topicref.TopicPartition{{Topic: "t", Partition: 0}}}, func(r FetchOffsetsResult) { gotResponse <- r })
	r := <-gotResponse
	if r.Err != nil {
		return 0, r.Err
	}
	return r.Offsets[0].Offset, nil
}

func awaitLoaded(t *testing.T, c *Coordinator, p int32) {
	require.Eventually(t, func() bool {
		_, err := fetchFrom(c, groupForPartition(c, p, 0))
		return err == nil
	}, time.Minute, time.Millisecond)
}

// deposedLog is a partition whose leadership can move without the coordinator being told. Leads
// returns true until the test sets deposed.
type deposedLog struct {
	*heldLog
	deposed atomic.Bool
}

func (l *deposedLog) Leads(int32) bool                  { return !l.deposed.Load() }
func (*deposedLog) Confirm(context.Context, int32) bool { return false }

func TestAReplacedCoordinatorReturnsNoOffsets(t *testing.T) {
	l := &deposedLog{heldLog: newHeldLog()}
	c := newShellOver(t, l.heldLog, l)
	c.Lead(0, 1)
	awaitLoaded(t, c, 0)
	g := groupForPartition(c, 0, 0)
	require.NoError(t, <-commitTo(c, g, 10))
	offset, err := fetchFrom(c, g)
	require.NoError(t, err)
	require.EqualValues(t, 10, offset)
	l.deposed.Store(true)
	_, err = fetchFrom(c, g)
	require.ErrorIs(t, err, kerr.NotCoordinator, "its successor may know of a later commit")
	require.NoError(t, <-commitTo(c, g, 20), "a commit needs no leadership check: its append confirms the leader")
}

func TestADeletionBelowTheMinimumISRChangesNothing(t *testing.T) {
	c := newShell(t, newHeldLog())
	c.Lead(0, 1)
	awaitLoaded(t, c, 0)
	g := groupForPartition(c, 0, 0)
	require.NoError(t, <-commitTo(c, g, 10))
	c.cfg.UnderMinISR = func(int32) bool { return true }

	errs := make(chan error, 1)
	c.DeleteGroup(g, func(err error) { errs <- err })
	require.ErrorIs(t, <-errs, kerr.CoordinatorNotAvailable)
	c.DeleteOffsets(g, []topicref.TopicPartition{{Topic: "t"}}, func(r DeleteOffsetsResult) { errs <- r.Err })
	require.ErrorIs(t, <-errs, kerr.CoordinatorNotAvailable)
	c.DeleteGroup(groupForPartition(c, 0, 1), func(err error) { errs <- err })
	require.ErrorIs(t, <-errs, kerr.GroupIDNotFound)
	offset, err := fetchFrom(c, g)
	require.NoError(t, err)
	require.EqualValues(t, 10, offset)
}

// H53: OffsetFetch returns no offsets while the partition is loading.
func TestH53_NoOffsetsAreReturnedWhileLoading(t *testing.T) {
	l := newHeldLog()
	c := newShell(t, l)
	g := groupForPartition(c, 0, 0)
	_, err := fetchFrom(c, g)
	require.ErrorIs(t, err, kerr.NotCoordinator)
	l.reading = make(chan struct{})
	l.readErr = errors.New("bad disk") // the first attempt fails
	c.Lead(0, 1)
	for _, want := range []error{kerr.CoordinatorLoadInProgress} {
		_, err = fetchFrom(c, g)
		require.ErrorIs(t, err, want)
		require.ErrorIs(t, <-commitTo(c, g, 1), want)
	}
	var beat futureResponse[error]
	c.Heartbeat(&HeartbeatRequest{Group: g}, beat.take)
	assert.NoError(t, *beat.value)
	var s futureResponse[SyncResult]
	c.Sync(&SyncRequest{Group: g}, s.take)
	assert.ErrorIs(t, s.value.Err, kerr.RebalanceInProgress)
	c.List(func(_ []Listed, err error) { assert.ErrorIs(t, err, kerr.CoordinatorLoadInProgress) })
	close(l.reading)
	awaitLoaded(t, c, 0)
	require.NoError(t, <-commitTo(c, g, 7))

	c.Resign(0)
	_, err = fetchFrom(c, g)
	require.ErrorIs(t, err, kerr.NotCoordinator)
	c.Lead(0, 3)
	awaitLoaded(t, c, 0)
	offset, err := fetchFrom(c, g)
	require.NoError(t, err)
	assert.Equal(t, int64(7), offset)
}

func TestResigningCompletesWaitingRequests(t *testing.T) {
	l := newHeldLog()
	c := newShell(t, l)
	c.Lead(0, 1)
	awaitLoaded(t, c, 0)
	l.hold(true)
	gotResponse := commitTo(c, groupForPartition(c, 0, 0), 1)
	joined := make(chan JoinResult, 2)
	g := groupForPartition(c, 0, 1)
	first := make(chan JoinResult, 1)
	c.Join(joinRequest(g, "", "t"), func(r JoinResult) { first <- r })
	require.NoError(t, (<-first).Err)
	// The second member's JoinGroup waits for the first member to rejoin.
	c.Join(joinRequest(g, "", "t"), func(r JoinResult) { joined <- r })
	require.Eventually(t, func() bool { return l.count(0) == 1 }, time.Minute, time.Millisecond)
	c.Resign(0)
	assert.ErrorIs(t, (<-joined).Err, kerr.NotCoordinator)
	l.hold(false)
	assert.NoError(t, <-gotResponse, "it is committed")
	assert.Empty(t, gotResponse)
}

func TestCommitsThatComeTogetherShareABatch(t *testing.T) {
	l := newHeldLog()
	c := newShell(t, l)
	c.Lead(0, 1)
	awaitLoaded(t, c, 0)
	run := func(n int) []<-chan error {
		stop, stopped := make(chan struct{}), make(chan struct{})
		c.Tell(0, func(*Core, int64) { close(stopped); <-stop })
		<-stopped
		var responses []<-chan error
		for i := range n {
			responses = append(responses, commitTo(c, groupForPartition(c, 0, i), int64(i)))
		}
		close(stop)
		return responses
	}
	for _, a := range run(50) {
		require.NoError(t, <-a)
	}
	assert.LessOrEqual(t, l.count(0), 2)

	l.mu.Lock()
	l.largest = 1 // appends that are too large for one batch are written one by one
	l.mu.Unlock()
	for _, a := range run(10) {
		require.NoError(t, <-a)
	}
	for i := range 10 {
		offset, err := fetchFrom(c, groupForPartition(c, 0, i))
		require.NoError(t, err)
		assert.Equal(t, int64(i), offset)
	}
}

func TestCloseCompletesEveryRequest(t *testing.T) {
	l := newHeldLog()
	c := newShell(t, l)
	for p := range int32(2) {
		c.Lead(p, 1)
		awaitLoaded(t, c, p)
	}
	var wg sync.WaitGroup
	for i := range 200 {
		wg.Go(func() {
			<-commitTo(c, fmt.Sprint("group", i), 1)
			c.List(func([]Listed, error) {})
		})
	}
	c.Close()
	wg.Wait()
	assert.ErrorIs(t, <-commitTo(c, "g", 1), kerr.NotCoordinator)
}

func BenchmarkCommits(b *testing.B) {
	l := newHeldLog()
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	c := New(Config{Core: harnessConfig(), ExpiryCheck: time.Hour, Partitions: func() (int32, bool) { return 2, true }, Now: time.Now, Log: logrus.NewEntry(quiet)}, l)
	defer c.Close()
	c.Lead(0, 1)
	c.Lead(1, 1)
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		done := make(chan struct{}, 1)
		for i := int64(0); pb.Next(); i++ {
			c.Commit(commitOne(fmt.Sprint("g", i%100), NoGeneration, "", "t", i), func(CommitResult) { done <- struct{}{} })
			<-done
		}
	})
}
