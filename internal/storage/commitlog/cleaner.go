package commitlog

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/base/logging"
	"barnabas/internal/base/phrase"
	"barnabas/internal/storage/commitlog/internal/compaction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// CleanerConfig configures the log cleaner. The zero value has no threads, so nothing is compacted.
type CleanerConfig struct {
	Threads     int     // log.cleaner.threads; 0 when log.cleaner.enable is false
	DedupeBytes int64   // log.cleaner.dedupe.buffer.size, divided among the threads
	LoadFactor  float64 // log.cleaner.io.buffer.load.factor
	BufferBytes int64   // log.cleaner.io.buffer.size, divided among the threads
	// log.cleaner.io.max.bytes.per.second, which limits reads and writes together. 0 means no
	// limit.
	MaxBytesPerSecond float64
	// log.cleaner.backoff.ms; the pause of a thread that finds nothing to do.
	Backoff time.Duration
}

const (
	defaultDedupeBytes = 128 << 20
	defaultBufferBytes = 512 << 10
	minBufferBytes     = 64 << 10
	defaultBackoff     = 15 * time.Second
)

func (c CleanerConfig) withDefaults() CleanerConfig {
	c.DedupeBytes = cmp.Or(c.DedupeBytes, defaultDedupeBytes)
	c.LoadFactor = cmp.Or(c.LoadFactor, compaction.DefaultLoadFactor)
	c.BufferBytes = cmp.Or(c.BufferBytes, defaultBufferBytes)
	c.Backoff = cmp.Or(c.Backoff, defaultBackoff)
	return c
}

// cleaningState is what the cleaner remembers of one log.
type cleaningState struct {
	l         *Log
	busy      bool                  // a thread is cleaning the log; guarded by cleaner.mu
	retryAtMs int64                 // earliest time of the next cleaning; guarded by cleaner.mu
	failed    atomic.Pointer[error] // why the log is uncleanable
	postponed atomic.Pointer[error] // what the last cleaning has lacked, if anything
}

// CleanerError returns why the partition is uncleanable, or nil. It stays uncleanable until the
// broker restarts or the log is fully truncated.
func (l *Log) CleanerError() error {
	if p := l.cleaning.failed.Load(); p != nil {
		return *p
	}
	return nil
}

// CleanedOffset returns the offset up to which this replica's cleaner has compacted the log, or -1.
func (l *Log) CleanedOffset() int64 { return l.cleanerCheckpoint.Load() }

// CleanerStats counts what the log cleaner has done since the broker started.
type CleanerStats struct {
	Cleanings                   int64
	BytesRead, BytesWritten     int64
	RecordsRead, RecordsWritten int64
	SetAside                    int // number of uncleanable partitions
}

// cleaner compacts a manager's logs on several threads. Each takes the log with the highest dirty
// ratio.
type cleaner struct {
	m  *Manager
	mu sync.Mutex // held while a thread chooses the next log to clean
	// The last computed dirty ratio of each log whose ratio is above 0. Guarded by mu.
	dirty map[*Log]float64
	// The value of Manager.logsVersion when deleted logs were last removed from the dirty map.
	// Guarded by mu.
	prunedAtLogsVersion int64
	throttle            compaction.Throttle
	stats               struct {
		sync.Mutex
		CleanerStats
	}
}

// cleanerRun is the set of cleaner threads for one configuration.
type cleanerRun struct {
	cfg     CleanerConfig
	stop    chan struct{}
	pace    func(n int64) error // waits for the throttler; an error aborts the cleaning
	running sync.WaitGroup
}

// CleanerStats returns the cleaner's counters.
func (m *Manager) CleanerStats() CleanerStats {
	m.cleaner.stats.Lock()
	s := m.cleaner.stats.CleanerStats
	m.cleaner.stats.Unlock()
	for _, l := range m.All() {
		if l.CleanerError() != nil {
			s.SetAside++
		}
	}
	return s
}

