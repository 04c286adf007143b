package broker

import (
	"context"

	"barnabas/broker/lifecycle/startcheck"
	"barnabas/broker/tiering/tieredstorage"
	"barnabas/config"
	"barnabas/internal/base/preflight"
	"barnabas/zkstate"
)

// Check runs those validations of Open that bind no port and write no file. If zk is not nil, it
// also compares the cluster id, applies the dynamic configs and logs in to the live brokers.
func Check(ctx context.Context, v *config.Values, zk *zkstate.Client, r *preflight.Report) {
	startcheck.DryRun(ctx, v, zk, r)
}

// CheckTiering validates the rsm.config.* keys if tiered storage is enabled. It reads the files that
// they name, and sends no request.
func CheckTiering(v *config.Values) error { return tieredstorage.CheckConfig(v) }
