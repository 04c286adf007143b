package pages

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/plan"
)

func TestAHealthyClusterIsShownAsHealthy(t *testing.T) {
	body := consoletest.Serve(t, consoletest.NewFake(), nil).Page("/")
	assert.Contains(t, body, "Healthy: 3 brokers responding, 1 topic, 3 partitions, and every replica in sync.")
	assert.Contains(t, body, `class="verdict good"`)
	assert.Contains(t, body, `<span class="tag">controller</span>`)
	assert.Contains(t, body, "no members")
}

func TestABrokerThatIsDownIsTheHeadline(t *testing.T) {
	f := consoletest.NewFake()
	s := consoletest.Serve(t, f, nil)
	s.Page("/")
	f.Set(consoletest.WithoutBroker(3), nil)
	s.Console.Invalidate()
	body := s.Page("/")
	assert.Contains(t, body, "Degraded: broker 3 is down: it is not registered and has replicas of 3 partitions")
	assert.Contains(t, body, "broker 3 left the ISR of orders-0, orders-1, orders-2")
	assert.Contains(t, body, "broker 3 is down: it is no longer registered")
	assert.Contains(t, s.Page("/topic?name=orders"), `<span class="replica offline" title="broker 3 or its log directory is offline">3<i>✕</i></span>`)
	assert.Contains(t, s.Page("/brokers"), "broker 3 is down: it is not registered")
	assert.Contains(t, s.Page("/broker?id=1"), "Do not stop it now: 3 partitions would refuse acks=all.")
	assert.Regexp(t, `(?s)If this broker stopped now.*would refuse acks=all</td><td[^>]*>orders-0, .*to broker \d`, s.Page("/broker?id=1"))
}

func TestABrokerThatNoPartitionDependsOnIsSafeToStop(t *testing.T) {
	assert.Contains(t, consoletest.Serve(t, consoletest.NewFake(), nil).Page("/broker?id=2"), "Safe to stop")
}

func TestMissingResourcesAreNotFound(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	for path, code := range map[string]int{"/topic?name=nope": 404, "/group?name=nope": 404, "/broker?id=9": 404, "/broker?id=x": 400, "/nope": 404, "/topic/messages?name=orders&from=nowhere": 400, "/topic/messages?name=orders&partition=7": 400} {
		assert.Equal(t, code, s.Get(path).Code, path)
	}
}

func TestAnUnreachableClusterGetsAnErrorPage(t *testing.T) {
	f := consoletest.NewFake()
	f.Set(nil, errors.New("unable to dial: connection refused"))
	a := consoletest.Serve(t, f, nil).Get("/")
	assert.Equal(t, http.StatusServiceUnavailable, a.Code)
	assert.Contains(t, a.Body, "No broker responded.")
}

func TestThousandsOfTopicsArePaginated(t *testing.T) {
	f := consoletest.NewFake()
	for i := range 5000 {
		f.State.Topics = append(f.State.Topics, cluster.Topic{Name: fmt.Sprintf("topic-%04d", i), ReplicationFactor: 1, Partitions: []cluster.Partition{{Leader: 1, LeaderAlive: true, Replicas: consoletest.Replicas(1), ISR: consoletest.Replicas(1)}}})
	}
	s := consoletest.Serve(t, f, nil)
	body := s.Page("/topics")
	assert.Less(t, len(body), 64<<10)
	assert.Equal(t, core.RowsPerPage, strings.Count(body, `<tr id="topic-`))
	assert.Contains(t, body, "1–100 of 5\u202f001")
	assert.Contains(t, body, `href="/topics?page=2"`)
	last := s.Page("/topics?page=51&q=topic")
	assert.Contains(t, last, "topic-4999")
	assert.NotContains(t, last, `data-testid="next"`)
	found := s.Page("/topics?q=PIC-4+998")
	assert.Contains(t, found, "topic-4998")
	assert.Equal(t, 1, strings.Count(found, `<tr id="topic-`))
	assert.Contains(t, s.Page("/topics?page=999"), "topic-4999", "a page beyond the end is the last")
}

