package coordinator

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/record"
)

// H53: requests during loading are refused, and a failed read must not leave an empty state.
func TestH53_NothingIsServedBeforeAllIsLoaded(t *testing.T) {
	m := newMemory()
	sh := newShell(t, m, nil)
	assert.ErrorIs(t, (<-add(sh, 0, 5, false)).err, kerr.NotCoordinator)
	sh.Lead(0, 1)
	awaitLoaded(t, sh)
	require.Equal(t, response{total: 5}, <-add(sh, 0, 5, false))
	sh.Resign(0)
	assert.ErrorIs(t, (<-add(sh, 0, 1, false)).err, kerr.NotCoordinator)

	m.reading, m.readErr = make(chan struct{}), errors.New("bad disk") // the first attempt fails
	sh.Lead(0, 2)
	assert.ErrorIs(t, (<-add(sh, 0, 1, false)).err, kerr.CoordinatorLoadInProgress)
	Collect(sh, func(*sumCore, int64) []int { return []int{1} }, func(all []int, err error) {
		assert.Empty(t, all)
		assert.ErrorIs(t, err, kerr.CoordinatorLoadInProgress)
	})
	told, heardByEach := make(chan int, 1), 0
	sh.Each(func(c *sumCore, _ int64) { heardByEach = c.total })
	sh.Tell(0, func(c *sumCore, _ int64) { told <- c.total })
	close(m.reading)
	assert.Equal(t, 5, <-told, "what is told while it loads is heard afterwards")
	assert.Equal(t, 5, heardByEach, "and what all are told")
	awaitLoaded(t, sh)
	assert.Equal(t, response{total: 7}, <-add(sh, 0, 2, false))
}

// H54: what a core decides after its broker has given up the partition is not
// appended, even if the broker leads again at once.
func TestH54_AResignedShardAppendsNothing(t *testing.T) {
	m := newMemory()
	sh := newShell(t, m, nil)
	sh.Lead(0, 1)
	awaitLoaded(t, sh)
	old := sh.shard(0)
	sh.Resign(0)
	sh.Lead(0, 2)
	awaitLoaded(t, sh)
	old.write(1, []*Append{{Records: []KeyValue{{Key: []byte("k")}}}}, func(_ int64, err error) {
		assert.ErrorIs(t, err, kerr.NotLeaderForPartition)
	})
	assert.Zero(t, m.count(0))
}

func TestANewLeaderEpochReloadsTheShardOnlyIfConfigured(t *testing.T) {
	for _, reload := range []bool{false, true} {
		sh := newShell(t, newMemory(), func(c *Config[*sumCore]) { c.Reload = reload })
		for _, epoch := range []int32{1, 5, 4} {
			sh.Lead(0, epoch)
			awaitLoaded(t, sh)
		}
		want := int32(1)
		if reload {
			want = 5
		}
		assert.Equal(t, want, queryCore(t, sh, 0, func(c *sumCore) int32 { return c.epoch }))
	}
}

func TestResigningWaitsForWhatIsInFlight(t *testing.T) {
	m := newMemory()
	sh := newShell(t, m, nil)
	sh.Lead(0, 1)
	awaitLoaded(t, sh)
	m.hold(true)
	sum := add(sh, 0, 1, false)
	require.Eventually(t, func() bool { return m.count(0) == 1 }, time.Minute, time.Millisecond)
	var gone atomic.Bool
	asked := make(chan error, 1)
	s := sh.shard(0)
	started := make(chan struct{})
	s.Tell(func(*sumCore, int64) {
		s.Go(func(ctx context.Context) func(*sumCore, int64) {
			close(started)
			<-ctx.Done()
			return func(c *sumCore, _ int64) { gone.Store(c.gone); asked <- ctx.Err() }
		})
	})
	<-started
	sh.Resign(0)
	assert.ErrorIs(t, <-asked, context.Canceled)
	assert.True(t, gone.Load(), "the core was unloaded before")
	m.hold(false)
	assert.Equal(t, response{total: 1}, <-sum, "it is committed")
	assert.Empty(t, sum)
}

// queueTogether sends n requests so that all are in the shard's queue before it handles the first.
func queueTogether(sh *sumsShell, n int, alone func(i int) bool) (answers []<-chan response) {
	stop, stopped := make(chan struct{}), make(chan struct{})
	sh.Tell(0, func(*sumCore, int64) { close(stopped); <-stop })
	<-stopped
	for i := range n {
		answers = append(answers, add(sh, 0, 1, alone(i)))
	}
	close(stop)
	return answers
}

func TestQueuedAppendsShareABatch(t *testing.T) {
	m := newMemory()
	sh := newShell(t, m, nil)
	sh.Lead(0, 1)
	awaitLoaded(t, sh)
	never := func(int) bool { return false }
	for _, a := range queueTogether(sh, 50, never) {
		require.NoError(t, (<-a).err)
	}
	assert.Equal(t, 1, m.count(0))

	for _, a := range queueTogether(sh, 50, func(i int) bool { return i == 20 }) {
		require.NoError(t, (<-a).err)
	}
	assert.Equal(t, 4, m.count(0), "one goes alone")

	m.mu.Lock()
	m.largest = 1
	m.mu.Unlock()
	for _, a := range queueTogether(sh, 10, never) {
		require.NoError(t, (<-a).err)
	}
	assert.Equal(t, 14, m.count(0), "what is too large together goes one by one")
	assert.Equal(t, 110, queryCore(t, sh, 0, func(c *sumCore) int { return c.total }))
}

