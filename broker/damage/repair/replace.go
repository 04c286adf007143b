package repair

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/commitlog"
)

// Repairing a compacted log by a copy of one other replica.

const (
	// A copy yields after so long, so that a large one does not delay the repair of other logs.
	copySlice = 2 * time.Second
	// A copy is kept for so long while its source returns nothing, as during a restart.
	copyPatience = 30 * time.Second
	// A source whose high watermark is behind gets less: it may be waiting for this very repair.
	lagPatience = 3 * time.Second
)

var errCopyFailed = errors.New("the last copy of another replica failed, and the next one waits")

// replacement is a copy in progress. It outlasts an attempt.
type replacement struct {
	*commitlog.Replacement
	source          int32
	partial         bool // the source cannot serve all offsets, so the search finds where it goes on
	search          search
	began, progress time.Time
}

func (s *schedule) dropCopy() {
	if s.copy != nil {
		s.copy.Close()
		s.copy = nil
	}
}

// beginCopy begins to replace the attempt's log from a replica that has a damaged offset.
func (r *Repairer) beginCopy(now time.Time, source int32, records []byte) error {
	a := r.attempt
	s := r.waiting[a.log]
	partial := slices.Contains(s.notWhole, source)
	if partial && now.Before(s.copyAfter) {
		return errCopyFailed
	}
	c, err := a.refill.Replace(records)
	if err != nil {
		return err
	}
	s.copy = &replacement{Replacement: c, source: source, partial: partial, began: now, progress: now}
	r.cfg.Log.WithField("partition", a.log.TP().String()).Infof("Copying the compacted log of broker %d to replace the damaged one", source)
	return nil
}

// stepCopy returns the copy's next request; none when the attempt is over.
func (r *Repairer) stepCopy(now time.Time) (int32, kmsg.Request, error) {
	a := r.attempt
	s := r.waiting[a.log]
	c := s.copy
	for {
		from, to, more := c.Wanted()
		switch {
		case !more:
			if err := c.Commit(c.source); err != nil {
				return 0, nil, s.failCopy(now, err)
			}
			s.dropCopy()
			s.attempts, s.notWhole = 0, nil
			return 0, nil, nil
		case now.Sub(a.began) > copySlice && a.fetched:
			s.attempts = 0
			return 0, nil, nil
		case now.Before(r.timedOut[c.source]):
			s.pauseCopy(now, a.log, copyPatience)
			return 0, nil, nil
		case from != c.search.from || to != c.search.to:
			c.search = search{replicas: []int32{c.source}}
			c.search.want(from, to)
		}
		_, offset, missing := c.search.next()
		if missing == nil {
			return c.source, a.fetch(offset, c.search.probing()), nil
		}
		if err := c.Leave(missing.upTo); err != nil {
			return 0, nil, s.failCopy(now, err)
		}
	}
}

// respondToCopy handles the source's response to a Fetch. It reports whether the attempt continues.
func (r *Repairer) respondToCopy(now time.Time, records []byte, err error) (bool, error) {
	a := r.attempt
	s := r.waiting[a.log]
	c := s.copy
	switch {
	case err != nil && !lacksOffset(err):
		r.noteSilent(now, c.source, err)
		s.pauseCopy(now, a.log, copyPatience)
		return false, nil
	case c.search.probing() && len(records) > 0:
		c.search.found()
		return true, nil
	case err == nil && len(records) == 0 && !c.partial: // its high watermark is behind
		s.pauseCopy(now, a.log, lagPatience)
		return false, nil
	case err == nil && len(records) > 0:
		if err = c.Add(records); err == nil {
			c.progress, a.fetched = now, true
			return true, nil
		}
		if !errors.Is(err, commitlog.ErrBadCopy) {
			return false, s.failCopy(now, err)
		}
		r.cfg.Log.WithField("partition", a.log.TP().String()).Debugf("Cannot repair from broker %d: %v", c.source, err)
		// Its log has diverged, or a batch cannot be read. The copy may be incomplete up to there.
		if from, _, _ := c.Wanted(); from == c.search.from && c.partial {
			c.search.lacks()
			return true, nil
		}
	case c.partial:
		c.search.lacks()
		return true, nil
	}
	s.rejectSource(now)
	return false, nil
}

// pauseCopy keeps the copy for the next attempt, unless its source has been of no use for too long.
// After delete.retention.ms the source may have dropped the tombstone of a value that was copied.
func (s *schedule) pauseCopy(now time.Time, log *commitlog.Log, patience time.Duration) {
	retentionMs := log.Config().SureDeleteRetentionMs()
	if idle := now.Sub(s.copy.progress); idle > patience || idle.Milliseconds() > retentionMs {
		s.rejectSource(now)
	} else if now.Sub(s.copy.began).Milliseconds() > retentionMs {
		s.dropCopy()
	}
}

// failCopy drops a copy that cannot continue, and returns err.
func (s *schedule) failCopy(now time.Time, err error) error {
	if commitlog.IsInterrupted(err) {
		s.dropCopy()
	} else {
		s.rejectSource(now)
	}
	return err
}

// rejectSource drops the copy. The next one is from another replica, if one has the damaged offsets.
func (s *schedule) rejectSource(now time.Time) {
	source := s.copy.source
	if s.copy.partial {
		s.copyAfter = now.Add(min(10*s.copy.progress.Sub(s.copy.began), time.Hour)) // it may well fail again
	}
	s.notWhole = append(slices.DeleteFunc(s.notWhole, func(id int32) bool { return id == source }), source)
	s.dropCopy()
}