func TestChipsFilterTheList(t *testing.T) {
	f := consoletest.NewFake()
	f.Set(consoletest.WithoutBroker(2), nil)
	s := consoletest.Serve(t, f, nil)
	assert.Contains(t, s.Page("/topics?chip=under-replicated"), `id="topic-orders"`)
	assert.NotContains(t, s.Page("/topics?chip=internal"), `id="topic-orders"`)
	assert.Contains(t, s.Page("/groups?chip=empty"), `id="group-billing"`)
	assert.NotContains(t, s.Page("/groups?q=nobody"), `id="group-billing"`)
}

func TestAGroupShowsItsLagAndWhyOneIsNotKnown(t *testing.T) {
	f := consoletest.NewFake()
	f.GroupOffsets["billing"] = append(f.GroupOffsets["billing"], cluster.GroupPartition{Partition: plan.Partition{Topic: "orders", ID: 9}, Current: -1, End: 4})
	body := consoletest.Serve(t, f, nil).Page("/group?name=billing")
	assert.Contains(t, body, "Lag ≥ 15: no members.")
	assert.Contains(t, body, "unknown: no commit")
	assert.Contains(t, body, `data-testid="lag-chart"`)
}

func TestReassignmentsShowTheirProgress(t *testing.T) {
	f := consoletest.NewFake()
	p := plan.Partition{Topic: "orders", ID: 0}
	f.State.Moves = cluster.Moves{p: {Replicas: consoletest.Replicas(1, 2, 3), Adding: consoletest.Replicas(3), Removing: consoletest.Replicas(2)}}
	f.State.Dirs[3][0].Replicas[0].Size = 250
	body := consoletest.Serve(t, f, nil).Page("/moves")
	assert.Contains(t, body, "1 partition being reassigned, 750 B left to copy")
	assert.Contains(t, body, "25%")
}

func TestDoctorShowsAdvice(t *testing.T) {
	f := consoletest.NewFake()
	f.State.Topics[0].MinISR = 3
	body := consoletest.Serve(t, f, nil).Page("/doctor")
	assert.Contains(t, body, "min.insync.replicas")
	assert.Contains(t, body, "barnabas topic alter --bootstrap-server kafka:9091 --config min.insync.replicas=2 orders")
}

func TestTheJSONIsThatOfTheNativeTools(t *testing.T) {
	f := consoletest.NewFake()
	s := consoletest.Serve(t, f, nil)
	fields := map[string][]string{
		"/api/v1/cluster": {"version", "controller", "brokers"},
		"/api/v1/topics":  {"version", "topics"},
		"/api/v1/groups":  {"version", "groups"},
		"/api/v1/health":  {"version", "healthy", "controller", "brokers_registered", "brokers_answering", "counts", "findings", "not_judged"},
	}
	for path, want := range fields {
		a := s.Get(path)
		assert.Equal(t, http.StatusOK, a.Code, path)
		assert.Equal(t, "application/json; charset=utf-8", a.Header.Get("Content-Type"))
		var got map[string]any
		require.NoError(t, json.Unmarshal([]byte(a.Body), &got), path)
		for _, name := range want {
			assert.Contains(t, got, name, path)
		}
	}
	f.Set(consoletest.WithoutBroker(1), nil)
	s.Console.Invalidate()
	assert.Equal(t, http.StatusServiceUnavailable, s.Get("/api/v1/health").Code, "for who looks at the status alone")
}

func TestHealthzNeedsNoClusterAndReadyzReportsTheCause(t *testing.T) {
	f := consoletest.NewFake()
	f.Set(nil, errors.New("unable to dial"))
	s := consoletest.Serve(t, f, nil)
	assert.Equal(t, http.StatusOK, s.Get("/healthz").Code)
	assert.Equal(t, http.StatusOK, s.Get("/readyz").Code)
	s.Console.Ready = func() error { return errors.New("not registered") }
	a := s.Get("/readyz")
	assert.Equal(t, http.StatusServiceUnavailable, a.Code)
	assert.Equal(t, "not registered\n", a.Body)
	f.Mu.Lock()
	defer f.Mu.Unlock()
	assert.Zero(t, f.SnapshotCount, "who only asks whether it lives costs the brokers nothing")
}
