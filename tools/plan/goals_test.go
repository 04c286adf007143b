package plan

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// brokersIn numbers brokers from 1, one for each letter, which is its rack.
func brokersIn(racks string) (list []Broker) {
	for i, rack := range racks {
		list = append(list, Broker{int32(i + 1), string(rack)})
	}
	return list
}

// shape has the sizes of a cluster. partitions is for each topic.
type shape struct{ topics, partitions, factor, brokers int }

// ring has partitions of 1 GB whose replicas are on consecutive brokers.
func ring(of shape) (s scenario) {
	for i := range of.topics * of.partitions {
		p := Placed{Partition: Partition{fmt.Sprint("t", i/of.partitions), int32(i % of.partitions)}, Bytes: 1e9}
		for j := range of.factor {
			p.Replicas = append(p.Replicas, int32((i+j)%of.brokers+1))
		}
		s.Partitions = append(s.Partitions, p)
		if p.ID == 0 {
			s.topics = append(s.topics, p.Topic)
		}
	}
	return s
}

func TestPlansForSingleTopicsFitTogether(t *testing.T) {
	for _, mode := range modes {
		for _, brokers := range [][]Broker{brokersIn("aaaaaa"), brokersIn("aaaaaa")[3:]} {
			s, n := ring(shape{topics: 24, partitions: 1, factor: 2, brokers: 3}), int64(len(brokers))
			s.Brokers = brokers
			m := s.After(s.planIn(t, mode)).Measure()
			assert.Equal(t, []Range{{48 / n, 48 / n}, {24 / n, 24 / n}}, []Range{m.Replicas, m.Leaders}, "%s, %d brokers", mode, n)
		}
	}
}

func TestPlansForSingleTopicsFitTogetherWhilePartitionsGrow(t *testing.T) {
	r, s, all := rand.New(rand.NewPCG(1, 4)), ring(shape{topics: 24, partitions: 1, factor: 2, brokers: 3}), Assignment{}
	s.Brokers = brokersIn("aaaaaa")
	for _, topic := range s.topics {
		for i := range s.Partitions {
			s.Partitions[i].Bytes += r.Int64N(1e5)
		}
		s.Selected = func(p Partition) bool { return p.Topic == topic }
		to, err := s.Spread()
		require.NoError(t, err)
		maps.Copy(all, to)
	}
	assert.Equal(t, Range{8, 8}, s.After(all).Measure().Replicas)
}

// Each of four brokers leads 6 partitions. When one stops, an even split gives the others 8 each.
func TestTheLeadershipsOfAStoppedBrokerAreSplit(t *testing.T) {
	for name, c := range map[string]struct {
		factor, newFactor int // without a newFactor, the plan is a spread
		mostLeaders       int64
		copies            int
	}{
		"a spread reorders three replicas": {factor: 3, mostLeaders: 9},
		"a spread reorders two replicas":   {factor: 2, mostLeaders: 9},
		"one follower is added":            {factor: 1, newFactor: 2, mostLeaders: 8, copies: 24},
		"two followers are added":          {factor: 1, newFactor: 3, mostLeaders: 8, copies: 48},
		"a second follower is added":       {factor: 2, newFactor: 3, mostLeaders: 8, copies: 24},
		"two followers are removed":        {factor: 4, newFactor: 2, mostLeaders: 8},
	} {
		s := ring(shape{topics: 1, partitions: 24, factor: c.factor, brokers: 4})
		s.Brokers = brokersIn("aaaa")
		s.factor = c.newFactor
		to := s.planIn(t, allAtOnce)
		assert.LessOrEqual(t, s.After(to).Measure().LeadersAfterStop, c.mostLeaders, name)
		assert.Equal(t, c.copies, s.Transfer(to).Replicas, name)
	}
}

func TestALowerFactorKeepsBothSites(t *testing.T) {
	name := Partition{"t", 0}
	to, err := Cluster{Partitions: []Placed{{name, []int32{1, 2, 4, 5}, 1}}, Brokers: brokersIn("aaabbb")}.Factor(2)
	require.NoError(t, err)
	assert.Equal(t, Assignment{name: {1, 4}}, to)
}

