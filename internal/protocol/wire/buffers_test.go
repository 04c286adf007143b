package wire

import (
	"runtime"
	"runtime/debug"
	"sync"
	"testing"
	"time"
	"weak"

	"github.com/stretchr/testify/require"
)

func TestBuffersHaveTheRequestedCapacity(t *testing.T) {
	for _, n := range []int{0, 1, 1023, 1024, 1025, 1280, 1281, 1 << 20, 1<<20 + 1, 1<<20 + 100, 100 << 20, 1<<27 + 1} {
		for range 2 { // the first buffer is newly allocated, the second comes from the pool
			buf := GetBuffer(n)
			require.Empty(t, buf)
			require.GreaterOrEqual(t, cap(buf), n)
			if n > 1024 {
				require.LessOrEqual(t, cap(buf), n+n/4+1, "no more than a quarter is wasted")
			}
			PutBuffer(buf)
		}
	}
}

func TestPoolingBuffersOfAnySizeNeverYieldsATooSmallOne(t *testing.T) {
	for n := range 5000 {
		PutBuffer(make([]byte, n))
		require.GreaterOrEqual(t, cap(GetBuffer(n)), n)
	}
	PutBuffer(nil)
}

func TestAHugeBufferIsReusedByAnyGoroutineAndFreedByOneCollection(t *testing.T) {
	const size = 90_000_000
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	first := GetBuffer(size)[:1]
	memory := weak.Make(&first[0])
	PutBuffer(first)
	for range 20 {
		reused := make(chan bool)
		go func() {
			buf := GetBuffer(size)[:1]
			same := &buf[0] == memory.Value()
			PutBuffer(buf)
			reused <- same
		}()
		require.True(t, <-reused)
	}
	runtime.GC()
	require.Nil(t, memory.Value())
}

func TestLargeBuffersDoNotGrowWithTheNumberOfCores(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(32))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for _, size := range []int{maxPerCoreBytes + 1, 1 << 20, maxRetainedBytes} {
		var oneAtATime sync.Mutex
		var users sync.WaitGroup
		seen := map[*byte]bool{}
		for range 32 {
			users.Go(func() {
				for range 100 {
					oneAtATime.Lock()
					buf := GetBuffer(size)[:1]
					seen[&buf[0]] = true
					PutBuffer(buf)
					oneAtATime.Unlock()
					runtime.Gosched()
				}
			})
		}
		users.Wait()
		require.Equal(t, 1, len(seen), "buffers of %d bytes", size)
	}
}

func TestALargeBufferIsKeptWhileItIsUsedBetweenCollections(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	var pool sharedPool
	first := make([]byte, 1, 1<<20)
	memory := weak.Make(&first[0])
	pool.put(first)
	for range 3 {
		runtime.GC()
		pool.age()
		buf := pool.take()
		require.NotNil(t, buf)
		require.Nil(t, pool.take(), "a buffer has one user")
		pool.put(buf)
	}
	pool.age()
	runtime.GC()
	require.Nil(t, memory.Value())
	require.Nil(t, pool.take())
}

func TestCollectionsFreeAnIdleLargeBuffer(t *testing.T) {
	for range 2 { // the pools age after every collection, and not only after the first
		buf := GetBuffer(3 << 20)[:1]
		memory := weak.Make(&buf[0])
		PutBuffer(buf)
		require.Eventually(t, func() bool {
			runtime.GC()
			return memory.Value() == nil
		}, time.Minute, time.Millisecond)
	}
}
