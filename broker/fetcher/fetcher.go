package fetcher

import (
	"context"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/broker/peer"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/netloop"
)

// Transport is one connection to a leader. Config.Dial creates it; *peer.Line implements it.
type Transport interface {
	Do(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
	// Fetch is like Do, but for a fetch. The records of the response are valid until release.
	Fetch(ctx context.Context, req *kmsg.FetchRequest) (resp *kmsg.FetchResponse, release func(), err error)
	// Close also fails a request in progress.
	Close() error
}

var _ Transport = (*peer.Line)(nil)

// Config configures the fetchers. Zero sizes and times take Kafka's defaults.
type Config struct {
	BrokerID     int32
	BrokerEpoch  func() int64  // returns the current broker epoch; nil: none is sent to leaders
	IBP          string        // inter.broker.protocol.version, such as "3.9" or "2.7-IV2"
	NumFetchers  int           // num.replica.fetchers, per leader
	IOThreads    int           // num.io.threads
	MaxBytes     int32         // replica.fetch.response.max.bytes
	PartitionMax int32         // replica.fetch.max.bytes
	MinBytes     int32         // replica.fetch.min.bytes
	MaxWait      time.Duration // replica.fetch.wait.max.ms
	Backoff      time.Duration // replica.fetch.backoff.ms

	// Throttle is follower.replication.throttled.rate; nil means no limit.
	Throttle *partition.Throttle

	// Dial creates the connection of one fetcher to a leader. It does not block.
	Dial func(leader partition.Endpoint, fetcher int) Transport
	// Loops runs the fetchers whose responses are small. If it is nil, each fetcher keeps its goroutine.
	Loops *netloop.Group

	Log *logrus.Entry
	Now func() time.Time
}

// fetcherKey identifies a fetcher by its leader's endpoint and its number.
type fetcherKey struct {
	leader partition.Endpoint
	number int
}

// Manager owns the fetcher goroutines. It implements partition.Fetchers.
type Manager struct {
	cfg      Config
	versions versions
	turns    *catchUpTurns
	writers  *dirWriters
	running  sync.WaitGroup // the loops' goroutines

	mu struct {
		sync.Mutex
		loops       map[fetcherKey]*loop
		byPartition map[topicref.TopicPartition]fetcherAssignment
		spread      *Spread
		closed      bool
	}
}

// fetcherAssignment is a followed partition, with the loop that fetches it and its state from the
// LeaderAndIsr request.
type fetcherAssignment struct {
	loop        *loop // loop.key identifies the leader
	replica     *partition.Partition
	id          topicref.TopicID
	leaderEpoch int32
}

// New returns a Manager without goroutines. A fetcher goroutine starts when it gets its first
// partition, and ends when its last one is removed. New fails if the IBP is invalid.
func New(cfg Config) (*Manager, error) {
	v, err := versionsFor(cfg.IBP)
	if err != nil {
		return nil, err
	}
	defaultTo(&cfg.NumFetchers, 1)
	defaultTo(&cfg.IOThreads, 8)
	defaultTo(&cfg.MaxBytes, 10<<20)
	defaultTo(&cfg.PartitionMax, 1<<20)
	defaultTo(&cfg.MinBytes, 1)
	defaultTo(&cfg.MaxWait, 500*time.Millisecond)
	defaultTo(&cfg.Backoff, time.Second)
	m := &Manager{cfg: cfg, versions: v, turns: newCatchUpTurns(runtime.GOMAXPROCS(0)), writers: newDirWriters(cfg.IOThreads)}
	m.mu.loops = map[fetcherKey]*loop{}
	m.mu.byPartition = map[topicref.TopicPartition]fetcherAssignment{}
	m.mu.spread = NewSpread(cfg.NumFetchers)
	return m, nil
}

func defaultTo[T int | int32 | time.Duration](v *T, d T) {
	if *v == 0 {
		*v = d
	}
}

// Add implements partition.Fetchers.
func (m *Manager) Add(from []partition.FetchFrom) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.mu.closed {
		m.addLocked(from)
	}
}