func TestThreeAndOneBecomeTwoAndTwoWithOneCopy(t *testing.T) {
	c := Cluster{Partitions: []Placed{{Partition{"t", 0}, []int32{4, 1, 2, 3}, 7}}, Brokers: brokersIn("aaabbb"), MinISR: map[string]int{"t": 2}}
	to, err := c.SpreadRacks()
	require.NoError(t, err)
	assert.Equal(t, []int{1, 0}, []int{*c.Measure().RackLoss, *c.After(to).Measure().RackLoss})
	assert.Equal(t, Transfer{Replicas: 1, Bytes: 7, Busiest: 7}, c.Transfer(to))
	c.MinISR = nil
	assert.Nil(t, c.Measure().RackLoss)
}

func TestNoPlanOverfillsADiskWhileAnotherHasSpace(t *testing.T) {
	c := ring(shape{topics: 2, partitions: 12, factor: 2, brokers: 3}).Cluster
	c.Brokers, c.Free = brokersIn("aaaaa"), map[int32]int64{4: 3e9}
	for name, solve := range map[string]func() (Assignment, error){
		"spread": c.Spread, "bytes": c.EvenBytes,
		"fill":   func() (Assignment, error) { return c.Fill([]int32{4, 5}) },
		"drain":  func() (Assignment, error) { return c.Vacate([]int32{1}, nil) },
		"factor": func() (Assignment, error) { return c.Factor(3) },
	} {
		to, err := solve()
		require.NoError(t, err)
		assert.EqualValues(t, 2e9, c.After(to).Loads()[4].Bytes, name)
	}
}

func TestOtherTopicsDoNotTakeTheSpaceOfTheSelectedOne(t *testing.T) {
	c := ring(shape{topics: 10, partitions: 4, factor: 1, brokers: 3}).Cluster
	c.Brokers, c.Free = brokersIn("aaaaa")[3:], map[int32]int64{4: 0, 5: 5e9}
	c.Selected = func(p Partition) bool { return p.Topic == "t9" }
	to, err := c.Spread()
	require.NoError(t, err)
	assert.Len(t, to, 4)
	assert.Empty(t, c.Transfer(to).Overfull)
}

func TestBadInputIsRefusedWithItsCause(t *testing.T) {
	for want, c := range map[string]Cluster{
		"broker 1 is listed twice":                                               {Brokers: []Broker{{ID: 1}, {ID: 1}}},
		"not all brokers have rack information":                                  {Brokers: []Broker{{ID: 1, Rack: "a"}, {ID: 2}}},
		"partition t-0 is listed twice":                                          {Partitions: append(topicOn(on{1}), topicOn(on{2})...)},
		"partition t-0 has no replicas":                                          {Partitions: topicOn(on{})},
		"Replication factor: 3 larger than available brokers: 2.":                {Brokers: brokersIn("aa"), Partitions: topicOn(on{1, 8, 9})},
		"Replication factor: 2 larger than available brokers: 1. Down: broker 2": {Brokers: brokersIn("aa"), Down: []int32{2}, Partitions: topicOn(on{1, 9})},
	} {
		_, err := c.Spread()
		assert.EqualError(t, err, want)
	}
	c := Cluster{Brokers: brokersIn("aa"), Partitions: topicOn(on{1, 2})}
	_, err := c.Vacate([]int32{1}, nil)
	assert.EqualError(t, err, "partition t-0: Replication factor: 2 larger than available brokers: 1.")
	_, err = c.Factor(0)
	assert.EqualError(t, err, "the replication factor must be at least 1, not 0")
}

func only(id int) func(Partition) bool { return func(p Partition) bool { return p == partition(id) } }

// planned returns a plan that must succeed.
func planned(to Assignment, err error) Assignment {
	if err != nil {
		panic(err)
	}
	return to
}

func TestADrainUsesOnlyTheBrokersThatItIsGiven(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaaa"), Partitions: topicOn(on{1}, on{1}, on{4})}
	assert.Equal(t, Assignment{partition(0): {4}, partition(1): {4}}, planned(c.Vacate([]int32{1}, []int32{1, 4})))
}

func TestADrainKeepsEveryOtherReplicaAndLeader(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{2, 1}, on{2, 1}, on{2, 3}, on{2, 3})}
	assert.Equal(t, Assignment{partition(0): {2, 3}, partition(1): {2, 3}}, planned(c.Vacate([]int32{1}, nil)))
}

