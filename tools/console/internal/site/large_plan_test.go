package site

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/plan"
)

type withWorld struct {
	*consoletest.Fake
	world *cluster.World
}

func (w withWorld) World(context.Context) (*cluster.World, error) { return w.world, nil }

func TestAPastedPlanOfThousandsOfPartitionsIsPreviewed(t *testing.T) {
	w := &cluster.World{Alive: []cluster.Broker{{ID: 1}, {ID: 2}, {ID: 3}}, InSync: map[plan.Partition]int{}}
	w.Brokers = []plan.Broker{{ID: 1}, {ID: 2}, {ID: 3}}
	var entries []map[string]any
	for id := range int32(7000) {
		at := plan.Partition{Topic: "orders", ID: id}
		w.Partitions, w.InSync[at] = append(w.Partitions, plan.Placed{Partition: at, Replicas: []int32{1, 2}, Bytes: 100}), 2
		entries = append(entries, map[string]any{"topic": at.Topic, "partition": id, "replicas": []int{2, 3}, "log_dirs": []string{"any", "any"}})
	}
	text, err := json.MarshalIndent(map[string]any{"version": 1, "partitions": entries}, "", "    ")
	require.NoError(t, err)
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	s.Console.Cluster = withWorld{s.Fake, w}
	a := s.Post("/do/plan", url.Values{"goal": {"json"}, "json": {strings.ReplaceAll(string(text), "\n", "\r\n")}})
	require.Equal(t, http.StatusSeeOther, a.Code, "%.500s", a.Body)
	assert.Equal(t, 7000, strings.Count(s.Get(a.Header.Get("Location")+"&download=plan").Body, `"partition"`))
}
