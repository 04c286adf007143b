package quota

import (
	"math"
	"time"
)

// bucket is a token bucket with one token per partition that may be created or deleted. It refills
// steadily, and the last request may have overdrawn it. A windowed rate would throttle a burst for
// as long as it stays in the window, which is too long (KIP-599).
type bucket struct {
	left       float64
	at, fullAt time.Time
}

// fill adds the tokens that have accrued up to now. A new bucket starts full. The capacity is the
// limit times the total length of the windows in seconds.
func (b *bucket) fill(limit float64, w Windows, now time.Time) {
	full := limit * w.total().Seconds()
	if b.at.IsZero() {
		b.left = full
	} else {
		b.left = min(full, b.left+limit*max(0, now.Sub(b.at).Seconds()))
	}
	b.at = now
}

// take removes n tokens. The caller must call fill first.
func (b *bucket) take(n, limit float64, w Windows) {
	b.left -= n
	missing := w.total()
	if limit > 0 {
		missing = refillTime(limit*w.total().Seconds()-b.left, limit)
	}
	b.fullAt = b.at.Add(missing)
}

// throttleTime returns the throttle time until the bucket is no longer overdrawn. With a limit of 0
// that would be forever, so it is one window, after which the client is refused again.
func (b *bucket) throttleTime(limit float64, w Windows) time.Duration {
	switch {
	case b.left >= 0:
		return 0
	case limit <= 0:
		return w.total()
	}
	return refillTime(-b.left, limit)
}

// refillTime returns the time to refill the given tokens, rounded to milliseconds and capped at 32
// bits.
func refillTime(tokens, limit float64) time.Duration {
	return time.Duration(min(math.Round(tokens/limit*1000), math.MaxInt32)) * time.Millisecond
}

// Mutations counts the partitions that one request creates or deletes. It is used by one goroutine
// at a time. A nil *Mutations imposes no limit.
type Mutations struct {
	quotas       *Quotas
	client       Client
	strict       bool
	throttleTime time.Duration // the throttle time as of the time in the field at
	at           time.Time
}

// Mutations starts counting for one request. A strict request is refused while the client's bucket
// is overdrawn; any other is accepted and throttled.
func (q *Quotas) Mutations(c Client, strict bool) *Mutations {
	if !q.Any(Mutation) {
		return nil
	}
	return &Mutations{quotas: q, client: c, strict: strict}
}

// Take counts n partitions and reports whether they may be created or deleted.
func (m *Mutations) Take(n int, now time.Time) bool {
	if m == nil {
		return true
	}
	q := m.quotas
	limit, shared, found := q.limit(Mutation, m.client)
	if !found {
		return true
	}
	h := q.shardOf(Mutation, shared)
	h.mu.Lock()
	defer h.mu.Unlock()
	a := h.clients.usageOf(metricWindows, shared, now)
	a.tokens.fill(limit, q.mutationWindows, now)
	if m.strict && a.tokens.left < 0 {
		m.throttleTime, m.at = a.tokens.throttleTime(limit, q.mutationWindows), now
		return false
	}
	a.tokens.take(float64(n), limit, q.mutationWindows)
	a.rate.add(metricWindows, float64(n), now)
	if !m.strict {
		m.throttleTime, m.at = a.tokens.throttleTime(limit, q.mutationWindows), now
	}
	return true
}

// Pause returns how much of the throttle time is left at now. The response may be sent long after
// Take computed the throttle time.
func (m *Mutations) Pause(now time.Time) time.Duration {
	if m == nil {
		return 0
	}
	return max(0, m.throttleTime-now.Sub(m.at))
}
