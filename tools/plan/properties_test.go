package plan

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func placedPartition(topic string, id int32, bytes int64, replicas ...int32) Placed {
	return Placed{Partition: Partition{Topic: topic, ID: id}, Replicas: replicas, Bytes: bytes}
}

func maxReplicationFactor(partitions []Placed) int {
	n := 0
	for _, p := range partitions {
		n = max(n, len(p.Replicas))
	}
	return n
}

func TestVacateMovesAllReplicasOfTheBrokerAndNoOthers(t *testing.T) {
	vacated := 0
	for seed := range uint64(400) {
		partitions, brokers := randomCluster(rand.New(rand.NewPCG(seed, 5)), 7, 12, 3)
		cluster := Cluster{Partitions: partitions, Brokers: brokers}
		leaving := brokers[0].ID
		to, err := cluster.Vacate([]int32{leaving}, nil)
		if err != nil {
			require.GreaterOrEqual(t, maxReplicationFactor(partitions)+1, len(brokers), "seed %d: %v", seed, err)
			continue
		}
		for _, p := range partitions {
			replicas, changes := to[p.Partition]
			require.Equal(t, slices.Contains(p.Replicas, leaving), changes, "seed %d: %v", seed, p)
			if !changes {
				continue
			}
			vacated++
			require.NotContains(t, replicas, leaving)
			require.Len(t, replicas, len(p.Replicas))
			requireValid(t, []Placed{p}, append(slices.Clone(brokers), Broker{ID: int32(len(brokers) + 1)}), Assignment{p.Partition: replicas})
			for _, id := range p.Replicas {
				require.Equal(t, id != leaving, slices.Contains(replicas, id), "seed %d: replicas on other brokers must not move", seed)
			}
			if p.Replicas[0] != leaving {
				require.Equal(t, p.Replicas[0], replicas[0], "seed %d: a preferred leader that keeps its replica must stay the leader", seed)
			}
		}
	}
	assert.Greater(t, vacated, 500)
}

type partitionToPlace struct {
	Placed
	kept            []int32
	replicasToPlace int
}

// eachPlacement calls look with every possible assignment of the open replicas to the brokers.
func eachPlacement(open []partitionToPlace, brokers []Broker, to Assignment, look func(Assignment)) {
	if len(open) == 0 {
		look(to)
		return
	}
	p := open[0]
	var take func(set []int32, from int)
	take = func(set []int32, from int) {
		if len(set) == len(p.kept)+p.replicasToPlace {
			to[p.Partition] = set
			eachPlacement(open[1:], brokers, to, look)
			return
		}
		for i := from; i < len(brokers); i++ {
			if !slices.Contains(set, brokers[i].ID) {
				take(append(slices.Clone(set), brokers[i].ID), i+1)
			}
		}
	}
	take(p.kept, 0)
}

func TestVacatePlacesReplicasOptimally(t *testing.T) {
	judged := 0
	for seed := range uint64(300) {
		partitions, brokers := randomCluster(rand.New(rand.NewPCG(seed, 6)), 5, 3, 3)
		leaving := brokers[len(brokers)-1].ID
		rest := brokers[:len(brokers)-1]
		got, err := Cluster{Partitions: partitions, Brokers: brokers}.Vacate([]int32{leaving}, nil)
		if err != nil {
			continue
		}
		whole := func(to Assignment) Assignment {
			out := Assignment{}
			for _, p := range partitions {
				out[p.Partition] = p.Replicas
				if to[p.Partition] != nil {
					out[p.Partition] = to[p.Partition]
				}
			}
			return out
		}
		var open []partitionToPlace
		for _, p := range partitions {
			if slices.Contains(p.Replicas, leaving) {
				kept := Without(p.Replicas, []int32{leaving})
				open = append(open, partitionToPlace{p, kept, 1})
			}
		}
		have := scoreOf(partitions, brokers, whole(got))
		eachPlacement(open, rest, Assignment{}, func(other Assignment) {
			best := scoreOf(partitions, brokers, whole(other))
			require.LessOrEqual(t, slices.Compare(have[:3], best[:3]), 0, "seed %d: %v is worse than %v", seed, got, other)
		})
		judged++
	}
	assert.Greater(t, judged, 100)
}

