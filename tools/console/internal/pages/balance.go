package pages

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"barnabas/tools/cluster"
)

// share is one broker's or partition's amount of something, compared with the others'.
type share struct {
	Value, Largest int64
	Skew           int  // percent above the mean; negative below it
	Known          bool // whether Skew is known
	Uneven         bool // far enough from the mean to be marked
}

// A share is uneven if it differs from the mean by more than unevenPercent and by a minimum: small
// counts cannot be divided evenly, and a few bytes do not matter.
const (
	unevenPercent = 20
	unevenCount   = 1
	unevenBytes   = 64 << 20
)

// SkewText is such as "+12%".
func (s share) SkewText() string {
	switch {
	case !s.Known:
		return ""
	case s.Skew < 0:
		return fmt.Sprintf("−%d%%", -s.Skew)
	case s.Skew == 0:
		return "±0%"
	}
	return fmt.Sprintf("+%d%%", s.Skew)
}

// shares compares values with their mean. Negative values are unknown and left out of it.
func shares(values []int64, minimum int64) []share {
	var sum, n, largest int64
	for _, v := range values {
		if v >= 0 {
			sum, n, largest = sum+v, n+1, max(largest, v)
		}
	}
	out := make([]share, len(values))
	for i, v := range values {
		out[i] = share{Value: v, Largest: largest}
		if v < 0 || sum == 0 || n < 2 {
			continue
		}
		mean := float64(sum) / float64(n)
		percent := 100 * (float64(v) - mean) / mean
		out[i].Skew, out[i].Known = int(math.Round(percent)), true
		out[i].Uneven = math.Abs(percent) > unevenPercent && math.Abs(float64(v)-mean) >= float64(minimum)
	}
	return out
}

// addShares compares each broker's leaders, replicas and bytes with the other brokers'.
func addShares(rows []brokerRow) {
	var leaders, replicas, bytes []int64
	for _, b := range rows {
		leaders, replicas, bytes = append(leaders, int64(b.Leaders)), append(replicas, int64(b.Replicas)), append(bytes, b.Bytes)
	}
	l, r, b := shares(leaders, unevenCount), shares(replicas, unevenCount), shares(bytes, unevenBytes)
	for i := range rows {
		rows[i].LeaderShare, rows[i].ReplicaShare, rows[i].ByteShare = l[i], r[i], b[i]
	}
}

// topicBalance has Kafka Manager's three measures, in percent.
type topicBalance struct {
	Spread      int // of the cluster's brokers have a replica of the topic
	ReplicaSkew int // of those have more replicas than an even assignment would give them
	LeaderSkew  int // of those lead more partitions than they would in an even assignment
}

// brokerCounts counts one broker's replicas and leaders of a topic.
type brokerCounts struct {
	ID                            int32
	Replicas, Leaders             int
	ReplicasSkewed, LeadersSkewed bool
}

// countsByBroker lists the brokers that have replicas of t, in no particular order.
func countsByBroker(t cluster.Topic) []brokerCounts {
	var list []brokerCounts
	replicas := 0
	for _, p := range t.Partitions {
		for _, id := range p.Replicas {
			at := slices.IndexFunc(list, func(h brokerCounts) bool { return h.ID == id })
			if at < 0 {
				at, list = len(list), append(list, brokerCounts{ID: id})
			}
			replicas++
			list[at].Replicas++
			if id == p.Leader && !p.Unavailable() {
				list[at].Leaders++
			}
		}
	}
	even := func(total int) int { return (total + len(list) - 1) / len(list) }
	for i := range list {
		list[i].ReplicasSkewed = list[i].Replicas > even(replicas)
		list[i].LeadersSkewed = list[i].Leaders > even(len(t.Partitions))
	}
	return list
}

// balanceOf measures a topic in a cluster with the given number of brokers, including those that
// are down.
func balanceOf(held []brokerCounts, brokers int) topicBalance {
	if len(held) == 0 {
		return topicBalance{}
	}
	replicas, leaders := 0, 0
	for _, h := range held {
		if h.ReplicasSkewed {
			replicas++
		}
		if h.LeadersSkewed {
			leaders++
		}
	}
	up := func(n int) int { return (100*n + len(held) - 1) / len(held) } // one skewed broker is never 0
	return topicBalance{100 * len(held) / max(brokers, len(held)), up(replicas), up(leaders)}
}

// rack is the brokers with one broker.rack.
type rack struct {
	Title   string
	Brokers []brokerRow
	Down    int
}

// racksOf groups brokers by rack, with those that have none last.
func racksOf(rows []brokerRow) []rack {
	byName := map[string]*rack{}
	var racks []*rack
	rows = slices.Clone(rows)
	slices.SortStableFunc(rows, compareRacks)
	for _, b := range rows {
		title := "Rack " + b.Rack
		switch {
		case b.Rack != "":
		case b.Down && b.Address == "": // it was down before this console started
			title = "Unknown rack"
		default:
			title = "No rack"
		}
		r := byName[title]
		if r == nil {
			r = &rack{Title: title}
			byName[title], racks = r, append(racks, r)
		}
		r.Brokers = append(r.Brokers, b)
		if b.Down {
			r.Down++
		}
	}
	out := make([]rack, len(racks))
	for i, r := range racks {
		out[i] = *r
	}
	return out
}

func compareRacks(a, b brokerRow) int {
	if a.Rack == "" || b.Rack == "" {
		return cmp.Compare(b.Rack, a.Rack)
	}
	return cmp.Compare(a.Rack, b.Rack)
}