// Resize changes the number of fetchers per leader (num.replica.fetchers) and redistributes the
// partitions.
func (m *Manager) Resize(fetchers int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.closed || fetchers < 1 || fetchers == m.cfg.NumFetchers {
		return
	}
	m.cfg.NumFetchers = fetchers
	m.mu.spread = NewSpread(fetchers)
	all := make([]partition.FetchFrom, 0, len(m.mu.byPartition))
	for _, tp := range slices.SortedFunc(maps.Keys(m.mu.byPartition), topicref.TopicPartition.Compare) {
		f := m.mu.byPartition[tp]
		number := m.mu.spread.Assign(tp, f.loop.key.leader)
		if number != f.loop.key.number {
			all = append(all, partition.FetchFrom{Partition: f.replica, TopicID: f.id, Leader: f.loop.key.leader, LeaderEpoch: f.leaderEpoch})
		}
	}
	m.addLocked(all)
}

// SetIOThreads applies a new num.io.threads, which limits the concurrent appends in a log directory.
func (m *Manager) SetIOThreads(threads int) { m.writers.resize(threads) }

func (m *Manager) addLocked(from []partition.FetchFrom) {
	perLoop := map[*loop][]partition.FetchFrom{}
	var order []*loop
	for _, f := range from {
		k := fetcherKey{leader: f.Leader, number: m.mu.spread.Assign(f.Partition.TP(), f.Leader)}
		l := m.mu.loops[k]
		if l == nil {
			l = m.startLoop(k)
			m.mu.loops[k] = l
		}
		tp := f.Partition.TP()
		if before := m.mu.byPartition[tp]; before.loop != nil && before.loop != l {
			before.loop.remove([]topicref.TopicPartition{tp})
			if before.leaderEpoch == f.LeaderEpoch {
				// No role change has fenced the old fetcher, which could still truncate the log.
				before.loop.awaitLogOps()
			}
		}
		m.mu.byPartition[tp] = fetcherAssignment{loop: l, replica: f.Partition, id: f.TopicID, leaderEpoch: f.LeaderEpoch}
		if perLoop[l] == nil {
			order = append(order, l)
		}
		perLoop[l] = append(perLoop[l], f)
	}
	for _, l := range order {
		l.add(perLoop[l])
	}
	m.endIdleLocked()
}

// Remove implements partition.Fetchers.
func (m *Manager) Remove(tps []topicref.TopicPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	perLoop := map[*loop][]topicref.TopicPartition{}
	for _, tp := range tps {
		if l := m.mu.byPartition[tp].loop; l != nil {
			perLoop[l] = append(perLoop[l], tp)
			delete(m.mu.byPartition, tp)
			m.mu.spread.Release(tp)
		}
	}
	for l, gone := range perLoop {
		l.remove(gone)
	}
}

// endIdleLocked stops the fetchers that have no partitions. It runs only after partitions are
// added, because a LeaderAndIsr request often empties a fetcher briefly by removing partitions and
// adding them again.
func (m *Manager) endIdleLocked() {
	for k, l := range m.mu.loops {
		if l.remove(nil) == 0 {
			delete(m.mu.loops, k)
			l.stop()
		}
	}
}

// Counts holds the fetchers' metrics.
type Counts struct {
	Fetchers   int
	Partitions int
	Failed     int   // partitions that are not fetched until the next LeaderAndIsr request
	MaxLag     int64 // the largest lag behind a leader's high watermark, in records
}

// Counts returns the current values of the metrics.
func (m *Manager) Counts() Counts {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := Counts{Fetchers: len(m.mu.loops)}
	for _, l := range m.mu.loops {
		lag, partitions := l.maxLag()
		c.Partitions += partitions
		c.MaxLag = max(c.MaxLag, lag)
	}
	c.Failed = len(m.mu.byPartition) - c.Partitions
	return c
}

// Close stops every goroutine and waits for it.
func (m *Manager) Close() {
	defer m.running.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.closed = true
	for k, l := range m.mu.loops {
		delete(m.mu.loops, k)
		l.stop()
	}
	clear(m.mu.byPartition)
}

var _ partition.Fetchers = (*Manager)(nil)
