package pages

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

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/core"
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
	assert.Equal(t, topicBalance{Spread: 75}, balanceOf(countsByBroker(topic(consoletest.Replicas(1, 2), consoletest.Replicas(2, 3), consoletest.Replicas(3, 1))), 4))
	assert.Equal(t, topicBalance{Spread: 100, LeaderSkew: 50}, balanceOf(countsByBroker(topic(consoletest.Replicas(1, 2), consoletest.Replicas(1, 2))), 2))
	assert.Equal(t, topicBalance{Spread: 100, ReplicaSkew: 25}, balanceOf(countsByBroker(topic(consoletest.Replicas(2, 1), consoletest.Replicas(3, 1), consoletest.Replicas(4, 1))), 4))
	assert.Zero(t, balanceOf(countsByBroker(topic()), 3))
}

func TestADeadBrokerStaysInItsRack(t *testing.T) {
	s := consoletest.WithoutBroker(3)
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
	f := consoletest.NewFake()
	f.Set(s, nil)
	assert.Contains(t, consoletest.Serve(t, f, nil).Page("/"), `<div class="node dead" data-testid="node-3">`)
}

// kafka-topics lists every partition whose ISR size equals min.insync.replicas, also where that is
// 1.
func TestAtMinISRCountsAsKafkaTopicsDoes(t *testing.T) {
	f := consoletest.NewFake()
	f.State.Topics = append(f.State.Topics, cluster.Topic{Name: "single", ReplicationFactor: 1, MinISR: 1, Settings: map[string]string{},
		Partitions: []cluster.Partition{{Leader: 1, LeaderAlive: true, Replicas: consoletest.Replicas(1), ISR: consoletest.Replicas(1)}}})
	s := consoletest.Serve(t, f, nil)
	assert.Contains(t, s.Page("/"), `chip=at-min-isr">1</a>`)
	list := s.Page("/topics?chip=at-min-isr")
	assert.Contains(t, list, `id="topic-single"`)
	assert.NotContains(t, list, `id="topic-orders"`)
	assert.Equal(t, 3, atMinISR(consoletest.WithoutBroker(3)))
}

func TestNoPageShowsRawValues(t *testing.T) {
	f := consoletest.NewFake()
	largest := strconv.Itoa(math.MaxInt64)
	f.Configs = append(f.Configs, cluster.DescribedSetting{Name: "flush.ms", Value: &largest})
	f.State.Topics[0].Settings["retention.ms"] = "3600000"
	f.GroupOffsets["billing"][0].Current = -1
	s := consoletest.Serve(t, f, nil)
	tags := regexp.MustCompile(`(?s)<textarea.*?</textarea>|<[^>]*>`)
	s.Crawl("/", func(address string, a consoletest.Response) {
		if strings.HasPrefix(a.Header.Get("Content-Type"), "text/html") {
			assert.NotRegexp(t, `\d[hm]0[ms]|≤ –|no_commit|`+largest, tags.ReplaceAllString(a.Body, ""), address)
		}
	})
	assert.Contains(t, s.Page("/topic/config?name=orders"), `604800000 <span class="dim">(7 days)</span>`)
}

// hanging is a cluster that never responds.
type hanging struct{ *consoletest.Fake }

func (hanging) Snapshot(ctx context.Context, _ time.Time, _ bool) (*cluster.Snapshot, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestAClusterThatHangsDoesNotBlockAnother(t *testing.T) {
	s := consoletest.ServeTwo(t, consoletest.NewFake(), hanging{consoletest.NewFake()})
	for range core.MaxConcurrentRequests { // as if that many requests were waiting for it
		s.Console.RequestSlots <- struct{}{}
	}
	assert.Equal(t, http.StatusServiceUnavailable, s.Get("/c/second/topics").Code)
	assert.Contains(t, s.Page("/topics"), "orders")
	var list string
	require.Eventually(t, func() bool {
		list = s.Page("/clusters")
		return strings.Contains(list, "✓ healthy")
	}, time.Minute, 10*time.Millisecond)
	assert.Equal(t, 1, strings.Count(list, "✓ healthy"))
	assert.Regexp(t, `\? unknown|✕ unreachable`, list)
}
