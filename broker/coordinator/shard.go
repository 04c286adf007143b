package coordinator

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/logging"
	"barnabas/internal/base/printable"
	"barnabas/internal/base/wait"
	"barnabas/internal/storage/record"
)

// loadRetryBackoff is how long a shard waits before it retries a failed load of its partition.
const loadRetryBackoff = time.Second

// clockJumpThreshold is how far the wall clock must deviate from the monotonic clock to count as a
// clock jump.
const clockJumpThreshold = time.Second

// Shard is one partition that this broker leads: a core, and the goroutine that
// handles its events one at a time.
type Shard[C Core] struct {
	shell     *Shell[C]
	partition int32
	epoch     int32
	log       *logrus.Entry
	loaded    atomic.Bool
	wake      chan struct{}

	ctx    context.Context // ends with the leadership
	cancel context.CancelFunc

	// gate is held for reading during an append, and for writing by resign, after which nothing is
	// appended.
	gate struct {
		sync.RWMutex
		resigned bool
	}

	queue struct {
		sync.Mutex
		events []event[C]
		closed bool
	}

	// Used only by the shard's goroutine.
	core     C
	taken    []event[C]
	inFlight int // unfinished appends and calls of Go
	wall     time.Time
}

// event is a unit of work for the core. If the shard has ended, refuse (if not nil) is called
// instead of run.
type event[C Core] struct {
	run    func(core C, nowMs int64)
	refuse func(error)
	// runsAfterShardEnd makes the event run even after the shard has ended. It is set for the
	// results of appends and of Go.
	runsAfterShardEnd bool
}

func newShard[C Core](sh *Shell[C], partition, epoch int32) *Shard[C] {
	s := &Shard[C]{shell: sh, partition: partition, epoch: epoch, wake: make(chan struct{}, 1), core: sh.cfg.NewCore(epoch)}
	s.log = sh.cfg.Log.WithFields(logrus.Fields{"partition": partition, "epoch": epoch})
	s.ctx, s.cancel = context.WithCancel(sh.ctx)
	return s
}

// Tell queues f to run with the core, unless the shard ends first.
func (s *Shard[C]) Tell(f func(core C, nowMs int64)) { s.submit(event[C]{run: f}) }

// Go runs work in a new goroutine. work may block until its context is cancelled, which happens
// when the leadership ends. work returns a function that then runs as an event of the core; the
// shard does not end before that function has run. Go must be called from an event.
func (s *Shard[C]) Go(work func(ctx context.Context) func(core C, nowMs int64)) {
	s.inFlight++
	s.shell.running.Go(func() { s.queueResultHandler(work(s.ctx)) })
}

// Partition returns the number of the shard's partition.
func (s *Shard[C]) Partition() int32 { return s.partition }

// Deposed reports whether the leadership has ended.
func (s *Shard[C]) Deposed() bool { return s.ctx.Err() != nil }

// queueResultHandler queues f, which handles the result of an append or of Go.
func (s *Shard[C]) queueResultHandler(f func(core C, nowMs int64)) {
	s.submit(event[C]{runsAfterShardEnd: true, run: func(core C, nowMs int64) {
		s.inFlight--
		f(core, nowMs)
	}})
}

func (s *Shard[C]) submit(e event[C]) {
	s.queue.Lock()
	closed := s.queue.closed && !e.runsAfterShardEnd
	if !closed {
		s.queue.events = append(s.queue.events, e)
	}
	s.queue.Unlock()
	if closed {
		if e.refuse != nil {
			e.refuse(kerr.NotCoordinator)
		}
		return
	}
	s.signal()
}

func (s *Shard[C]) signal() {
	wait.Signal(s.wake)
}

// take removes and returns the queued events. The queue reuses the slice from the previous call.
func (s *Shard[C]) take() ([]event[C], bool) {
	s.queue.Lock()
	defer s.queue.Unlock()
	s.taken, s.queue.events = s.queue.events, s.taken[:0]
	return s.taken, s.queue.closed
}

// resign ends the shard's leadership.
func (s *Shard[C]) resign() {
	s.gate.Lock()
	s.gate.resigned = true
	s.gate.Unlock()
	s.queue.Lock()
	s.queue.closed = true
	s.queue.Unlock()
	s.cancel()
	s.signal()
}

