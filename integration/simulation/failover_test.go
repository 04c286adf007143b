package simulation

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// All brokers die. One replica returns and becomes the controller while the other's session lasts.
func TestTheSessionOfADeadMemberDoesNotCostARestartedOneItsPlaceInTheISR(t *testing.T) {
	for _, leaderReturns := range []bool{true, false} {
		c := newScriptedCluster(t, "3.9", 3, "")
		c.produce(c.leader)
		c.runFor(time.Second)
		returns, dead := c.leader, c.follower
		if !leaderReturns {
			returns, dead = dead, returns
		}
		for _, n := range c.nodes {
			if n != dead {
				n.crash(processCrash)
			}
		}
		c.runFor(sessionTimeout / 2)
		dead.crash(processCrash)
		returns.start()
		c.runFor(4 * sessionTimeout)

		require.Contains(t, c.trace.String(), "restarted while there was no controller")
		require.Equal(t, returns.id, c.state().Leader)
		require.EqualValues(t, 1, c.log(returns).HighWatermark())
	}
}
