package site

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/console/internal/history"
	"barnabas/tools/plan"
)

// hanging is a cluster whose snapshots never end while frozen is set.
type hanging struct {
	*consoletest.Fake
	frozen atomic.Bool
	thawed chan struct{}
	checks *cluster.Snapshot // the thorough one
}

func (h *hanging) Snapshot(ctx context.Context, now time.Time, thorough bool) (*cluster.Snapshot, error) {
	if h.frozen.Load() {
		select {
		case <-h.thawed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if thorough && h.checks != nil {
		return h.checks, nil
	}
	return h.Fake.Snapshot(ctx, now, thorough)
}

func serveHanging(t *testing.T) (*consoletest.Served, *hanging) {
	h := &hanging{Fake: consoletest.NewFake(), thawed: make(chan struct{})}
	s := consoletest.Serve(t, h.Fake, nil)
	s.Console.Cluster = h
	return s, h
}

func eventuallyShows(t *testing.T, s *consoletest.Served, path string, texts ...string) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		body := s.Get(path).Body
		for _, text := range texts {
			assert.True(t, strings.Contains(body, text), "lacks %s", text)
		}
	}, time.Minute, 20*time.Millisecond, path)
}

func TestAPageShowsThePreviousReadingWhileTheNextHangs(t *testing.T) {
	s, h := serveHanging(t)
	eventuallyShows(t, s, "/", "Healthy: 3 brokers")
	h.frozen.Store(true)
	eventuallyShows(t, s, "/", "this page shows values from", "Unknown: the current check has not finished", `data-testid="node-3"`)
	s.Console.Invalidate()
	eventuallyShows(t, s, "/topic?name=new", `data-testid="waiting"`, "data-reload")
	close(h.thawed)
	eventuallyShows(t, s, "/topic?name=new", "topic new does not exist")
	eventuallyShows(t, s, "/", "Healthy: 3 brokers")
}

func TestTheOverviewHasTheFindingsOfDoctorWithLinks(t *testing.T) {
	s, h := serveHanging(t)
	h.State.Dirs[2] = append(h.State.Dirs[2], cluster.Dir{Path: "/small", Total: 1e9, Usable: 8e7}, cluster.Dir{Path: "/large", Total: 1e12, Usable: 9e11})
	h.checks = consoletest.ThreeBrokers()
	partition := plan.Partition{Topic: "orders", ID: 2}
	h.checks.Hanging = []cluster.OpenTransaction{{Partition: partition}}
	h.checks.Groups = map[string][]cluster.GroupPartition{"a b": {{Partition: partition, Current: 9, End: 5}}}
	for _, path := range []string{"/", "/doctor"} {
		eventuallyShows(t, s, path, `class="verdict bad"`, `Degraded: producer id 0 left hanging transactions in <a href="/topic?name=orders#p-2">orders-2</a>`,
			`<a href="/group?name=a&#43;b">a b</a>`, `<a href="/broker?id=2#dirs">broker 2:/small</a>`)
	}
	eventuallyShows(t, s, "/brokers", `<dd><span class="bad" title="80.0 MB of 1.0 GB (8%) free`)
	eventuallyShows(t, s, "/broker?id=2", "the disk of log directory /small of broker 2 has only 80.0 MB of 1.0 GB (8%) free")
	assert.NotContains(t, s.Page("/broker?id=1"), "log directory /small")
}

func TestAPollRespondsWithTheRegionsThatThePageLacks(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	type update struct {
		Version string
		Regions map[string]string
	}
	poll := func(query string) (u update) {
		require.NoError(t, json.Unmarshal([]byte(s.Page("/live?view="+query)), &u))
		return u
	}
	eventuallyShows(t, s, "/live?view=/topics", "topic-orders")
	first := poll("/topics")
	assert.Equal(t, update{Version: first.Version}, poll("/topics&version="+first.Version))
	assert.Equal(t, http.StatusNotFound, s.Get("/live?view=/nope").Code)
	for i := range 300 { // more than there is room for
		poll(fmt.Sprint("/topics?q=", i))
	}
	s.Fake.Set(nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED})
	eventuallyShows(t, s, "/live?view=/topics", `"fault":"no broker responds (connection refused)"`)
}

