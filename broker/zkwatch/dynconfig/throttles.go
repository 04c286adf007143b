package dynconfig

import (
	"strconv"
	"strings"
)

// The throttle rates of replication (KIP-73) and of moves between log directories. They can only be
// set dynamically.
const (
	LeaderRate   = "leader.replication.throttled.rate"
	FollowerRate = "follower.replication.throttled.rate"
	LogDirRate   = "replica.alter.log.dirs.io.max.bytes.per.second" // KIP-113
)

// Rate returns a throttle rate in bytes per second: the per-broker one, else the cluster-wide one,
// else 0.
func (m *Manager) Rate(name string) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, value := range []string{m.mu.perBroker[name], m.mu.clusterWide[name]} {
		if n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64); err == nil && n >= 0 {
			return n
		}
	}
	return 0
}
