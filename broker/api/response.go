package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/wire"
)

// answer encodes resp at the request's version and replies with it.
func (c *call) answer(resp kmsg.Response) { c.answerFor(resp, toll{}) }

// answerFor is answer for a request that is already throttled. The response has the longer of that
// throttle time and the request quota's.
func (c *call) answerFor(resp kmsg.Response, owed toll) {
	if owed.pause > 0 || c.timed() {
		now := time.Now()
		ms := c.mute(now, owed.longer(c.countTime(now)))
		if told, ok := resp.(kmsg.SetThrottleResponse); ok {
			told.SetThrottle(ms)
		}
	}
	c.countErrors(resp)
	c.Reply(wire.Encode(c.header, resp))
}
