package partition

import (
	"strconv"
	"strings"
	"sync"
	"time"

	"barnabas/internal/storage/commitlog"
)

// Replication throttles (KIP-73). A topic's config lists throttled replicas, as PARTITION:BROKER or
// * for all. A broker has one rate for what it sends as the leader of those partitions, and one for
// what it fetches as their follower. Only lagging replicas are throttled. One that the high
// watermark waits for (at the leader), or that has reached it (at the follower), is never slowed, but
// its bytes count against the rate.
//
// Kafka measures the rate over eleven seconds. Here it is a token bucket: a balance in bytes grows
// with time, a transfer may overdraw it, and the next transfer waits until it is no longer
// negative. So the configured rate holds over any period, except for a burst of burstTime.

// burstTime bounds the throttle's balance to this much time at the configured rate. A throttled
// fetch is rechecked when its wait ends, after half a second by default.
const burstTime = 500 * time.Millisecond

// Throttle limits a replication rate. The zero value has no limit.
type Throttle struct {
	mu      sync.Mutex
	rate    float64 // bytes per second; 0: no limit
	balance float64
	at      time.Time // when balance was last updated
}

// SetRate sets the rate in bytes per second; 0 ends the limit. An unchanged rate
// keeps its balance.
func (t *Throttle) SetRate(now time.Time, bytesPerSecond int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if rate := float64(bytesPerSecond); rate != t.rate {
		t.rate, t.balance, t.at = rate, 0, now
	}
}

// Take records that n bytes were transferred.
func (t *Throttle) Take(now time.Time, n int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rate > 0 {
		t.refill(now)
		t.balance -= float64(n)
	}
}

// Wait returns how long to wait before the next transfer; 0 if it may start now.
func (t *Throttle) Wait(now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rate <= 0 {
		return 0
	}
	t.refill(now)
	if t.balance >= 0 {
		return 0
	}
	return time.Duration(-t.balance / t.rate * float64(time.Second))
}

func (t *Throttle) refill(now time.Time) {
	if d := now.Sub(t.at); d > 0 {
		t.balance = min(t.balance+t.rate*d.Seconds(), t.rate*burstTime.Seconds())
		t.at = now
	}
}

// listsReplica reports whether a topic's list of throttled replicas includes a replica.
func listsReplica(list string, partition, broker int32) bool {
	if list == "" {
		return false
	}
	replica := strconv.Itoa(int(partition)) + ":" + strconv.Itoa(int(broker))
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item == "*" || item == replica {
			return true
		}
	}
	return false
}

// throttleFlags records whether a topic's two lists of throttled replicas include this replica.
type throttleFlags struct {
	in               *commitlog.Config
	leader, follower bool
}

// currentThrottleFlags returns whether the topic's configs list this replica as throttled. It
// parses the lists once per config change: a reassignment lists every partition that it moves, so
// parsing on each use would make a fetch quadratic in its partitions.
func (p *Partition) currentThrottleFlags(log *commitlog.Log) *throttleFlags {
	c, n := log.Config(), p.throttleFlags.Load()
	if n == nil || n.in != c {
		index, self := p.tp.Partition, p.m.cfg.BrokerID
		n = &throttleFlags{in: c, leader: listsReplica(c.LeaderThrottle, index, self), follower: listsReplica(c.FollowerThrottle, index, self)}
		p.throttleFlags.Store(n)
	}
	return n
}

// isThrottled reports whether the leader throttle withholds records from a follower now. The caller
// holds role.
func (p *Partition) isThrottled(log *commitlog.Log, r fetchClient, follower int32) bool {
	if !r.follower || !p.currentThrottleFlags(log).leader || p.m.LeaderThrottle.Wait(p.m.cfg.Now()) == 0 {
		return false
	}
	p.state.Lock()
	defer p.state.Unlock()
	if p.state.inMaximalISR(follower) {
		return false
	}
	// The high watermark waits for a replica that is about to join the ISR. Throttling that one would
	// stop acks=all for up to replica.lag.time.max.ms.
	at := findRemote(p.state.remotes, follower)
	return at < 0 || !p.state.aboutToJoinISR(&p.state.remotes[at], log.EndPosition(), p.m.cfg.Now())
}

// FollowerThrottled reports whether what this replica fetches counts for
// follower.replication.throttled.rate.
func (p *Partition) FollowerThrottled() bool {
	p.role.RLock()
	defer p.role.RUnlock()
	return p.role.log != nil && p.currentThrottleFlags(p.role.log).follower
}

// chargeThrottle counts the bytes sent to a follower from throttled partitions against the leader
// throttle.
func (m *Manager) chargeThrottle(r fetchClient, results []FetchResult) {
	if !r.follower {
		return
	}
	for i := range results {
		n, p := results[i].Records.Length, results[i].replica
		if n == 0 || p == nil {
			continue
		}
		if log := p.Log(); log != nil && p.currentThrottleFlags(log).leader {
			m.LeaderThrottle.Take(m.cfg.Now(), n)
		}
	}
}
