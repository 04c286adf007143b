package plan

import (
	"fmt"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// smallCluster has up to 5 brokers and 5 partitions. Broker 0 is leaving.
func smallCluster(r *rand.Rand) Cluster {
	var c Cluster
	racks := r.IntN(4)
	for id := range 3 + r.Int32N(3) {
		c.Brokers = append(c.Brokers, Broker{ID: id + 1})
		if racks > 1 {
			c.Brokers[id].Rack = fmt.Sprint(r.IntN(racks))
		}
	}
	for topic, partitions := range []int32{1 + r.Int32N(3), 1 + r.Int32N(2)} {
		factor := 1 + r.IntN(3)
		for id := range partitions {
			p := Placed{Partition: Partition{fmt.Sprint(topic), id}, Bytes: int64(5e9 * math.Exp(r.NormFloat64()))}
			for _, b := range r.Perm(len(c.Brokers))[:factor] {
				p.Replicas = append(p.Replicas, int32(b))
			}
			c.Partitions = append(c.Partitions, p)
		}
	}
	return c
}

// imbalance returns the sums of squares of the replicas per topic and broker, the replicas per
// broker and the bytes per broker, and the bytes copied.
func imbalance(c Cluster, lists [][]int32) (squares [3]float64, copied int64) {
	var ofTopic [2][6]float64
	var bytes [6]int64
	for i, p := range c.Partitions {
		for _, id := range lists[i] {
			ofTopic[p.Topic[0]-'0'][id]++
			bytes[id] += p.Bytes
			if !slices.Contains(p.Replicas, id) {
				copied += p.Bytes
			}
		}
	}
	for id, n := range bytes {
		a, b := ofTopic[0][id], ofTopic[1][id]
		squares[0], squares[1], squares[2] = squares[0]+a*a+b*b, squares[1]+(a+b)*(a+b), squares[2]+float64(n)*float64(n)
	}
	return squares, copied
}

// everyPlacement visits the placements that spread each partition over the racks.
func everyPlacement(c Cluster, visit func(lists [][]int32)) {
	byFactor, racks := map[int][][]int32{}, RacksOf(c.Brokers)
	for set := range uint(1) << len(c.Brokers) {
		var list []int32
		for rest := set; rest > 0; rest &= rest - 1 {
			list = append(list, c.Brokers[bits.TrailingZeros(rest)].ID)
		}
		if !racks.Crowded(list) {
			byFactor[len(list)] = append(byFactor[len(list)], list)
		}
	}
	var extend func(lists [][]int32)
	extend = func(lists [][]int32) {
		if len(lists) == len(c.Partitions) {
			visit(lists)
			return
		}
		for _, list := range byFactor[len(c.Partitions[len(lists)].Replicas)] {
			extend(append(lists, list))
		}
	}
	extend(make([][]int32, 0, len(c.Partitions)))
}

func TestSmallPlansCopyLittleMoreThanTheOptimum(t *testing.T) {
	worst := 1.0
	for seed := range max(200, *clusters) {
		c := smallCluster(rand.New(rand.NewPCG(seed, 3)))
		to, err := c.Spread()
		require.NoError(t, err)
		require.Zero(t, c.After(to).Measure().Crowded, "seed %d", seed)
		var planned [][]int32
		for _, p := range c.After(to).Partitions {
			planned = append(planned, p.Replicas)
		}
		ours, copied := imbalance(c, planned)
		least := copied
		everyPlacement(c, func(lists [][]int32) {
			other, n := imbalance(c, lists)
			switch counts := slices.Compare(other[:2], ours[:2]); {
			case counts < 0:
				t.Fatalf("seed %d: %v is more even than %v", seed, lists, planned)
			case counts == 0 && other[2] <= ours[2]*(1+1e-12):
				least = min(least, n)
			}
		})
		ratio := float64(copied+1) / float64(least+1)
		worst = max(worst, ratio)
		assert.LessOrEqual(t, ratio, 1.1, "seed %d: %v became %v", seed, c, planned)
	}
	t.Logf("the worst plan copies %.3f times the optimum", worst)
}
