package plan

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// threeRacks has the brokers 1 to 6 in the racks a, b, c, a, b, c, and a partition on each set of one
// broker from every rack.
func threeRacks() Cluster {
	c := Cluster{Brokers: brokersIn("abcabc")}
	for id := range int32(24) {
		set := []int32{1 + 3*(id&1), 2 + 3*(id>>1&1), 3 + 3*(id>>2&1)}
		first := id / 8
		c.Partitions = append(c.Partitions, Placed{Partition{"t", id}, slices.Concat(set[first:], set[:first]), 1e9})
	}
	return c
}

func everyGoal(c Cluster) map[string]func() (Assignment, error) {
	return map[string]func() (Assignment, error){
		"spread": c.Spread, "bytes": c.EvenBytes, "racks": c.SpreadRacks, "leaders": c.EvenLeaders,
		"drain":   func() (Assignment, error) { return c.Vacate([]int32{1}, nil) },
		"replace": func() (Assignment, error) { return c.Replace(1, 4) },
		"factor":  func() (Assignment, error) { return c.Factor(4) },
	}
}

func TestABrokerThatIsDownKeepsItsReplicasAndItsRack(t *testing.T) {
	for _, lastRack := range []string{"c", ""} {
		c := threeRacks()
		c.Brokers[5].Rack = lastRack
		c.Down = []int32{6}
		c.UnknownRacks = lastRack == ""
		for name, solve := range everyGoal(c) {
			to, err := solve()
			require.NoError(t, err, name)
			after := c.After(to)
			for i, p := range after.Partitions {
				assert.Equal(t, slices.Contains(c.Partitions[i].Replicas, 6), slices.Contains(p.Replicas, 6), "%s, rack %q: %v", name, lastRack, p)
			}
			after.Brokers = brokersIn("abcabc")
			assert.Zero(t, after.Measure().Crowded, "%s, rack %q", name, lastRack)
		}
	}
}

func TestABrokerThatIsDownCanBeDrained(t *testing.T) {
	c := threeRacks()
	c.Down = []int32{5, 6}
	to, err := c.Vacate(c.Down, nil)
	require.NoError(t, err)
	loads := c.After(to).Loads()
	assert.Equal(t, []int64{24, 24, 0, 0}, []int64{loads[2].Replicas, loads[3].Replicas, loads[5].Replicas, loads[6].Replicas})
	_, err = c.Vacate([]int32{1, 2}, nil)
	assert.ErrorContains(t, err, "Down: brokers 5, 6")
}

func TestAnUnknownRackIsNotMeasuredAsGood(t *testing.T) {
	c := threeRacks()
	c.Brokers[5].Rack = ""
	c.UnknownRacks = true
	c.MinISR = map[string]int{"t": 2}
	assert.Equal(t, 12, c.Measure().Unjudged)
	assert.Nil(t, c.Measure().RackLoss)
}

func TestABrokerWithoutARackDoesNotTurnRacksOff(t *testing.T) {
	c := threeRacks()
	c.Brokers = append(c.Brokers, Broker{ID: 7})
	c.UnknownRacks = true
	to, err := c.Vacate([]int32{1}, nil)
	require.NoError(t, err)
	assert.EqualValues(t, 24, c.After(to).Loads()[4].Replicas, "rack a keeps a replica of every partition")
	to, err = c.Fill([]int32{7})
	require.NoError(t, err)
	assert.NotZero(t, c.After(to).Loads()[7].Replicas, "the operator has named it")
}

func TestADrainedBrokerGetsNoReplicaUnlessItIsNamed(t *testing.T) {
	c := threeRacks()
	c.Brokers = append(c.Brokers, Broker{7, "a"})
	c.Drained = []int32{7}
	for name, solve := range everyGoal(c) {
		to, err := solve()
		require.NoError(t, err, name)
		assert.Zero(t, c.After(to).Loads()[7].Replicas, name)
	}
	for name, solve := range map[string]func() (Assignment, error){
		"fill":     func() (Assignment, error) { return c.Fill([]int32{7}) },
		"drain to": func() (Assignment, error) { return c.Vacate([]int32{1}, []int32{4, 7}) },
		"replace":  func() (Assignment, error) { return c.Replace(1, 7) },
	} {
		to, err := solve()
		require.NoError(t, err, name)
		assert.NotZero(t, c.After(to).Loads()[7].Replicas, name)
	}
}

func TestADrainedBrokerGetsOnlyTheReplicasThatFitNowhereElse(t *testing.T) {
	wide, narrow := Partition{"wide", 0}, Partition{"narrow", 0}
	c := Cluster{Brokers: brokersIn("aaaaa"), Drained: []int32{4, 5},
		Partitions: []Placed{{wide, []int32{1, 2, 3}, 1}, {narrow, []int32{1, 2}, 1}}}
	to, err := c.Vacate([]int32{1}, nil)
	require.NoError(t, err)
	assert.ElementsMatch(t, []int32{2, 3}, to[narrow])
	assert.Subset(t, to[wide], []int32{2, 3})
	assert.NotContains(t, to[wide], int32(1))
	assert.Len(t, to[wide], 3)

	c.Drained = []int32{2, 3}
	to, err = c.Factor(2)
	require.NoError(t, err)
	assert.Len(t, to[wide], 2, "a lower factor may have to keep a drained broker")
}
