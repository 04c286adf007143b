package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/base/wait"
	"barnabas/internal/storage/backupstore"
)

// tidy carries out erasures, and after each new point removes what has expired and stores locators.
func (s *session) tidy(ctx context.Context) {
	swept, points := false, int64(-1)
	for more := true; more; more = wait.OrSignal(ctx, s.cfg.Lease/3, s.tidyWake) {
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
			if failure := s.archive.locate(ctx); failure != nil {
				err = cmp.Or(err, fmt.Errorf("cannot store a locator: %w", failure))
			}
			if !swept {
				left := s.archive.sweep(ctx)
				failure, swept = cmp.Or(failure, left), left == nil
			}
			points = state.NextPoint
			if failure != nil {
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

// eraseRequested carries out the erasures in the store. One that a damaged or locked object has stopped
// stays, with the reason, until it is requested again.
func (s *session) eraseRequested(ctx context.Context) (first error) {
	store := s.cfg.Store
	names, err := store.Names(ctx, backupstore.ErasuresFolder)
	if err != nil {
		return fmt.Errorf("cannot look for erasures: %w", err)
	}
	failed, erased := map[string]backupstore.Erasure{}, map[string]bool{}
	for _, name := range names {
		e, err := store.Erasure(ctx, name)
		switch {
		case err != nil, e.Done:
		case e.Failure != "":
			failed[name] = e
		default:
			switch err = s.erase(ctx, e.Topic); {
			case err == nil:
				erased[e.Topic], e.Done = true, true
				err = store.EndErasure(ctx, name, e)
			case errors.As(err, new(refusalError)):
				e.Refused, e.Failure = true, fmt.Sprintf("topic %s is not erased, because the store refuses to delete or replace an object; "+
					"repeat the command when its lock or policy allows that: %v", e.Topic, err)
				err = store.EndErasure(ctx, name, e)
			case errors.As(err, new(damageError)):
				e.Failure = err.Error()
				err = errors.Join(err, store.EndErasure(ctx, name, e))
			}
		}
		if err != nil {
			first = cmp.Or(first, fmt.Errorf("cannot carry out %s%s: %w", backupstore.ErasuresFolder, name, err))
		}
	}
	for _, name := range names {
		if e, found := failed[name]; found && erased[e.Topic] {
			first = cmp.Or(first, unlessRefusal(store.EndErasure(ctx, name, backupstore.Erasure{Topic: e.Topic, Done: true})))
		} else if found && s.begun && !e.Refused {
			first = cmp.Or(first, errors.New(e.Failure))
		}
	}
	return first
}

func (s *session) erase(ctx context.Context, topic string) error {
	state, err := s.flush(ctx, func() { s.tracker.erase(topic, time.Now()) })
	wait.Signal(s.sourceWake)
	if err != nil {
		return err
	}
	found, err := s.archive.erase(ctx, topic, state)
	if found && err == nil {
		s.cfg.Log.Infof("Erased topic %s from the backup", topic)
	}
	return err
}
