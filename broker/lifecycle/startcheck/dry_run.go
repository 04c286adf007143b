package startcheck

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"barnabas/broker/lifecycle/identity"
	"barnabas/broker/lifecycle/listeners"
	"barnabas/broker/lifecycle/zkguard"
	"barnabas/broker/security"
	"barnabas/broker/tiering/tieredstorage"
	"barnabas/broker/zkwatch/dynconfig"
	"barnabas/config"
	"barnabas/internal/base/preflight"
	"barnabas/internal/host/vfs"
	"barnabas/zkstate"
	"barnabas/zkstate/zkstamp"
)

// DryRun runs those validations of a start that bind no port and write no file. If zk is not nil, it
// also compares the cluster id, applies the dynamic configs and logs in to the live brokers.
func DryRun(ctx context.Context, v *config.Values, zk *zkstate.Client, r *preflight.Report) {
	clusterID := ""
	if zk != nil {
		var err error
		if clusterID, err = zk.ClusterID(ctx); err != nil {
			r.Add(preflight.ZooKeeper, preflight.Unknown, fmt.Sprintf("cannot read the cluster id at %s: %v", v.String("zookeeper.connect"), err))
		}
	}
	if zk != nil {
		if _, err := zkguard.Check(ctx, zk, vfs.OS, v, r.Log(preflight.LogDirs)); errors.Is(err, zkstamp.ErrBehind) {
			r.Refuse(preflight.ZooKeeper, err)
		}
	}
	checkLogDirs(v.LogDirs(), r)
	r.BrokerID = int32(v.Int("broker.id"))
	if id, err := identity.Stored(v, vfs.OS, clusterID); err != nil {
		r.Refuse(preflight.LogDirs, err)
	} else {
		r.BrokerID = id.BrokerID
	}
	if clusterID != "" && r.BrokerID >= 0 {
		effective, err := dynconfig.Effective(ctx, zk, v, strconv.Itoa(int(r.BrokerID)), r.Log(preflight.Config))
		if err != nil {
			r.Refuse(preflight.ZooKeeper, fmt.Errorf("loading dynamic configs: %w", err))
		}
		for _, name := range effective.Names() {
			static, _ := v.Lookup(name)
			if value, _ := effective.Lookup(name); value != static && preflight.ProviderReference.MatchString(value) {
				r.DynamicReferences = append(r.DynamicReferences, name)
			}
		}
		v = effective
	}
	if _, err := v.Listeners(); err == nil { // an invalid listener is reported by the config check
		log := r.Log(preflight.Security)
		secured, err := security.New(ctx, v, config.ServerJavaOptions(), security.NewCredentials(zk, log), nil, log)
		r.Refuse(preflight.Security, err)
		if err == nil && clusterID != "" {
			checkLogins(ctx, zk, v, secured, r)
		}
	}
	r.Refuse(preflight.Config, tieredstorage.CheckConfig(v))
	_, err := security.Policy(v)
	r.Refuse(preflight.Security, err)
	if _, err := v.MaxConnectionsOverrides(); err == nil {
		_, err = listeners.ConnectionLimits(ctx, v, nil)
		r.Refuse(preflight.Config, err)
	}
}
