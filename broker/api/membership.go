package api

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
)

// membership follows a connection's JoinGroup and LeaveGroup requests, to find a consumer that may
// exceed max.poll.interval.ms. librdkafka then leaves without a reason, and joins again at its next
// poll. A process that restarts has a new connection.
type membership struct {
	mu      sync.Mutex
	group   string
	since   time.Time     // the first join after a leave; zero: not a member
	timeout time.Duration // the rebalance timeout, which clients set to max.poll.interval.ms
	suspect bool          // its leave may have been for that timeout
}

// join reports whether the member returns from a leave that may have been for its timeout.
func (m *membership) join(now time.Time, group string, timeout time.Duration) (rejoined bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	rejoined = m.suspect && m.group == group
	if m.since.IsZero() || m.group != group {
		m.since = now
	}
	m.group = group
	m.timeout = timeout
	m.suspect = false
	return rejoined
}

func (m *membership) leave(now time.Time, group string, hasReason bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.group != group || m.since.IsZero() {
		return
	}
	m.suspect = !hasReason && now.Sub(m.since) >= m.timeout
	m.since = time.Time{}
}

func (c *call) countJoin(group string, timeoutMs int32) {
	link, counted := c.Conn.Account.(*clientStatsLink)
	if !counted {
		return
	}
	rejoined := link.membership.join(c.Received, group, time.Duration(timeoutMs)*time.Millisecond)
	if rejoined {
		c.client.Refused(c.Received, extension.Rejoined, group, int64(timeoutMs), "")
	}
}

func (c *call) countLeave(req *kmsg.LeaveGroupRequest) {
	link, counted := c.Conn.Account.(*clientStatsLink)
	if !counted {
		return
	}
	hasReason := len(req.Members) > 0 && stringOrEmpty(req.Members[0].Reason) != ""
	link.membership.leave(c.Received, req.Group, hasReason)
}
