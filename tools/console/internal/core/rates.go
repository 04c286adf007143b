package core

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/history"
	"barnabas/tools/plan"
)

// Rates is what producers write, by partition, by topic, by leader and in total.
type Rates struct {
	partitions map[string][]partitionReading
	Topics     map[string]Rate
	Brokers    map[int32]Rate
	Total      Rate
}

// Partition is a partition's rate, without bytes out, which brokers count by topic.
func (r Rates) Partition(topic string, id int32) Rate {
	if list := r.partitions[topic]; id >= 0 && int(id) < len(list) && !list[id].rate.partial {
		return list[id].rate
	}
	return Rate{}
}

// Rate is per second. Bytes are as stored: compressed, and of one replica.
type Rate struct {
	Messages, Bytes cluster.Rate
	Out             BytesOutRate
	partial         bool // it leaves out partitions that are offline, or whose leader does not respond
	unreached       bool // it leaves out one of the latter, which may still take writes
	estimated       bool // Bytes of a partition are derived from its last known message size
}

func (r Rate) bound() string {
	if r.partial {
		return "≥ "
	}
	return ""
}

// MessagesText is such as "1 200/s", or "–" if unknown.
func (r Rate) MessagesText() string {
	switch m := r.Messages; {
	case !m.Known:
		return "–"
	case m.PerSecond > 0 && m.PerSecond < 10:
		return r.bound() + fmt.Sprintf("%.2g/s", m.PerSecond)
	}
	return r.bound() + Number(int64(math.Round(r.Messages.PerSecond))) + "/s"
}

// BytesText is such as "1.2 MB/s", or "–" if unknown.
func (r Rate) BytesText() string {
	if !r.Bytes.Known {
		return "–"
	}
	text := cluster.ByteCount(int64(math.Round(r.Bytes.PerSecond))) + "/s"
	if r.estimated {
		text = "≈ " + text
	}
	return r.bound() + text
}

// plus is unknown if either part is: a partial sum would look like a drop in traffic.
func (r Rate) plus(other Rate) Rate {
	add := func(a, b cluster.Rate) cluster.Rate {
		if !a.Known || !b.Known {
			return cluster.Rate{}
		}
		return cluster.Rate{PerSecond: a.PerSecond + b.PerSecond, Known: true}
	}
	return Rate{
		Messages: add(r.Messages, other.Messages), Bytes: add(r.Bytes, other.Bytes),
		partial: r.partial || other.partial, unreached: r.unreached || other.unreached, estimated: r.estimated || other.estimated,
	}
}

func (r Rate) values(size int64) history.Values {
	v := history.None
	if r.Messages.Known && !r.unreached {
		v[history.MessageRate] = int64(math.Round(r.Messages.PerSecond * 1000))
	}
	if r.Bytes.Known && !r.unreached {
		v[history.ByteRate] = int64(math.Round(r.Bytes.PerSecond))
	}
	v[history.Size] = size
	return v
}

var zeroRate = Rate{Messages: cluster.Rate{Known: true}, Bytes: cluster.Rate{Known: true}}

// RateMeter derives rates from log end offsets and the sizes of the leaders' logs, which every
// Kafka version reports over its protocol. The zero value has no previous reading.
type RateMeter struct {
	endsAt, sizesAt time.Time
	topics          map[string][]partitionReading // by partition id
	stored          map[topicOnBroker]int64       // the last known bytes of all replicas
}

type topicOnBroker struct {
	topic  string
	broker int32
}

type partitionReading struct {
	leftOut      Rate // partial if the partition has no leader that responds
	rate         Rate // since the previous reading
	leader       int32
	end, size    int64   // -1: unknown
	messageBytes float64 // the mean when it was last measured; 0: never
}

