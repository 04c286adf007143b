package site

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/console/internal/history"
	"barnabas/tools/plan"
)

func serveWithHistory(t *testing.T, f *consoletest.Fake, dir string) *consoletest.Served {
	s := consoletest.Serve(t, f, nil)
	s.Console.Data.Path = dir
	s.Console.OpenHistory()
	return s
}

func TestLagAndActionsAreReadAfterARestart(t *testing.T) {
	f, dir := consoletest.NewFake(), t.TempDir()
	s := serveWithHistory(t, f, dir)
	r, now := core.Recorder{Console: s.Console}, time.Now()
	for _, secondsAgo := range []time.Duration{900, 870, 300} {
		r.Record(t.Context(), func() time.Time { return now.Add(-secondsAgo * time.Second) })
	}
	s.Console.NoteAction(core.User{Name: "ops"}, false, "deleted <b>old</b>")
	s.Console.Close()

	s = serveWithHistory(t, f, dir)
	body := s.Page("/group?name=billing")
	assert.Contains(t, body, "peak 15 at")
	path, _, _ := strings.Cut(strings.SplitN(body, `<path class="line-1" d="`, 2)[1], `"`)
	assert.Equal(t, 2, strings.Count(path, "M"), "the line breaks at the gap: %s", path)
	assert.Equal(t, 3, strings.Count(s.Page("/history?kind=group&name=billing&topic=orders&format=json"), `"committed_offset":30,`))
	assert.Contains(t, s.Page("/history?event=ops"), "deleted &lt;b&gt;old&lt;/b&gt;</td><td>ops</td>")
	assert.NotContains(t, s.Page("/history?event=other"), "deleted &lt;")
	assert.Len(t, s.Console.Tracker.Recent(9), 1)
	for _, query := range []string{"range=1y", "kind=x", "from=yesterday", "from=2026-01-02T00:00&to=2026-01-01T00:00"} {
		assert.Equal(t, http.StatusBadRequest, s.Get("/history?"+query).Code, query)
	}
}

func TestADamagedHistoryFileIsReportedOnThePages(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "history"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "history", "history.db"), []byte("text"), 0o600))
	s := serveWithHistory(t, consoletest.NewFake(), dir)
	(&core.Recorder{Console: s.Console}).Record(t.Context(), time.Now)
	for _, path := range []string{"/history", "/group?name=billing"} {
		assert.Contains(t, s.Page(path), "history.db: it is damaged", path)
	}
}

func TestRatesComeFromOffsetsAndSizes(t *testing.T) {
	var meter core.RateMeter
	step := int64(0)
	read := func(s *cluster.Snapshot, end, size int64) core.Rates {
		step++
		s.Taken = time.Unix(10*step, 0)
		ends := map[plan.Partition]int64{}
		for _, dirs := range s.Dirs {
			for i := range dirs[0].Replicas {
				dirs[0].Replicas[i].Size = size
				if end >= 0 {
					ends[dirs[0].Replicas[i].Partition] = end
				}
			}
		}
		return meter.Read(s, ends, s.Taken, map[history.Key]history.Values{})
	}
	text := func(r core.Rate) string { return r.MessagesText() + " " + r.BytesText() }
	assert.Equal(t, "– –", text(read(consoletest.ThreeBrokers(), 1000, 5000).Total), "one reading has no rate")
	r := read(consoletest.ThreeBrokers(), 1100, 6000)
	assert.Equal(t, "30/s 300 B/s", text(r.Topics["orders"]))
	assert.Equal(t, "10/s 100 B/s", text(r.Brokers[2]))
	assert.Equal(t, "10/s 100 B/s", text(r.Partition("orders", 1)))
	assert.Equal(t, "– –", text(r.Partition("orders", 3)))
	assert.Equal(t, "60/s ≈ 600 B/s", text(read(consoletest.ThreeBrokers(), 1300, 10).Total), "retention deleted a segment")
	r = read(consoletest.WithoutBroker(2), 1400, 1010)
	assert.Equal(t, "– –", text(r.Brokers[2]))
	assert.Equal(t, "20/s ≈ 200 B/s", text(r.Brokers[3]))
	assert.Equal(t, "– –", text(read(consoletest.ThreeBrokers(), 5, 50).Total), "the topic was re-created")
	assert.Equal(t, "– –", text(read(consoletest.ThreeBrokers(), -1, 50).Total), "no log end offsets")
}

func TestPagesDoNotShowTheRecordersOlderSnapshot(t *testing.T) {
	large := func() *cluster.Snapshot {
		s := consoletest.ThreeBrokers()
		s.Topics = append(s.Topics, cluster.Topic{Name: "wide", Partitions: make([]cluster.Partition, core.LargeCluster)})
		return s
	}
	for _, snapshot := range []func() *cluster.Snapshot{consoletest.ThreeBrokers, large} {
		f, later := consoletest.NewFake(), snapshot()
		f.State, later.Topics[0].Name = snapshot(), "new"
		s := consoletest.Serve(t, f, nil)
		(&core.Recorder{Console: s.Console}).Record(t.Context(), time.Now)
		f.Set(later, nil)
		assert.Equal(t, http.StatusOK, s.Get("/topic?name=new").Code)
	}
}

func TestAnOlderFirstPaintOfALargeClusterHasItsTime(t *testing.T) {
	s, h := serveHanging(t)
	h.State.Topics = append(h.State.Topics, cluster.Topic{Name: "wide", Partitions: make([]cluster.Partition, core.LargeCluster)})
	(&core.Recorder{Console: s.Console}).Record(t.Context(), time.Now)
	h.frozen.Store(true)
	eventuallyShows(t, s, "/", "this page shows values from", `data-testid="node-3"`)
}

func TestOldChecksOfGroupsHaveTheirTime(t *testing.T) {
	s, h := serveHanging(t)
	h.checks = consoletest.ThreeBrokers()
	h.checks.Taken = time.Now().Add(-time.Minute)
	eventuallyShows(t, s, "/", "were last checked at "+core.When(h.checks.Taken))
}
