package history

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	bolt "go.etcd.io/bbolt"
)

const start = 1_800_000_000 // a multiple of 30 minutes

var (
	billing = Key{Kind: Group, Name: "billing"}
	orders  = Key{Kind: Topic, Name: "orders"}
)

func open(t *testing.T, path string, o Options) *Store {
	t.Helper()
	o.NoSync = true
	s, err := Open(path, o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func tempFile(t *testing.T) string { return filepath.Join(t.TempDir(), "history.db") }

func read(t *testing.T, s *Store, key Key) []Point {
	t.Helper()
	points, err := s.Read(key, 0, 1<<40)
	require.NoError(t, err)
	return points
}

func add(t *testing.T, s *Store, from, to int64, series map[Key]Values) {
	t.Helper()
	require.NoError(t, s.Append(Sample{start + from, start + to, series}))
}

func TestSamplesAndEventsSurviveReopening(t *testing.T) {
	path := tempFile(t)
	s := open(t, path, Options{})
	odd := Key{Group, "bill\x00ing", "orders"}
	add(t, s, 0, 30, map[Key]Values{billing: {5, Unknown, 1 << 62, 0}, odd: {1, 2, 3, 4}, orders: None})
	first := Event{At: time.Unix(start, 0).UTC(), Kind: "action", Text: "deleted topic a", User: "ops"}
	second := Event{At: first.At, Kind: "broker", Text: "down", Bad: true}
	require.NoError(t, s.AddEvents(first, second))
	require.NoError(t, s.Close())

	s = open(t, path, Options{})
	add(t, s, 30, 60, map[Key]Values{orders: {7, 8, 9, Unknown}})
	assert.Equal(t, []Point{{start, start + 30, Values{5, Unknown, 1 << 62, 0}}}, read(t, s, billing))
	assert.Equal(t, []Point{{start, start + 30, Values{1, 2, 3, 4}}}, read(t, s, odd))
	assert.Equal(t, []Point{{start + 30, start + 60, Values{7, 8, 9, Unknown}}}, read(t, s, orders))
	events, err := s.Events(start, start, 10, nil)
	require.NoError(t, err)
	assert.Equal(t, []Event{second, first}, events)
	events, err = s.Events(0, start-1, 10, nil)
	require.NoError(t, err)
	assert.Empty(t, events)
	assert.ErrorContains(t, s.Append(Sample{start, start + 10, nil}), "the clock went back")
}

// The fixture pins the format: it must open in every later release.
func TestAFileOfFormatVersion1Opens(t *testing.T) {
	data, err := os.ReadFile("testdata/version1.db")
	require.NoError(t, err)
	path := tempFile(t)
	require.NoError(t, os.WriteFile(path, data, 0o600))
	s := open(t, path, Options{})
	assert.Equal(t, []Point{
		{start, start + 30, Values{1, 2, 3, 4}},
		{start + 2*day, start + 2*day + 30, Values{5, Unknown, 7, 8}},
		{start + 3*day, start + 3*day + 30, Values{9, 10, 11, 1 << 40}},
	}, read(t, s, Key{Group, "billing", "orders"}))
	events, err := s.Events(0, 1<<40, 10, nil)
	require.NoError(t, err)
	assert.Equal(t, []Event{{time.Unix(start, 0).UTC(), "action", "deleted topic a", true, "ops", ""}}, events)
}

func TestThinningKeepsPeaksMeansAndGaps(t *testing.T) {
	s := open(t, tempFile(t), Options{})
	for at := int64(0); at < 600; at += 30 {
		if at == 390 { // not recorded
			continue
		}
		lag := int64(10)
		if at == 60 {
			lag = 9000
		}
		add(t, s, at, at+30, map[Key]Values{billing: {lag, 1, at, at + 1}, orders: {at, 100, at, Unknown}})
	}
	record(t, s, 600, 7*hour)
	assert.Equal(t, []Point{
		{start, start + 300, Values{9000, 1, 270, 271}},
		{start + 300, start + 390, Values{10, 1, 360, 361}},
		{start + 420, start + 600, Values{10, 1, 570, 571}},
	}, read(t, s, billing))
	assert.Equal(t, Values{135, 100, 270, Unknown}, read(t, s, orders)[0].Values)

	record(t, s, 7*hour, 3*day)
	assert.Equal(t, []Point{
		{start, start + 390, Values{9000, 1, 360, 361}},
		{start + 420, start + 600, Values{10, 1, 570, 571}},
	}, read(t, s, billing))
	assert.Equal(t, Values{180, 100, 360, Unknown}, read(t, s, orders)[0].Values, "the mean is weighted by time")
}

func TestThinDoesNotHideUnknownValues(t *testing.T) {
	points := []Point{{0, 10, Values{1, 1, 1, 1}}, {10, 20, Values{3, 1, 2, 2}}, {20, 30, Values{2, Unknown, 3, 3}}, {40, 50, Values{2, Unknown, 4, 4}}}
	assert.Equal(t, []Point{{0, 20, Values{3, 1, 2, 2}}, points[2], points[3]}, Thin(Group, points, 100))
}

func TestRetentionDeletesSamplesEventsAndSeries(t *testing.T) {
	s := open(t, tempFile(t), Options{Retention: 24 * time.Hour})
	add(t, s, 0, 30, map[Key]Values{billing: {}, orders: {}})
	require.NoError(t, s.AddEvents(Event{At: time.Unix(start, 0)}))
	record(t, s, 30, 23*hour)
	add(t, s, 23*hour, 23*hour+30, map[Key]Values{orders: {}})
	assert.Len(t, read(t, s, billing), 1)
	record(t, s, 23*hour+30, 3*day)
	add(t, s, 3*day, 3*day+30, map[Key]Values{orders: {}})
	assert.Empty(t, read(t, s, billing))
	assert.Len(t, read(t, s, orders), 1)
	assert.NotContains(t, s.series, billing)
	events, err := s.Events(0, 1<<40, 10, nil)
	require.NoError(t, err)
	assert.Empty(t, events)
}

func TestTheFileStaysWithinItsLimit(t *testing.T) {
	path := tempFile(t)
	s := open(t, path, Options{MaxBytes: MinBytes})
	random := rand.New(rand.NewPCG(1, 2))
	const samples = 400
	for i := range int64(samples) {
		series := map[Key]Values{billing: {i}}
		for n := range 300 {
			series[Key{Kind: Topic, Name: strconv.Itoa(n)}] = Values{random.Int64(), random.Int64(), 0, 0}
		}
		add(t, s, i*300, i*300+300, series)
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.LessOrEqual(t, info.Size(), int64(MinBytes), "after sample %d", i)
	}
	points := read(t, s, billing)
	assert.Greater(t, len(points), 50)
	assert.Less(t, len(points), samples)
	assert.EqualValues(t, samples-1, points[len(points)-1].Values[Lag])
}

func TestABadFileIsRefusedAndLeftUnchanged(t *testing.T) {
	path := tempFile(t)
	s := open(t, path, Options{})
	add(t, s, 0, 30, map[Key]Values{billing: {}})
	require.NoError(t, s.AddEvents(Event{Text: "needle"}))
	require.NoError(t, s.Close())
	good, err := os.ReadFile(path)
	require.NoError(t, err)
	db, err := bolt.Open(path, 0o600, nil)
	require.NoError(t, err)
	require.NoError(t, db.Update(func(tx *bolt.Tx) error { return tx.Bucket(metaBucket).Put(versionKey, []byte("2")) }))
	require.NoError(t, db.Close())
	newer, err := os.ReadFile(path)
	require.NoError(t, err)
	metaPages := 2 * os.Getpagesize()
	for name, c := range map[string]struct {
		data []byte
		want string
	}{
		"newer":        {newer, "format version 2"},
		"empty":        {[]byte{}, "damaged"},
		"text":         {bytes.Repeat([]byte("text\n"), 9999), "damaged"},
		"truncated":    {good[:metaPages], "damaged"},
		"zeroed pages": {append(bytes.Clone(good[:metaPages]), make([]byte, len(good)-metaPages)...), "damaged"},
		"flipped bit":  {bytes.ReplaceAll(good, []byte("needle"), []byte("needld")), "checksum mismatch"},
	} {
		path := tempFile(t)
		require.NoError(t, os.WriteFile(path, c.data, 0o600))
		_, err := Open(path, Options{})
		assert.ErrorContains(t, err, c.want, name)
		assert.ErrorContains(t, err, path, name)
		after, err := os.ReadFile(path)
		require.NoError(t, err)
		assert.True(t, bytes.Equal(c.data, after), name)
	}
}

// TestKilledWriterLosesNoStoredSample kills a process that appends, thins and deletes without
// pause.
func TestKilledWriterLosesNoStoredSample(t *testing.T) {
	const variable, step = "HISTORY_TEST_WRITER", 1800
	if path := os.Getenv(variable); path != "" {
		s := open(t, path, Options{})
		for i := int64(len(read(t, s, billing))); i < 600; i++ {
			add(t, s, i*step, (i+1)*step, map[Key]Values{billing: {i}})
			fmt.Println(i)
		}
		return
	}
	path := tempFile(t)
	for range 4 {
		writer := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		writer.Env = append(os.Environ(), variable+"="+path)
		out, err := writer.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, writer.Start())
		stored := 0
		for n, lines := 0, bufio.NewScanner(out); n < 40 && lines.Scan(); n++ {
			if i, err := strconv.Atoi(lines.Text()); err == nil {
				stored = i + 1
			}
		}
		_ = writer.Process.Kill()
		_ = writer.Wait()
		s := open(t, path, Options{})
		points := read(t, s, billing)
		require.GreaterOrEqual(t, len(points), max(stored, 40))
		for i, p := range points {
			n := int64(i)
			require.Equal(t, Point{start + n*step, start + (n+1)*step, Values{n}}, p)
		}
		require.NoError(t, s.Close())
	}
}
