package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
)

// needed has the offsets of each log that a point or a later one may need.
type needed map[backupstore.LogID][2]int64

func (n needed) add(p *backupstore.Point) {
	all := slices.Clone(p.Held)
	for _, t := range p.Topics {
		for _, partition := range t.Partitions {
			all = append(all, partition.Spans)
		}
	}
	for _, spans := range all {
		for span, end := range spans.All() {
			if r, found := n[span.Log]; found {
				span.From, end = min(span.From, r[0]), max(end, r[1])
			}
			n[span.Log] = [2]int64{span.From, end}
		}
	}
}

func (n needed) has(e *backupstore.Extent) bool {
	r, found := n[e.Log]
	return found && e.To > r[0] && e.From < r[1]
}

// collect frees the extents that only expired points needed. An object is written again if that frees half
// of it, or if it has not been for a whole retention, so that no extent stays for ever.
func (a *archive) collect(ctx context.Context, now time.Time) error {
	// Points from a writer that was killed can arrive late.
	listed, err := a.store.Points(ctx)
	s := a.snapshot()
	if err != nil || len(s.Points) == 0 {
		return err
	}
	points := backupstore.JoinPoints(s.Points, listed)
	oldest, err := a.store.Point(ctx, points[0])
	if backupstore.IsLost(err) {
		return nil // nothing is freed until it has expired
	} else if err != nil {
		return err
	}
	n := needed{}
	n.add(oldest)
	a.needed, a.sealed = n, oldest.Sealed
	err = a.remove(ctx, oldest.Sealed, n.has, func(x *backupstore.Index, kept int64) bool {
		return 2*kept < x.Size() || now.Sub(x.Written()).Milliseconds() > s.RetentionMs
	})
	if errors.As(err, new(refusalError)) {
		err = nil // the next search tries again
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if errors.As(err, new(damageError)) || err == nil {
		a.state.CollectedAt, a.state.Points = now.UnixMilli(), withListed(a.state.Points, listed)
	}
	return err
}

// damageError is about a damaged object. All others have been dealt with.
type damageError struct{ error }

// refusalError is about an object that the store does not let the writer delete or replace.
type refusalError struct{ error }

// remove takes the extents that fail keep out of the data objects below a number. worthwhile decides on an
// object that has others too.
func (a *archive) remove(ctx context.Context, below int64, keep func(*backupstore.Extent) bool, worthwhile func(*backupstore.Index, int64) bool) error {
	objects, gone := a.snapshot().Objects, map[backupstore.Object]bool{}
	var lost, refusal, failure error
	refusals := 0
	for o, x := range a.store.Indexes(ctx, objects.Between(0, below)) {
		err := x.Err
		if err == nil {
			count, kept := 0, int64(0)
			for i := range x.Extents {
				if keep(&x.Extents[i]) {
					count, kept = count+1, kept+x.Extents[i].Size()
				}
			}
			if count == 0 {
				gone[o] = true
			} else if count < len(x.Extents) && refusals < maxRefusals && worthwhile(x.Index, kept) {
				if err = a.rewrite(ctx, o, keep); backupstore.IsRefusal(err) {
					refusals, refusal, err = refusals+1, refusalError{err}, nil
				}
			}
		}
		if errors.Is(err, backupstore.ErrDamaged) {
			lost = cmp.Or(lost, error(damageError{err}))
		} else if err != nil && !errors.Is(err, backupstore.ErrNotFound) {
			failure = err
			break
		}
	}
	if failure = cmp.Or(failure, context.Cause(ctx)); len(gone) == 0 {
		return cmp.Or(failure, lost, refusal)
	}
	if err := a.update(ctx, func(s *backupstore.State) { s.Objects = s.Objects.Without(gone) }); err != nil {
		return err
	}
	return cmp.Or(a.sweep(ctx), failure, lost, refusal)
}

// rewrite replaces an object by one with some of its extents, unless one of those is damaged.
func (a *archive) rewrite(ctx context.Context, o backupstore.Object, keep func(*backupstore.Extent) bool) error {
	var contents []backupstore.Content
	err := a.store.ReadData(ctx, o.Key(), func() { contents = nil }, func(e *backupstore.Extent, batches []byte, damage error) {
		if damage == nil && keep(e) {
			contents = append(contents, backupstore.Content{Extent: *e, Pieces: [][]byte{slices.Clone(batches)}})
		}
	})
	if err == nil {
		_, err = a.store.PutData(ctx, o.Key(), contents)
	}
	return err
}

// erase removes all topics of a name from what a state has, and reports whether it had one. The tracker
// must have erased them before it. The points come first, so that none has a topic whose batches are gone.
func (a *archive) erase(ctx context.Context, name string, s backupstore.State) (bool, error) {
	listed, err := a.store.Points(ctx)
	if err != nil {
		return false, err
	}
	var lost error
	var found atomic.Bool
	points := slices.DeleteFunc(listed, func(n backupstore.PointName) bool { return n.Number >= s.NextPoint })
	for _, err := range backupstore.InOrder(ctx, slices.Values(points), 2, func(ctx context.Context, n backupstore.PointName) error {
		p, err := a.store.Point(ctx, n)
		if err == nil && eraseFrom(p, name) {
			found.Store(true)
			if err = a.store.Put(ctx, n.Key(), p); backupstore.IsRefusal(err) {
				return refusalError{err}
			}
		}
		return err
	}) {
		if errors.Is(err, backupstore.ErrDamaged) {
			lost = cmp.Or(lost, err)
		} else if err != nil && !errors.Is(err, backupstore.ErrNotFound) {
			return false, err
		}
	}
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	hash := backupstore.TopicHash(name)
	keep := func(e *backupstore.Extent) bool {
		if e.Topic == hash {
			found.Store(true)
		}
		return e.Topic != hash
	}
	err = a.remove(ctx, s.NextObject, keep, func(*backupstore.Index, int64) bool { return true })
	if damage, ok := errors.AsType[damageError](err); ok {
		lost, err = cmp.Or(lost, damage.error), nil
	}
	// A leftover may have the topic too.
	refusals, failure := a.deleteLeftovers(ctx)
	if err = cmp.Or(err, failure, refusals[backupstore.DataFolder]); err == nil && lost != nil {
		err = damageError{fmt.Errorf("topic %s may be left in an object that cannot be rewritten; delete or replace it: %w", name, lost)}
	}
	return found.Load(), err
}

// eraseFrom reports whether the point had the topic.
func eraseFrom(p *backupstore.Point, name string) bool {
	before := len(p.Topics) + len(p.Faults)
	p.Topics = slices.DeleteFunc(p.Topics, func(t backupstore.Topic) bool { return t.Name == name })
	p.Faults = slices.DeleteFunc(p.Faults, func(f backupstore.Fault) bool { return f.Topic == name })
	for i := range p.Groups {
		p.Groups[i].Offsets = slices.DeleteFunc(p.Groups[i].Offsets, func(o mirrorstate.Offset) bool { return o.Topic == name })
	}
	p.Groups = slices.DeleteFunc(p.Groups, func(g mirrorstate.GroupOffsets) bool { return len(g.Offsets) == 0 })
	return len(p.Topics)+len(p.Faults) < before
}