func TestAReplacementTakesThePositionsOfTheOldBrokerAndNoPartitionTwice(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1, 2}, on{2, 1}, on{3, 1}, on{2})}
	assert.Equal(t, Assignment{partition(0): {3, 2}, partition(1): {2, 3}, partition(2): {3, 2}}, planned(c.Replace(1, 3)))
	c.Selected = only(1)
	assert.Equal(t, Assignment{partition(1): {2, 3}}, planned(c.Replace(1, 3)))

	c = Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1}, on{3})}
	assert.Equal(t, Assignment{partition(0): {3}}, planned(c.Replace(1, 3)), "although broker 2 has less")
}

func TestASpreadReplacesDuplicatesAndUnlistedBrokers(t *testing.T) {
	for _, replicas := range []on{{1, 1}, {1, 9}} {
		c := Cluster{Brokers: brokersIn("aa"), Partitions: topicOn(replicas)}
		assert.Equal(t, Assignment{partition(0): {1, 2}}, planned(c.Spread()))
		c.Brokers = brokersIn("a")
		_, err := c.Spread()
		assert.ErrorAs(t, err, new(*TooFewBrokersError))
	}
}

func TestABalancedClusterNeedsNoPlan(t *testing.T) {
	c := Cluster{Brokers: brokersIn("abc"), Partitions: topicOn(on{1, 2, 3}, on{2, 3, 1}, on{3, 1, 2})}
	for _, solve := range []func() (Assignment, error){c.Spread, c.EvenBytes, c.EvenLeaders, c.SpreadRacks} {
		assert.Empty(t, planned(solve()))
	}
	assert.Empty(t, planned(c.Factor(3)))
}

func TestAPartitionThatIsNotSelectedCausesNoError(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aa"), Partitions: topicOn(on{9}, on{1, 2, 9}), Selected: only(0)}
	assert.Len(t, planned(c.Spread()), 1)
	c.Selected = only(1)
	assert.Empty(t, planned(c.Factor(3)), "it has that factor, although a broker is missing")
	_, err := c.Factor(4)
	assert.EqualError(t, err, "Replication factor: 4 larger than available brokers: 2.")
}

func TestAFillMovesReplicasOnlyToItsBrokers(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1}, on{1}, on{1}, on{1}, on{9})}
	assert.Equal(t, map[int32]Load{
		1: {Replicas: 2, Bytes: 2e9, Leaders: 2}, 2: {}, 3: {Replicas: 2, Bytes: 2e9, Leaders: 2}, 9: {Replicas: 1, Bytes: 1e9, Leaders: 1},
	}, c.After(planned(c.Fill([]int32{3}))).Loads())
}

func TestAFillNeitherImprovesNorWorsensRacks(t *testing.T) {
	c := Cluster{Brokers: brokersIn("abb"), Partitions: topicOn(on{1, 2}, on{1, 2}, on{1, 2}, on{1, 2})}
	after := c.After(planned(c.Fill([]int32{3})))
	assert.Zero(t, after.Measure().Crowded)
	assert.EqualValues(t, 2, after.Loads()[3].Replicas)

	c = Cluster{Brokers: brokersIn("aab"), Partitions: topicOn(on{1, 2}, on{3})}
	assert.Empty(t, planned(c.Fill([]int32{3})))
}

func TestReplicasThatThePlannerCannotSeeCount(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1}), Unlisted: map[int32]int{2: 5}}
	assert.Equal(t, Assignment{partition(0): {3}}, planned(c.Vacate([]int32{1}, nil)))
}

func TestEvenBytesIgnoresTheNumbersOfReplicas(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aa"), Partitions: topicOn(on{1}, on{1}, on{2}, on{2})}
	for i, bytes := range []int64{3000, 1000, 1000, 1000} { // far below the tolerance of other goals
		c.Partitions[i].Bytes = bytes
	}
	assert.Equal(t, Assignment{partition(1): {2}}, planned(c.EvenBytes()))
	assert.Empty(t, planned(c.Spread()))
}

func TestSpreadingRacksMovesOnlyFollowersOfCrowdedPartitions(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aabb"), Partitions: topicOn(on{1, 2}, on{1, 3}, on{1, 3}, on{1, 3})}
	assert.Equal(t, Assignment{partition(0): {1, 4}}, planned(c.SpreadRacks()))
	c.Down = []int32{2}
	assert.Empty(t, planned(c.SpreadRacks()), "the follower is down")
}

