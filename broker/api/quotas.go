package api

import (
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/broker/quota"
	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/wire"
)

// quotaClient returns the user and client id whose quotas apply to the request.
func (c *call) quotaClient() quota.Client {
	user := c.Conn.Principal.Name
	if user == "" {
		user = wire.Anonymous.Name
	}
	return quota.Client{User: user, ID: c.clientID()}
}

// throttle is a throttle time and the kind of quota that caused it.
type throttle struct {
	kind  quota.Kind
	pause time.Duration
}

// longer returns the larger of two throttle times. They are not added, because they elapse
// concurrently.
func (t throttle) longer(other throttle) throttle {
	if other.pause > t.pause {
		return other
	}
	return t
}

// mute stops reading from the connection for the throttle time, and returns throttle_time_ms for
// the response.
func (c *call) mute(now time.Time, pending throttle) (throttleMs int32) {
	if pending.pause <= 0 {
		return 0
	}
	c.throttled = pending.pause
	c.client.Throttled(now, quota.Keys[pending.kind], pending.pause)
	c.Conn.Mute(now.Add(pending.pause))
	c.quotas.Paused(pending.kind, c.quotaClient(), pending.pause, now)
	return int32(pending.pause.Milliseconds())
}

// busyTimeSpan is the time that a request occupies a goroutine. It ends when the goroutine moves on
// or the response is sent, whichever is first.
type busyTimeSpan struct{ began, ended atomic.Int64 }

func (s *busyTimeSpan) begin(now time.Time) { s.began.Store(now.UnixNano()) }

func (s *busyTimeSpan) end(now time.Time) { s.ended.CompareAndSwap(0, now.UnixNano()) }

// took returns the duration of the span, or 0 if it never began.
func (s *busyTimeSpan) took(now time.Time) time.Duration {
	began := s.began.Load()
	if began == 0 {
		return 0
	}
	s.end(now)
	return time.Duration(max(0, s.ended.Load()-began))
}

// hasRequestQuota reports whether any request quota is set.
func (c *call) hasRequestQuota() bool { return c.quotas != nil && c.quotas.Any(quota.Request) }

// isProbe reports whether another broker asks for nothing but the list of brokers, or for the API
// versions before that. A throttled probe would make this broker seem silent. As for a follower's
// fetch, the exemption takes the ClusterAction permission.
func (d *Dispatcher) isProbe(c *call, req kmsg.Request) bool {
	if metadata, ok := req.(*kmsg.MetadataRequest); !(ok && asksOnlyForBrokers(metadata)) && req.Key() != wire.KeyApiVersions {
		return false
	}
	return d.deps.Metadata.Load().Brokers[d.claimedBroker(c)] != nil && d.mayClusterQuietly(c, kmsg.ACLOperationClusterAction)
}

// claimedBroker returns the broker that a request's listener and client id suggest, or -1.
func (d *Dispatcher) claimedBroker(c *call) int32 {
	id, err := strconv.ParseInt(c.clientID(), 10, 32)
	if err != nil || c.Conn.Listener != d.cfg.InterBrokerListener {
		return -1
	}
	return int32(id)
}

// chargeRequestTime charges the request's time on the connection's goroutine and on a worker to the
// request quota. It is called once, when the response is ready.
func (c *call) chargeRequestTime(now time.Time) throttle {
	if !c.hasRequestQuota() {
		return throttle{}
	}
	took := c.handling.took(now) + c.working.took(now)
	if c.follower || c.probe || apis.Lookup(c.header.Key).Unthrottled && !c.deniedInterBroker {
		c.quotas.Exempt(took, now)
		return throttle{}
	}
	return throttle{quota.Request, c.quotas.Record(quota.Request, c.quotaClient(), int64(took), now)}
}

// applyRequestQuota applies the request quota alone, and returns throttle_time_ms.
func (c *call) applyRequestQuota() (throttleMs int32) {
	now := time.Now()
	return c.mute(now, c.chargeRequestTime(now))
}

// countProduced charges a produce request's size to the produce quota, even if it failed, as Kafka
// does. Unless acks=0, it also charges the request quota.
func (op *produceCall) countProduced() (throttleMs int32) {
	if op.quotas == nil {
		return 0
	}
	bytes, timed := op.quotas.Any(quota.Produce), op.hasRequestQuota()
	if !bytes && !timed {
		return 0
	}
	now := time.Now()
	var pending throttle
	if bytes {
		pending = throttle{quota.Produce, op.quotas.Record(quota.Produce, op.quotaClient(), op.size, now)}
	}
	switch {
	case timed && op.acks == 0:
		op.quotas.Exempt(op.handling.took(now), now)
	case timed:
		pending = pending.longer(op.chargeRequestTime(now))
	}
	return op.mute(now, pending)
}

// maxFetchBytes limits a consumer's response to the largest size that its quota allows without
// throttling.
func (c *call) maxFetchBytes(maxBytes int32) int32 {
	q := c.quotas
	if q == nil || c.follower || !q.Any(quota.Fetch) {
		return maxBytes
	}
	return int32(min(int64(maxBytes), q.Most(quota.Fetch, c.quotaClient())))
}

// respondIfThrottled reports whether a consumer has exceeded its fetch or request quota. If so, it
// sends an empty response with the throttle time, and leaves the fetch session unchanged.
func (op *fetchCall) respondIfThrottled(results []partition.FetchResult) bool {
	if op.quotas == nil {
		return false
	}
	bytes := !op.follower && op.quotas.Any(quota.Fetch)
	if !bytes && !op.hasRequestQuota() {
		return false
	}
	now := time.Now()
	pending := op.chargeRequestTime(now)
	if pending.pause <= 0 && bytes {
		pending = throttle{quota.Fetch, op.quotas.TryRecord(quota.Fetch, op.quotaClient(), recordBytes(results), now)}
	}
	if pending.pause <= 0 {
		return false
	}
	for i := range results {
		results[i].Records.Release()
	}
	resp := wire.FetchResponse{ThrottleMs: op.mute(now, pending)}
	id, err := op.d.sessions.finishEmpty(&op.fetchCtx)
	resp.SessionID = id
	resp.ErrorCode, _ = errorCodeAndMessage(err)
	op.countFetchErrors(&resp)
	op.Reply(wire.EncodeFetch(op.header, &resp))
	return true
}

// mutations charges created and deleted partitions to the controller mutation quota (KIP-599). Over
// the quota, newer request versions are rejected and older ones are throttled.
type mutations struct{ *quota.Mutations }

func (c *call) mutations(strictSince int16) mutations {
	if c.quotas == nil {
		return mutations{}
	}
	return mutations{c.quotas.Mutations(c.quotaClient(), c.header.Version >= strictSince)}
}

// lenientMutations returns a mutation quota that throttles but never rejects, for auto-created
// topics.
func (c *call) lenientMutations() mutations { return c.mutations(math.MaxInt16) }

// permit is called by package admin before it writes, and fails if the quota is exceeded.
func (m mutations) permit(partitions int) error {
	if !m.Take(partitions, time.Now()) {
		return errorWithMessage(kerr.ThrottlingQuotaExceeded, "The throttling quota has been exceeded.")
	}
	return nil
}

// pending returns the throttle time that remains when the response is ready.
func (m mutations) pending() throttle { return throttle{quota.Mutation, m.Pause(time.Now())} }
