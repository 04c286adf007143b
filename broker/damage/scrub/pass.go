package scrub

import (
	"path/filepath"
	"slices"
	"sync"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
	"barnabas/internal/storage/commitlog"
)

// dirScrubber runs the background passes of one log directory. A pass checks every log once, and is
// spread over many short rounds.
type dirScrubber struct {
	s            *Scrubber
	path         string
	reconfigured chan struct{}

	progress progress // guarded by s.mu; its cursor is never modified in place

	saving     sync.Mutex
	saveFailed bool // guarded by saving
}

func (d *dirScrubber) load() {
	var err error
	if d.progress, err = readProgress(d.s.fs, d.path); err != nil {
		d.s.log.WithError(err).Warnf("Ignoring the scrubber's progress in %s; a new pass will start", filepath.Join(d.path, progressFile))
	}
}

// update changes the progress and returns it.
func (d *dirScrubber) update(change func(progress) progress) progress {
	d.s.mu.Lock()
	defer d.s.mu.Unlock()
	d.progress = change(d.progress)
	return d.progress
}

// save writes the progress file. If that fails, some segments are merely checked again after a
// restart.
func (d *dirScrubber) save() {
	d.saving.Lock()
	defer d.saving.Unlock()
	d.s.mu.Lock()
	p, closed := d.progress, d.s.closed
	d.s.mu.Unlock()
	if closed {
		return
	}
	err := writeProgress(d.s.fs, d.path, p)
	if err != nil && !d.saveFailed {
		d.s.log.WithError(err).Warnf("Could not save the scrubber's progress in log directory %s", d.path)
	}
	d.saveFailed = err != nil
}

func (d *dirScrubber) online() bool {
	return slices.ContainsFunc(d.s.logs.Dirs(), func(info commitlog.DirInfo) bool { return info.Path == d.path && info.Err == nil })
}

// run starts a round every tick. It also waits a tick before the first round, since a broker that
// has just started needs its disk bandwidth to catch up.
func (d *dirScrubber) run() {
	for last := time.Now(); ; {
		c := d.s.currentConfig()
		var tick <-chan time.Time
		if c.Enabled {
			tick = time.After(c.roundInterval() - time.Since(last))
		}
		select {
		case <-d.s.ctx.Done():
			return
		case <-d.reconfigured:
		case <-tick:
			last = time.Now()
			d.runRound(c, last)
		}
	}
}

// runRound checks as many segments as the current pass needs to stay on schedule. It starts a new
// pass if one is due.
func (d *dirScrubber) runRound(c Config, now time.Time) {
	p := d.update(func(p progress) progress { return p })
	due := p.due(c, now)
	if !due && p.Pass == nil || !d.online() {
		return
	}
	if due {
		p = d.update(func(p progress) progress { return p.begin(now) })
		wait.Signal(d.s.checkpoints)
	}
	at := *p.Pass
	logs, left := d.remaining(&at)
	quota, rate := p.planRound(c, now, left)
	if quota == 0 && len(logs) > 0 {
		return
	}
	r := &reader{s: d.s, ctx: d.s.ctx, interrupt: d.reconfigured, rate: rate}
	for goal := at.Cost + quota; len(logs) > 0; {
		done := d.scrubNextSegment(r, logs[0], &at)
		if done {
			logs = logs[1:]
		}
		if r.stopped || at.Cost >= goal || time.Since(now) >= c.roundInterval() {
			break
		}
	}
	if !d.online() {
		return // the directory is offline; its logs are checked when it is back
	}
	p = d.update(func(p progress) progress {
		p.Pass = &at
		if len(logs) == 0 {
			return p.finish(time.Now())
		}
		return p
	})
	d.save()
	if p.Pass == nil {
		took := time.Since(time.UnixMilli(p.Started)).Round(time.Second)
		d.s.log.Infof("Finished a scrub pass of log directory %s in %s; replicas that could not be checked: %d", d.path, took, p.Unchecked)
	}
}

// remaining returns the logs that the pass has yet to check, starting at the cursor, and the cost
// of checking them in bytes.
func (d *dirScrubber) remaining(at *cursor) (logs []Log, cost int64) {
	first := topicref.TopicPartition{Topic: at.Topic, Partition: at.Partition}
	logs = filterAndSortLogs(d.s.logs.All(), func(l Log) bool { return l.ParentDir() == d.path && l.TP().Compare(first) >= 0 })
	for _, l := range logs {
		all := l.Size() + int64(l.Segments())*segmentOverheadBytes
		if l.TP() == first {
			all = max(all-at.LogCost, segmentOverheadBytes)
		}
		cost += all
	}
	return logs, cost
}

// scrubNextSegment checks the next segment of l, moves the cursor, and reports whether l is done.
func (d *dirScrubber) scrubNextSegment(r *reader, l Log, at *cursor) bool {
	tp := l.TP()
	if at.LogCost == 0 || tp.Topic != at.Topic || tp.Partition != at.Partition {
		at.Topic, at.Partition, at.Offset, at.Until, at.LogCost = tp.Topic, tp.Partition, 0, l.EndOffset(), 0
	}
	next, cost, done, err := r.scrubSegment(l, at.Offset, at.Until)
	if r.stopped {
		return false
	}
	at.Offset, at.LogCost, at.Cost = next, at.LogCost+cost, at.Cost+cost
	if err != nil {
		at.Unchecked++
		if d.online() {
			d.s.log.WithError(err).Warnf("Could not scrub partition %s in log directory %s; the next pass tries again", tp, d.path)
		}
	}
	done = done || err != nil
	if done {
		at.Partition, at.Offset, at.Until, at.LogCost = tp.Partition+1, 0, 0, 0
	}
	return done
}
