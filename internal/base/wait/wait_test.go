package wait

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLoopsThatBeginAtDifferentTimesWakeTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.True(t, Next(t.Context(), time.Second))
		second := time.Now()
		time.Sleep(30 * time.Millisecond)
		for range 8 {
			require.True(t, Next(t.Context(), time.Second/8))
		}
		require.Equal(t, time.Second, time.Since(second))
	})
}

func TestPendingSignalsEndOneSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wake, began := make(chan struct{}, 1), time.Now()
		Signal(wake)
		Signal(wake)
		require.True(t, OrSignal(t.Context(), time.Hour, wake))
		require.Zero(t, time.Since(began))
		require.True(t, OrSignal(t.Context(), time.Hour, wake))
		require.Equal(t, time.Hour, time.Since(began))
	})
}

func TestASleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		require.False(t, For(ctx, time.Hour))
		require.Equal(t, time.Second, time.Since(began))
		require.False(t, For(ctx, 0))
	})
}
