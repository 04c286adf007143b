package restarts

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
)

func TestANoticeCoversOneRestartForALimitedTime(t *testing.T) {
	var n Notices
	now := time.Now()
	at := func(epoch int64) []int32 {
		n.Observe(func(int32) int64 { return epoch })
		return n.Restarting(now)
	}
	n.Add(extension.Stopping{Broker: 2, Epoch: 10}, now)
	for _, epoch := range []int64{10, -1, 20, 20} {
		require.Equal(t, []int32{2}, at(epoch))
	}
	require.Empty(t, at(-1), "the new process has crashed")

	n.Add(extension.Stopping{Broker: 2, Epoch: 30}, now)
	require.NotEmpty(t, at(-1))
	require.Empty(t, n.Restarting(now.Add(extension.RestartTime+time.Second)))
}
