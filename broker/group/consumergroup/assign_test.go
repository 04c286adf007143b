package consumergroup

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func tenTopics(partitionsEach int32) *fakeMetadata {
	md := &fakeMetadata{map[string]Partition{}}
	for i := range 10 {
		md.byName[fmt.Sprint("t", i)] = Partition{[16]byte{byte(i), 1}, partitionsEach}
	}
	return md
}

// joinAll returns a group whose members have joined one at a time. If mixed is set, every second
// member does not subscribe to the first topic.
func joinAll(md *fakeMetadata, members int, mixed bool) *Group {
	g, names := New("g", testConfig()), sortedNames(md.byName)
	for i := range members {
		c := newClient(fmt.Sprint("m", i), names...)
		if mixed && i%2 == 1 {
			c.Topics = names[1:]
		}
		g.Heartbeat(0, &c.Request, md)
	}
	return g
}

func TestEqualSubscriptionsAreBalancedWithTheFewestMoves(t *testing.T) {
	rng, md := rand.New(rand.NewPCG(1, 0)), tenTopics(7)
	g := joinAll(md, 1, false)
	for step := range 500 {
		before := map[*member][]Partition{}
		for _, m := range g.order {
			before[m] = m.Target
		}
		// A member may leave and another join before the next assignment.
		for len(g.order) > 0 && rng.IntN(100) < len(g.order) {
			g.Heartbeat(0, &Request{MemberID: g.order[rng.IntN(len(g.order))].ID, Epoch: leaveEpoch}, md)
		}
		g.Heartbeat(0, &newClient(fmt.Sprint("n", step), sortedNames(md.byName)...).Request, md)

		base, extra, moved, needed, owned := 70/len(g.order), 70%len(g.order), 0, 0, map[Partition]bool{}
		for _, m := range g.order {
			require.Contains(t, []int{base, base + 1}, len(m.Target))
			require.True(t, slices.IsSortedFunc(m.Target, comparePartitions))
			for _, p := range m.Target {
				require.False(t, owned[p])
				owned[p] = true
			}
			moved += len(slices.DeleteFunc(slices.Clone(before[m]), func(p Partition) bool { return contains(m.Target, p) }))
			if needed += max(0, len(before[m])-base); len(before[m]) > base && extra > 0 {
				needed, extra = needed-1, extra-1
			}
		}
		require.Len(t, owned, 70)
		require.Equal(t, needed, moved, "step %d", step)
	}
}

func TestMixedSubscriptionsFixALargeImbalanceWithoutExtraMoves(t *testing.T) {
	md := tenTopics(600)
	g := joinAll(md, 5, true)
	before := g.Describe().Members
	g.Heartbeat(0, &newClient("new", sortedNames(md.byName)...).Request, md)
	for _, m := range g.order {
		require.Len(t, m.Target, 1000)
	}
	for _, old := range before {
		for _, p := range g.members[old.ID].Target {
			require.True(t, contains(old.Target, p), "%s received a partition", old.ID)
		}
	}
}

func TestDescribeShowsPartitionsUntilTheyAreRevoked(t *testing.T) {
	md := tenTopics(1)
	g := joinAll(md, 2, false)
	first := &Request{MemberID: "m0", Epoch: g.members["m0"].Epoch, RebalanceTimeoutMs: -1}
	first.Owned = g.Heartbeat(0, first, md).Assignment
	require.Len(t, first.Owned, 5)
	require.Len(t, g.Describe().Members[0].Assigned, 10)
	g.Heartbeat(0, first, md)
	require.Equal(t, first.Owned, g.Describe().Members[0].Assigned)

	for _, id := range []string{"m0", "m1"} {
		g.Heartbeat(0, &Request{MemberID: id, Epoch: leaveEpoch}, md)
	}
	require.Equal(t, g.Describe().Epoch, g.Describe().TargetEpoch)
}

func BenchmarkThousandJoins(b *testing.B) {
	for _, mixed := range []bool{false, true} {
		b.Run(fmt.Sprint("mixed=", mixed), func(b *testing.B) {
			for b.Loop() {
				joinAll(tenTopics(1000), 1000, mixed)
			}
		})
	}
}

func targets(g *Group) (all []string) {
	for _, m := range g.order {
		text := ""
		for id, indexes := range ByTopic(m.Target) {
			text += fmt.Sprintf("t%d%v", id[0], indexes)
		}
		all = append(all, text)
	}
	return all
}

// The tests in integration/kafka/consumergroups check the same rules against a real Kafka broker.
func TestUniformKeepsTheLowestPartitions(t *testing.T) {
	md := &fakeMetadata{map[string]Partition{"t0": {[16]byte{0, 1}, 7}}}
	require.Equal(t, []string{"t0[0 1 2 3]", "t0[4 5 6]"}, targets(joinAll(md, 2, false)))
	require.Equal(t, []string{"t0[0 1 2]", "t0[4 5]", "t0[3 6]"}, targets(joinAll(md, 3, false)))

	md = &fakeMetadata{map[string]Partition{"t0": {[16]byte{0, 1}, 2}, "t1": {[16]byte{1, 1}, 6}}}
	require.Equal(t, []string{"t0[0 1]t1[0 1]", "t1[2 3 4 5]"}, targets(joinAll(md, 2, false)))
	require.Equal(t, []string{"t0[0 1]t1[0 1]", "t1[2 3 4 5]"}, targets(joinAll(md, 2, true)))
}

// Regression test for KAFKA-19431.
func TestAMemberLosesAnUnsubscribedTopicDuringARevocation(t *testing.T) {
	md := &fakeMetadata{map[string]Partition{"t0": {[16]byte{0, 1}, 2}, "t1": {[16]byte{1, 1}, 2}}}
	g := joinAll(md, 2, false)
	first := &Request{MemberID: "m0", Epoch: g.members["m0"].Epoch, RebalanceTimeoutMs: -1}
	kept := g.Heartbeat(0, first, md).Assignment
	require.Len(t, kept, 2)

	first.Topics = []string{}
	resp := g.Heartbeat(0, first, md)
	require.True(t, resp.HasAssignment)
	require.Empty(t, resp.Assignment)
	require.Equal(t, first.Epoch, resp.Epoch)
	require.Equal(t, "m0", g.owners[kept[0]].ID, "until it confirms the revocation")
}

// Regression test for KAFKA-20434.
func TestOnlyAChangeOfTheGroupsAssignorRaisesTheEpoch(t *testing.T) {
	md := tenTopics(1)
	g := joinAll(md, 3, false)
	raises := func(id, assignor string) bool {
		before := g.epoch
		g.Heartbeat(0, &Request{MemberID: id, Epoch: g.members[id].Epoch, RebalanceTimeoutMs: -1, Assignor: &assignor}, md)
		return g.epoch > before
	}
	for _, id := range []string{"m0", "m1", "m2"} {
		require.False(t, raises(id, Uniform))
	}
	require.False(t, raises("m0", Range))
	require.True(t, raises("m1", Range))
	require.False(t, raises("m2", Range))
}
