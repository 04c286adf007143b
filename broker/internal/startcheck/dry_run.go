package startcheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"barnabas/broker/commitlog"
	"barnabas/broker/internal/dynconfig"
	"barnabas/broker/internal/identity"
	"barnabas/broker/internal/listeners"
	"barnabas/broker/internal/logdirs"
	"barnabas/broker/internal/security"
	"barnabas/broker/internal/zkguard"
	"barnabas/broker/vfs"
	"barnabas/config"
	"barnabas/internal/base/preflight"
	"barnabas/internal/engine/tiering/tieredstorage"
	"barnabas/internal/zkstamp"
	"barnabas/zkstate"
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
		if err := zkguard.Check(ctx, zk, vfs.OS, v.LogDirs(), r.Log(preflight.LogDirs)); errors.Is(err, zkstamp.ErrBehind) {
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
		v = effective
	}
	if _, err := v.Listeners(); err == nil { // an invalid listener is reported by the config check
		log := r.Log(preflight.Security)
		secured, err := security.New(ctx, v, security.NewCredentials(zk, log), nil, log)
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

// checkLogDirs reports which log directories would be offline at startup. The broker can start if
// at least one is online.
func checkLogDirs(dirs []string, r *preflight.Report) {
	dirs = logdirs.Absolute(dirs)
	var offline []error
	for i, dir := range dirs {
		if slices.Contains(dirs[:i], dir) {
			r.Refuse(preflight.LogDirs, fmt.Errorf("log directory %s is listed twice", dir))
		}
		exists, err := preflight.WritableDir(dir, ".lock")
		if err != nil {
			offline = append(offline, fmt.Errorf("log directory %s would be offline: %w", dir, err))
			continue
		}
		if !exists {
			r.Add(preflight.LogDirs, preflight.Info, fmt.Sprintf("log directory %s does not exist and would be created", dir))
		}
		_, _, err = commitlog.ReadMeta(vfs.OS, dir)
		r.Refuse(preflight.LogDirs, err)
	}
	level := preflight.Warning
	if len(offline) == len(dirs) {
		level = preflight.Refused
	}
	for _, err := range offline {
		r.Add(preflight.LogDirs, level, err.Error())
	}
}
