package api

import (
	"time"

	"barnabas/broker/metrics"
	"barnabas/internal/protocol/wire"
)

// Meter counts requests, and times them from arrival until the response is handed to the
// connection.
type Meter interface {
	Answered(key, version int16, took time.Duration)
	Fetched(follower bool, took time.Duration) // called in addition to Answered
}

const fetchKey = 1

// Reply wraps wire.Request.Reply and counts the request.
func (c *call) Reply(r wire.Response) {
	c.measure()
	c.countRequest(r.Size())
	if c.logged != nil {
		c.endRequestLog(r.Size())
	}
	if c.stages != nil {
		r = timedResponse(r, c.stages)
	}
	if c.refusedAsLate.Load() {
		c.ReplyLast(r, wire.ErrLate)
		return
	}
	c.Request.Reply(r)
}

// NoReply wraps wire.Request.NoReply and counts the request.
func (c *call) NoReply() {
	c.measure()
	c.countRequest(0)
	if c.logged != nil {
		c.endRequestLog(0)
	}
	c.Request.NoReply()
}

func (c *call) measure() {
	if c.meter == nil {
		return
	}
	took := time.Since(c.Received)
	c.meter.Answered(c.header.Key, c.header.Version, took)
	if c.header.Key == fetchKey {
		c.meter.Fetched(c.follower, took)
		if c.requests != nil {
			c.requests.FetchedVersion(c.follower, c.header.Version)
		}
	}
	if c.stages != nil {
		c.stages.Answered(c.follower, c.throttled)
	}
}

// beginStages reports whether the stages of this request are timed.
func (c *call) beginStages() bool {
	c.requests, _ = c.meter.(*metrics.Requests)
	if c.requests != nil {
		c.stages = c.requests.Begin(c.header.Key, c.Received)
	}
	return c.stages != nil
}

func timedResponse(r wire.Response, stages *metrics.Stages) wire.Response {
	timed := r
	timed.OnWrite = stages.Writing
	timed.OnSent = func() {
		stages.Sent()
		r.Sent()
	}
	return timed
}
