package backupstore

import (
	"context"
	"iter"
	"sync"
)

// InOrder yields the results of do for each item, in order, and works on up to ahead items at once.
// items runs on another goroutine. It ends early if ctx does.
func InOrder[T, R any](ctx context.Context, items iter.Seq[T], ahead int, do func(context.Context, T) R) iter.Seq2[T, R] {
	type call struct {
		item   T
		result R
		done   chan struct{}
	}
	return func(yield func(T, R) bool) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		calls := make(chan *call, ahead-1)
		running.Go(func() {
			defer close(calls)
			for item := range items {
				c := &call{item: item, done: make(chan struct{})}
				select {
				case <-ctx.Done():
					return
				case calls <- c:
				}
				running.Go(func() {
					defer close(c.done)
					c.result = do(ctx, c.item)
				})
			}
		})
		for c := range calls {
			if <-c.done; ctx.Err() != nil || !yield(c.item, c.result) {
				return
			}
		}
	}
}

// IndexResult is an index, or why it cannot be read.
type IndexResult struct {
	*Index
	Err error
}

// Indexes yields the indexes of data objects.
func (s *Store) Indexes(ctx context.Context, objects iter.Seq[Object]) iter.Seq2[Object, IndexResult] {
	return InOrder(ctx, objects, 16, func(ctx context.Context, o Object) IndexResult {
		x, err := s.Index(ctx, o.Key())
		return IndexResult{x, err}
	})
}
