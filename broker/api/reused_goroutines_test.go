package api

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
)

// An append to a hung disk must not delay the transactions of other partitions.
func TestBlockedFunctionsDelayNoOtherAndLeaveFewGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newReusedGoroutines()
		var started atomic.Int32
		startBlocked := func(n int) (release chan struct{}) {
			release = make(chan struct{})
			for range n {
				g.run(func() {
					started.Add(1)
					<-release
				})
			}
			synctest.Wait()
			return release
		}

		release := startBlocked(200)
		assert.EqualValues(t, 200, started.Load())
		close(release)
		synctest.Wait()
		assert.EqualValues(t, maxIdleGoroutines, g.idle.Load())

		release = startBlocked(10)
		assert.EqualValues(t, 210, started.Load())
		assert.EqualValues(t, maxIdleGoroutines-10, g.idle.Load(), "idle goroutines have taken them")

		var closed atomic.Bool
		go func() {
			g.close()
			closed.Store(true)
		}()
		synctest.Wait()
		assert.False(t, closed.Load(), "close waits for the running functions")
		close(release)
		synctest.Wait()
		assert.True(t, closed.Load())
	})
}
