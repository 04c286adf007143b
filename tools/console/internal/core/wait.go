package core

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"sync"
	"time"

	"barnabas/internal/base/wait"
	"barnabas/tools/cluster"
)

// A request to a frozen broker fails only after many seconds, and a page has to respond within 2 s.
// So a page waits briefly for a reading, and then shows the previous one with its time. The reading
// continues in the background, for the page's next update.

const (
	pageWait     = 600 * time.Millisecond  // with one reading, if there is a previous one to show
	pageLimit    = 1000 * time.Millisecond // with all readings of a page
	viewWait     = 3 * time.Second         // both limits, for the update of a page that is shown already
	troubleLimit = 1300 * time.Millisecond // with a page's other requests, if the cluster is in trouble
	longestStep  = 500 * time.Millisecond  // a longer step is a stall of this process
	waitStep     = 50 * time.Millisecond
)

// ErrPending is the error of a reading that has no result yet, and had none before.
var ErrPending = errors.New("still waiting for a response")

// waiting is how long one rendering of a page waits, and what it did not get in time.
type waiting struct {
	perReading time.Duration
	over       <-chan struct{}

	mu      sync.Mutex
	asOf    time.Time // of the oldest previous reading that is shown
	pending bool
}

type waitingKey struct{}

func waitingOf(ctx context.Context) *waiting {
	w, _ := ctx.Value(waitingKey{}).(*waiting)
	return w
}

func withWaiting(ctx context.Context, perReading, limit time.Duration) (context.Context, *waiting) {
	w := &waiting{perReading: perReading, over: after(ctx, limit)}
	return context.WithValue(ctx, waitingKey{}, w), w
}

// after is time.After that does not count the time for which this process was stalled: that time
// says nothing about the brokers. It never fires once ctx has ended.
func after(ctx context.Context, d time.Duration) <-chan struct{} {
	over := make(chan struct{})
	go func() {
		for d > 0 {
			began := time.Now()
			if !wait.For(ctx, min(d, waitStep)) {
				return
			}
			d -= min(time.Since(began), longestStep)
		}
		close(over)
	}()
	return over
}

// missed records that the page shows the reading from asOf, or none if asOf is zero.
func (w *waiting) missed(asOf time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if asOf.IsZero() {
		w.pending = true
	} else if w.asOf.IsZero() || asOf.Before(w.asOf) {
		w.asOf = asOf
	}
}

// reset is for a page that discards what it has read so far.
func (w *waiting) reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.asOf, w.pending = time.Time{}, false
}

func (w *waiting) result() (asOf time.Time, pending bool) {
	if w == nil {
		return time.Time{}, false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.asOf, w.pending
}

// Delayed reports whether the page has fallen back to a previous reading.
func Delayed(ctx context.Context) bool {
	asOf, _ := waitingOf(ctx).result()
	return !asOf.IsZero()
}

// readings are the Shared values of Read.
type readings struct {
	mu    sync.Mutex
	byKey map[string]any
}

const maxReadings = 256

// Read makes a page's own request like a Shared value: if it is slow, the page gets the previous
// result or ErrPending. A key always goes with the same request, whose result must not be changed.
func Read[T any](ctx context.Context, c *Console, key string, request func(ctx context.Context) (T, error)) (T, error) {
	r := StateOf[readings](c)
	r.mu.Lock()
	value, known := r.byKey[key].(*Shared[T])
	if !known {
		if r.byKey == nil || len(r.byKey) >= maxReadings {
			r.byKey = map[string]any{}
		}
		value = &Shared[T]{}
		r.byKey[key] = value
	}
	r.mu.Unlock()
	return value.Get(withUrgency(ctx, 0), c, 0, request)
}

func (r *readings) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byKey = nil
}

// rendering is the data of a page while it is being collected.
type rendering struct {
	done    chan struct{}
	data    any // set before done is closed, as is err
	err     error
	waiting *waiting
	cancel  func()
	parked  time.Time
}

// unfinished are the renderings that took too long, until their page is requested again.
type unfinished struct {
	mu    sync.Mutex
	byKey map[string]*rendering
}

const maxUnfinished = 16 // each may hold the results of a search

// collect returns the data of a page. If that is slow while the cluster is in trouble, it returns
// ErrPending, and the next request for the page gets the result.
func (c *Console) collect(ctx context.Context, req Request, data func(ctx context.Context) (any, error)) (any, *waiting, error) {
	key, kept := req.User.Name+" "+req.key(), StateOf[unfinished](c)
	r := kept.take(key)
	if r == nil {
		r = c.startRendering(ctx, data)
	}
	timers, stop := context.WithCancel(ctx)
	defer stop()
	suspect, limit := after(timers, troubleLimit/2), after(timers, troubleLimit)
	for {
		select {
		case <-r.done:
			return r.data, r.waiting, r.err
		case <-ctx.Done():
			r.cancel()
			return nil, nil, ctx.Err()
		case <-suspect: // a new snapshot distinguishes a slow page from a failure that has just begun
			suspect = nil
			ended, cancel := context.WithCancel(c.Running)
			cancel()
			_, _ = c.Snapshot(withUrgency(ended, probe), 0) // only starts the reading
		case <-limit:
			limit = nil
			if c.Tracker.recentlyTroubled() || c.Snapshots.Cluster.unsettled() {
				kept.put(key, r)
				return nil, nil, ErrPending
			}
		}
	}
}

func (c *Console) startRendering(ctx context.Context, data func(ctx context.Context) (any, error)) *rendering {
	r := &rendering{done: make(chan struct{})}
	ctx, r.cancel = context.WithTimeout(context.WithoutCancel(ctx), RequestTimeout)
	ctx, r.waiting = withWaiting(ctx, pageWait, pageLimit)
	started := c.Workers.Start(func() {
		defer close(r.done)
		defer r.cancel()
		defer context.AfterFunc(c.Running, r.cancel)()
		defer func() { // as net/http does: a panic must not crash the broker
			if cause := recover(); cause != nil {
				c.Log.Errorf("A page of the console failed: %v\n%s", cause, debug.Stack())
				r.err = fmt.Errorf("internal error: %v", cause)
			}
		}()
		r.data, r.err = data(ctx)
		var missing *cluster.NotFoundError
		if errors.As(r.err, &missing) && Delayed(ctx) && c.Tracker.trouble() == "" { // it may be newer than the reading
			r.err = ErrPending
		}
	})
	if !started {
		r.cancel()
		r.err = context.Canceled
		close(r.done)
	}
	return r
}

func (u *unfinished) take(key string) *rendering {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.byKey, func(_ string, r *rendering) bool { return time.Since(r.parked) > RequestTimeout })
	r := u.byKey[key]
	delete(u.byKey, key)
	return r
}

func (u *unfinished) put(key string, r *rendering) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byKey == nil {
		u.byKey = map[string]*rendering{}
	}
	if len(u.byKey) >= maxUnfinished || u.byKey[key] != nil {
		r.cancel()
		return
	}
	r.parked, u.byKey[key] = time.Now(), r
}

func (u *unfinished) forget() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.byKey = nil
}