func TestARecordWithALongStringFailsAloneAndIsNoTombstone(t *testing.T) {
	m := newMemory()
	sh := newShell(t, m, nil)
	sh.Lead(0, 1)
	awaitLoaded(t, sh)
	long := string(make([]byte, 1<<15))
	records := []KeyValue{
		{Key: []byte("n"), Value: Encoded((&kmsg.OffsetCommitValue{Metadata: long}).AppendTo(nil))},
		{Key: Encoded((&kmsg.GroupMetadataKey{Group: long}).AppendTo(nil))},
		{Key: []byte("n"), Value: Encoded((&kmsg.OffsetCommitValue{Metadata: long[1:]}).AppendTo(nil))},
	}
	results := []chan error{make(chan error, 1), make(chan error, 1), make(chan error, 1)}
	sh.Tell(0, func(c *sumCore, _ int64) {
		for i, r := range records {
			c.out.Appends = append(c.out.Appends, &Append{Records: []KeyValue{r}, Done: func(_, _ int64, err error) { results[i] <- err }})
		}
	})
	assert.ErrorIs(t, <-results[0], kerr.MessageTooLarge)
	assert.ErrorIs(t, <-results[1], kerr.MessageTooLarge)
	assert.NoError(t, <-results[2])
	assert.Equal(t, 1, m.count(0))
}

func TestABatchIsBounded(t *testing.T) {
	of := func(size, records int) *Append {
		a := &Append{}
		for range records {
			a.Records = append(a.Records, KeyValue{Value: make([]byte, size)})
		}
		return a
	}
	assert.Equal(t, 1, countAppendsForBatch([]*Append{of(1<<20, 1), of(1, 1)}), "a large one goes all the same")
	assert.Equal(t, 3, countAppendsForBatch([]*Append{of(20<<10, 1), of(20<<10, 1), of(20<<10, 1), of(20<<10, 1)}))
	assert.Equal(t, 2, countAppendsForBatch([]*Append{of(1, 500), of(1, 500), of(1, 1)}))
	transactional := of(1, 1)
	transactional.Producer = &Producer{}
	assert.Equal(t, 1, countAppendsForBatch([]*Append{transactional, of(1, 1)}))
	assert.Equal(t, 1, countAppendsForBatch([]*Append{of(1, 1), transactional}))
}

// Apache Kafka 3.9.1 starts each batch of transactional offset commits at sequence 0.
func TestABatchOfATransactionBeginsWithSequenceZero(t *testing.T) {
	m := newMemory()
	sh := newShell(t, m, nil)
	sh.Lead(0, 1)
	awaitLoaded(t, sh)
	list := []*Append{{Records: []KeyValue{{Key: []byte("a")}, {Key: []byte("b")}}, Producer: &Producer{ID: 7, Epoch: 3}}}
	sh.shard(0).write(0, list, func(_ int64, err error) { require.NoError(t, err) })
	b := record.Batch(m.batches[0][0])
	assert.EqualValues(t, 7, b.ProducerID())
	assert.EqualValues(t, 3, b.ProducerEpoch())
	assert.True(t, b.IsTransactional())
	assert.Zero(t, b.BaseSequence())
	assert.EqualValues(t, 1, b.LastSequence())
}

func TestTickRunsAtTheCoresDeadline(t *testing.T) {
	sh := newShell(t, newMemory(), nil)
	sh.Lead(0, 1)
	awaitLoaded(t, sh)
	due := time.Now().Add(20 * time.Millisecond).UnixMilli()
	sh.Tell(0, func(c *sumCore, _ int64) { c.dueMs = due })
	require.Eventually(t, func() bool { return queryCore(t, sh, 0, func(c *sumCore) int64 { return c.ticked }) >= due }, time.Minute, time.Millisecond)

	var calls atomic.Int32
	sh.Every(time.Millisecond, func(*sumCore, int64) { calls.Add(1) })
	require.Eventually(t, func() bool { return calls.Load() > 3 }, time.Minute, time.Millisecond)
}

func TestClosingCompletesEverything(t *testing.T) {
	sh := newShell(t, newMemory(), nil)
	for p := range int32(2) {
		sh.Lead(p, 1)
	}
	awaitLoaded(t, sh)
	var wg sync.WaitGroup
	for i := range 200 {
		wg.Go(func() {
			<-add(sh, int32(i%2), 1, false)
			Collect(sh, func(c *sumCore, _ int64) []int { return []int{c.total} }, func([]int, error) {})
		})
	}
	sh.Close()
	wg.Wait()
	assert.ErrorIs(t, (<-add(sh, 0, 1, false)).err, kerr.NotCoordinator)
}

