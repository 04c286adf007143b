package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/storage/backupstore"
)

// archive writes to the store, for the holder of the lease. The order is data objects, a state that lists
// them, and then the points that need them. So whatever a crash leaves, each point can be restored.
type archive struct {
	store  *backupstore.Store
	writer string
	// confirm fails unless this writer still has the lease.
	confirm func(context.Context) error
	// supersedes reports whether a lease is of another writer, or has been renewed.
	supersedes func(backupstore.LeaseName) bool
	logf       func(format string, args ...any)

	// mu is held while the state is stored, so that generations reach the store in order.
	mu        sync.Mutex
	state     backupstore.State
	storedKey string
	// uncommitted are uploaded. They join the state together with the progress that includes them.
	uncommitted []backupstore.Object
	// lastWriter stored the state that was loaded. Its later objects can be adopted.
	lastWriter string

	// These belong to the goroutine that tidies. located is the number up to which locators are stored.
	// Below sealed, no point needs a log that is not in needed.
	located, sealed int64
	needed          needed
}

// load reads what earlier writers have left. It changes nothing.
func (a *archive) load(ctx context.Context) error {
	points, err := a.store.Points(ctx)
	if err != nil {
		return err
	}
	state, lost := a.store.State(ctx)
	if lost != nil && !backupstore.IsLost(lost) {
		return lost
	}
	if len(points) == 0 && errors.Is(lost, backupstore.ErrNotFound) {
		if err := a.checkHidden(ctx); err != nil {
			return err
		}
	}
	generation := int64(0)
	if state != nil {
		generation = state.Generation
	}
	if n := len(points); lost == nil && n > 0 && points[n-1].Number >= state.NextPoint {
		lost = fmt.Errorf("%s is older than restore point %s", state.Key(), points[n-1])
	}
	if lost != nil {
		if state, err = a.stateFromPoints(ctx, points); err != nil {
			return err
		}
		if len(points) > 0 {
			a.logf("The backup's state is lost, so everything is copied again. Its restore points are kept. Cause: %v", lost)
		}
	}
	state.Points, a.lastWriter = withListed(state.Points, points), state.Writer
	// The last writer's next state may still be on its way.
	state.Generation, state.Writer = generation+1, a.writer
	a.state = *state
	return nil
}

// checkHidden is called before a backup begins in a place that looks empty. A second backup there would
// take the first one's objects for leftovers, once they are visible again.
func (a *archive) checkHidden(ctx context.Context) error {
	count, locked := a.store.HiddenPoints(ctx)
	if locked {
		return permanent(fmt.Errorf("delete markers hide a locked backup with %s in %s; bring it back with "+
			"'barnabas backup undelete', or use a new place", phrase.Count(count, "restore point"), a.store))
	}
	if count > 0 { // without a lock, the place may have been emptied on purpose
		a.logf("Beginning a new backup in %s, where delete markers hide %s of an earlier one", a.store, phrase.Count(count, "restore point"))
	}
	return nil
}

// withListed adds the points that a state lacks, except those that have expired. A writer that was killed
// may still delete one of those, which would then count as missing.
func withListed(kept, listed []backupstore.PointName) []backupstore.PointName {
	return slices.DeleteFunc(backupstore.JoinPoints(kept, listed), func(n backupstore.PointName) bool {
		return len(kept) > 0 && n.Number < kept[0].Number
	})
}

func (a *archive) stateFromPoints(ctx context.Context, points []backupstore.PointName) (*backupstore.State, error) {
	state, err := a.store.StateFromPoints(ctx, points)
	if err != nil {
		return nil, err
	}
	if len(points) > 0 {
		if state.NextPoint = points[len(points)-1].Number + 1; state.Backup == "" {
			return nil, permanent(fmt.Errorf("neither the state nor any restore point in %s can be read; use a new place", a.store))
		}
	}
	gone := map[backupstore.Object]bool{}
	for o, err := range backupstore.InOrder(ctx, state.Objects.From(0), 16, func(ctx context.Context, o backupstore.Object) error {
		_, err := a.store.Size(ctx, o.Key())
		return err
	}) {
		if gone[o] = errors.Is(err, backupstore.ErrNotFound); err != nil && !gone[o] {
			return nil, err
		}
	}
	state.Objects = state.Objects.Without(gone)
	return state, context.Cause(ctx)
}