// ConfigureCleaner applies a new config. Cleanings in progress are aborted and start again.
func (m *Manager) ConfigureCleaner(c CleanerConfig) {
	m.cleanerConfigMu.Lock()
	defer m.cleanerConfigMu.Unlock()
	if m.cleanerRun != nil {
		if m.cleanerRun.cfg == c.withDefaults() {
			return
		}
		m.cleanerRun.end()
	}
	if m.isClosed() {
		m.cleanerRun = nil
		return
	}
	m.cleanerRun = m.cleaner.run(c)
}

// cleanerConfig returns the config in effect.
func (m *Manager) cleanerConfig() CleanerConfig {
	m.cleanerConfigMu.Lock()
	defer m.cleanerConfigMu.Unlock()
	if m.cleanerRun == nil {
		return m.cfg.Cleaner.withDefaults()
	}
	return m.cleanerRun.cfg
}

func (c *cleaner) run(cfg CleanerConfig) *cleanerRun {
	r := &cleanerRun{cfg: cfg.withDefaults(), stop: make(chan struct{})}
	r.pace = func(n int64) error { return c.throttle.Pace(n, r.stop) }
	c.throttle.SetRate(r.cfg.MaxBytesPerSecond)
	for range r.cfg.Threads {
		r.running.Go(func() { c.work(r) })
	}
	return r
}

func (r *cleanerRun) end() {
	close(r.stop)
	r.running.Wait()
}

// work is the loop of one cleaner thread.
func (c *cleaner) work(r *cleanerRun) {
	timer := time.NewTimer(r.cfg.Backoff)
	defer timer.Stop()
	for {
		if c.cleanDirtiest(r) {
			select {
			case <-r.stop:
				return
			default:
				continue
			}
		}
		timer.Reset(r.cfg.Backoff)
		select {
		case <-r.stop:
			return
		case <-timer.C:
		}
	}
}

// cleanDirtiest cleans the log with the highest dirty ratio. It returns false if no log is due.
func (c *cleaner) cleanDirtiest(r *cleanerRun) bool {
	now := c.m.env.nowMs()
	l, scope := c.choose(now)
	if l == nil {
		return false
	}
	err := c.clean(l, scope, now, r)
	retry := now + r.cfg.Backoff.Milliseconds()
	c.mu.Lock()
	defer c.mu.Unlock()
	l.cleaning.busy = false
	l.cleaning.postponed.Store(nil)
	switch {
	case err == nil:
	case errors.Is(err, compaction.ErrStopping):
	case errors.Is(err, errLogChanged):
		l.cleaning.retryAtMs = retry
	case l.Err() != nil: // the directory is offline, or the log is gone
	case logdir.IsFull(err), logdir.LacksDescriptors(err):
		l.cleaning.retryAtMs = retry
		l.cleaning.postponed.Store(&err)
		l.warnf("Compaction is postponed until there is enough disk space: %v", err)
	case l.damage.ScheduleScan(err):
		l.cleaning.retryAtMs = retry
	default:
		l.cleaning.markUncleanable(err)
	}
	return true
}

// markUncleanable stops compacting a log whose cleaning failed: retrying it forever would starve
// the other logs.
func (cs *cleaningState) markUncleanable(err error) {
	cs.failed.Store(&err)
	logging.Named(cs.l.env.log, logging.Cleaner).WithField("partition", cs.l.tp.String()).
		Errorf("Marked the partition as uncleanable; it is no longer compacted: %v", err)
}