func TestVacateUsesOnlyTheGivenTargets(t *testing.T) {
	cluster := Cluster{Partitions: []Placed{placedPartition("t", 0, 1, 1, 2), placedPartition("t", 1, 1, 2, 3), placedPartition("u", 0, 1, 1)}, Brokers: []Broker{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}}
	to, err := cluster.Vacate([]int32{1}, []int32{4})
	require.NoError(t, err)
	assert.Equal(t, Assignment{{Topic: "t", ID: 0}: {4, 2}, {Topic: "u", ID: 0}: {4}}, to, "broker 4 must lead t-0, since broker 2 already leads t-1, and is the only target for u")
	_, err = cluster.Vacate([]int32{1}, []int32{2})
	assert.EqualError(t, err, "partition t-0: Replication factor: 2 larger than available brokers: 1.")
	cluster.Selected = func(p Partition) bool { return p.Topic == "u" }
	to, err = cluster.Vacate([]int32{1}, nil)
	require.NoError(t, err)
	assert.Equal(t, Assignment{{Topic: "u", ID: 0}: {3}}, to, "t-0 is expected to go to broker 4")
}

func TestADeadBrokerCanBeVacatedAndReplaced(t *testing.T) {
	cluster := Cluster{Partitions: []Placed{placedPartition("t", 0, 1, 9, 2), placedPartition("t", 1, 1, 2, 9), placedPartition("t", 2, 1, 3, 9)}, Brokers: []Broker{{ID: 2}, {ID: 3}}}
	to, err := cluster.Vacate([]int32{9}, nil)
	require.NoError(t, err)
	assert.Equal(t, Assignment{{Topic: "t", ID: 0}: {2, 3}, {Topic: "t", ID: 1}: {2, 3}, {Topic: "t", ID: 2}: {3, 2}}, withSortedReplicas(to, 0))
	to, err = cluster.Replace(9, 3)
	require.NoError(t, err)
	assert.Equal(t, Assignment{{Topic: "t", ID: 0}: {3, 2}, {Topic: "t", ID: 1}: {2, 3}, {Topic: "t", ID: 2}: {3, 2}}, to, "broker 3 takes broker 9's position, and another broker does where 3 already has a replica")
}

// withSortedReplicas sorts the replicas of partition id of topic "t". Tests use it where either
// replica is an equally good leader.
func withSortedReplicas(to Assignment, id int32) Assignment {
	slices.Sort(to[Partition{Topic: "t", ID: id}])
	return to
}

func TestReplicasInOneRackAreMovedApartAndNoOthers(t *testing.T) {
	brokers := []Broker{{ID: 1, Rack: "a"}, {ID: 2, Rack: "a"}, {ID: 3, Rack: "b"}, {ID: 4, Rack: "c"}}
	cluster := Cluster{Partitions: []Placed{placedPartition("t", 0, 1, 1, 2), placedPartition("t", 1, 1, 1, 3), placedPartition("t", 2, 1, 2, 1, 3)}, Brokers: brokers}
	to, err := cluster.SpreadRacks()
	require.NoError(t, err)
	assert.Equal(t, Assignment{{Topic: "t", ID: 0}: {1, 4}, {Topic: "t", ID: 2}: {2, 3, 4}}, to)
	for seed := range uint64(300) {
		partitions, brokers := randomCluster(rand.New(rand.NewPCG(seed, 7)), 7, 10, 4)
		cluster := Cluster{Partitions: partitions, Brokers: brokers}
		to, err := cluster.SpreadRacks()
		if err != nil {
			// A dead broker has replicas, and too few live brokers are left to take them.
			continue
		}
		before, after := scoreOf(partitions, brokers, cluster.currentAssignment()), scoreOf(partitions, brokers, cluster.After(to).currentAssignment())
		require.LessOrEqual(t, after[0], before[0], "seed %d", seed)
		again, err := cluster.After(to).SpreadRacks()
		require.NoError(t, err)
		if PreviewOf(cluster, to, nil).CrowdedAfter == 0 {
			require.Empty(t, again, "seed %d: a second plan must change nothing", seed)
		}
	}
}

