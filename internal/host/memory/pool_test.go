package memory

import (
	"math"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func isGranted(t *ticket) bool {
	select {
	case <-t.granted:
		return true
	default:
		return false
	}
}

func TestWaitersAreAdmittedInOrderOnceThePoolIsBelowItsBound(t *testing.T) {
	p := NewPool(100)
	require.True(t, p.TryAcquire(90))
	require.False(t, p.TryAcquire(11))
	require.True(t, p.Acquire(20, nil), "the pool is below its bound")
	huge := p.enqueue(1000)
	tiny := p.enqueue(1)
	require.Equal(t, 2, p.Read().Waiting)

	p.Release(90)
	require.True(t, isGranted(huge))
	require.False(t, isGranted(tiny))
	p.Release(1000)
	require.True(t, isGranted(tiny))
	require.EqualValues(t, 21, p.Used())
}

func TestACancelledWaitTakesNothing(t *testing.T) {
	full, other := NewPool(1), NewPool(1)
	full.Add(1)
	other.Add(1)
	cancel := make(chan struct{})
	close(cancel)
	require.False(t, full.Acquire(5, cancel))
	require.Nil(t, AcquireEither(full, other, 5, cancel))
	for _, p := range []*Pool{full, other} {
		require.EqualValues(t, 1, p.Used())
		require.False(t, p.HasWaiters())
	}
}

func TestAHigherBoundAdmitsWaiters(t *testing.T) {
	p := NewPool(1)
	p.Add(1)
	waiter := p.enqueue(1)
	p.SetBound(2)
	require.True(t, isGranted(waiter))
}

func TestTheTimeOfWaitsInProgressCounts(t *testing.T) {
	var c waitClock
	began := time.Unix(100, 0)
	c.advance(began, 0)
	c.advance(began.Add(time.Second), 1)
	c.advance(began.Add(3*time.Second), 2)
	require.Equal(t, 5*time.Second, c.total)
}

func TestConcurrentUsersKeepTheBoundAndAreAllAdmitted(t *testing.T) {
	const bound, largest = 100, 60
	pools := []*Pool{NewPool(bound), NewPool(bound)}
	var users sync.WaitGroup
	for seed := range uint64(8) {
		users.Go(func() {
			random := rand.New(rand.NewPCG(seed, 0))
			for range 2000 {
				n := 1 + random.Int64N(largest)
				p := pools[random.IntN(2)]
				if random.IntN(2) == 0 {
					p = AcquireEither(pools[0], pools[1], n, nil)
				} else {
					p.Acquire(n, nil)
				}
				assert.Less(t, p.Used(), int64(bound+largest))
				runtime.Gosched()
				p.Release(n)
			}
		})
	}
	users.Wait()
	for _, p := range pools {
		require.Zero(t, p.Used())
		require.False(t, p.HasWaiters())
	}
}

func TestTheBoundsFitTheLimit(t *testing.T) {
	const cgroup = 512 * mib
	const soft = cgroup / 10 * 9
	t.Cleanup(Refit)
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(soft))
	Refit()
	var heap, kernel int64
	for _, k := range Kinds() {
		require.NotEmpty(t, k.String())
		require.Equal(t, k.Bound(), k.Pool().Bound())
		if k == SendQueues || k == ReceiveQueues {
			kernel += k.Bound()
		} else {
			heap += k.Bound()
		}
	}
	require.Less(t, heap, int64(soft))
	require.Less(t, kernel, int64(cgroup-soft))

	debug.SetMemoryLimit(math.MaxInt64)
	require.EqualValues(t, 256*mib, Requests.Bound())
}
