package broker

import (
	"context"

	"barnabas/broker/lifecycle/startcheck"
	"barnabas/config"
	"barnabas/internal/base/preflight"
	"barnabas/zkstate"
)

// Check runs those validations of Open that bind no port and write no file. If zk is not nil, it
// also compares the cluster id, applies the dynamic configs and logs in to the live brokers.
func Check(ctx context.Context, v *config.Values, zk *zkstate.Client, r *preflight.Report) {
	startcheck.DryRun(ctx, v, zk, r)
}
