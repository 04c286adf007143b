package commitlog

import (
	"errors"
	"io"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/record"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func discardLogger() *logrus.Entry {
	l := logrus.New()
	l.SetOutput(io.Discard)
	return logrus.NewEntry(l)
}

// clock is a clock that the test advances.
type clock struct {
	mu sync.Mutex // guards at, which background goroutines read
	at time.Time
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.at
}

func (c *clock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at = c.at.Add(d)
}

func newClock() *clock { return &clock{at: time.UnixMilli(1_700_000_000_000)} }

// testManager is a manager under test over one or more directories.
type testManager struct {
	*Manager
	t     testing.TB
	clock *clock
}

func smallConfig() Config {
	c := DefaultConfig()
	c.SegmentBytes = 16384
	c.SegmentIndexBytes = 4096
	c.IndexInterval = 4096
	c.FileDeleteDelayMs = 1000
	return c
}

func openManager(t testing.TB, fs vfs.FS, c Config, clk *clock, dirs ...string) *testManager {
	t.Helper()
	return openWith(t, ManagerConfig{Dirs: dirs, FS: fs, Default: c}, clk)
}

// openWith opens a manager whose periodic jobs are an hour apart: tests call them directly.
func openWith(t testing.TB, cfg ManagerConfig, clk *clock) *testManager {
	t.Helper()
	m, err := Open(withoutPeriodicJobs(cfg, clk))
	require.NoError(t, err)
	o := &testManager{m, t, clk}
	t.Cleanup(func() { _ = o.Close() })
	return o
}

// openWithoutGoroutines opens /data and the log of tp0. Only the test runs the flusher.
func openWithoutGoroutines(t testing.TB, fs vfs.FS, c Config, clk *clock) (*Driven, *Log) {
	t.Helper()
	d, err := OpenDriven(withoutPeriodicJobs(ManagerConfig{Dirs: []string{"/data"}, FS: fs, Default: c}, clk), clk.now())
	require.NoError(t, err)
	return d, d.Get(tp0)
}

func withoutPeriodicJobs(cfg ManagerConfig, clk *clock) ManagerConfig {
	cfg.Now, cfg.Log = clk.now, discardLogger()
	cfg.RetentionCheck, cfg.CheckpointInterval, cfg.HighWatermarkInterval = time.Hour, time.Hour, time.Hour
	cfg.StartOffsetCheckpointInterval, cfg.ProducerIDCheck = time.Hour, time.Hour
	if cfg.ProducerIDExpiration == 0 {
		cfg.ProducerIDExpiration = 100 * 365 * 24 * time.Hour
	}
	return cfg
}

var tp0 = topicref.TopicPartition{Topic: "topic", Partition: 0}

func (o *testManager) log() *Log {
	o.t.Helper()
	l, err := o.GetOrCreate(tp0, topicref.TopicID{}, false)
	require.NoError(o.t, err)
	return l
}

// batchSpec describes a batch to build.
type batchSpec struct {
	count   int
	size    int // bytes per value
	ts      int64
	step    int64 // ms between the timestamps of consecutive records
	codec   record.Codec
	pid     int64 // producer id; 0 for none
	epoch   int16
	seq     int32
	txn     bool
	keys    bool
	builder record.BuilderOptions
}

func (s batchSpec) build(t testing.TB) []byte {
	t.Helper()
	o := s.builder
	o.Codec = s.codec
	if s.pid > 0 {
		o.Producer = &record.Producer{ID: s.pid, Epoch: s.epoch, BaseSequence: s.seq, Transactional: s.txn}
	}
	b := record.NewBuilder(o)
	for i := range max(1, s.count) {
		value := make([]byte, s.size)
		for j := range value {
			value[j] = byte('a' + (i+j)%23)
		}
		var key []byte
		if s.keys {
			key = []byte{byte(i)}
		}
		b.Append(s.ts+int64(i)*s.step, key, value)
	}
	out, err := b.Build()
	require.NoError(t, err)
	return out
}

