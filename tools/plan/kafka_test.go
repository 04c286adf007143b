package plan

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/zkstate/admin"
)

var clusters = flag.Uint64("clusters", 24, "the number of clusters on which plans are compared with Kafka's")

// scenario is a cluster whose brokers or replication factor are to change.
type scenario struct {
	Cluster
	topics []string
	factor int // 0: unchanged
}

var changes = []string{"grow", "shrink", "replace", "factor"}

// newScenario has 3 to 30 brokers in racks of random sizes, and topics that Kafka's algorithm has
// placed. The sizes of topics, and less so of a topic's partitions, are log-normal.
func newScenario(t testing.TB, r *rand.Rand, change string) scenario {
	all, racks := make([]Broker, 4+r.IntN(27)), r.IntN(5)
	for i := range all {
		all[i].ID = int32(i + 1)
		if racks > 1 {
			all[i].Rack = fmt.Sprint("rack-", r.IntN(racks))
		}
	}
	n := 1 + r.IntN(min(len(all)-3, len(all)/2))
	s := scenario{Cluster: Cluster{Brokers: all[n:], MinISR: map[string]int{}}}
	after, factors := all[:len(all)-n], []int{1, 2, 2, 3, 3, 3, 3, 4}
	switch change {
	case "grow":
		after = all
	case "shrink":
		s.Brokers = all
	case "factor":
		pair := [][2]int{{1, 2}, {1, 3}, {2, 3}, {3, 4}, {3, 2}, {4, 3}}[r.IntN(6)]
		s.Brokers, after, factors, s.factor = all, all, pair[:1], pair[1]
	}
	for i := range 4 + r.IntN(12) {
		topic, size := fmt.Sprintf("topic-%02d", i), 5e9*math.Exp(1.5*r.NormFloat64())
		factor := min(factors[r.IntN(len(factors))], len(s.Brokers), len(after))
		s.topics, s.MinISR[topic] = append(s.topics, topic), 1+r.IntN(2)
		for id := range []int32{1, 1, 2, 3, 6, 8, 12, 24, 50}[r.IntN(9)] {
			s.Partitions = append(s.Partitions, Placed{Partition{topic, id}, make([]int32, factor), int64(size * math.Exp(r.NormFloat64()/2))})
		}
	}
	s.Cluster = s.After(kafkasPlan(t, r, s.Cluster, 0))
	if s.factor > 0 { // a new factor moves no replica and no leader, so it cannot undo an imbalance
		to, err := s.Spread()
		require.NoError(t, err)
		s.Cluster = s.After(to)
	}
	s.Brokers = after
	r.Shuffle(len(s.topics), func(i, j int) { s.topics[i], s.topics[j] = s.topics[j], s.topics[i] })
	return s
}

// kafkasPlan assigns each topic like a new one, as kafka-reassign-partitions --generate does.
func kafkasPlan(t testing.TB, r *rand.Rand, c Cluster, factor int) Assignment {
	brokers := make([]admin.BrokerRack, len(c.Brokers))
	for i, b := range c.Brokers {
		if brokers[i].ID = b.ID; b.Rack != "" {
			brokers[i].Rack = &b.Rack
		}
	}
	to := Assignment{}
	for i, p := range c.Partitions {
		if i+1 < len(c.Partitions) && c.Partitions[i+1].Topic == p.Topic {
			continue
		}
		topicFactor := cmp.Or(factor, len(p.Replicas))
		lists, err := admin.AssignReplicas(brokers, int(p.ID)+1, topicFactor, 0, admin.AssignmentStart{Index: r.IntN(len(brokers)), Shift: r.IntN(len(brokers))})
		require.NoError(t, err)
		for id, list := range lists {
			to[Partition{p.Topic, id}] = list
		}
	}
	return to
}

// The ways in which an operator makes plans.
const (
	allAtOnce = "all at once"
	noneRun   = "topic by topic, none run"
	eachRun   = "topic by topic, each run"
)

var modes = []string{allAtOnce, noneRun, eachRun}

func (s scenario) planIn(t testing.TB, mode string) Assignment {
	all := Assignment{}
	for _, topic := range s.topics {
		if mode != allAtOnce {
			s.Selected = func(p Partition) bool { return p.Topic == topic }
		}
		solve := s.Spread
		if s.factor > 0 {
			solve = func() (Assignment, error) { return s.Factor(s.factor) }
		}
		to, err := solve()
		require.NoError(t, err)
		maps.Copy(all, to)
		switch mode {
		case allAtOnce:
			return all
		case eachRun:
			s.Cluster = s.After(to)
		}
	}
	return all
}

// The parts of a rating. Those from replicas to leadersAfterStop are the busiest broker's.
const (
	rackLoss         = "rack loss"
	crowded          = "crowded"
	replicas         = "replicas"
	bytesHeld        = "bytes"
	leaders          = "leaders"
	leadersAfterStop = "leaders after a stop"
	bytesCopied      = "bytes copied"
)

var parts = []string{rackLoss, crowded, replicas, bytesHeld, leaders, leadersAfterStop, bytesCopied}

