package console

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/history"
)

func serveWithHistory(t *testing.T, f *fake, dir string) *served {
	s := serve(t, f, nil)
	s.console.data.path = dir
	s.console.openHistory()
	return s
}

func TestLagAndActionsAreReadAfterARestart(t *testing.T) {
	f, dir := newFake(), t.TempDir()
	s := serveWithHistory(t, f, dir)
	r, now := recorder{console: s.console}, time.Now()
	for _, secondsAgo := range []time.Duration{900, 870, 300} {
		r.record(t.Context(), func() time.Time { return now.Add(-secondsAgo * time.Second) })
	}
	s.console.noteAction(user{name: "ops"}, false, "deleted <b>old</b>")
	s.console.close()

	s = serveWithHistory(t, f, dir)
	body := s.page("/group?name=billing")
	assert.Contains(t, body, "peak 15 at")
	path, _, _ := strings.Cut(strings.SplitN(body, `<path class="line-1" d="`, 2)[1], `"`)
	assert.Equal(t, 2, strings.Count(path, "M"), "the line breaks at the gap: %s", path)
	assert.Equal(t, 3, strings.Count(s.page("/history?kind=group&name=billing&topic=orders&format=json"), `"committed_offset":30,`))
	assert.Contains(t, s.page("/history?event=ops"), "deleted &lt;b&gt;old&lt;/b&gt;</td><td>ops</td>")
	assert.NotContains(t, s.page("/history?event=other"), "deleted &lt;")
	assert.Len(t, s.console.keeper.recent(9), 1)
	for _, query := range []string{"range=1y", "kind=x", "from=yesterday", "from=2026-01-02T00:00&to=2026-01-01T00:00"} {
		assert.Equal(t, http.StatusBadRequest, s.get("/history?"+query).code, query)
	}
}

func TestADamagedHistoryFileIsReportedOnThePages(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "history"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "history", "history.db"), []byte("text"), 0o600))
	s := serveWithHistory(t, newFake(), dir)
	(&recorder{console: s.console}).record(t.Context(), time.Now)
	for _, path := range []string{"/history", "/group?name=billing"} {
		assert.Contains(t, s.page(path), "history.db: it is damaged", path)
	}
}

func TestRatesComeFromOffsetsAndSizes(t *testing.T) {
	var meter rateMeter
	step := int64(0)
	read := func(s *cluster.Snapshot, end, size int64) rates {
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
		return meter.read(s, ends, s.Taken, map[history.Key]history.Values{})
	}
	text := func(r rate) string { return r.MessagesText() + " " + r.BytesText() }
	assert.Equal(t, "– –", text(read(threeBrokers(), 1000, 5000).Total), "one reading has no rate")
	r := read(threeBrokers(), 1100, 6000)
	assert.Equal(t, "30/s 300 B/s", text(r.Topics["orders"]))
	assert.Equal(t, "10/s 100 B/s", text(r.Brokers[2]))
	assert.Equal(t, "60/s 600 B/s", text(read(threeBrokers(), 1300, 10).Total), "retention deleted a segment")
	r = read(withoutBroker(2), 1400, 1010)
	assert.Equal(t, "– –", text(r.Brokers[2]))
	assert.Equal(t, "20/s 200 B/s", text(r.Brokers[3]))
	assert.Equal(t, "– –", text(read(threeBrokers(), 5, 50).Total), "the topic was re-created")
	assert.Equal(t, "– –", text(read(threeBrokers(), -1, 50).Total), "no log end offsets")
}

func TestGroupsThatFallBehindAndRecoverBecomeEvents(t *testing.T) {
	var r recorder
	at := func(end int64) []string {
		return texts(r.groupEvents(&groupsPicture{
			listed:     []cluster.ListedGroup{{Name: "g", State: "Empty"}},
			partitions: map[string][]cluster.GroupPartition{"g": {{End: end}}},
		}))
	}
	assert.Empty(t, at(0))
	assert.Equal(t, []string{"group: lag and no members: g"}, at(5))
	assert.Empty(t, at(-1))
	assert.Empty(t, at(9))
	assert.Equal(t, []string{"group: recovered: g"}, at(0))
}

func TestTheCommandsOfAResetByTimeHaveATimeThatTheToolsParse(t *testing.T) {
	for _, value := range []string{"2026-01-31T09:00", "2026-01-31T09:00:00", " 2026-01-31T10:00:00.000+01:00"} {
		for _, own := range []bool{true, false} {
			words := resetCommand(url.Values{"group": {"g"}, "way": {"to-datetime"}, "value": {value}}, nil, own)
			assert.Contains(t, strings.Join(words, " "), "--to-datetime 2026-01-31T09:00:00.000Z")
		}
	}
}

func TestHistoryConfigRanges(t *testing.T) {
	assert.NoError(t, HistoryConfig{}.Check())
	assert.ErrorContains(t, HistoryConfig{Interval: time.Hour}.Check(), "interval")
	assert.ErrorContains(t, HistoryConfig{Retention: -time.Hour}.Check(), "retention")
	assert.ErrorContains(t, HistoryConfig{MaxBytes: 500}.Check(), "size limit")
}

func TestPagesDoNotShowTheRecordersOlderSnapshot(t *testing.T) {
	large := func() *cluster.Snapshot {
		s := threeBrokers()
		s.Topics = append(s.Topics, cluster.Topic{Name: "wide", Partitions: make([]cluster.Partition, largeCluster)})
		return s
	}
	for _, snapshot := range []func() *cluster.Snapshot{threeBrokers, large} {
		f, later := newFake(), snapshot()
		f.snapshot, later.Topics[0].Name = snapshot(), "new"
		s := serve(t, f, nil)
		(&recorder{console: s.console}).record(t.Context(), time.Now)
		f.set(later, nil)
		assert.Equal(t, http.StatusOK, s.get("/topic?name=new").code)
	}
}