func produce(t testing.TB, l *Log, s batchSpec) AppendInfo {
	t.Helper()
	info, err := l.AppendAsLeader(s.build(t), 0, AppendOptions{RequireV2: true})
	require.NoError(t, err)
	return info
}

// readAll returns the records that a reader gets from [from, upTo).
func readAll(t testing.TB, l *Log, from, upTo int64) []record.Record {
	t.Helper()
	var out []record.Record
	for from < upTo {
		r, err := readPastGaps(t, l, from, ReadOptions{MaxBytes: 3000, MinOneBatch: true, UpTo: upTo})
		require.NoError(t, err)
		data, err := r.Range.ReadAll()
		require.NoError(t, err)
		r.Range.Release()
		require.Len(t, data, r.Bytes)
		next := from
		for len(data) > 0 {
			b, rest, err := record.NextEntry(data)
			if err == io.ErrUnexpectedEOF {
				break
			}
			require.NoError(t, err)
			require.Less(t, b.LastOffset(), upTo, "a batch after the bound was read")
			for rec, err := range b.Records(record.Limits{}) {
				require.NoError(t, err)
				if rec.Offset >= from {
					rec.Value = append([]byte(nil), rec.Value...)
					rec.Key = append([]byte(nil), rec.Key...)
					out = append(out, rec)
				}
			}
			next = b.LastOffset() + 1
			data = rest
		}
		if next == from {
			return out
		}
		from = next
	}
	return out
}

// readPastGaps is like Read, but if the read fails at an offset gap that is not known to be
// harmless yet, it runs the repair and tries again. The test fails if a gap turns out to be damage.
func readPastGaps(t testing.TB, l *Log, from int64, o ReadOptions) (ReadResult, error) {
	t.Helper()
	r, err := l.Read(from, o)
	for gaps := 0; err != nil && l.NeedsRepair() && gaps < l.Segments(); gaps++ {
		repairWithoutReplicas(t, l)
		require.Zero(t, l.env.damage.Found.Load(), "%v", err)
		r, err = l.Read(from, o)
	}
	return r, err
}

// repairWithoutReplicas does what the broker's repair does for a partition without other replicas.
func repairWithoutReplicas(t testing.TB, l *Log) {
	t.Helper()
	require.NoError(t, l.Contain())
	require.NoError(t, l.StartAfterDamage(l.FirstStored()))
	for next := int64(0); ; {
		r, err := l.BeginRefill(next)
		require.NoError(t, err)
		if r == nil {
			return
		}
		for _, to, more := r.Wanted(); more; _, to, more = r.Wanted() {
			restored, err := r.RestoreEpoch()
			require.NoError(t, err)
			if !restored {
				r.Leave(to, true)
			}
		}
		require.NoError(t, r.Commit())
		r.Close()
		next = r.End()
	}
}

// roll starts a new segment unless the active one is empty.
func roll(l *Log) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.active().Size.Load() == 0 {
		return nil
	}
	return l.rollLocked(l.EndOffset())
}

// abortedNow lists the aborted transactions that have records in [from, upTo) as the log is now.
func abortedNow(l *Log, from, upTo int64) ([]AbortedTxn, error) {
	return l.abortedIn(l.segmentList(), from, upTo, math.MaxInt)
}

// hasOpenTxn reports whether a producer has a transaction open.
func hasOpenTxn(l *Log, producerID int64) bool {
	return slices.ContainsFunc(l.ProducerStates(), func(p ProducerState) bool {
		return p.ProducerID == producerID && p.TxnStartOffset != noOffset
	})
}

// applyRetention does for one log what Manager.applyRetention does for all.
func (l *Log) applyRetention(nowMs int64) error {
	e, err := l.expire(nowMs)
	if e.below == 0 {
		return err
	}
	return errors.Join(err, l.CheckpointStartOffset(), l.deleteExpired(e))
}
