package console

import (
	"context"
	"math"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/admin/cluster"
)

func TestShares(t *testing.T) {
	assert.Equal(t, []share{{15, 15, 50, true, true}, {10, 15, 0, true, false}, {-1, 15, 0, false, false}, {5, 15, -50, true, true}}, shares([]int64{15, 10, -1, 5}, 1))
	for _, s := range shares([]int64{1, 1, 2}, unevenCount) {
		assert.False(t, s.Uneven, "four cannot be divided more evenly")
	}
	assert.False(t, shares([]int64{0, 0}, 1)[0].Known)
}

func TestTopicBalance(t *testing.T) {
	topic := func(assignment ...[]int32) (t cluster.Topic) {
		for _, r := range assignment {
			t.Partitions = append(t.Partitions, cluster.Partition{Leader: r[0], LeaderAlive: true, Replicas: r})
		}
		return t
	}
	assert.Equal(t, topicBalance{Spread: 75}, balanceOf(holdings(topic(replicas(1, 2), replicas(2, 3), replicas(3, 1))), 4))
	assert.Equal(t, topicBalance{Spread: 100, LeaderSkew: 50}, balanceOf(holdings(topic(replicas(1, 2), replicas(1, 2))), 2))
	assert.Equal(t, topicBalance{Spread: 100, ReplicaSkew: 25}, balanceOf(holdings(topic(replicas(2, 1), replicas(3, 1), replicas(4, 1))), 4))
	assert.Zero(t, balanceOf(holdings(topic()), 3))
}

func TestADeadBrokerStaysInItsRack(t *testing.T) {
	s := withoutBroker(3)
	s.Brokers[0].Rack = "b"
	titles := func() (list []string) {
		for _, r := range racksOf(brokerRows(s)) {
			list = append(list, r.Title+": "+strconv.Itoa(len(r.Brokers))+", down "+strconv.Itoa(r.Down))
		}
		return list
	}
	assert.Equal(t, []string{"Rack b: 1, down 0", "No rack: 1, down 0", "Unknown rack: 1, down 1"}, titles())
	s.Addresses = map[int32]cluster.Broker{3: {ID: 3, Host: "kafka", Port: 9093, Rack: "b"}}
	assert.Equal(t, []string{"Rack b: 2, down 1", "No rack: 1, down 0"}, titles())
	f := newFake()
	f.set(s, nil)
	assert.Contains(t, serve(t, f, nil).page("/"), `<div class="node dead" data-testid="node-3">`)
}

func TestRetentionText(t *testing.T) {
	for configs, want := range map[[3]string]string{
		{"delete", "604800000", "-1"}:           "7 days",
		{"compact", "604800000", "1000"}:        "latest per key",
		{"compact,delete", "3600000", "-1"}:     "1h",
		{"delete", "86400000", "1000000"}:       "1 day or 1.0 MB per partition",
		{"delete", "-1", "1000000"}:             "1.0 MB per partition",
		{"delete", "-1", "-1"}:                  "unlimited",
		{"delete", "9223372036854775807", "-1"}: "unlimited",
		{"delete", "31536000000001", "-1"}:      "about 365\u202f000 days",
		{}:                                      "–",
	} {
		assert.Equal(t, want, retention(map[string]string{"cleanup.policy": configs[0], "retention.ms": configs[1], "retention.bytes": configs[2]}), configs)
	}
}

// kafka-topics lists every partition whose ISR size equals min.insync.replicas, also where that is 1.
func TestAtMinISRCountsAsKafkaTopicsDoes(t *testing.T) {
	f := newFake()
	f.snapshot.Topics = append(f.snapshot.Topics, cluster.Topic{Name: "single", ReplicationFactor: 1, MinISR: 1, Settings: map[string]string{},
		Partitions: []cluster.Partition{{Leader: 1, LeaderAlive: true, Replicas: replicas(1), ISR: replicas(1)}}})
	s := serve(t, f, nil)
	assert.Contains(t, s.page("/"), `chip=at-min-isr">1</a>`)
	list := s.page("/topics?chip=at-min-isr")
	assert.Contains(t, list, `id="topic-single"`)
	assert.NotContains(t, list, `id="topic-orders"`)
	assert.Equal(t, 3, atMinISR(withoutBroker(3)))
}

func TestNoPageShowsRawValues(t *testing.T) {
	f := newFake()
	largest := strconv.Itoa(math.MaxInt64)
	f.settings = append(f.settings, cluster.DescribedSetting{Name: "flush.ms", Value: &largest})
	f.snapshot.Topics[0].Settings["retention.ms"] = "3600000"
	f.read["billing"][0].Current = -1
	s := serve(t, f, nil)
	tags := regexp.MustCompile(`(?s)<textarea.*?</textarea>|<[^>]*>`)
	s.crawl("/", func(address string, a answer) {
		if strings.HasPrefix(a.header.Get("Content-Type"), "text/html") {
			assert.NotRegexp(t, `\d[hm]0[ms]|≤ –|no_commit|`+largest, tags.ReplaceAllString(a.body, ""), address)
		}
	})
	assert.Contains(t, s.page("/topic/config?name=orders"), `604800000 <span class="dim">(7 days)</span>`)
}

// hanging is a cluster that never responds.
type hanging struct{ *fake }

func (hanging) Snapshot(ctx context.Context, _ time.Time, _ bool) (*cluster.Snapshot, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestAClusterThatHangsDoesNotBlockAnother(t *testing.T) {
	s := serveTwo(t, newFake(), hanging{newFake()})
	for range asksAtOnce { // as if that many requests were waiting for it
		s.console.places <- struct{}{}
	}
	assert.Equal(t, http.StatusServiceUnavailable, s.get("/c/second/topics").code)
	assert.Contains(t, s.page("/topics"), "orders")
	var list string
	require.Eventually(t, func() bool {
		list = s.page("/clusters")
		return strings.Contains(list, "✓ healthy")
	}, time.Minute, 10*time.Millisecond)
	assert.Equal(t, 1, strings.Count(list, "✓ healthy"))
	assert.Regexp(t, `\? unknown|✕ unreachable`, list)
}
