package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/engine/backup/backupstore"
)

// tidy carries out erasures, and after each new point removes what has expired.
func (s *session) tidy(ctx context.Context) {
	swept, points := false, int64(-1)
	for more := true; more; more = sleep(ctx, s.cfg.Lease/3, s.tidyWake) {
		err := s.eraseRequested(ctx)
		s.mu.Lock()
		hasPoint := s.hasPoint
		s.mu.Unlock()
		state := s.archive.snapshot()
		if hasPoint && state.NextPoint != points {
			failure := s.archive.expire(ctx)
			// Each search reads the indexes of all objects that are older than the oldest point.
			every := min(max(s.cfg.Retention/24, s.cfg.Interval), 6*time.Hour)
			if since := time.Since(time.UnixMilli(state.CollectedAt)); failure == nil && since.Abs() >= every {
				failure, swept = s.archive.collect(ctx, time.Now()), false
			}
			if !swept {
				left := s.archive.sweep(ctx)
				failure, swept = cmp.Or(failure, left), left == nil
			}
			if points = state.NextPoint; failure != nil {
				err = cmp.Or(err, fmt.Errorf("cannot delete what has expired: %w", failure))
			}
			if s.cfg.Once {
				s.finish(cmp.Or(err, errDone))
			}
		} else if err == nil {
			continue
		}
		if ctx.Err() == nil {
			s.note(ofTidying, err)
		}
	}
}

// eraseRequested carries out the erasures in the store. One that a damaged object has stopped stays, with
// the reason, until it is requested again.
func (s *session) eraseRequested(ctx context.Context) (first error) {
	store := s.cfg.Store
	entries, err := store.List(ctx, backupstore.ErasuresFolder)
	if err != nil {
		return fmt.Errorf("cannot look for erasures: %w", err)
	}
	var failed []backupstore.Entry
	var requests []backupstore.Erasure
	erased := map[string]bool{}
	for _, entry := range entries {
		var e backupstore.Erasure
		if entry.Unfinished {
			continue
		}
		err := store.Get(ctx, entry.Key, &e)
		switch {
		case errors.Is(err, backupstore.ErrNotFound):
			continue
		case err != nil:
		case e.Failure != "":
			failed, requests = append(failed, entry), append(requests, e)
			continue
		default:
			if err = s.erase(ctx, e.Topic); err == nil {
				erased[e.Topic], err = true, store.Delete(ctx, entry)
			} else if errors.As(err, new(damageError)) {
				e.Failure = err.Error()
				err = errors.Join(err, store.Put(ctx, entry.Key, e))
			}
		}
		if err != nil {
			first = cmp.Or(first, fmt.Errorf("cannot carry out %s: %w", entry.Key, err))
		}
	}
	for i, e := range requests {
		if erased[e.Topic] {
			first = cmp.Or(first, store.Delete(ctx, failed[i]))
		} else if s.begun {
			first = cmp.Or(first, errors.New(e.Failure))
		}
	}
	return first
}

func (s *session) erase(ctx context.Context, topic string) error {
	state, err := s.flush(ctx, func() { s.tracker.erase(topic, time.Now()) })
	if signal(s.sourceWake); err != nil {
		return err
	}
	found, err := s.archive.erase(ctx, topic, state)
	if found && err == nil {
		s.cfg.Log.Infof("Erased topic %s from the backup", topic)
	}
	return err
}
