package interop

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

// movingGroup is a group that keeps its two members while its coordinator moves between kinds of
// broker.
type movingGroup struct {
	coordinatorCluster *coordinatorCluster
	*groupFixture
	stop   []func()
	before []string // ids of the members
}

func newMovingGroup(r *coordinatorCluster) *movingGroup {
	r.t.Cleanup(func() { logRebalances(r.t, r.c) })
	s := newGroupFixture(r.t, r.c, "moving", 4, int16(len(r.c.Brokers)))
	g := &movingGroup{coordinatorCluster: r, groupFixture: s, stop: []func(){franzMember(r.t, s), franzMember(r.t, s)}}
	s.awaitStableMembers(2)
	s.produceAndAwaitConsumed(50)
	g.before = s.memberIDs()
	r.c.WaitWhole(r.t, "__consumer_offsets", 1, len(r.c.Brokers))
	return g
}

// requireSameMembers checks that the group has the same members, and that they still consume.
func (g *movingGroup) requireSameMembers() {
	g.t.Helper()
	g.awaitStableMembers(2)
	require.Equal(g.t, g.before, g.memberIDs(), "the members stay in")
	g.produceAndAwaitConsumed(20)
}

// moveCoordinatorToEach moves the group's coordinator to each broker in turn.
func (g *movingGroup) moveCoordinatorToEach() {
	for range g.coordinatorCluster.c.Brokers {
		g.coordinatorCluster.makeCoordinator(g.coordinatorCluster.nextBroker(g.coordinatorCluster.awaitCoordinator(groupKeyType, g.group)), groupKeyType, g.group)
		g.requireSameMembers()
	}
}

// stopEachCoordinator stops each broker while it is the coordinator.
func (g *movingGroup) stopEachCoordinator() {
	t := g.t
	n := len(g.coordinatorCluster.c.Brokers)
	for range n {
		g.coordinatorCluster.c.WaitWhole(t, "__consumer_offsets", 1, n)
		g.coordinatorCluster.c.WaitWhole(t, g.topic, 4, n)
		b := g.coordinatorCluster.awaitCoordinator(groupKeyType, g.group)
		b.Stop(t)
		g.coordinatorCluster.awaitOtherCoordinator(groupKeyType, g.group, b)
		g.requireSameMembers()
		b.Start(t)
		b.WaitReady(t)
	}
}

// finish lets the members leave once both are consuming. A member that lost its coordinator may
// give up its partitions briefly, and has nothing to commit meanwhile.
func (g *movingGroup) finish() {
	g.t.Helper()
	g.requireSameMembers()
	for _, stop := range g.stop {
		stop()
	}
	g.awaitEmptyAndCommitted()
}

// logRebalances logs the brokers' rebalance reasons if the test has failed.
func logRebalances(t *testing.T, c *cluster.Cluster) {
	if !t.Failed() {
		return
	}
	for _, b := range c.Brokers {
		for line := range strings.Lines(b.LogTail(10 << 20)) {
			if strings.Contains(line, "Preparing to rebalance") || strings.Contains(line, "has failed") {
				t.Logf("broker %d: %s", b.ID, line)
			}
		}
	}
}

// memberIDs are the ids of the members, sorted.
func (s *groupFixture) memberIDs() (ids []string) {
	s.t.Helper()
	cluster.Eventually(s.t, patience, func() string {
		g := s.describe()
		if g.Err != nil {
			return g.Err.Error() // retry, since the first broker tried may be down
		}
		for _, m := range g.Members {
			ids = append(ids, m.MemberID)
		}
		return ""
	})
	slices.Sort(ids)
	return ids
}
