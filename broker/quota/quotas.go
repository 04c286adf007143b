package quota

import (
	"hash/maphash"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Quotas enforces client quotas. Its methods may be called from any goroutine.
type Quotas struct {
	windows, mutationWindows Windows
	kinds                    [kindCount]kindState
	exempt                   struct {
		sync.Mutex
		rate rate
	}
}

// kindState holds the limits and the usage of one quota kind.
type kindState struct {
	limits atomic.Pointer[Limits] // nil if there are no limits; Set replaces the whole map
	shards [usageShards]usageShard
}

// usageShards is how many locks the clients of a quota kind are spread over.
const usageShards = 16

type usageShard struct {
	mu      sync.Mutex
	clients usageSet[Client]
}

var shardSeed = maphash.MakeSeed()

func (q *Quotas) shardOf(k Kind, shared Client) *usageShard {
	return &q.kinds[k].shards[maphash.Comparable(shardSeed, shared)%usageShards]
}

// metricWindows are the windows of rates that are only reported: Kafka's metrics.num.samples and
// metrics.sample.window.ms.
var metricWindows = Windows{Samples: 2, Size: 30 * time.Second}

// New returns Quotas without limits. Controller mutations use separate windows.
func New(w, mutations Windows) *Quotas {
	q := &Quotas{windows: w, mutationWindows: mutations}
	for i := range q.kinds {
		for j := range usageShards {
			q.kinds[i].shards[j].clients = newUsageSet[Client]()
		}
	}
	return q
}

// windowsOf returns the windows of a kind's rates.
func (q *Quotas) windowsOf(k Kind) Windows {
	if k == Mutation {
		// The mutation rate is only reported in metrics. The token bucket enforces the limit.
		return metricWindows
	}
	return q.windows
}

// Set replaces the limits of a quota kind, given in its internal units (see Kind.Unit). Recorded
// usage is kept. Set keeps a reference to l, so the caller must not change it.
func (q *Quotas) Set(k Kind, l Limits) {
	if len(l) == 0 {
		q.kinds[k].limits.Store(nil)
		return
	}
	q.kinds[k].limits.Store(&l)
}

// Any reports whether any client has a limit of a kind.
func (q *Quotas) Any(k Kind) bool { return q.kinds[k].limits.Load() != nil }

func (q *Quotas) limit(k Kind, c Client) (limit float64, shared Client, found bool) {
	l := q.kinds[k].limits.Load()
	if l == nil {
		return 0, Client{}, false
	}
	return l.limitFor(c)
}

// Record adds n to a client's usage and returns the throttle time, which is 0 if the client is
// within its limit.
func (q *Quotas) Record(k Kind, c Client, n int64, now time.Time) time.Duration {
	return q.recordUsage(k, c, n, now, false)
}

// TryRecord is like Record, but for bytes not sent yet. If they exceed the quota they are not
// counted, since they will not be sent.
func (q *Quotas) TryRecord(k Kind, c Client, n int64, now time.Time) time.Duration {
	return q.recordUsage(k, c, n, now, true)
}

func (q *Quotas) recordUsage(k Kind, c Client, n int64, now time.Time, refusable bool) time.Duration {
	limit, shared, found := q.limit(k, c)
	if !found {
		return 0
	}
	h := q.shardOf(k, shared)
	h.mu.Lock()
	defer h.mu.Unlock()
	r := &h.clients.usageOf(q.windowsOf(k), shared, now).rate
	r.add(q.windows, float64(n), now)
	perSecond, over := r.measure(q.windows, now)
	wait := throttleTime(perSecond, limit, over)
	if wait > 0 && refusable {
		r.add(q.windows, -float64(n), now)
	}
	if k == Request { // one slow request must not block a client for long
		wait = min(wait, q.windows.Size)
	}
	return wait
}

// Exempt records the time of requests that are exempt from quotas: those between brokers. It is for
// metrics only, and is used only while a request quota exists.
func (q *Quotas) Exempt(took time.Duration, now time.Time) {
	q.exempt.Lock()
	defer q.exempt.Unlock()
	q.exempt.rate.add(metricWindows, float64(took), now)
}

// ExemptRate is how much of a goroutine's time exempt requests take, in percent.
func (q *Quotas) ExemptRate(now time.Time) float64 {
	q.exempt.Lock()
	defer q.exempt.Unlock()
	perSecond, _ := q.exempt.rate.measure(metricWindows, now)
	return perSecond / Request.Unit()
}

// Paused records that a client was throttled for pause, for the average that Rates reports.
func (q *Quotas) Paused(k Kind, c Client, pause time.Duration, now time.Time) {
	_, shared, found := q.limit(k, c)
	if !found {
		return
	}
	h := q.shardOf(k, shared)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clients.usageOf(q.windowsOf(k), shared, now).throttleTimes.add(metricWindows, float64(pause.Milliseconds()), now)
}

// Most returns the most bytes that an idle client can get at once without being throttled. A larger
// response would be refused forever.
func (q *Quotas) Most(k Kind, c Client) int64 {
	limit, _, found := q.limit(k, c)
	most := limit * (q.windows.total() - q.windows.Size).Seconds()
	if !found || most >= math.MaxInt64 {
		return math.MaxInt64
	}
	return int64(most)
}

// Rate is a client's current usage.
type Rate struct {
	Client    Client
	PerSecond float64 // in the config's unit; percent for requests
	Tokens    float64 // for the mutation quota: how many more partitions are allowed now
	PauseMs   float64 // recent average throttle time; 0 if not throttled
}

// Rates returns, in no order, the usage of each recently active client that has a quota of kind k.
func (q *Quotas) Rates(k Kind, now time.Time) []Rate {
	all := []Rate{}
	for i := range usageShards {
		all = q.appendRates(all, k, &q.kinds[k].shards[i], now)
	}
	return all
}

func (q *Quotas) appendRates(all []Rate, k Kind, h *usageShard, now time.Time) []Rate {
	h.mu.Lock()
	defer h.mu.Unlock()
	w := q.windowsOf(k)
	for c, a := range h.clients.usages {
		limit, _, found := q.limit(k, c)
		if !found || a.idle(w, now) {
			continue
		}
		perSecond, _ := a.rate.measure(w, now)
		r := Rate{Client: c, PerSecond: max(0, perSecond) / k.Unit(), PauseMs: a.throttleTimes.measure(metricWindows, now)}
		if k == Mutation {
			a.tokens.fill(limit, q.mutationWindows, now)
			r.Tokens = a.tokens.left
		}
		all = append(all, r)
	}
	return all
}
