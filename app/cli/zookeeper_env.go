package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"barnabas/config"
	"barnabas/config/textfile"
)

// zooKeeperEnvFiles are the shell scripts beside zoo.cfg that zkServer.sh sources.
var zooKeeperEnvFiles = []string{"zookeeper-env.sh", "java.env"}

var (
	shellComment = regexp.MustCompile(`(?m)(^|\s)#.*`)
	clientFlags  = regexp.MustCompile(`(?m)^\s*(export\s+)?CLIENT_JVMFLAGS=(\\\r?\n|.)*`)
	// serverOption matches the -D options that the embedded server reads or refuses.
	serverOption = regexp.MustCompile(`-D((?:zookeeper|jute|znode|readonlymode|java\.security\.(?:auth|krb5|properties)|javax\.net\.ssl)[\w.]*)=`)
	loggingOnly  = regexp.MustCompile(`^zookeeper\.(log|root\.logger|console|tracelog|jmx|admin)\b`)
)

func zooKeeperJVMOptions() string {
	return config.ServerJavaOptions("SERVER_JVMFLAGS", "JVMFLAGS") // those of ZooKeeper's own script
}

// checkZooKeeperEnvFiles returns an error if such a script has -D options that the environment
// lacks. They often require a login, and a server without them admits every client. The scripts are
// not run, so only the names of the options are compared.
func checkZooKeeperEnvFiles(configFile string) error {
	for _, name := range zooKeeperEnvFiles {
		path := filepath.Join(filepath.Dir(configFile), name)
		text, err := textfile.Read(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return fmt.Errorf("cannot tell which Java options zkServer.sh takes from %s: %w", name, err)
		}
		var missing []string
		for _, m := range serverOption.FindAllSubmatch(clientFlags.ReplaceAll(shellComment.ReplaceAll(text, nil), nil), -1) {
			option := "-D" + string(m[1])
			if !loggingOnly.Match(m[1]) && !strings.Contains(zooKeeperJVMOptions(), option+"=") && !slices.Contains(missing, option) {
				missing = append(missing, option)
			}
		}
		if len(missing) > 0 {
			return fmt.Errorf("%s gives Apache ZooKeeper %s, which the environment lacks; the embedded server does not run that file, "+
				"so export its variables for the import and for every start: set -a; . %[1]s; set +a", path, textfile.List(missing, ", "))
		}
	}
	return nil
}