func TestAFactorRaisesAndLowers(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1}, on{1, 2, 3}, on{1, 2})}
	assert.Equal(t, map[Partition]int{partition(0): 2, partition(1): 2}, factorsOf(planned(c.Factor(2))))
	c.Selected = only(1)
	assert.Equal(t, Assignment{partition(1): {1, 3}}, planned(c.Factor(2)))
	assert.Equal(t, Assignment{partition(1): {1}}, planned(c.Factor(1)))
	c.Selected = only(2)
	assert.Equal(t, Assignment{partition(2): {1, 2, 3}}, planned(c.Factor(3)))
}

func TestARaisedFactorDoesNotCountOnOtherPartitionsToShrink(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaaa"), Partitions: topicOn(on{1}, on{4, 1}, on{4, 1}, on{1, 2, 3}, on{1, 2, 3}, on{1, 2, 3})}
	c.Selected = func(p Partition) bool { return p.ID < 2 }
	assert.Equal(t, Assignment{partition(0): {1, 4}}, planned(c.Factor(2)))
}

func factorsOf(to Assignment) map[Partition]int {
	factors := map[Partition]int{}
	for p, list := range to {
		factors[p] = len(list)
	}
	return factors
}

func TestEvenLeadersReordersFewPartitions(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aa"), Partitions: topicOn(on{1, 2}, on{1, 2}, on{1}, on{2, 1}, on{1, 9})}
	to := planned(c.EvenLeaders())
	assert.Len(t, to, 1)
	assert.Zero(t, c.Transfer(to))
	assert.Equal(t, map[int32]int64{1: 3, 2: 2, 9: 0}, leadersOf(c.After(to)))

	c.Partitions = topicOn(on{9, 1}, on{8, 9})
	assert.Equal(t, Assignment{partition(0): {1, 9}}, planned(c.EvenLeaders()), "an unlisted broker leads only if no other can")
}

func leadersOf(c Cluster) map[int32]int64 {
	counts := map[int32]int64{}
	for id, load := range c.Loads() {
		counts[id] = load.Leaders
	}
	return counts
}

func TestTheSecondReplicasOfALeaderDiffer(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1, 2, 3}, on{1, 2, 3}, on{2, 3, 1}, on{2, 1, 3}, on{3, 1, 2}, on{3, 2, 1})}
	to := planned(c.EvenLeaders())
	assert.Equal(t, []on{{1, 3, 2}}, slices.Collect(maps.Values(to)))
	assert.EqualValues(t, 3, c.After(to).Measure().LeadersAfterStop)
}

func TestADrainedBrokerThatIsNeededIsTakenFromANewRack(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aabab"), Drained: []int32{2, 3, 4, 5}, Partitions: topicOn(on{1}, on{1})}
	assert.Equal(t, Assignment{partition(0): {1, 3}, partition(1): {1, 5}}, planned(c.Factor(2)))
}

func TestALowerFactorCopiesNothingToADrainedBroker(t *testing.T) {
	c := Cluster{Brokers: brokersIn("abaa"), Drained: []int32{2, 3, 4}, Partitions: topicOn(on{1, 3, 4})}
	assert.Equal(t, Assignment{partition(0): {1, 3}}, planned(c.Factor(2)))
	c.Drained = []int32{3, 4}
	assert.Equal(t, Assignment{partition(0): {1, 3}}, planned(c.Factor(2)), "nor to any other")
}

func TestNoFactorPutsABrokerIntoAListTwice(t *testing.T) {
	c := Cluster{Brokers: brokersIn("abaa"), Drained: []int32{3, 4}, Partitions: topicOn(on{1, 2})}
	assert.ElementsMatch(t, on{1, 2, 3, 4}, planned(c.Factor(4))[partition(0)])
	_, err := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1, 2, 2, 2})}.Factor(3)
	assert.ErrorAs(t, err, new(*TooFewBrokersError))
}

func TestASpreadTakesNothingFromABrokerThatIsDown(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aa"), Down: []int32{1}, Partitions: topicOn(on{1}, on{1})}
	assert.Empty(t, planned(c.Spread()))
}