func (c Cluster) currentAssignment() Assignment {
	out := Assignment{}
	for _, p := range c.Partitions {
		out[p.Partition] = p.Replicas
	}
	return out
}

func TestLeadersAreEvenedOutWithoutMovingAnything(t *testing.T) {
	cluster := Cluster{Partitions: []Placed{placedPartition("t", 0, 5, 1, 2), placedPartition("t", 1, 5, 1, 3), placedPartition("t", 2, 5, 1, 2), placedPartition("t", 3, 5, 1, 3)}, Brokers: []Broker{{ID: 1}, {ID: 2}, {ID: 3}}}
	to, err := cluster.EvenLeaders()
	require.NoError(t, err)
	preview := PreviewOf(cluster, to, nil)
	assert.Equal(t, Summary{Replicas: 4, Bytes: 20, Leaders: 2, LeadersChanged: 2}, preview.Summary)
	for _, s := range preview.Shares {
		assert.InDelta(t, 1.5, s.LeadersAfter, 0.5, "broker %d", s.ID)
	}
	for seed := range uint64(200) {
		partitions, brokers := randomCluster(rand.New(rand.NewPCG(seed, 8)), 6, 12, 3)
		cluster := Cluster{Partitions: partitions, Brokers: brokers}
		to, err := cluster.EvenLeaders()
		require.NoError(t, err)
		for _, p := range partitions {
			if to[p.Partition] != nil {
				require.ElementsMatch(t, p.Replicas, to[p.Partition])
			}
		}
		spread := func(of Assignment) (sum int) {
			leads := map[int32]int{}
			for _, replicas := range of {
				leads[replicas[0]]++
			}
			for _, n := range leads {
				sum += n * n
			}
			return sum
		}
		if !slices.ContainsFunc(partitions, func(p Placed) bool { return slices.Contains(p.Replicas, int32(len(brokers)+1)) }) && partitions[0].Topic == partitions[len(partitions)-1].Topic {
			require.LessOrEqual(t, spread(cluster.After(to).currentAssignment()), spread(cluster.currentAssignment()), "seed %d", seed)
		}
	}
}

func TestAnEmptyBrokerIsFilledAndNothingMovesBetweenOthers(t *testing.T) {
	var partitions []Placed
	for i := range int32(12) {
		partitions = append(partitions, placedPartition("t", i, int64(i), 1+i%3, 1+(i+1)%3))
	}
	cluster := Cluster{Partitions: partitions, Brokers: []Broker{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}}
	to, err := cluster.Fill([]int32{4})
	require.NoError(t, err)
	preview := PreviewOf(cluster, to, nil)
	for _, s := range preview.Shares {
		assert.Equal(t, 6, s.ReplicasAfter, "broker %d", s.ID)
		assert.InDelta(t, 3, s.LeadersAfter, 1, "broker %d", s.ID)
	}
	for _, c := range preview.Changes {
		assert.Equal(t, []int32{4}, c.Adds)
	}
	again, err := cluster.After(to).Fill([]int32{4})
	require.NoError(t, err)
	assert.Empty(t, again)
}