// adopt passes on the objects that the last writer stored after its last state, up to the first that is
// missing. Those after that one are leftovers.
func (a *archive) adopt(ctx context.Context, take func([]backupstore.Extent)) error {
	if a.lastWriter == "" {
		return nil
	}
	later := backupstore.Objects{{Writer: a.lastWriter, From: a.state.NextObject, To: backupstore.NoEnd}}
	for o, x := range a.store.Indexes(ctx, later.From(0)) {
		if backupstore.IsLost(x.Err) {
			return nil
		} else if x.Err != nil {
			return x.Err
		}
		take(x.Extents)
		a.state.Objects, a.state.NextObject = a.state.Objects.With(o), o.Number+1
	}
	return context.Cause(ctx)
}

func (a *archive) snapshot() backupstore.State {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.state
}

// update changes the state and stores it. change must replace slices instead of changing them.
func (a *archive) update(ctx context.Context, change func(*backupstore.State)) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	// The lease's timer does not run while a machine is suspended, and may be late after a pause.
	if err := a.confirm(ctx); err != nil {
		return err
	}
	change(&a.state)
	a.state.Generation++
	if err := a.store.Put(ctx, a.state.Key(), &a.state); err != nil {
		a.state.Generation-- // so that at most one is on its way
		return err
	}
	previous := a.storedKey
	if a.storedKey = a.state.Key(); previous != "" {
		_ = a.store.Delete(ctx, backupstore.Entry{Key: previous}) // or else it is a leftover
	}
	return nil
}

func (a *archive) upload(ctx context.Context, o *object) (int64, error) {
	return a.store.PutData(ctx, backupstore.Object{Number: o.number, Writer: a.writer}.Key(), o.contents())
}

// commit carries out a job, whose object has been uploaded. After an error the session must end.
func (a *archive) commit(ctx context.Context, j job) error {
	if j.object != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.uncommitted = append(a.uncommitted, backupstore.Object{Number: j.object.number, Writer: a.writer})
		return nil
	}
	var objects backupstore.Objects
	err := a.update(ctx, func(s *backupstore.State) {
		for _, o := range a.uncommitted {
			s.Objects, s.NextObject = s.Objects.With(o), o.Number+1
		}
		a.uncommitted, s.Progress, objects = nil, *j.progress, s.Objects
		for _, p := range j.points {
			p.Backup, p.ClusterID, p.Number = s.Backup, s.ClusterID, s.NextPoint
			p.Options, s.Consistency = s.Options(), s.Consistency.With(p)
			s.NextPoint++
		}
	})
	if err != nil {
		return err
	}
	for _, p := range j.points {
		p.Objects = objects
		if err := a.store.Put(ctx, p.Name().Key(), p); err != nil {
			return err
		}
		a.mu.Lock()
		// collect may have listed it already.
		a.state.Points = backupstore.JoinPoints(a.state.Points, []backupstore.PointName{p.Name()})
		a.mu.Unlock()
	}
	return nil
}

// firstKept returns the index of the oldest point that retention keeps. Time without points counts only
// briefly, so that neither an outage nor a wrong clock expires the points from before it.
func firstKept(points []backupstore.PointName, interval, retention time.Duration) int {
	var age time.Duration
	for i := len(points) - 1; i > 0; i-- {
		if age += min(max(points[i].Time.Sub(points[i-1].Time), 0), 10*interval); age >= retention {
			return i - 1
		}
	}
	return 0
}

// expire deletes the points that are past the retention, oldest first, up to one that a restore holds.
func (a *archive) expire(ctx context.Context) error {
	s := a.snapshot()
	n := firstKept(s.Points, time.Duration(s.IntervalMs)*time.Millisecond, time.Duration(s.RetentionMs)*time.Millisecond)
	if n == 0 {
		return nil
	}
	holds, err := a.store.Names(ctx, backupstore.HoldsFolder)
	for _, name := range holds {
		held, until, ok := backupstore.ParseHold(name)
		if i := slices.IndexFunc(s.Points[:n], func(p backupstore.PointName) bool { return p.Number == held }); ok && i >= 0 && time.Now().Before(until) {
			n = i
		}
	}
	if err != nil || n == 0 {
		return err
	}
	// A point that a crash or a refusal leaves is a leftover. Its data is not collected while it is listed.
	if err := a.update(ctx, func(s *backupstore.State) {
		s.Points, s.Consistency = s.Points[n:], s.Consistency.From(s.Points[n].Number)
	}); err != nil {
		return err
	}
	for _, name := range s.Points[:n] {
		if err := a.store.Delete(ctx, backupstore.Entry{Key: name.Key()}); err != nil {
			return unlessRefusal(err)
		}
	}
	return nil
}