func TestASpreadEvensOutEachTopic(t *testing.T) {
	c := Cluster{Brokers: []Broker{{ID: 1}, {ID: 2}}, UnknownRacks: true, Partitions: topicOn(on{1}, on{1}, on{2}, on{2})}
	assert.Empty(t, planned(c.Spread()))
	c.Partitions[2].Topic = "u"
	c.Partitions[3].Topic = "u"
	assert.Len(t, planned(c.Spread()), 2)
}

func TestAFillBalancesTheClusterWithTheSelectedPartitions(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aa"), Partitions: topicOn(on{1}, on{1}, on{1}, on{1})}
	for _, selected := range [][]int{{0, 1}, {2, 3}} {
		c.Selected = func(p Partition) bool { return slices.Contains(selected, int(p.ID)) }
		assert.Equal(t, Assignment{partition(selected[0]): {2}, partition(selected[1]): {2}}, planned(c.Fill([]int32{2})))
	}
}

func TestLeadersAreBalancedWithTheSelectedPartitions(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aa"), Partitions: topicOn(on{1, 2}, on{1, 2})}
	for id := range 2 {
		c.Selected = only(id)
		assert.Equal(t, Assignment{partition(id): {2, 1}}, planned(c.EvenLeaders()))
	}
}

func TestGoalsForSomeReplicasReorderNoOtherPartition(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1, 2, 3}, on{1, 2, 3}, on{1, 2, 3})}
	assert.Empty(t, planned(c.EvenBytes()))
	assert.Empty(t, planned(c.Fill([]int32{3})))
	assert.Empty(t, planned(c.Factor(3)))
}

func TestADrainChoosesANewLeaderWhereTheOldOneLeaves(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1, 2}, on{2, 3}, on{2, 3})}
	assert.Equal(t, Assignment{partition(0): {3, 2}}, planned(c.Vacate([]int32{1}, nil)))
}

func TestASecondReplicaAllowsForPartitionsThatHaveNoChoice(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1, 2, 3}, on{1, 2}, on{1, 2}, on{2}, on{2}, on{2}, on{3}, on{3}, on{3})}
	assert.Equal(t, Assignment{partition(0): {1, 3, 2}}, planned(c.EvenLeaders()))
}

func TestALowerFactorChoosesItsSecondReplica(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaaa"), Down: []int32{4}, Partitions: topicOn(on{1, 2, 3, 4}, on{2}, on{2}), Selected: only(0)}
	assert.Equal(t, Assignment{partition(0): {1, 3, 2}}, planned(c.Factor(3)), "broker 2 leads enough")
}

func TestAClusterWithoutAnyRackIsSpreadAsUsual(t *testing.T) {
	c := Cluster{Brokers: []Broker{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}, UnknownRacks: true, Partitions: topicOn(on{1, 2}, on{2, 1})}
	assert.Equal(t, Range{Min: 1, Max: 1}, c.After(planned(c.Spread())).Measure().Replicas)
}

func TestTheFollowersOfAPartitionWithAnUnlistedBrokerKeepTheirOrder(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1, 2, 3, 9}, on{1, 2, 3, 9}, on{2}, on{2}, on{3}, on{3})}
	assert.Empty(t, planned(c.EvenLeaders()))
}

func TestALoweredFactorDoesNotCountOnOtherPartitionsToGrow(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1, 2, 3}, on{1, 2}, on{3}, on{3})}
	c.Selected = func(p Partition) bool { return p.ID < 2 }
	assert.Equal(t, Assignment{partition(0): {1, 2}}, planned(c.Factor(2)))
}

func TestAPlanNeitherDependsOnTheOrderOfItsInputNorChangesIt(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1}, on{1}, on{1})}
	want := planned(c.Spread())
	slices.Reverse(c.Brokers)
	slices.Reverse(c.Partitions)
	assert.Equal(t, want, planned(c.Spread()))
	assert.EqualValues(t, 3, c.Brokers[0].ID)
	assert.Equal(t, partition(2), c.Partitions[0].Partition)
}

func TestANewLeaderAllowsForTheLeadersThatStay(t *testing.T) {
	for _, busy := range []int32{2, 3} {
		c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1, 2}, on{busy})}
		assert.NotEqual(t, busy, planned(c.Vacate([]int32{1}, nil))[partition(0)][0])
	}
}
