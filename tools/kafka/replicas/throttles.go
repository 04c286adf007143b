package replicas

import "barnabas/tools/cluster"

// The replication throttle configs (KIP-73, KIP-113).
const (
	leaderThrottleRate       = cluster.LeaderThrottleRate
	followerThrottleRate     = cluster.FollowerThrottleRate
	logDirThrottleRate       = cluster.LogDirThrottleRate
	leaderThrottleReplicas   = cluster.LeaderThrottleReplicas
	followerThrottleReplicas = cluster.FollowerThrottleReplicas
)
