package core

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/history"
)

func TestBytesOutIsNeverGuessed(t *testing.T) {
	s := &cluster.Snapshot{Brokers: []cluster.Broker{{ID: 1}, {ID: 2}}, Topics: []cluster.Topic{
		{Name: "a", Partitions: []cluster.Partition{{Replicas: []int32{1, 3}}}}, // broker 3 is down
		{Name: "b", Partitions: []cluster.Partition{{Replicas: []int32{2}}}},
	}}
	at := func(seconds time.Duration, topic string, n int64) cluster.BytesOut {
		return cluster.BytesOut{Uptime: seconds * time.Second, Total: n, Topics: map[string]int64{topic: n}}
	}
	const none = "not available"
	var m bytesOutMeter
	for _, step := range []struct {
		name     string
		counters map[int32]cluster.BytesOut
		want     []string // the cluster, broker 2, topics a and b
		recorded int64
	}{
		{"first reading", map[int32]cluster.BytesOut{1: at(10, "a", 500), 2: at(50, "b", 0)}, []string{none, none, none, none}, -1},
		{"both", map[int32]cluster.BytesOut{1: at(20, "a", 600), 2: at(60, "b", 0)}, []string{"10 B/s", "0 B/s", "10 B/s", "0 B/s"}, 10},
		{"restart", map[int32]cluster.BytesOut{1: at(30, "a", 800), 2: at(5, "b", 90)}, []string{"≥ 20 B/s", none, "20 B/s", none}, -1},
		{"Kafka's brokers", nil, []string{none, none, none, none}, -1},
	} {
		rates, all := Rates{Topics: map[string]Rate{}, Brokers: map[int32]Rate{}}, history.Key{Kind: history.Cluster}
		series := map[history.Key]history.Values{all: history.None}
		m.read(s, step.counters, &rates, series)
		got := []string{rates.Total.Out.Text(), rates.Brokers[2].Out.Text(), rates.Topics["a"].Out.Text(), rates.Topics["b"].Out.Text()}
		assert.Equal(t, step.want, got, step.name)
		assert.Equal(t, step.recorded, series[all][history.ByteOutRate], step.name)
	}
}
