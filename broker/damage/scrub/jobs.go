package scrub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
)

const (
	maxRunningJobs = 4
	maxKeptJobs    = 16

	// abandonedAfter is how long a job's status may go unqueried before a new job may replace it.
	// This is needed because a client that was killed cannot cancel its job.
	abandonedAfter = time.Minute
)

// job is a scrub that a client requested. Scrubber.mu guards all fields but id and cancel.
type job struct {
	id             string
	cancel         context.CancelFunc
	state          extension.ScrubJob
	runningWorkers int // goroutines that are still working on the job
	lastQueried    time.Time
}

func (j *job) fail(format string, args ...any) {
	j.state.Failed++
	if len(j.state.Failures) < extension.MaxFailures {
		j.state.Failures = append(j.state.Failures, extension.Clip(fmt.Sprintf(format, args...)))
	}
}

func (j *job) stop(why string) {
	if !j.state.Done {
		j.fail("the scrub was cancelled %s", why)
		j.state.Done = true
		j.cancel()
	}
}

func (s *Scrubber) jobLocked(id string) *job {
	if i := slices.IndexFunc(s.jobs, func(j *job) bool { return j.id == id }); i >= 0 {
		return s.jobs[i]
	}
	return nil
}

// makeRoomForJobLocked makes room for one more job.
func (s *Scrubber) makeRoomForJobLocked(now time.Time) error {
	if s.ctx.Err() != nil {
		return errors.New("the broker is shutting down")
	}
	// A cancelled job counts as running until its goroutines have ended. This limits the number of
	// goroutines that a stalled disk can block.
	running := slices.DeleteFunc(slices.Clone(s.jobs), func(j *job) bool { return j.runningWorkers == 0 })
	if len(running) >= maxRunningJobs {
		i := slices.IndexFunc(running, func(j *job) bool { return !j.state.Done && now.Sub(j.lastQueried) >= abandonedAfter })
		if i < 0 {
			return fmt.Errorf("%d scrubs are running already; wait for one to finish", len(running))
		}
		running[i].stop("for a newer one, because its client had stopped asking for progress")
	}
	if i := slices.IndexFunc(s.jobs, func(j *job) bool { return j.runningWorkers == 0 }); i >= 0 && len(s.jobs) >= maxKeptJobs {
		s.jobs = slices.Delete(s.jobs, i, i+1)
	}
	return nil
}

// Scrub starts a job that checks the selected logs, in addition to the background passes. Status
// reports the job's progress.
func (s *Scrubber) Scrub(req extension.Scrub) error {
	dirs, before := s.logs.Dirs(), s.counts()
	logs := filterAndSortLogs(s.logs.All(), func(l Log) bool { return req.Has(l.TP().Topic, l.TP().Partition) })
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.jobLocked(req.ID) != nil {
		return nil
	}
	if err := s.makeRoomForJobLocked(time.Now()); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(s.ctx)
	j := &job{id: req.ID, cancel: cancel, lastQueried: time.Now(), state: extension.ScrubJob{Before: before}}
	s.jobs = append(s.jobs, j)
	if s.remote != nil {
		j.state.Bytes = s.remote.ScrubBytes(req.Scope)
	}
	if req.Rate == 0 {
		req.Rate = s.config.MaxRate
	}
	for i, d := range s.dirs {
		if dirs[i].Err != nil {
			j.fail("log directory %s is offline", d.path)
			continue
		}
		own := slices.DeleteFunc(slices.Clone(logs), func(l Log) bool { return l.ParentDir() != d.path })
		j.state.Replicas += len(own)
		for _, l := range own {
			j.state.Bytes += l.Size()
		}
		r := &reader{s: s, ctx: ctx, rate: req.Rate, onRead: func(bytes int64) { j.state.BytesRead += bytes }}
		s.startLocked(j, func() {
			switch all := s.scrubLogs(j, r, own); {
			case !d.online():
				s.mu.Lock()
				defer s.mu.Unlock()
				j.fail("log directory %s went offline", d.path)
			case all && req.Topic == "":
				d.update(func(p progress) progress {
					p.Completed, p.Unchecked = time.Now().UnixMilli(), 0
					return p
				})
				d.save()
			}
		})
	}
	s.startLocked(j, func() {
		if err := s.logs.ScrubCheckpoints(); err != nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			j.fail("checkpoint files: %v", err)
		}
	})
	s.log.Infof("Scrubbing %s on request, at up to %d bytes per second in each log directory", phrase.Count(j.state.Replicas, "replica"), req.Rate)
	return nil
}

// startLocked runs one part of a job in a new goroutine. The job is done when all its parts have
// ended.
func (s *Scrubber) startLocked(j *job, part func()) {
	j.runningWorkers++
	s.running.Go(func() {
		part()
		s.mu.Lock()
		defer s.mu.Unlock()
		j.runningWorkers--
		if j.runningWorkers > 0 {
			return
		}
		if s.ctx.Err() != nil {
			j.stop("because the broker is shutting down")
		}
		j.state.Done = true
		j.cancel()
	})
}

// scrubLogs scrubs the logs of one directory, and reports whether it checked them all.
func (s *Scrubber) scrubLogs(j *job, r *reader, logs []Log) bool {
	all := true
	for _, l := range logs {
		var err error
		for from, until, done := int64(0), l.EndOffset(), false; !done && err == nil; {
			from, _, done, err = r.scrubSegment(l, from, until)
			if r.stopped {
				return false
			}
		}
		if err == nil {
			if err = r.scrubRemote(l); r.stopped {
				return false
			}
		}
		s.mu.Lock()
		if err != nil {
			j.fail("%s: %v", l.TP(), err)
			all = false
		} else {
			j.state.ReplicasDone++
		}
		s.mu.Unlock()
	}
	return all
}

// Cancel stops a job, if it is running.
func (s *Scrubber) Cancel(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if j := s.jobLocked(id); j != nil {
		j.stop("on request")
	}
}
