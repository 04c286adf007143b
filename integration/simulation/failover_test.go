package simulation

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/zkstate"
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

// All brokers die. The controller returns, and then one replica, whose session has ended before or
// after the controller's election. That of the other replica lasts longer.
func TestTheSessionOfADeadMemberDoesNotCostOneThatIsDownItsPlaceInTheISR(t *testing.T) {
	for _, diesAfter := range []time.Duration{0, sessionTimeout / 3} {
		for _, leaderReturns := range []bool{true, false} {
			c := newScriptedCluster(t, "3.9", 3, "")
			own := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{c.controller.id}}}}
			c.create(zkstate.TopicPath("own"), own.Encode())
			c.produce(c.leader)
			c.runFor(time.Second)
			returns, dead := c.leader, c.follower
			if !leaderReturns {
				returns, dead = dead, returns
			}
			for _, n := range c.nodes {
				if n != dead && n != returns {
					n.crash(processCrash)
				}
			}
			c.runFor(diesAfter)
			returns.crash(processCrash)
			c.runFor(2*sessionTimeout/3 - diesAfter)
			dead.crash(processCrash)
			c.controller.start()
			c.runFor(2 * sessionTimeout)
			returns.start()
			c.runFor(2 * sessionTimeout)

			require.Equal(t, returns.id, c.state().Leader)
			require.EqualValues(t, 1, c.log(returns).HighWatermark())
		}
	}
}
