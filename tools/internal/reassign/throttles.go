package reassign

import "barnabas/admin/cluster"

// The settings with which replication is held back while partitions move (KIP-73, KIP-113).
const (
	leaderThrottleRate       = cluster.LeaderThrottleRate
	followerThrottleRate     = cluster.FollowerThrottleRate
	logDirThrottleRate       = cluster.LogDirThrottleRate
	leaderThrottleReplicas   = cluster.LeaderThrottleReplicas
	followerThrottleReplicas = cluster.FollowerThrottleReplicas
)