// choose picks the log with the highest dirty ratio among those that are due, and marks it busy.
func (c *cleaner) choose(nowMs int64) (*Log, compaction.Scope) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if version := c.m.logsVersion.Load(); version != c.prunedAtLogsVersion {
		c.prunedAtLogsVersion = version
		maps.DeleteFunc(c.dirty, func(l *Log, _ float64) bool { return c.m.Get(l.tp) != l })
	}
	var best *Log
	var scope compaction.Scope
	c.m.runTask(cleanerTask, c.m.env.clock.Expiry(nowMs), func(l *Log) int64 {
		delete(c.dirty, l)
		s, due := l.cleaning.cleanableScope(nowMs)
		if s.Ratio > 0 {
			c.dirty[l] = s.Ratio
		}
		if s.Ready && (best == nil || s.Ratio > scope.Ratio || s.Ratio == scope.Ratio && compareLogs(l, best) < 0) {
			best, scope = l, s
		}
		return due
	})
	c.m.env.metrics.cleanerLastRunMs.Store(nowMs)
	dirtiest := 0.0
	for l, ratio := range c.dirty {
		if ratio > dirtiest && l.Err() == nil {
			dirtiest = ratio
		}
	}
	c.m.env.metrics.dirtiest.Store(int64(100 * dirtiest))
	if best != nil {
		best.cleaning.busy = true
	}
	return best, scope
}

// cleanableScope returns the part of the log that can be cleaned, and when to check again if the
// log does not change. The caller holds cleaner.mu.
func (cs *cleaningState) cleanableScope(nowMs int64) (scope compaction.Scope, dueMs int64) {
	l := cs.l
	cfg := l.Config()
	if !cfg.CleanupCompact || l.IsFuture() || l.CleanerError() != nil {
		return compaction.Scope{}, never
	}
	if cs.busy || cs.retryAtMs > nowMs || l.damage.BlocksCleaning() || l.IsFrozen() {
		return compaction.Scope{}, dueAtNextRun
	}
	facts, err := cs.compactionInputs(cfg, l.env.clock.Expiry(nowMs))
	if err != nil {
		if l.Err() == nil && !errors.Is(err, errLogChanged) && !logdir.LacksDescriptors(err) && !l.damage.ScheduleScan(err) {
			cs.markUncleanable(err)
		}
		return compaction.Scope{}, dueAtNextRun
	}
	scope = facts.Scope()
	if scope.Ready {
		return scope, dueAtNextRun
	}
	return scope, facts.Due()
}

// compactionInputs collects the input for deciding whether the log is cleaned.
func (cs *cleaningState) compactionInputs(c *Config, nowMs int64) (compaction.Facts, error) {
	l := cs.l
	truncations := l.truncations.Load()
	stable, list := l.LastStableOffset(), l.segmentList()
	// A producer snapshot does not say which markers were unreplicated. Until the loaded ones are
	// committed, the last stable offset may lie inside a transaction that the leader still has open.
	if l.HighWatermark() < min(l.loadedEnd, l.EndOffset()) && l.hasMarkers() {
		stable = l.StartOffset()
	}
	last := len(list) - 1
	f := compaction.Facts{
		Active: list[last].Base, Stable: stable, NowMs: nowMs, LagMs: c.MinCompactionLagMs, MaxLagMs: c.MaxCompactionLagMs,
		MinDirtyRatio: c.MinCleanableDirtyRatio, Dirty: compaction.FirstDirty(l.cleanerCheckpoint.Load(), l.StartOffset(), l.EndOffset()),
	}
	for i, s := range list[:last] {
		fact := compaction.Segment{Base: s.Base, Size: s.Size.Load()}
		if list[i+1].Base > f.Dirty {
			var err error
			if fact.Newest, fact.Oldest, err = lagTimestamps(s, c); err != nil {
				if !l.rewriter.stillHasSegments(list[:last], truncations) {
					err = errLogChanged
				}
				return f, err
			}
			if c.MinCompactionLagMs > 0 {
				fact.Newest = max(fact.Newest, l.countedArrivalOf(list, i))
			}
		}
		f.Sealed = append(f.Sealed, fact)
	}
	return f, nil
}

