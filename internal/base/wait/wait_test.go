package wait

import (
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
