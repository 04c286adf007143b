package scrub

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
)

func (s *Scrubber) counts() extension.Counts {
	n := s.logs.DamageCounts()
	counts := extension.Counts{Found: n.Found, Repaired: n.Repaired, Rebuilt: n.Rebuilt}
	if s.remote != nil {
		counts.RemoteFound = s.remote.DamageFound()
	}
	return counts
}

// Status returns the damaged ranges in this broker's logs, and the state of the scrubber.
func (s *Scrubber) Status(q extension.LogDirsQuery) *extension.StorageStatus {
	// Read the job first, then the damaged ranges, then the counters. With this order, a job
	// reported as finished comes with all the damage that it found, and a range that is gone
	// because it was repaired is already included in the repair counter.
	status := s.statusOfDirsAndJob(q.Job)
	for _, l := range filterAndSortLogs(s.logs.ToRepair(), func(l Log) bool { return q.Has(l.TP().Topic, l.TP().Partition) }) {
		ranges := l.Damage()
		if len(ranges) == 0 {
			status.Suspect++
		}
		for _, d := range ranges {
			status.Unrepaired++
			if len(status.Ranges) < extension.MaxRanges {
				status.Ranges = append(status.Ranges, extension.DamagedRange{
					Topic: l.TP().Topic, Partition: l.TP().Partition, From: d.From, To: d.To,
					File: extension.Clip(d.File), Cause: extension.Clip(d.Cause), Since: d.Since.UnixMilli(), NoCopy: d.NoCopy,
					Kept: extension.Clip(keptPath(d)), ReadError: d.Unreadable(), NoSpace: d.NoSpace,
				})
			}
		}
	}
	s.addRemoteDamage(status, q.Scope)
	status.Counts = s.counts()
	return status
}

func keptPath(d commitlog.Damage) string {
	if d.KeptFile == "" {
		return ""
	}
	return filepath.Join(filepath.Dir(d.File), commitlog.QuarantineDir, d.KeptFile)
}

func (s *Scrubber) statusOfDirsAndJob(jobID string) *extension.StorageStatus {
	dirs := s.logs.Dirs()
	s.mu.Lock()
	defer s.mu.Unlock()
	status := &extension.StorageStatus{Enabled: s.config.Enabled, PeriodMs: s.config.Period.Milliseconds(), MaxRate: s.config.MaxRate}
	for i, d := range s.dirs {
		if p := d.progress; dirs[i].Err == nil {
			status.Dirs = append(status.Dirs, extension.ScrubDir{
				Path: d.path, Bytes: dirs[i].Size, Started: p.Started, Completed: p.Completed, Unchecked: p.Unchecked,
				Quarantine: extension.Quarantine(dirs[i].Quarantine),
			})
		}
	}
	if j := s.jobLocked(jobID); j != nil {
		j.lastQueried = time.Now()
		state := j.state
		state.Failures = slices.Clone(state.Failures)
		status.Job = &state
	}
	return status
}

// BytesRead returns how many bytes all scrubs have read since the broker started.
func (s *Scrubber) BytesRead() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.totalBytesRead
}

// Skip accepts the loss of the records in a damaged offset range. Unless req.Force is set, it
// refuses a range that may still be repaired from another replica.
func (s *Scrubber) Skip(req extension.Skip) error {
	tp := topicref.TopicPartition{Topic: req.Topic, Partition: req.Partition}
	l := s.logs.Get(tp)
	if l == nil {
		return fmt.Errorf("this broker has no replica of %s", tp)
	}
	// Skip only a range that is already listed, not one that a scrub is finding at this moment.
	ranges := l.Damage()
	i := slices.IndexFunc(ranges, func(d commitlog.Damage) bool { return d.From == req.From && d.To == req.To })
	if i < 0 && s.remote != nil {
		if found, err := s.remote.Skip(req); found {
			return err
		}
	}
	switch {
	case req.Force:
	case i < 0:
		return fmt.Errorf("offsets %d-%d of %s are not a damaged range on this broker", req.From, req.To-1, tp)
	case !ranges[i].NoCopy:
		return fmt.Errorf("offsets %d-%d of %s may still be repaired from another replica", req.From, req.To-1, tp)
	case s.remote != nil:
		if err := s.remote.CheckNoCopy(s.ctx, req); err != nil {
			return err
		}
	}
	return l.SkipDamage(req.From, req.To)
}