func TestOutagesAreRecordedOnceAndADrainIsNotBad(t *testing.T) {
	f := consoletest.NewFake()
	s := serveWithHistory(t, f, t.TempDir())
	r, seen := core.Recorder{Console: s.Console}, 0
	next := func(snapshot *cluster.Snapshot, err error) (texts []string) {
		f.Set(snapshot, err)
		r.Record(t.Context(), time.Now)
		all := s.Console.Tracker.Recent(100)
		for _, e := range slices.Backward(all[:len(all)-seen]) {
			if e.Kind != "group" {
				texts = append(texts, fmt.Sprint(e.Bad, " ", e.Text))
			}
		}
		seen = len(all)
		return texts
	}
	assert.Empty(t, next(consoletest.ThreeBrokers(), nil))
	down := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	assert.Equal(t, []string{"true the cluster is down or unreachable, no broker responds: connection refused"}, next(nil, down))
	assert.Empty(t, next(nil, down))
	assert.Empty(t, next(&cluster.Snapshot{Controller: -1}, nil), "a broker without metadata has not deleted the topics")
	failed := consoletest.ThreeBrokers()
	failed.Taken, failed.Dirs[1][0].Err = time.Now(), kerr.KafkaStorageError
	back := next(failed, nil)
	require.Len(t, back, 2)
	assert.Contains(t, back[0], "false the cluster responds again after")
	assert.Equal(t, "true log directory /data of broker 1 is offline", back[1])
	assert.Empty(t, next(failed, nil))
	assert.Equal(t, []string{"false log directory /data of broker 1 is online again"}, next(consoletest.ThreeBrokers(), nil))

	drained := consoletest.WithoutBroker(3)
	for i := range drained.Topics[0].Partitions {
		p := &drained.Topics[0].Partitions[i]
		p.Replicas, p.Offline = p.ISR, nil
	}
	assert.Equal(t, []string{
		"false broker 3 has left the cluster; it had no replicas",
		"false a reassignment removed broker 3 from orders-0, orders-1, orders-2",
		"false broker 1 became the leader of orders-2",
	}, next(drained, nil))
}

func TestRatesAndSizesGoOnWithOfflinePartitions(t *testing.T) {
	var meter core.RateMeter
	read := func(s *cluster.Snapshot, second int64) (core.Rates, history.Values) {
		s.Taken = time.Unix(second, 0)
		ends, series := map[plan.Partition]int64{}, map[history.Key]history.Values{}
		for _, p := range s.Topics[0].Partitions {
			if !p.Unavailable() {
				ends[plan.Partition{Topic: "orders", ID: p.ID}] = 10 * second
			}
		}
		return meter.Read(s, ends, s.Taken, series), series[history.Key{Kind: history.Cluster}]
	}
	read(consoletest.ThreeBrokers(), 1)
	offline := consoletest.WithoutBroker(3)
	offline.Topics[0].Partitions[2].Leader = -1
	for second := range int64(2) {
		rates, recorded := read(offline, 2+second)
		assert.Equal(t, "≥ 20/s", rates.Total.MessagesText())
		assert.EqualValues(t, 20_000, recorded[history.MessageRate])
		assert.EqualValues(t, 9000, recorded[history.Size])
	}
	read(consoletest.ThreeBrokers(), 4)
	rates, _ := read(consoletest.ThreeBrokers(), 5)
	assert.Equal(t, "30/s", rates.Total.MessagesText())
}

func TestSearchFindsTopicsGroupsAndBrokers(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	for text, want := range map[string]string{
		"ORD": `href="/topic?name=orders"`, "bill": `href="/group?name=billing"`, "2": `href="/broker?id=2"`, "kafka:9093": `href="/broker?id=3"`,
		"%3Cb%3E": "Nothing was found for “&lt;b&gt;”",
	} {
		eventuallyShows(t, s, "/search?q="+text, want)
	}
}
