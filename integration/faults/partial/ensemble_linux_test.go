package partial

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

const zooKeeperPort = "2181"

// zooKeeperServer is a process of `barnabas zookeeper` on a host of its own.
type zooKeeperServer struct {
	*host
	config string
	cmd    *exec.Cmd // nil while the server is down
}

func startEnsemble(t *testing.T, n *network, size int) (servers []*zooKeeperServer, connect string) {
	t.Helper()
	var members, addresses []string
	for i := range size {
		z := &zooKeeperServer{host: n.addHost(t)}
		servers, addresses = append(servers, z), append(addresses, z.ip+":"+zooKeeperPort)
		members = append(members, fmt.Sprintf("server.%d=%s:2888:3888\n", i+1, z.ip))
	}
	for i, z := range servers {
		dir := t.TempDir()
		z.config = filepath.Join(dir, "zoo.cfg")
		config := fmt.Sprintf("tickTime=1000\nmaxSessionTimeout=60000\nmaxClientCnxns=0\ndataDir=%s\nclientPort=%s\n%s", dir, zooKeeperPort, strings.Join(members, ""))
		require.NoError(t, os.WriteFile(z.config, []byte(config), 0o600))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "myid"), fmt.Appendln(nil, i+1), 0o600))
		z.start(t)
		t.Cleanup(z.kill)
	}
	return servers, strings.Join(addresses, ",")
}

// start starts the server, unless it is running.
func (z *zooKeeperServer) start(t *testing.T) {
	if z.cmd != nil {
		return
	}
	cmd := z.run(exec.Command(cluster.Binary(t), "zookeeper", "--config", z.config))
	lane.Bind(cmd)
	require.NoError(t, cmd.Start())
	z.cmd = cmd
}

func (z *zooKeeperServer) kill() {
	if z.cmd != nil {
		_ = z.cmd.Process.Kill()
		_ = z.cmd.Wait()
		z.cmd = nil
	}
}