func TestBytesAreEvenedOutWithFewerBytesThanTheDifference(t *testing.T) {
	cluster := Cluster{Partitions: []Placed{placedPartition("t", 0, 500, 1), placedPartition("t", 1, 300, 1), placedPartition("t", 2, 100, 1), placedPartition("t", 3, 100, 2)}, Brokers: []Broker{{ID: 1}, {ID: 2}}}
	to, err := cluster.EvenBytes()
	require.NoError(t, err)
	assert.Equal(t, Assignment{{Topic: "t", ID: 1}: {2}, {Topic: "t", ID: 2}: {2}}, to)
	for seed := range uint64(200) {
		partitions, brokers := randomCluster(rand.New(rand.NewPCG(seed, 9)), 6, 12, 3)
		cluster := Cluster{Partitions: partitions, Brokers: brokers}
		to, err := cluster.EvenBytes()
		require.NoError(t, err)
		preview := PreviewOf(cluster, to, nil)
		squares := func(bytes func(Share) int64) (sum int64) {
			for _, s := range preview.Shares {
				if int(s.ID) <= len(brokers) {
					sum += bytes(s) * bytes(s)
				}
			}
			return sum
		}
		before, after := squares(func(s Share) int64 { return s.Bytes }), squares(func(s Share) int64 { return s.BytesAfter })
		require.LessOrEqual(t, after, before, "seed %d", seed)
		require.Equal(t, len(to) > 0, after < before, "seed %d", seed)
		require.LessOrEqual(t, preview.CrowdedAfter, preview.Crowded, "seed %d", seed)
		requireValid(t, partitions, append(slices.Clone(brokers), Broker{ID: int32(len(brokers) + 1)}), cluster.After(to).currentAssignment())
	}
}

func TestAPreviewCountsWhatEachBrokerGetsAndGives(t *testing.T) {
	cluster := Cluster{Partitions: []Placed{placedPartition("t", 0, 100, 1, 2), placedPartition("t", 1, 50, 2, 3)}, Brokers: []Broker{{ID: 1, Rack: "a"}, {ID: 2, Rack: "a"}, {ID: 3, Rack: "b"}}}
	preview := PreviewOf(cluster, Assignment{{Topic: "t", ID: 0}: {3, 2}}, map[Partition]int{{Topic: "t", ID: 0}: 1, {Topic: "t", ID: 1}: 2})
	assert.Equal(t, []Change{{Partition: Partition{Topic: "t", ID: 0}, From: []int32{1, 2}, To: []int32{3, 2}, Adds: []int32{3}, Removes: []int32{1}, Bytes: 100}}, preview.Changes)
	assert.Equal(t, []Share{
		{Broker: Broker{ID: 1, Rack: "a"}, Replicas: 1, Leaders: 1, Bytes: 100, Out: 100},
		{Broker: Broker{ID: 2, Rack: "a"}, Replicas: 2, ReplicasAfter: 2, Leaders: 1, LeadersAfter: 1, Bytes: 150, BytesAfter: 150},
		{Broker: Broker{ID: 3, Rack: "b"}, Replicas: 1, ReplicasAfter: 2, LeadersAfter: 1, Bytes: 50, BytesAfter: 150, In: 100},
	}, preview.Shares)
	assert.Equal(t, []any{1, 0, 1, Partition{Topic: "t", ID: 0}}, []any{preview.Crowded, preview.CrowdedAfter, preview.SmallestISR, preview.SmallestISRAt})
	assert.Equal(t, Summary{Replicas: 2, Moved: 1, Bytes: 200, MovedBytes: 100, Leaders: 1, LeadersChanged: 1}, preview.Summary)
	assert.Equal(t, -1, PreviewOf(cluster, nil, nil).SmallestISR)
}

func TestABrokerThatLeavesStopsLeadingFirst(t *testing.T) {
	cluster := Cluster{Partitions: []Placed{placedPartition("t", 0, 1, 1, 2, 3), placedPartition("t", 1, 1, 2, 1), placedPartition("t", 2, 1, 1)}, Brokers: []Broker{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}}
	got := cluster.StepDown([]int32{1}, Assignment{{Topic: "t", ID: 0}: {3, 2, 4}, {Topic: "t", ID: 1}: {2, 3}, {Topic: "t", ID: 2}: {4}})
	assert.Equal(t, Assignment{{Topic: "t", ID: 0}: {3, 2, 1}}, got)
	got = cluster.StepDown([]int32{1}, Assignment{{Topic: "t", ID: 0}: {4, 2, 3}})
	assert.Equal(t, Assignment{{Topic: "t", ID: 0}: {2, 3, 1}}, got)
}
