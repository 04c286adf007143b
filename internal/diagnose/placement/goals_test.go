package placement

import (
	"fmt"
	"maps"
	"math/rand/v2"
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

// ring has partitions of 1 GB whose replicas are on consecutive brokers.
func ring(topics, partitions, factor, brokers int32) (s scenario) {
	for i := range topics * partitions {
		p := Placed{Partition: Partition{fmt.Sprint("t", i/partitions), i % partitions}, Bytes: 1e9}
		for j := range factor {
			p.Replicas = append(p.Replicas, (i+j)%brokers+1)
		}
		if s.Partitions = append(s.Partitions, p); p.ID == 0 {
			s.topics = append(s.topics, p.Topic)
		}
	}
	return s
}

func TestPlansForSingleTopicsFitTogether(t *testing.T) {
	for _, mode := range modes {
		for _, brokers := range [][]Broker{brokersIn("aaaaaa"), brokersIn("aaaaaa")[3:]} {
			s, n := ring(24, 1, 2, 3), int64(len(brokers))
			s.Brokers = brokers
			m := s.After(s.planIn(t, mode)).Measure()
			assert.Equal(t, []Range{{48 / n, 48 / n}, {24 / n, 24 / n}}, []Range{m.Replicas, m.Leaders}, "%s, %d brokers", mode, n)
		}
	}
}

func TestPlansForSingleTopicsFitTogetherWhilePartitionsGrow(t *testing.T) {
	r, s, all := rand.New(rand.NewPCG(1, 4)), ring(24, 1, 2, 3), Assignment{}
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

func TestTheLeadershipsOfAStoppedBrokerAreSplit(t *testing.T) {
	for _, c := range []struct {
		from int32
		to   int
		most int64 // each of four brokers leads 6
	}{{3, 0, 9}, {2, 0, 9}, {1, 2, 8}, {1, 3, 8}, {2, 3, 8}, {4, 2, 8}} {
		s := ring(1, 24, c.from, 4)
		s.Brokers, s.factor = brokersIn("aaaa"), c.to
		to := s.planIn(t, modes[0])
		assert.LessOrEqual(t, s.After(to).Measure().LeadersAfterStop, c.most, "%+v", c)
		assert.Equal(t, 24*max(0, c.to-int(c.from)), s.Transfer(to).Replicas, "%+v", c)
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
	c := ring(2, 12, 2, 3).Cluster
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
	c := ring(10, 4, 1, 3).Cluster
	c.Brokers, c.Free = brokersIn("aaaaa")[3:], map[int32]int64{4: 3e9, 5: 3e9}
	c.Selected = func(p Partition) bool { return p.Topic == "t9" }
	to, err := c.Spread()
	require.NoError(t, err)
	assert.Len(t, to, 4)
	assert.Empty(t, c.Transfer(to).Overfull)
}
