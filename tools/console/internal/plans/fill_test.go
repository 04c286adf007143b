package plans

import (
	"context"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/plan"
)

func TestFillOffersTheEmptyBrokers(t *testing.T) {
	f := consoletest.NewFake()
	f.State.Brokers = append(f.State.Brokers, cluster.Broker{ID: 4}, cluster.Broker{ID: 5})
	f.State.Records = map[int32]cluster.BrokerRecord{5: {Drained: true}}
	s := consoletest.Serve(t, f, nil)
	assert.Contains(t, s.Page("/moves/new?goal=fill"), `name="brokers" value="4"`)
	assert.Contains(t, s.Page("/moves/new?goal=fill&brokers=2"), `name="brokers" value="2"`)
	assert.Contains(t, s.Page("/moves/new?goal=drain"), `name="brokers" value=""`)
}

// withOffsetsTopic is a cluster whose first partition is an internal one.
type withOffsetsTopic struct{ *consoletest.Fake }

func (withOffsetsTopic) World(context.Context) (*cluster.World, error) {
	w := smallWorld()
	offsets := w.Partitions[0]
	offsets.Topic = "__consumer_offsets"
	w.Partitions = append([]plan.Placed{offsets}, w.Partitions...)
	return w, nil
}

func TestAPreviewHasTheUsersPartitionsFirst(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	s.Console.Cluster = withOffsetsTopic{s.Fake}
	preview := s.Post("/do/plan", url.Values{"goal": {"edit"}, "match": {".*"}}).Header.Get("Location")
	assert.Regexp(t, `(?s)replicas-orders-0.*replicas-__consumer_offsets-`, s.Page(preview))
}