// run is the shard's goroutine.
func (s *Shard[C]) run() {
	defer s.cancel()
	s.wall = s.shell.cfg.Now()
	if s.load() {
		s.loaded.Store(true)
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for unloaded := false; ; {
		events, closed := s.take()
		if closed && !unloaded {
			unloaded = true
			s.core.Unload(s.nowMs())
			s.log.Info("Resigned as the coordinator for this partition")
		}
		for _, e := range events {
			s.handle(e, closed)
		}
		clear(events)
		nowMs := s.nowMs()
		s.core.Tick(nowMs)
		s.applyEffects(nowMs)
		if unloaded && s.inFlight == 0 {
			s.drain()
			return
		}
		s.sleep(timer)
	}
}

// drain refuses the events that arrived while the last ones were handled.
func (s *Shard[C]) drain() {
	events, _ := s.take()
	for _, e := range events {
		s.handle(e, true)
	}
}

func (s *Shard[C]) handle(e event[C], closed bool) {
	switch {
	case !closed || e.runsAfterShardEnd:
		e.run(s.core, s.nowMs())
	case e.refuse != nil:
		e.refuse(kerr.NotCoordinator)
	}
}

// sleep waits for the next event, or until the core's next timer.
func (s *Shard[C]) sleep(timer *time.Timer) {
	wait := time.Hour
	if atMs, any := s.core.Next(); any {
		wait = time.Duration(atMs-s.nowMs()) * time.Millisecond
	}
	timer.Reset(max(wait, 0))
	select {
	case <-s.wake:
		// Go's scheduler runs a woken goroutine right after the one that woke it, ahead of other
		// runnable goroutines. Yield to those, since they may add records to the same batch: many
		// small batches cost more than this wait.
		runtime.Gosched()
	case <-timer.C:
	}
}

// nowMs returns the wall clock time. If the clock has jumped, it shifts the core's deadlines.
func (s *Shard[C]) nowMs() int64 {
	now := s.shell.cfg.Now()
	step := now.Round(0).Sub(s.wall.Round(0)) - now.Sub(s.wall)
	if step > clockJumpThreshold || step < -clockJumpThreshold {
		s.core.Shift(step.Milliseconds())
	}
	s.wall = now
	return now.UnixMilli()
}

// load reads the partition and retries on errors, since serving without the log would lose its
// state. It returns false if the leadership ends first.
func (s *Shard[C]) load() bool {
	cfg := &s.shell.cfg
	for {
		start := cfg.Now()
		loader := cfg.NewLoader()
		err := s.shell.topic.Read(s.ctx, s.partition, loader.Add)
		switch {
		case s.Deposed():
			return false
		case err == nil:
			what := loader.Load(s.core, s.nowMs())
			s.log.Infof("Elected as the coordinator for this partition; loaded %s in %s", what, cfg.Now().Sub(start).Round(time.Millisecond))
			return true
		}
		s.log.WithError(err).Error("Cannot load the coordinator's partition; retrying")
		if !wait.For(s.ctx, loadRetryBackoff) {
			return false
		}
	}
}

// applyEffects performs the core's effects.
func (s *Shard[C]) applyEffects(nowMs int64) {
	out := s.shell.cfg.Take(s, s.core)
	for _, r := range out.Remarks {
		s.log.Info(r)
	}
	for len(out.Appends) > 0 {
		n := countAppendsForBatch(out.Appends)
		s.append(nowMs, out.Appends[:n])
		out.Appends = out.Appends[n:]
	}
	for _, respond := range out.Answers {
		respond()
	}
}

// append writes the records of several appends as one batch. If that batch is too large, it retries
// each append separately.
func (s *Shard[C]) append(nowMs int64, list []*Append) {
	s.inFlight++
	s.write(nowMs, list, func(first int64, err error) {
		s.queueResultHandler(func(_ C, nowMs int64) {
			if len(list) > 1 && isTooLarge(err) {
				for i := range list {
					s.append(nowMs, list[i:i+1])
				}
				return
			}
			s.logWriteFailure(list[0].Name, err)
			for _, a := range list {
				a.Ended(nowMs, first, err)
				first += int64(len(a.Records))
			}
		})
	})
}

func isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// logWriteFailure logs why an append has failed, once for each cause. The cores give their clients
// only a general error, such as COORDINATOR_NOT_AVAILABLE or UNKNOWN_SERVER_ERROR.
func (s *Shard[C]) logWriteFailure(name string, err error) {
	// A coordinator that has moved is no failure, and its resignation is logged.
	if err == nil || errors.Is(err, kerr.NotLeaderForPartition) {
		return
	}
	// A small ISR or a failed disk has a warning of its own, and affects all groups or ids alike.
	cause, level := logging.WithoutNumbers(err), logrus.InfoLevel
	if isTooLarge(err) {
		cause, level = name, logrus.WarnLevel
	}
	if !s.shell.writeFailures.IsNew(s.shell.cfg.Now(), cause) {
		return
	}
	log := s.log.WithError(err)
	if name == "" {
		log.Log(level, "The coordinator cannot write its records")
		return
	}
	log.Logf(level, "The coordinator cannot write the records of %s to its log", printable.Line(name))
}

var batchBuffers = sync.Pool{New: func() any { return new(record.Room) }}

var errResigned = errors.New("this broker is no longer the leader of the coordinator's partition")

var errLongString = fmt.Errorf("a record has a string of more than 32767 bytes: %w", kerr.MessageTooLarge)

func (s *Shard[C]) write(nowMs int64, list []*Append, done func(firstOffset int64, err error)) {
	stampMs := s.shell.cfg.Clock.Stamp(nowMs)
	buffers := batchBuffers.Get().(*record.Room)
	defer batchBuffers.Put(buffers)
	o := record.BuilderOptions{Codec: s.shell.cfg.Codec, Room: buffers}
	terms := Terms{LeaderOnly: list[0].Done == nil}
	if p := list[0].Producer; p != nil {
		// Each batch starts at sequence number 0, as in Kafka. The log does not check the sequence
		// numbers of a coordinator's appends.
		o.Producer = &record.Producer{ID: p.ID, Epoch: p.Epoch, Transactional: true}
		terms.Guard = p.Guard
		terms.Transactional = true
	}
	b := record.NewBuilder(o)
	for _, a := range list {
		for _, r := range a.Records {
			if r.unencoded() {
				done(0, errLongString)
				return
			}
			b.Append(stampMs, r.Key, r.Value)
		}
	}
	batch, err := b.Build()
	if err != nil {
		done(0, err)
		return
	}
	s.gate.RLock()
	defer s.gate.RUnlock()
	if s.gate.resigned {
		done(0, errors.Join(kerr.NotLeaderForPartition, errResigned))
		return
	}
	s.shell.topic.Append(s.partition, batch, terms, done)
}
