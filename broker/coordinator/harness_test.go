package coordinator

import (
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/record"
)

// sumCore is a test core that adds up numbers. A number is added when its record is committed.
type sumCore struct {
	epoch  int32
	total  int
	loaded int // number of records loaded from the log
	gone   bool
	dueMs  int64 // 0: never
	ticked int64
	out    Effects
}

func (c *sumCore) add(n int, alone bool, reply func(total int, err error)) {
	c.out.Appends = append(c.out.Appends, &Append{
		Records: []KeyValue{{Key: []byte("n"), Value: make([]byte, n)}}, Alone: alone,
		Done: func(_, _ int64, err error) {
			if err == nil {
				c.total += n
			}
			total := c.total
			c.out.Answers = append(c.out.Answers, func() { reply(total, err) })
		},
	})
}

func (c *sumCore) Tick(nowMs int64) {
	if c.dueMs != 0 && nowMs >= c.dueMs {
		c.dueMs, c.ticked = 0, nowMs
	}
}
func (c *sumCore) Next() (int64, bool) { return c.dueMs, c.dueMs != 0 }
func (c *sumCore) Shift(byMs int64)    { c.dueMs += byMs }
func (c *sumCore) Unload(int64)        { c.gone = true }

type sumsLoader struct{ total, records int }

func (l *sumsLoader) Add(e record.Entry) {
	for r, err := range e.Records(record.Limits{}) {
		if err == nil {
			l.total += len(r.Value)
			l.records++
		}
	}
}

func (l *sumsLoader) Load(core *sumCore, _ int64) string {
	core.total, core.loaded = l.total, l.records
	return fmt.Sprint(l.records, " numbers")
}

// memory is an in-memory Topic. While held is set, its appends do not complete.
type memory struct {
	mu      sync.Mutex
	batches map[int32][]record.Batch
	held    bool
	waiting []func()
	largest int           // maximum number of records in a batch; 0: no limit
	reading chan struct{} // not nil: Read waits for it
	readErr error         // the error that the next Read returns
	writing func()        // called in each Append
}

func (m *memory) Append(p int32, b []byte, _ Terms, done func(int64, error)) {
	m.mu.Lock()
	if writing := m.writing; writing != nil {
		m.mu.Unlock()
		writing()
		m.mu.Lock()
	}
	if batch := record.Batch(b); m.largest > 0 && int(batch.Count()) > m.largest {
		m.mu.Unlock()
		done(-1, kerr.MessageTooLarge)
		return
	}
	m.batches[p] = append(m.batches[p], b)
	if m.held {
		m.waiting = append(m.waiting, func() { done(0, nil) })
		m.mu.Unlock()
		return
	}
	m.mu.Unlock()
	done(0, nil)
}

func (m *memory) hold(on bool) {
	m.mu.Lock()
	m.held = on
	waiting := m.waiting
	m.waiting = nil
	m.mu.Unlock()
	for _, f := range waiting {
		f()
	}
}

func (*memory) Began(int32)                         {}
func (*memory) Ended(int32)                         {}
func (*memory) Leads(int32) bool                    { return true }
func (*memory) Confirm(context.Context, int32) bool { return true }
func (*memory) Replaced(int32) bool                 { return false }

func (m *memory) Read(ctx context.Context, p int32, each func(record.Entry)) error {
	m.mu.Lock()
	batches, err, reading := m.batches[p], m.readErr, m.reading
	m.readErr = nil
	m.mu.Unlock()
	if reading != nil {
		select {
		case <-reading:
		case <-ctx.Done():
		}
	}
	for _, b := range batches {
		each(record.Entry(b))
	}
	return err
}

func (m *memory) count(p int32) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.batches[p])
}

type sumsShell = Shell[*sumCore]

func newShell(t *testing.T, m *memory, change func(*Config[*sumCore])) *sumsShell {
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	cfg := Config[*sumCore]{
		NewCore:   func(epoch int32) *sumCore { return &sumCore{epoch: epoch} },
		NewLoader: func() Loader[*sumCore] { return &sumsLoader{} },
		Take: func(_ *Shard[*sumCore], c *sumCore) Effects {
			out := c.out
			c.out = Effects{}
			return out
		},
		Partitions: func() (int32, bool) { return 2, true }, Now: time.Now, Log: logrus.NewEntry(quiet),
	}
	if change != nil {
		change(&cfg)
	}
	sh := New(cfg, m)
	t.Cleanup(func() {
		m.hold(false)
		sh.Close()
	})
	return sh
}

func newMemory() *memory { return &memory{batches: map[int32][]record.Batch{}} }

// nameForPartition returns a name that hashes to partition p.
func nameForPartition(sh *sumsShell, p int32) string {
	for i := 0; ; i++ {
		if name := fmt.Sprint("n", i); sh.PartitionFor(name) == p {
			return name
		}
	}
}

// add sends a request to add n; the channel gets its one response.
func add(sh *sumsShell, p int32, n int, alone bool) <-chan response {
	c := make(chan response, 2)
	sh.Do(nameForPartition(sh, p), func(core *sumCore, _ int64) {
		core.add(n, alone, func(total int, err error) { c <- response{total, err} })
	}, func(err error) { c <- response{err: err} })
	return c
}

type response struct {
	total int
	err   error
}

// queryCore runs f as an event of a partition's core, and returns its result.
func queryCore[T any](t *testing.T, sh *sumsShell, p int32, f func(*sumCore) T) T {
	c := make(chan T, 1)
	sh.Tell(p, func(core *sumCore, _ int64) { c <- f(core) })
	select {
	case v := <-c:
		return v
	case <-time.After(time.Minute):
		t.Fatal("the core does not respond")
		panic("unreachable")
	}
}

func awaitLoaded(t *testing.T, sh *sumsShell) {
	require.Eventually(t, func() bool { _, loading := sh.all(); return !loading }, time.Minute, time.Millisecond)
}
