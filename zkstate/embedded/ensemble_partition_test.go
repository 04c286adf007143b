package embedded_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/zkstate/embedded/client"
	"barnabas/zkstate/embedded/proto"
)

// A leader that is partitioned from its followers commits nothing, although it still has clients.
// After the partition it has the writes that the others acknowledged.
func TestAPartitionedLeaderCommitsNothing(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, e *servers) {
		e.start(0, 1, 2)
		h := newHistory(t, e, []int{0, 1, 2})
		for range 3 {
			h.awaitRounds(100)
			leader := e.leader()
			c := e.dial(leader, client.Session{})
			e.setLinksOf(leader, e.links.Cut)
			_, err := c.Call(proto.OpCreate2, create("/never", "", 0))
			require.ErrorIs(t, err, client.ErrClosed)
			h.awaitRounds(50) // the other two servers keep committing writes
			e.setLinksOf(leader, e.links.Heal)
			time.Sleep(time.Second)
			require.Contains(t, e.fourLetterWord(leader, "srvr"), "Mode: follower")
		}
		h.end()
		c := e.dial(0, client.Session{})
		h.verify(c)
		require.False(t, exists(t, c, "/never"))
	})
}