// Read takes a reading, and adds the topics', brokers' and cluster's series.
func (m *RateMeter) Read(s *cluster.Snapshot, ends map[plan.Partition]int64, at time.Time, series map[history.Key]history.Values) Rates {
	next := RateMeter{at, s.Taken, make(map[string][]partitionReading, len(s.Topics)), make(map[topicOnBroker]int64, len(m.stored))}
	for _, t := range s.Topics {
		list := make([]partitionReading, len(t.Partitions))
		for i, p := range t.Partitions {
			list[i] = partitionReading{leader: p.Leader, end: -1, size: -1}
			if silent := s.Silent[p.Leader] != nil; silent || p.Unavailable() {
				list[i].leftOut = Rate{Messages: zeroRate.Messages, Bytes: zeroRate.Bytes, partial: true, unreached: silent}
			}
			if end, known := ends[plan.Partition{Topic: t.Name, ID: p.ID}]; known {
				list[i].end = end
			}
		}
		next.topics[t.Name] = list
	}
	brokerSizes := next.readSizes(s)
	r := Rates{partitions: next.topics, Topics: make(map[string]Rate, len(s.Topics)), Brokers: map[int32]Rate{}}
	if m.topics != nil {
		r.Total = zeroRate
		for _, id := range s.Answering() {
			r.Brokers[id] = zeroRate
		}
	}
	totalSize := int64(0)
	for _, t := range s.Topics {
		sum, before, list := zeroRate, m.topics[t.Name], next.topics[t.Name]
		for i := range list {
			var one Rate
			if m.topics != nil {
				was := partitionReading{leader: list[i].leader} // a new partition starts empty
				if i < len(before) {
					was = before[i]
				}
				one = list[i].since(was, at.Sub(m.endsAt).Seconds(), s.Taken.Sub(m.sizesAt).Seconds())
			}
			list[i].rate, sum = one, sum.plus(one)
			if led, responds := r.Brokers[list[i].leader]; responds {
				r.Brokers[list[i].leader] = led.plus(one)
			}
		}
		r.Total = r.Total.plus(sum)
		if !slices.ContainsFunc(list, func(p partitionReading) bool { return !p.leftOut.partial }) {
			sum = Rate{}
		}
		r.Topics[t.Name] = sum
		size := next.sizeOf(s, t, m.stored)
		if size < 0 {
			totalSize = history.Unknown
		} else if totalSize >= 0 {
			totalSize += size
		}
		series[history.Key{Kind: history.Topic, Name: t.Name}] = sum.values(size)
	}
	for _, id := range s.Answering() {
		size, known := brokerSizes[id]
		if !known {
			size = history.Unknown
		}
		series[BrokerSeries(id)] = r.Brokers[id].values(size)
	}
	series[history.Key{Kind: history.Cluster}] = r.Total.values(totalSize)
	*m = next
	return r
}

func BrokerSeries(id int32) history.Key {
	return history.Key{Kind: history.Broker, Name: strconv.Itoa(int(id))}
}

// readSizes sets the sizes of the leaders' logs, and sums all replicas by broker.
func (m *RateMeter) readSizes(s *cluster.Snapshot) map[int32]int64 {
	brokers := map[int32]int64{}
	for id, dirs := range s.Dirs {
		sum := int64(0)
		for _, dir := range dirs {
			for _, r := range dir.Replicas {
				m.stored[topicOnBroker{r.Partition.Topic, id}] += r.Size
				sum += r.Size
				if list, i := m.topics[r.Partition.Topic], int(r.Partition.ID); !r.Future && i >= 0 && i < len(list) && list[i].leader == id {
					list[i].size = r.Size
				}
			}
		}
		brokers[id] = sum
	}
	return brokers
}

// sizeOf sums a topic's replicas, or is unknown. An offline replica does not change, so it counts
// with its last known size.
func (m *RateMeter) sizeOf(s *cluster.Snapshot, t cluster.Topic, before map[topicOnBroker]int64) (size int64) {
	offline := map[int32]bool{} // by broker with a replica
	for _, p := range t.Partitions {
		for _, id := range p.Replicas {
			offline[id] = offline[id] || slices.Contains(p.Offline, id)
		}
	}
	known := true
	for id, isOffline := range offline {
		key := topicOnBroker{t.Name, id}
		_, reported := s.Dirs[id]
		if isOffline || !reported {
			last, seen := before[key]
			delete(m.stored, key)
			if seen {
				m.stored[key] = last
			}
			known = known && seen && isOffline
		}
		size += m.stored[key]
	}
	if !known {
		return history.Unknown
	}
	return size
}

// since is a partition's rate. If retention or compaction shrank the log, or the leader changed,
// the bytes are estimated from the last known message size.
func (p *partitionReading) since(was partitionReading, endSeconds, sizeSeconds float64) (r Rate) {
	p.messageBytes = was.messageBytes
	if p.leftOut.partial {
		return p.leftOut
	} else if was.leftOut.partial {
		return was.leftOut
	}
	if was.end < 0 || p.end < was.end || endSeconds <= 0 {
		return r
	}
	messages := float64(p.end-was.end) / endSeconds
	r.Messages = cluster.Rate{PerSecond: messages, Known: true}
	switch {
	case messages == 0:
		r.Bytes.Known = true
	case p.leader == was.leader && was.size >= 0 && p.size >= was.size && sizeSeconds > 0:
		r.Bytes = cluster.Rate{PerSecond: float64(p.size-was.size) / sizeSeconds, Known: true}
		if p.size > was.size {
			p.messageBytes = r.Bytes.PerSecond / messages
		}
	case p.messageBytes > 0:
		r.Bytes, r.estimated = cluster.Rate{PerSecond: messages * p.messageBytes, Known: true}, true
	}
	return r
}
