package core

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"net/http"
	"net/url"
	"sync"
	"time"

	"barnabas/tools/cluster"
)

// A view is a watched page, identified by its URL and the watcher's permissions. One loop per view
// renders its regions and sends the changed ones to all watchers, until the last has left. A new or
// reconnected watcher first gets the current regions, so there is no state per watcher. A watcher
// that does not keep up is dropped and has to reconnect.

const (
	MaxWatchers        = 64
	heartbeat          = 15 * time.Second
	StreamWriteTimeout = 10 * time.Second // to write one message to a watcher
	watcherQueue       = 32               // messages
)

type views struct {
	Mu       sync.Mutex
	ByKey    map[string]*view
	Watchers int
	seed     maphash.Seed
}

func (v *views) init() { v.ByKey, v.seed = map[string]*view{}, maphash.MakeSeed() }

// view is guarded by views.mu.
type view struct {
	latest   map[string]message // by region, for new watchers
	watchers map[chan message]bool
	stop     context.CancelFunc

	polled   time.Time
	rendered time.Time // the last time without a fault
	fault    string    // of the last rendering
}

// message is one event of a stream.
type message struct {
	event string
	data  any
}

type regionData struct {
	Region string `json:"region"`
	HTML   string `json:"html"`
}

// viewOf finds the page in the parameter view, or responds with an error.
func (c *Console) viewOf(w http.ResponseWriter, r *http.Request, user User) (Page, Request, bool) {
	target, err := url.Parse(r.URL.Query().Get("view"))
	if err != nil {
		Plain(w, http.StatusBadRequest, "view is not a valid URL")
		return Page{}, Request{}, false
	}
	p, known := c.Pages[target.Path]
	if !known || p.Pace == 0 {
		Plain(w, http.StatusNotFound, "there is no such view")
		return Page{}, Request{}, false
	}
	return p, Request{Path: target.Path, Values: target.Query(), User: user, Refresh: true}, true
}

// serveEvents is GET /events?view=PATH, a stream of server-sent events: "region" with a part of the
// page that has changed, "seen" after each reading of the cluster, "fault" when that failed.
func (c *Console) serveEvents(w http.ResponseWriter, r *http.Request, user User) {
	p, req, ok := c.viewOf(w, r, user)
	if !ok {
		return
	}
	messages, leave, ok := c.watch(p, req)
	if !ok {
		w.Header().Set("Retry-After", "10")
		Plain(w, http.StatusServiceUnavailable, "too many live views are open; reload the page to update it")
		return
	}
	defer leave()
	h := w.Header()
	h.Set("Content-Type", "text/event-stream; charset=utf-8")
	h.Set("X-Accel-Buffering", "no")
	out := http.NewResponseController(w)
	send := func(text string) bool {
		if out.SetWriteDeadline(time.Now().Add(StreamWriteTimeout)) != nil {
			return false
		}
		_, err := fmt.Fprint(w, text)
		return err == nil && out.Flush() == nil
	}
	if out.SetReadDeadline(time.Time{}) != nil || !send("retry: 2000\n\n") { // or the server's read timeout would end the stream
		return
	}
	beat := time.NewTicker(heartbeat)
	defer beat.Stop()
	for {
		text := ": still here\n\n"
		select {
		case <-r.Context().Done():
			return
		case <-c.Running.Done():
			return
		case <-beat.C:
		case m, open := <-messages:
			if !open {
				return
			}
			data, err := json.Marshal(m.data)
			if err != nil {
				return
			}
			text = fmt.Sprintf("event: %s\ndata: %s\n\n", m.event, data)
		}
		if !send(text) {
			return
		}
	}
}

// watch subscribes to a view, and starts it if needed. The channel is closed when the watcher is
// dropped.
func (c *Console) watch(p Page, req Request) (<-chan message, func(), bool) {
	key := req.key()
	c.Views.Mu.Lock()
	defer c.Views.Mu.Unlock()
	if c.Views.Watchers >= MaxWatchers {
		return nil, nil, false
	}
	v := c.startView(p, req)
	if v == nil {
		return nil, nil, false
	}
	queue := make(chan message, watcherQueue)
	for _, name := range p.regions() {
		if m, there := v.latest[name]; there {
			queue <- m
		}
	}
	v.watchers[queue] = true
	c.Views.Watchers++
	return queue, func() { c.leave(key, v, queue) }, true
}

func (c *Console) leave(key string, v *view, queue chan message) {
	c.Views.Mu.Lock()
	defer c.Views.Mu.Unlock()
	c.Views.Watchers--
	delete(v.watchers, queue)
	c.Views.endIfUnused(key, v)
}

// startView returns a view, and starts it if it is new; nil while the console stops. The caller
// holds the lock.
func (c *Console) startView(p Page, req Request) *view {
	if v := c.Views.ByKey[req.key()]; v != nil {
		return v
	}
	c.Views.evictIfFull()
	ctx, stop := context.WithCancel(c.Running)
	v := &view{latest: map[string]message{}, watchers: map[chan message]bool{}, stop: stop}
	if !c.Workers.Start(func() { c.runView(ctx, v, p, req) }) {
		stop()
		return nil
	}
	c.Views.ByKey[req.key()] = v
	return v
}

// broadcast sends a message to all watchers of a view.
func (c *Console) broadcast(v *view, region string, m message) {
	c.Views.Mu.Lock()
	defer c.Views.Mu.Unlock()
	if region != "" {
		v.latest[region] = m
	}
	for w := range v.watchers {
		select {
		case w <- m:
		default: // too slow: a lost message would leave its page stale
			delete(v.watchers, w)
			close(w)
		}
	}
}

// runView renders a view periodically until it has no watchers.
func (c *Console) runView(ctx context.Context, v *view, p Page, req Request) {
	sums := map[string]uint64{}
	pace := time.NewTicker(p.Pace)
	defer pace.Stop()
	for {
		c.renderOnce(ctx, v, p, req, sums)
		select {
		case <-pace.C:
		case <-ctx.Done():
		}
		c.Views.Mu.Lock()
		c.Views.endIfUnused(req.key(), v)
		c.Views.Mu.Unlock()
		if ctx.Err() != nil {
			return
		}
	}
}

func (c *Console) renderOnce(ctx context.Context, v *view, p Page, req Request, sums map[string]uint64) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	regions, err := c.Regions(ctx, p, req)
	if errors.Is(err, ErrPending) {
		return
	}
	fault := Fault(err)
	if cluster.IsUnreachable(err) && c.clusterDown() {
		fault = "no broker responds (" + fault + ")"
	}
	defer func() {
		c.Views.Mu.Lock()
		defer c.Views.Mu.Unlock()
		v.fault = fault
		if err == nil {
			v.rendered = time.Now()
		}
	}()
	if err != nil {
		c.broadcast(v, "", message{"fault", fault})
		return
	}
	for _, name := range p.regions() {
		html := regions[name]
		if sum := maphash.String(c.Views.seed, html); sums[name] != sum {
			sums[name] = sum
			c.broadcast(v, name, message{"region", regionData{name, html}})
		}
	}
	c.broadcast(v, "", message{"seen", time.Now().UnixMilli()})
}