// lagTimestamps returns the largest timestamp of the segment (or the file's modification time, if
// records have none) and that of its first batch. Each is read only if its compaction lag is
// configured.
func lagTimestamps(s *segment.Segment, c *Config) (newest, oldest int64, err error) {
	if c.MinCompactionLagMs > 0 {
		if newest, err = s.RetentionTime(); err != nil {
			return 0, 0, err
		}
	}
	if c.MaxCompactionLagMs < math.MaxInt64 && s.Size.Load() > 0 {
		f, err := s.Open()
		if err != nil {
			return 0, 0, err
		}
		defer s.File.Release()
		e, _, err := segment.NewScanner(f, 0, s.Size.Load(), fileformat.PeekBytes).Next()
		if err != nil {
			return 0, 0, err
		}
		oldest = e.MaxTime
	}
	return newest, oldest, nil
}

// clean cleans one log and checkpoints how far it got.
//
// It first flushes the segments to be cleaned and checkpoints the recovery point. Recovery checks
// only offsets above that point, so it never mistakes the offset gaps that compaction leaves for
// lost data.
func (c *cleaner) clean(l *Log, scope compaction.Scope, nowMs int64, r *cleanerRun) error {
	if err := l.flushSealed(); err != nil {
		return err
	}
	if _, err := l.surveySegments(math.MaxInt); err != nil { // a merge would hide the unlisted gaps
		return err
	}
	if l.RecoveryPoint() < scope.Bound {
		return errLogChanged
	}
	d := c.m.dirOf(l)
	if err := c.m.ensureRecoveryPoint(d, l, scope.Bound); err != nil {
		return err
	}
	threads := int64(max(r.cfg.Threads, 1))
	p := newCleaning(l, scope, nowMs, int(max(r.cfg.BufferBytes/threads/2, minBufferBytes)), func(n int64) error {
		if err := l.Err(); err != nil {
			// The log is offline or closed. Abort now, because its directory cannot be reopened
			// until the cleaning has ended.
			return err
		}
		return r.pace(n)
	})
	began := l.env.now()
	if err := p.run(r.cfg.DedupeBytes/threads, r.cfg.LoadFactor); err != nil {
		return err
	}
	l.ledger.Edit(func(s *ledger.State) { s.Cleaned = p.pass.UpTo })
	l.syncLedger() // first, since another thread may write the checkpoint
	l.offsetsMu.Lock()
	if l.truncations.Load() == p.truncations {
		l.cleanerCheckpoint.Store(p.pass.UpTo)
		l.queueForAllTasks()
	}
	l.offsetsMu.Unlock()
	c.count(p.pass.Stats)
	took := l.env.now().Sub(began)
	l.env.metrics.cleanTime.Store(int64(took))
	logging.Named(l.env.log, logging.Cleaner).WithField("partition", l.tp.String()).Infof(
		"Log cleaner compacted up to offset %d in %v: kept %d of %s, %d of %d bytes", p.pass.UpTo,
		took.Round(time.Millisecond),
		p.pass.Stats.RecordsWritten, phrase.Count(p.pass.Stats.RecordsRead, "record"), p.pass.Stats.BytesWritten, p.pass.Stats.BytesRead)
	return c.m.writeOffsets(d, cleanedOffsets)
}

func (c *cleaner) count(s compaction.Stats) {
	c.stats.Lock()
	defer c.stats.Unlock()
	c.stats.Cleanings++
	c.stats.BytesRead += s.BytesRead
	c.stats.BytesWritten += s.BytesWritten
	c.stats.RecordsRead += s.RecordsRead
	c.stats.RecordsWritten += s.RecordsWritten
}

// ensureRecoveryPoint makes sure that the log's checkpointed recovery point is at least offset,
// which has been flushed.
func (m *Manager) ensureRecoveryPoint(d *managedDir, l *Log, offset int64) error {
	if known, _, _ := d.writtenOffset(fileformat.RecoveryPointFile, l.tp); known >= offset {
		return nil
	}
	return m.writeOffsets(d, recoveryPoints)
}
