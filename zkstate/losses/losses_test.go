package losses

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/zkstate"
)

func TestLossesThatExpireNeitherHideNorBecomeOthers(t *testing.T) {
	var agreed []extension.Loss
	for p := range int32(maxPerTopic + 5) {
		agreed = append(agreed, extension.Loss{Partition: p, Expires: 10})
	}
	lasting := []extension.Loss{{Partition: 7, Committed: 3}, {Partition: 7, LeaderEpoch: 1}}
	read := zkstate.Result{Err: zkstate.ErrNoNode}
	for _, added := range [][]extension.Loss{agreed, lasting, agreed} {
		read = zkstate.Result{Data: Add("t", read, added).Data}
	}
	unchanged := func(*extension.Loss) bool { return false }
	_, needed := Revise("t", read, time.UnixMilli(9), unchanged)
	require.False(t, needed)
	op, needed := Revise("t", read, time.UnixMilli(10), unchanged)
	require.True(t, needed)
	require.Equal(t, extension.TopicLosses{Topic: "t", Losses: lasting}, Decode("t", op.Data))
}
