package api

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
)

// respond encodes resp at the request's version and replies with it.
func (c *call) respond(resp kmsg.Response) { c.respondThrottled(resp, throttle{}) }

// respondThrottled is like respond, but for a request that already has a throttle time. The
// response has the longer of that time and the request quota's throttle time.
func (c *call) respondThrottled(resp kmsg.Response, pending throttle) {
	c.finishResponse(resp, pending)
	c.replyEncoded(wire.Encode(c.header, resp))
}

// respondLarge is like respond, for a response of up to the given bytes. A buffer that grew to
// that size would leave copies of several times its size.
func (c *call) respondLarge(resp kmsg.Response, bytes int) {
	c.finishResponse(resp, throttle{})
	c.replyEncoded(wire.Pooled(wire.AppendResponse(wire.GetBuffer(bytes), c.header, resp)))
}

func (c *call) replyEncoded(encoded wire.Response) {
	if len(encoded.Parts) == 0 {
		c.Close(fmt.Errorf("the %s response has a string that is too long for version %d", kmsg.NameForKey(c.header.Key), c.header.Version))
		return
	}
	c.sizes.record(c.header.Key, encoded.Size())
	c.Reply(encoded)
}

// finishResponse sets the throttle time of a response that is about to be encoded, audits it and
// counts its errors.
func (c *call) finishResponse(resp kmsg.Response, pending throttle) {
	if pending.pause > 0 || c.hasRequestQuota() {
		now := time.Now()
		ms := c.mute(now, pending.longer(c.chargeRequestTime(now)))
		if returned, ok := resp.(kmsg.SetThrottleResponse); ok {
			returned.SetThrottle(ms)
		}
	}
	if c.audited != nil {
		c.audited.addOutcomes(resp)
		c.audited.write()
	}
	c.countErrors(resp)
}
