package webconsole

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"barnabas/tools/console"
	"barnabas/tools/zkaccess"
	"barnabas/zkstate"
)

// SetDataDir gives a cluster its subdirectory of root. If root is "", it is the user's state
// directory, and the console also starts if that is unusable.
func SetDataDir(cfg *console.Config, root string) {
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
	if console.CheckName(name) == nil {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%.50s-%x", notInFileName.ReplaceAllString(name, "_"), sum[:4])
}

// ZooKeeper returns the config of the console's session, or nil if servers is "". tlsFile is as for
// --zk-tls-config-file, and the SASL login comes from KAFKA_OPTS.
func ZooKeeper(servers, tlsFile string) (*zkstate.Config, error) {
	if servers == "" {
		return nil, nil
	}
	access, err := zkaccess.Read(tlsFile, "", zkaccess.JavaOptions())
	if err != nil {
		return nil, err
	}
	return &zkstate.Config{Servers: servers, TLS: access.TLS, SASL: access.Account, MaxPacketBytes: access.MaxPacketBytes}, nil
}
