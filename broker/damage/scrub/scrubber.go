// Package scrub decides when a broker's logs are checked for damage, and reads their files without
// using the page cache. Package commitlog implements the checks themselves.
//
// Each log directory has a goroutine for its background passes, and one for each requested scrub,
// so a stalled directory delays no other. One more goroutine checks the checkpoint files.
package scrub

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
)

// Log is the part of *commitlog.Log that is used here.
type Log interface {
	TP() topicref.TopicPartition
	ParentDir() string
	Size() int64
	Segments() int
	EndOffset() int64
	Scrub(from int64, open func(path string) (commitlog.ScrubFile, error), pace func(bytes int) error) (next int64, done bool, err error)
	Damage() []commitlog.Damage
	SkipDamage(from, to int64) error
}

// Logs is the part of *commitlog.Manager that is used here; see Of.
type Logs interface {
	Dirs() []commitlog.DirInfo
	All() []Log
	Get(tp topicref.TopicPartition) Log
	ToRepair() []Log
	DamageCounts() commitlog.DamageCounts
	ScrubCheckpoints() error
}

// Of adapts a *commitlog.Manager to the Logs interface.
func Of(m *commitlog.Manager) Logs { return logManagerAdapter{m} }

type logManagerAdapter struct{ *commitlog.Manager }

func (m logManagerAdapter) All() []Log      { return asLogs(m.Manager.All()) }
func (m logManagerAdapter) ToRepair() []Log { return asLogs(m.Manager.ToRepair()) }

func (m logManagerAdapter) Get(tp topicref.TopicPartition) Log {
	if l := m.Manager.Get(tp); l != nil {
		return l
	}
	return nil
}

func asLogs(list []*commitlog.Log) []Log {
	logs := make([]Log, len(list))
	for i, l := range list {
		logs[i] = l
	}
	return logs
}

// closeWait is how long Close waits for a read on a stalled disk.
const closeWait = 2 * time.Second

// Scrubber checks the logs of one broker for damage. Its methods may be called from any goroutine,
// and only Skip waits for a disk.
type Scrubber struct {
	logs Logs
	fs   vfs.FS
	log  *logrus.Entry
	dirs []*dirScrubber

	remote Remote // may be nil

	ctx         context.Context
	cancel      context.CancelFunc
	running     sync.WaitGroup
	checkpoints chan struct{} // signalled when a pass starts, to check the checkpoint files

	mu             sync.Mutex
	config         Config
	jobs           []*job // oldest first
	totalBytesRead int64  // total bytes read by all scrubs
	closed         bool   // closed is set by Close. The log directories may then belong to another process.
}

// New reads the progress of the log directories. Nothing is checked before Start.
func New(logs Logs, fs vfs.FS, c Config, log *logrus.Entry) *Scrubber {
	s := &Scrubber{logs: logs, fs: fs, log: log, config: c, checkpoints: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	for _, info := range logs.Dirs() {
		d := &dirScrubber{s: s, path: info.Path, reconfigured: make(chan struct{}, 1)}
		if info.Err == nil || info.Full {
			d.load()
		}
		s.dirs = append(s.dirs, d)
	}
	return s
}

// Start starts the background passes.
func (s *Scrubber) Start() {
	for _, d := range s.dirs {
		s.running.Go(d.run)
	}
	s.running.Go(func() {
		for {
			select {
			case <-s.ctx.Done():
				return
			case <-s.checkpoints:
			}
			if err := s.logs.ScrubCheckpoints(); err != nil && s.ctx.Err() == nil {
				s.log.WithError(err).Warn("Could not scrub the checkpoint files")
			}
		}
	})
}

// Configure applies a config. If the config has changed, background passes abandon the segments
// that they are reading.
func (s *Scrubber) Configure(c Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.config == c {
		return
	}
	s.config = c
	for _, d := range s.dirs {
		wait.Signal(d.reconfigured)
	}
}

func (s *Scrubber) currentConfig() Config {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.config
}

// Close stops all scrubs. It does not wait indefinitely for a goroutine that is blocked on a
// stalled disk; that goroutine ends when its read returns.
func (s *Scrubber) Close() {
	s.mu.Lock()
	s.cancel() // Cancel under the lock, so that no job starts while Close waits for the goroutines.
	s.mu.Unlock()
	ended := make(chan struct{})
	go func() {
		s.running.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(closeWait):
		s.log.Warnf("Shutting down without the scrubber, which has waited %s for a disk", closeWait)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
}

// filterAndSortLogs returns the logs that match, sorted by topic and partition.
func filterAndSortLogs(logs []Log, match func(Log) bool) []Log {
	logs = slices.DeleteFunc(logs, func(l Log) bool { return !match(l) })
	slices.SortFunc(logs, func(a, b Log) int { return a.TP().Compare(b.TP()) })
	return logs
}

// reader checks segments at a limited byte rate. It is used by one goroutine.
type reader struct {
	s         *Scrubber
	ctx       context.Context
	interrupt <-chan struct{} // may be nil
	rate      int64
	limiter   limiter
	onRead    func(bytes int64) // may be nil
	stopped   bool              // ctx or interrupt has stopped the reader
}

// scrubSegment checks the segment of l that contains the offset from. until is the log end offset
// when the scrub reached the log: without that bound, a log that grows faster than the scrub rate
// would never be done. The results are meaningless if r.stopped is set afterwards.
func (r *reader) scrubSegment(l Log, from, until int64) (next, cost int64, done bool, err error) {
	if err := r.wait(segmentOverheadBytes); err != nil {
		return from, 0, false, err
	}
	cost = segmentOverheadBytes
	next, done, err = l.Scrub(from, openUncached, func(bytes int) error {
		cost += int64(bytes)
		r.s.mu.Lock()
		r.s.totalBytesRead += int64(bytes)
		if r.onRead != nil {
			r.onRead(int64(bytes))
		}
		r.s.mu.Unlock()
		return r.wait(int64(bytes))
	})
	if err != nil && r.s.logs.Get(l.TP()) != l {
		return next, cost, true, nil // the log was deleted, or copied to another directory
	}
	return next, cost, done || next > until, err
}

func (r *reader) wait(bytes int64) error {
	if pause := r.limiter.pause(time.Now(), bytes, r.rate); pause > 0 {
		timer := time.NewTimer(pause)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-r.ctx.Done():
		case <-r.interrupt:
			r.stopped = true
		}
	}
	r.stopped = r.stopped || r.ctx.Err() != nil || len(r.interrupt) > 0
	if r.stopped {
		return context.Canceled
	}
	return nil
}
