package compat

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// A version that took the other's files for those of a release without checksums would open them
// too. Only a changed value shows that it verifies the checksums.
func TestZooKeeperChecksumsOfOneVersionAreVerifiedByTheOther(t *testing.T) {
	eachReleaseWith(t, []string{"embedded-zookeeper.accept"}, func(t *testing.T, old *release, current tree) {
		zk := startZooKeeper(t, old.tree, 1)
		server, database := zk[0], filepath.Join(zk[0].dir, "embedded-zookeeper.db")
		for i, s := range old.swaps(current) {
			path, value := fmt.Sprint("/node", i), fmt.Sprint("checksummed-", i)
			created := s.from.run(t, nil, "", "zookeeper-shell", server.addr, "create", path, value)
			require.Zero(t, created.code, created)
			server.stop(t, syscall.SIGTERM)

			intact, err := os.ReadFile(database)
			require.NoError(t, err)
			require.True(t, bytes.Contains(intact, []byte(value)))
			require.NoError(t, os.WriteFile(database, bytes.ReplaceAll(intact, []byte(value), []byte(strings.ToUpper(value))), 0o600))
			refused := s.to.run(t, nil, "", "zookeeper", "--config", filepath.Join(server.dir, "zoo.cfg"))
			assert.NotZero(t, refused.code, s)
			assert.Contains(t, refused.String(), "checksum mismatch", s)

			require.NoError(t, os.WriteFile(database, intact, 0o600))
			server.start(t, s.to)
			zk.waitServing(t)
			assert.Contains(t, s.to.run(t, nil, "", "zookeeper-shell", server.addr, "get", path).stdout, value, s)
		}
	})
}

// zkServer is one `barnabas zookeeper` process and its data directory.
type zkServer struct {
	addr, dir string
	cmd       *exec.Cmd
}

// ensemble is one standalone server, or several that replicate.
type ensemble []*zkServer

func startZooKeeper(t *testing.T, version tree, size int) ensemble {
	first := lane.Ports(t, 3*size)
	shared := "tickTime=1000\nmaxSessionTimeout=900000\nmaxClientCnxns=0\nclientPortAddress=127.0.0.1\n"
	for i := 0; i < size && size > 1; i++ {
		shared += fmt.Sprintf("server.%d=127.0.0.1:%d:%d\n", i+1, first+3*i+1, first+3*i+2)
	}
	var e ensemble
	for i := range size {
		s := &zkServer{addr: fmt.Sprintf("127.0.0.1:%d", first+3*i), dir: t.TempDir()}
		text := fmt.Appendf(nil, "%sdataDir=%s\nclientPort=%d\n", shared, s.dir, first+3*i)
		require.NoError(t, os.WriteFile(filepath.Join(s.dir, "zoo.cfg"), text, 0o600))
		require.NoError(t, os.WriteFile(filepath.Join(s.dir, "myid"), fmt.Appendln(nil, i+1), 0o600))
		s.start(t, version)
		t.Cleanup(func() {
			_ = s.cmd.Process.Kill()
			_ = s.cmd.Wait()
			log, _ := os.ReadFile(filepath.Join(s.dir, "output"))
			// A member that cannot read another version's files would rebuild them from the others,
			// and no client would notice.
			if bytes.Contains(log, []byte("found a damaged file")) {
				t.Errorf("ZooKeeper %s takes intact files for damaged", s.addr)
			}
			if t.Failed() {
				t.Logf("end of the log of ZooKeeper %s:\n%s", s.addr, log[max(0, len(log)-2000):])
			}
		})
		e = append(e, s)
	}
	e.waitServing(t)
	return e
}

func (s *zkServer) start(t *testing.T, version tree) {
	out, err := os.OpenFile(filepath.Join(s.dir, "output"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(t, err)
	defer out.Close()
	s.cmd = exec.Command(version.binary, "zookeeper", "--config", filepath.Join(s.dir, "zoo.cfg"))
	s.cmd.Stdout, s.cmd.Stderr = out, out
	lane.Bind(s.cmd)
	require.NoError(t, s.cmd.Start())
}

func (s *zkServer) stop(t *testing.T, signal syscall.Signal) {
	require.NoError(t, s.cmd.Process.Signal(signal))
	process := s.cmd.Process
	defer time.AfterFunc(patience, func() { _ = process.Kill() }).Stop()
	if err := s.cmd.Wait(); signal != syscall.SIGKILL {
		require.NoError(t, err, "clean stop of ZooKeeper %s", s.addr)
	}
}

func (s *zkServer) serving() bool {
	conn, err := net.DialTimeout("tcp", s.addr, 5*time.Second)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	_, _ = io.WriteString(conn, "srvr")
	response, _ := io.ReadAll(conn)
	return strings.Contains(string(response), "Mode: ")
}

func (e ensemble) waitServing(t *testing.T) {
	t.Helper()
	for _, s := range e {
		cluster.Eventually(t, patience, s.serving, "ZooKeeper %s serves", s.addr)
	}
}

func (e ensemble) connectString() string {
	var addrs []string
	for _, s := range e {
		addrs = append(addrs, s.addr)
	}
	return strings.Join(addrs, ",")
}