// rating has a plan's value for each part. Less is better.
type rating map[string]int64

func rate(c Cluster, to Assignment) rating {
	m := c.After(to).Measure()
	r := rating{
		crowded: int64(m.Crowded), replicas: m.Replicas.Max, bytesHeld: m.Bytes.Max, leaders: m.Leaders.Max,
		leadersAfterStop: m.LeadersAfterStop, bytesCopied: c.Transfer(to).Bytes,
	}
	if m.RackLoss != nil {
		r[rackLoss] = int64(*m.RackLoss)
	}
	return r
}

func kafkasMedian(t testing.TB, r *rand.Rand, s scenario) rating {
	runs := map[string][]int64{}
	for range 15 {
		for part, value := range rate(s.Cluster, kafkasPlan(t, r, s.Cluster, s.factor)) {
			runs[part] = append(runs[part], value)
		}
	}
	median := rating{}
	for part, values := range runs {
		slices.Sort(values)
		median[part] = values[len(values)/2]
	}
	return median
}

// allowance returns by how much a part of our plan may exceed Kafka's median.
func allowance(part, mode string, ours, kafkas rating) int64 {
	percent := func(n int64) int64 { return (kafkas[part]*n + 99) / 100 }
	saferInRacks := ours[crowded] < kafkas[crowded]
	betterBalanced := ours[replicas] < kafkas[replicas] && ours[bytesHeld] < kafkas[bytesHeld]
	switch {
	case saferInRacks && (part == replicas || part == bytesHeld):
		// Kafka puts four replicas in two racks as three and one, which spares a small rack's brokers.
		return percent(10)
	case betterBalanced && part == bytesCopied:
		// Kafka's plan may happen to leave a large partition where it is, and that broker overloaded.
		return percent(100)
	case part == bytesHeld, part == bytesCopied:
		return percent(5) // the planner copies nothing for a smaller difference
	case mode != allAtOnce && (part == replicas || part == leaders || part == leadersAfterStop):
		return 1 // the last topics may lack the replicas that would even them out
	}
	return 0
}

func TestPlansBeatKafkasOnAverageAndAreRarelyWorseWithinBounds(t *testing.T) {
	meanRatios, worsePlans := map[string]float64{}, uint64(0)
	for seed := range *clusters {
		r, change, mode := rand.New(rand.NewPCG(seed, 1)), changes[seed%4], modes[seed%3]
		s := newScenario(t, r, change)
		ours, kafkas := rate(s.Cluster, s.planIn(t, mode)), kafkasMedian(t, r, s)
		worse := false
		for _, part := range parts {
			meanRatios[part] += float64(ours[part]+1) / float64(kafkas[part]+1) / float64(*clusters)
			if ours[part] > kafkas[part] {
				worse = true
				t.Logf("seed %d, %s, %s: %s is %d, and %d with Kafka", seed, change, mode, part, ours[part], kafkas[part])
				assert.LessOrEqual(t, ours[part]-kafkas[part], allowance(part, mode, ours, kafkas), "seed %d: %s", seed, part)
			}
		}
		if worse {
			worsePlans++
		}
	}
	assert.LessOrEqual(t, worsePlans, *clusters/40, "plans that are worse in any part")
	for part, most := range map[string]float64{replicas: 0.85, bytesHeld: 0.8, leaders: 0.95, leadersAfterStop: 0.9, bytesCopied: 0.55} {
		assert.Less(t, meanRatios[part], most, "the mean ratio of %s", part)
	}
	t.Logf("%d plans are worse in a part; the mean ratios to Kafka's median are %v", worsePlans, meanRatios)
}

// BenchmarkSpread grows a cluster in three racks from 80 brokers to 100.
func BenchmarkSpread(b *testing.B) {
	for _, size := range []struct{ replicas, perTopic int }{{50_000, 50}, {100_000, 50}, {200_000, 50}, {200_000, 1}, {200_000, 10_000}} {
		b.Run(fmt.Sprintf("replicas=%d/partitions_per_topic=%d", size.replicas, size.perTopic), func(b *testing.B) {
			r := rand.New(rand.NewPCG(1, 2))
			var brokers []Broker
			for id := range int32(100) {
				brokers = append(brokers, Broker{id, fmt.Sprint("rack-", id%3)})
			}
			c := Cluster{Brokers: brokers[:80]}
			for i := range size.replicas / 3 {
				name := Partition{fmt.Sprint("topic-", i/size.perTopic), int32(i % size.perTopic)}
				c.Partitions = append(c.Partitions, Placed{name, make([]int32, 3), int64(1e9 * math.Exp(1.5*r.NormFloat64()))})
			}
			c = c.After(kafkasPlan(b, r, c, 0))
			c.Brokers = brokers
			b.ReportAllocs()
			var to Assignment
			for b.Loop() {
				var err error
				to, err = c.Spread()
				require.NoError(b, err)
			}
			b.Logf("%+v, %+v", c.After(to).Measure(), c.Transfer(to))
		})
	}
}
