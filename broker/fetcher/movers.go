package fetcher

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/diskspace"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
)

// MoversConfig configures Movers. Zero sizes and times take Kafka's defaults.
type MoversConfig struct {
	Threads  int           // num.replica.alter.log.dirs.threads; at least 1
	MaxBytes int32         // replica.fetch.max.bytes, per copied chunk
	Backoff  time.Duration // replica.fetch.backoff.ms

	// Throttle is replica.alter.log.dirs.io.max.bytes.per.second; nil means no limit.
	Throttle *partition.Throttle

	Log *logrus.Entry
	Now func() time.Time
}

// Movers copy replicas from one log directory of this broker to another. They implement
// partition.Movers.
//
// A partition always belongs to the same mover, and a mover finishes one partition before it begins
// the next, so that a large move frees space in the old directory as early as possible.
type Movers struct {
	cfg    MoversConfig
	movers []*mover
}

var _ partition.Movers = (*Movers)(nil)

// NewMovers returns Movers without goroutines; a mover runs only while it has a replica to copy.
// Close stops them.
func NewMovers(cfg MoversConfig) *Movers {
	defaultTo(&cfg.MaxBytes, 1<<20)
	defaultTo(&cfg.Backoff, time.Second)
	if cfg.Throttle == nil {
		cfg.Throttle = &partition.Throttle{}
	}
	m := &Movers{cfg: cfg}
	for range max(cfg.Threads, 1) {
		m.movers = append(m.movers, &mover{cfg: &m.cfg, wakeup: make(chan struct{}, 1), closed: make(chan struct{})})
	}
	return m
}

func (m *Movers) byPartition(tp topicref.TopicPartition) *mover {
	return m.movers[moverNumber(tp, len(m.movers))]
}

// moverNumber spreads a topic's partitions over the movers.
//
// The partition's number modulo the movers is not enough, because a broker may have every third
// partition. So each run of as many partitions as there are movers gets all movers in turn, but begins
// with a pseudo-random one.
func moverNumber(tp topicref.TopicPartition, movers int) uint32 {
	h := uint32(2166136261) // FNV-1a
	for i := range len(tp.Topic) {
		h = (h ^ uint32(tp.Topic[i])) * 16777619
	}
	index, n := uint64(tp.Partition), uint64(movers)
	first := rand.NewPCG(uint64(h), index/n).Uint64() % n
	return uint32((first + index) % n)
}

// Start implements partition.Movers.
func (m *Movers) Start(ps []*partition.Partition) {
	for _, p := range ps {
		m.byPartition(p.TP()).add(p)
	}
}

// Stop implements partition.Movers.
func (m *Movers) Stop(tps []topicref.TopicPartition) {
	for _, tp := range tps {
		m.byPartition(tp).remove(tp)
	}
}

// Moving returns the number of replicas that are being moved or are queued for a move.
func (m *Movers) Moving() int {
	n := 0
	for _, mv := range m.movers {
		mv.mu.Lock()
		n += len(mv.queue)
		mv.mu.Unlock()
	}
	return n
}

// Close ends the goroutines and waits for them.
func (m *Movers) Close() {
	for _, mv := range m.movers {
		mv.close()
	}
}

// mover is one copying goroutine with its queue of partitions.
type mover struct {
	cfg     *MoversConfig
	wakeup  chan struct{} // signals that the queue has changed
	closed  chan struct{}
	running sync.WaitGroup

	// mu is not held while a chunk is copied: controller requests add and remove partitions, and
	// must not wait for a hung copy.
	mu      sync.Mutex
	queue   []*partitionMove
	awake   bool // the goroutine runs
	stopped bool
}

// partitionMove is a partition that is being moved.
type partitionMove struct {
	p       *partition.Partition
	delayed time.Time // end of the backoff after an error
	waits   bool      // the last step lacked disk space, which was logged
}

func (m *mover) add(p *partition.Partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stopped {
		return
	}
	if i := m.find(p.TP()); i >= 0 {
		m.queue[i] = &partitionMove{p: p}
	} else {
		m.queue = append(m.queue, &partitionMove{p: p})
	}
	if !m.awake {
		m.awake = true
		m.running.Go(m.run)
	}
	m.wake()
}

func (m *mover) remove(tp topicref.TopicPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if i := m.find(tp); i >= 0 {
		m.queue = slices.Delete(m.queue, i, i+1)
		m.wake()
	}
}

func (m *mover) find(tp topicref.TopicPartition) int {
	return slices.IndexFunc(m.queue, func(w *partitionMove) bool { return w.p.TP() == tp })
}

func (m *mover) wake() {
	wait.Signal(m.wakeup)
}

func (m *mover) close() {
	m.mu.Lock()
	if !m.stopped {
		m.stopped = true
		close(m.closed)
	}
	m.mu.Unlock()
	m.running.Wait()
}

// longestWait limits how long a mover sleeps, so that it notices a change of the throttle rate.
const longestWait = 500 * time.Millisecond

// run copies until the queue is empty.
func (m *mover) run() {
	timer := time.NewTimer(longestWait)
	defer timer.Stop()
	for {
		wait, more := m.step()
		if !more {
			return
		}
		if wait <= 0 {
			continue
		}
		timer.Reset(min(wait, longestWait))
		select {
		case <-m.closed:
		case <-timer.C:
		case <-m.wakeup:
		}
	}
}

// step copies one chunk, or returns how long to wait. more is false when the goroutine must exit.
func (m *mover) step() (wait time.Duration, more bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stopped || len(m.queue) == 0 {
		m.awake = false
		return 0, false
	}
	now := m.cfg.Now()
	if wait := m.cfg.Throttle.Wait(now); wait > 0 {
		return wait, true
	}
	w, wait := soonest(m.queue, now)
	if w == nil {
		return wait, true
	}
	m.mu.Unlock()
	copied, done, err := w.p.Move(int(m.cfg.MaxBytes))
	m.mu.Lock()
	m.cfg.Throttle.Take(now, int64(copied))
	if !slices.Contains(m.queue, w) {
		return 0, true // the move was stopped or begun again meanwhile
	}
	switch log := m.cfg.Log.WithField("partition", w.p.TP().String()); {
	case errors.Is(err, partition.ErrNotMoving):
		done = true
	case errors.Is(err, kerr.KafkaStorageError):
		log.WithError(err).Error("Stopped moving the replica to another log directory")
		done = true
	case errors.Is(err, diskspace.ErrFull):
		if !w.waits {
			log.WithError(err).Warn("The move to another log directory waits for disk space; request the current directory to cancel it")
		}
		w.delayed = now.Add(m.cfg.Backoff)
	case err != nil:
		log.WithError(err).Warn("Error moving the replica to another log directory; retrying after a backoff")
		w.delayed = now.Add(m.cfg.Backoff)
	}
	w.waits = errors.Is(err, diskspace.ErrFull)
	if done {
		m.queue = slices.DeleteFunc(m.queue, func(other *partitionMove) bool { return other == w })
	}
	return 0, true
}

// soonest returns the first queued partition that is not delayed, or else the shortest remaining
// delay.
func soonest(queue []*partitionMove, now time.Time) (*partitionMove, time.Duration) {
	var wait time.Duration
	for _, w := range queue {
		left := w.delayed.Sub(now)
		if left <= 0 {
			return w, 0
		}
		if wait == 0 || left < wait {
			wait = left
		}
	}
	return nil, wait
}