// An append can complete other requests that wait on the same partition, and their callbacks may
// call the shell. That happens when a transaction marker is committed in the offsets topic.
func TestAnAppendMayCallTheShellWhileItsShardResigns(t *testing.T) {
	for name, resign := range map[string]func(sh *sumsShell){
		"closed": (*sumsShell).Close, "resigned": func(sh *sumsShell) { sh.Resign(0) }, "led again": func(sh *sumsShell) { sh.Lead(0, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMemory()
			sh := newShell(t, m, func(c *Config[*sumCore]) { c.Reload = true })
			sh.Lead(0, 1)
			awaitLoaded(t, sh)
			s := sh.shard(0)
			begun := make(chan struct{})
			m.writing = func() {
				close(begun)
				for s.gate.TryRLock() { // spin until resign is waiting for the write lock
					s.gate.RUnlock()
					runtime.Gosched()
				}
				back := make(chan struct{})
				go func() {
					defer close(back)
					sh.Tell(0, func(*sumCore, int64) {})
				}()
				select {
				case <-back:
				case <-time.After(time.Minute):
					t.Error("the shell waits for an append that waits for the shell")
				}
			}
			sum := add(sh, 0, 1, false)
			<-begun
			resign(sh)
			<-sum
			m.mu.Lock()
			m.writing = nil
			m.mu.Unlock()
		})
	}
}

func TestCoordinatorKeysHashToTheSamePartitionsAsInKafka(t *testing.T) {
	for name, want := range map[string]int32{
		"": 0, "a": 97, "id": 3355, "fixture-group": 476472901, "polygenelubricants": 0, "String": 1808118735, "app-0_1": 795167178,
		"ä": 228, "\U0001F600": 1772899, "my-consumer-group": 1513705513,
	} {
		assert.Equal(t, want, hash(name), name)
	}
	assert.Equal(t, int32(1), hash("fixture-group")%3, "Kafka's log of partition 1 of 3 has it")
}

func TestThePartitionCountIsFixedOnceTheTopicExists(t *testing.T) {
	count, exists := int32(50), false
	sh := newShell(t, newMemory(), func(c *Config[*sumCore]) { c.Partitions = func() (int32, bool) { return count, exists } })
	require.Equal(t, hash("g")%50, sh.PartitionFor("g"))
	count, exists = 10, true
	require.Equal(t, hash("g")%10, sh.PartitionFor("g"))
	count = 20
	require.Equal(t, hash("g")%10, sh.PartitionFor("g"))
}

// The first request wakes the shard's goroutine. If that goroutine did not yield, it would run next
// and write each request in a batch of its own.
func TestConcurrentRequestsShareOneBatch(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	m := newMemory()
	sh := newShell(t, m, nil)
	sh.Lead(0, 1)
	awaitLoaded(t, sh)
	const askers = 100
	name, start := nameForPartition(sh, 0), make(chan struct{})
	var asking sync.WaitGroup
	for range askers {
		asking.Go(func() {
			<-start
			answered := make(chan struct{})
			sh.Do(name, func(core *sumCore, _ int64) {
				core.add(1, false, func(int, error) { close(answered) })
			}, func(error) { close(answered) })
			<-answered
		})
	}
	close(start)
	asking.Wait()
	require.Equal(t, askers, queryCore(t, sh, 0, func(c *sumCore) int { return c.total }))
	require.Less(t, m.count(0), askers/4)
}

func TestAwaitedAndLeaderOnlyAppendsUseSeparateBatches(t *testing.T) {
	awaited, not := &Append{Done: func(int64, int64, error) {}}, &Append{}
	assert.Equal(t, 2, countAppendsForBatch([]*Append{not, not, awaited}))
	assert.Equal(t, 2, countAppendsForBatch([]*Append{awaited, awaited, not}))
}

func TestTheCauseOfAFailedWriteIsLoggedOnce(t *testing.T) {
	m := newMemory()
	m.largest = 1
	logger, lines := test.NewNullLogger()
	logger.SetLevel(logrus.WarnLevel)
	sh := newShell(t, m, func(cfg *Config[*sumCore]) { cfg.Log = logrus.NewEntry(logger) })
	sh.Lead(0, 1)
	awaitLoaded(t, sh)
	for _, name := range []string{"big", "big", "other", "big"} {
		ended := make(chan error)
		sh.Tell(0, func(core *sumCore, _ int64) {
			core.out.Appends = append(core.out.Appends, &Append{Name: name, Records: make([]KeyValue, 2), Done: func(_, _ int64, err error) { ended <- err }})
		})
		require.ErrorIs(t, <-ended, kerr.MessageTooLarge)
	}
	logged := lines.AllEntries()
	require.Len(t, logged, 2)
	require.Contains(t, logged[0].Message, "the records of big ")
	require.Contains(t, logged[1].Message, "the records of other ")
	require.Equal(t, kerr.MessageTooLarge, logged[0].Data[logrus.ErrorKey])
}
