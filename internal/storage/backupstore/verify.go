package backupstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/storage/record"
)

// Verification is the result of Verify.
type Verification struct {
	Objects, Bytes, Batches int64
	Points                  int // that were checked
	// Problems name each object that is missing or damaged.
	Problems []Problem
	// Broken are the points that cannot be restored whole, oldest first.
	Broken []BrokenPoint
	// Leftovers are objects and unfinished uploads that nothing refers to. A running writer has some.
	Leftovers []string
}

// Problem is an object that is missing or damaged. Err includes the key.
type Problem struct {
	Key string
	Err error
}

// BrokenPoint is a point with the first of the partitions that lack batches. Without Partitions, its own
// object is lost.
type BrokenPoint struct {
	Name       PointName
	Partitions int
	First      Fault
}

// ErrEmpty means that a place has no backup.
var ErrEmpty = errors.New("there is no backup")

// Verify reads every object, and checks that each point has all its batches. A writer may be running.
// progress gets the number of objects that were read, their total, and their bytes.
func (s *Store) Verify(ctx context.Context, progress func(done, total, bytes int64)) (*Verification, error) {
	v := &Verification{}
	// A state is written before its points, so the one that is read next has all their objects.
	points, err := s.Points(ctx)
	if err != nil {
		return nil, err
	}
	state, err := s.State(ctx)
	if errors.Is(err, ErrNotFound) && len(points) == 0 {
		return nil, fmt.Errorf("%w in %s", ErrEmpty, s)
	} else if IsLost(err) {
		if v.Problems = []Problem{{StateFolder, err}}; state != nil {
			v.Problems[0].Key = state.Key()
		}
		state, err = s.StateFromPoints(ctx, points)
	}
	if err != nil {
		return nil, err
	}
	points = JoinPoints(points, state.Points)
	total, covered := state.Objects.Count()+int64(len(points)), coverage{}
	for o, r := range InOrder(ctx, state.Objects.From(0), readsAhead, s.verifyData) {
		if IsLost(r.err) {
			v.Problems = append(v.Problems, Problem{o.Key(), r.err})
		} else if r.err != nil {
			return nil, r.err
		}
		for _, e := range r.intact {
			covered.add(e)
			v.Bytes += e.Size()
		}
		v.Objects, v.Batches = v.Objects+1, v.Batches+r.batches
		progress(v.Objects, total, v.Bytes)
	}
	type result struct {
		broken BrokenPoint
		err    error
	}
	for name, r := range InOrder(ctx, slices.Values(points), readsAhead, func(ctx context.Context, name PointName) result {
		broken, err := s.verifyPoint(ctx, name, covered)
		return result{broken, err}
	}) {
		if IsLost(r.err) {
			v.Problems = append(v.Problems, Problem{name.Key(), r.err})
		} else if r.err != nil {
			return nil, r.err
		}
		if r.err != nil || r.broken.Partitions > 0 {
			v.Broken = append(v.Broken, r.broken)
		}
		v.Objects, v.Points = v.Objects+1, v.Points+1
		progress(v.Objects, total, v.Bytes)
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return v, s.finishVerification(ctx, v, state)
}

// JoinPoints returns the points that are in either list, oldest first.
func JoinPoints(a, b []PointName) []PointName {
	all := slices.Concat(a, b)
	slices.SortStableFunc(all, func(a, b PointName) int { return cmp.Or(cmp.Compare(a.Number, b.Number), a.Time.Compare(b.Time)) })
	return slices.CompactFunc(all, func(a, b PointName) bool { return a.Number == b.Number && a.Time.Equal(b.Time) })
}

// StateFromPoints replaces a state that is lost. It has the objects of the newest intact point, also those
// that were deleted since.
func (s *Store) StateFromPoints(ctx context.Context, points []PointName) (*State, error) {
	p, err := s.LatestPoint(ctx, points)
	if err != nil || p == nil {
		return &State{Points: points}, err
	}
	state := &State{Backup: p.Backup, ClusterID: p.ClusterID, Objects: p.Objects, Points: points, NextObject: p.Sealed,
		IntervalMs: p.Options.IntervalMs, RetentionMs: p.Options.RetentionMs, Scope: p.Options.Scope}
	if n := len(p.Objects); n > 0 {
		state.NextObject = max(p.Sealed, p.Objects[n-1].To)
	}
	return state, nil
}

// finishVerification drops what a writer has deleted meanwhile, and finds the leftovers.
func (s *Store) finishVerification(ctx context.Context, v *Verification, before *State) error {
	var entries []Entry
	for _, folder := range []string{DataFolder, PointsFolder, StateFolder} {
		found, err := s.List(ctx, folder)
		if err != nil {
			return err
		}
		entries = append(entries, found...)
	}
	state, err := s.State(ctx)
	if IsLost(err) {
		state = before
	} else if err != nil {
		return err
	}
	expired := func(n PointName) bool { return len(state.Points) > 0 && n.Number < state.Points[0].Number }
	v.Broken = slices.DeleteFunc(v.Broken, func(b BrokenPoint) bool { return expired(b.Name) })
	v.Problems = slices.DeleteFunc(v.Problems, func(p Problem) bool {
		var n PointName
		if o, ok := DataObject(p.Key); ok {
			return !state.Objects.Has(o)
		}
		return len(p.Key) > len(PointsFolder) && n.UnmarshalText([]byte(p.Key[len(PointsFolder):])) == nil && expired(n)
	})
	for _, e := range entries {
		if state.IsLeftover(e) {
			v.Leftovers = append(v.Leftovers, e.Key)
		}
	}
	return nil
}

type dataResult struct {
	intact  []Extent
	batches int64
	err     error
}

func (s *Store) verifyData(ctx context.Context, o Object) (r dataResult) {
	var malformed error
	r.err = s.ReadData(ctx, o.Key(), func() { r, malformed = dataResult{}, nil }, func(e *Extent, batches []byte, damage error) {
		if damage != nil {
			return
		}
		count, err := checkBatches(e, batches)
		if err != nil {
			malformed = fmt.Errorf("%s: %w: offsets %d to %d: %v", o.Key(), ErrDamaged, e.From, e.To-1, err)
			return
		}
		r.intact, r.batches = append(r.intact, *e), r.batches+count
	})
	r.err = cmp.Or(r.err, malformed)
	return r
}

func checkBatches(e *Extent, batches []byte) (count int64, err error) {
	next := e.From
	for ; len(batches) > 0; count++ {
		var entry record.Entry
		if entry, batches, err = record.NextEntry(batches); err == nil {
			_, err = CheckEntry(entry)
		}
		if err != nil {
			return 0, err
		}
		if entry.LastOffset() < next {
			return 0, fmt.Errorf("offset %d is out of order", entry.LastOffset())
		}
		next = entry.LastOffset() + 1
	}
	if next != e.To {
		return 0, fmt.Errorf("the batches end before offset %d", next)
	}
	return count, nil
}

// coverage has the ranges of offsets that were read of each log.
type coverage map[LogID][][2]int64

func (c coverage) add(e Extent) {
	if ranges := c[e.Log]; len(ranges) > 0 && ranges[len(ranges)-1][1] == e.From {
		ranges[len(ranges)-1][1] = e.To
	} else {
		c[e.Log] = append(ranges, [2]int64{e.From, e.To})
	}
}

// reach returns the first offset of a partition that is not covered, or its end.
func (c coverage) reach(p Partition) int64 {
	for position := p.Start; ; {
		log, end := p.Spans.At(position)
		i := slices.IndexFunc(c[log], func(r [2]int64) bool { return r[0] <= position && position < r[1] })
		if position >= p.End || i < 0 {
			return min(position, p.End)
		}
		position = min(end, c[log][i][1])
	}
}

func (s *Store) verifyPoint(ctx context.Context, name PointName, covered coverage) (BrokenPoint, error) {
	b := BrokenPoint{Name: name}
	p, err := s.Point(ctx, name)
	if err != nil {
		return b, err
	}
	for _, t := range p.Topics {
		for i, partition := range t.Partitions {
			if reached := covered.reach(partition); reached < partition.End {
				if b.Partitions++; b.Partitions == 1 {
					b.First = Fault{OfPartition, t.Name, int32(i), fmt.Sprintf("no intact data object has offset %d", reached)}
				}
			}
		}
	}
	return b, nil
}
