// Package unreferenced serves `barnabas unreferenced` on a broker. It runs the listings and deletions,
// which may outlast a request. See docs/design/deletion.md.
package unreferenced

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/extension"
)

// Source has one kind of data that nothing refers to.
type Source interface {
	// Unreferenced lists the items. With an error, it returns those that it could find.
	Unreferenced(ctx context.Context) ([]extension.UnreferencedItem, error)
	// DeleteUnreferenced looks at the named item again, and deletes it unless approve returns an
	// error. It returns ErrNoItem if a listing would not have the name.
	DeleteUnreferenced(ctx context.Context, name string, approve func(extension.UnreferencedItem) error) error
}

// ErrNoItem is the error for a name that is in use, or does not exist.
var ErrNoItem = errors.New("it is not unreferenced, or is already deleted")

const (
	responseWait = time.Second // how long a request waits for its job
	maxRunning   = 4
	maxKept      = 8 // finished jobs, for clients that repeat a request
)

// Service runs the jobs of one broker.
type Service struct {
	ctx     context.Context
	sources map[string]Source

	mu   sync.Mutex
	jobs []*job // oldest first
}

type job struct {
	request extension.DeleteUnreferenced // without a name for a listing
	done    chan struct{}
	items   []extension.UnreferencedItem
	err     error
}

func (j *job) finished() bool {
	select {
	case <-j.done:
		return true
	default:
		return false
	}
}

// New returns a Service whose jobs end with ctx. A kind without a source has no items.
func New(ctx context.Context, sources map[string]Source) *Service {
	return &Service{ctx: ctx, sources: sources}
}

// List starts a listing, or returns the state of the one with the query's id.
func (s *Service) List(q extension.UnreferencedQuery) *extension.Unreferenced {
	list := &extension.Unreferenced{Items: []extension.UnreferencedItem{}}
	source := s.sources[q.Kind]
	if source == nil {
		return list
	}
	j := s.run(extension.DeleteUnreferenced{UnreferencedQuery: q}, func(j *job) {
		j.items, j.err = source.Unreferenced(s.ctx)
		j.items = slices.DeleteFunc(j.items, func(i extension.UnreferencedItem) bool { return i.InQuarantine && !q.Quarantines })
		slices.SortFunc(j.items, func(a, b extension.UnreferencedItem) int { return cmp.Compare(a.Name, b.Name) })
	})
	if list.Pending = j == nil; list.Pending {
		return list
	}
	list.Items = append(list.Items, j.items[:min(len(j.items), extension.MaxUnreferenced)]...)
	if list.More = len(j.items) - len(list.Items); j.err != nil {
		list.Error = extension.Clip(j.err.Error())
	}
	return list
}

// Delete starts a deletion, or returns the state of the same one.
func (s *Service) Delete(d extension.DeleteUnreferenced) (pending bool, err error) {
	source := s.sources[d.Kind]
	if source == nil || d.Name == "" {
		return false, ErrNoItem
	}
	j := s.run(d, func(j *job) {
		j.err = source.DeleteUnreferenced(s.ctx, d.Name, func(item extension.UnreferencedItem) error {
			switch {
			case item.Bytes != d.Bytes:
				return fmt.Errorf("it has changed since it was listed, from %d to %d bytes", d.Bytes, item.Bytes)
			case item.InDoubt && !d.Force:
				return fmt.Errorf("it may still be needed: %s", item.Reason)
			}
			return nil
		})
	})
	if j == nil {
		return true, nil
	}
	return false, j.err
}

// run returns the request's job if it finishes soon, and otherwise nil.
func (s *Service) run(request extension.DeleteUnreferenced, work func(*job)) *job {
	if j := s.start(request, work); j != nil {
		select {
		case <-j.done:
			return j
		case <-time.After(responseWait):
		}
	}
	return nil
}

// start finds or starts the request's job. It returns nil while too many are running.
func (s *Service) start(request extension.DeleteUnreferenced, work func(*job)) *job {
	s.mu.Lock()
	defer s.mu.Unlock()
	running := 0
	for _, j := range s.jobs {
		if j.request == request {
			return j
		} else if !j.finished() {
			running++
		}
	}
	if running >= maxRunning {
		return nil
	}
	if len(s.jobs)-running >= maxKept {
		oldest := slices.IndexFunc(s.jobs, (*job).finished)
		s.jobs = slices.Delete(s.jobs, oldest, oldest+1)
	}
	j := &job{request: request, done: make(chan struct{})}
	s.jobs = append(s.jobs, j)
	go func() {
		defer close(j.done)
		work(j)
	}()
	return j
}
