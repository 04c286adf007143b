package webconsole

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"barnabas/tools/console"
	"barnabas/tools/input/clusterfile"
	"barnabas/zkstate"
	"barnabas/zkstate/zkaccess"
)

// setDataDir gives a cluster its subdirectory of root. If root is "", it is the user's state
// directory, and the console also starts if that is unusable.
func setDataDir(cfg *console.Config, root string) {
	if root == "" {
		state := os.Getenv("XDG_STATE_HOME")
		if !filepath.IsAbs(state) {
			home, err := os.UserHomeDir()
			if err != nil {
				cfg.Log.Warnf("The console cannot store history and plans: %v; set --data-dir", err)
				return
			}
			state = filepath.Join(home, ".local", "state")
		}
		root, cfg.DataDirOptional = filepath.Join(state, "barnabas", "console"), true
	}
	cfg.DataDir = filepath.Join(root, directoryName(cmp.Or(cfg.Name, cfg.Bootstrap)))
}

var notInFileName = regexp.MustCompile(`[^A-Za-z0-9.-]+`)

// directoryName is a valid name itself. Other names get a hash, which keeps them distinct.
func directoryName(name string) string {
	if clusterfile.CheckName(name) == nil {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%.50s-%x", notInFileName.ReplaceAllString(name, "_"), sum[:4])
}

// configure returns base with the name, addresses and credentials of one cluster.
func configure(base console.Config, c clusterfile.Cluster, dataRoot string) (cfg console.Config, err error) {
	cfg = base
	cfg.Name, cfg.Bootstrap, cfg.CommandConfig = c.Name, c.Bootstrap, c.CommandConfig
	if c.Name != "" {
		cfg.Log = base.Log.WithField("cluster", c.Name)
	}
	setDataDir(&cfg, dataRoot)
	if c.ZooKeeper != "" {
		access, err := zkaccess.Read(c.ZooKeeperTLS, "", c.JavaOptions(zkaccess.JavaOptions()))
		if err != nil {
			return cfg, err
		}
		cfg.ZooKeeper = &zkstate.Config{Servers: c.ZooKeeper, TLS: access.TLS, SASL: access.Account, MaxPacketBytes: access.MaxPacketBytes}
	}
	registry, err := c.SchemaRegistry.Access()
	if err != nil {
		return cfg, fmt.Errorf("schema-registry: %w", err)
	}
	cfg.SchemaRegistry = console.SchemaRegistry(registry)
	return cfg, nil
}
