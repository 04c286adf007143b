// Package containers runs the images on a Docker daemon of its own, in network and mount namespaces
// of its own, so that the machine's bridges, firewall and daemon are untouched.
package containers

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

const patience = 3 * time.Minute

type engine struct {
	dir string
	pid int
}

// try runs a command in the daemon's network, with only that daemon in its environment.
func (e *engine) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"--target", strconv.Itoa(e.pid), "--net"}, args...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + e.dir, "DOCKER_HOST=unix://" + e.dir + "/docker.sock", "DOCKER_BUILDKIT=0",
		"COMPOSE_HTTP_TIMEOUT=300", "FILES=" + e.dir, "TESTCONTAINERS_RYUK_DISABLED=true", "TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1",
		"TESTCONTAINERS_CONNECTION_MODE=docker_host"}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (e *engine) run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := e.try(args...)
	require.NoError(t, err, "%v: %s", args, out)
	return out
}

// await repeats a command until it succeeds with the text in its output.
func (e *engine) await(t *testing.T, text string, args ...string) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(time.Second) {
		out, err := e.try(args...)
		if err == nil && strings.Contains(out, text) {
			return
		}
		require.True(t, time.Now().Before(deadline), "%v: no %q in %s (%v)", args, text, out, err)
	}
}

// Dial connects from the daemon's network, where the published ports are.
func (e *engine) Dial(network, address string) (net.Conn, error) {
	return inNetwork(e, func() (net.Conn, error) {
		return net.DialTimeout(network, strings.Replace(address, "localhost", "127.0.0.1", 1), 10*time.Second)
	})
}

// inNetwork opens a socket in the daemon's network.
func inNetwork[T any](e *engine, open func() (T, error)) (none T, _ error) {
	runtime.LockOSThread()
	// Unlock the thread so that it is not terminated. If it started the daemon, its exit would stop
	// the daemon (Pdeathsig).
	defer runtime.UnlockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return none, err
	}
	defer own.Close()
	daemon, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", e.pid))
	if err != nil {
		return none, err
	}
	defer daemon.Close()
	if err := unix.Setns(int(daemon.Fd()), unix.CLONE_NEWNET); err != nil {
		return none, err
	}
	defer func() {
		if err := unix.Setns(int(own.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(err)
		}
	}()
	return open()
}

// startEngine starts the daemon and builds the images. It skips t where no container starts.
func startEngine(t *testing.T) *engine {
	bases := cmp.Or(os.Getenv("BARNABAS_IMAGES"), "/var/tmp/barnabas-images")
	for _, program := range []string{"dockerd", "docker", "docker-compose", "unshare", "nsenter", "ip"} {
		lane.Program(t, program)
	}
	_, err := os.Stat(bases + "/zookeeper.tar")
	lane.Need(t, err == nil, "the base images of .ci/container-bases in "+bases)
	dir, err := os.MkdirTemp("", "containers") // a short path, because socket paths are limited in length
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	require.NoError(t, os.WriteFile(dir+"/daemon.json", fmt.Appendf(nil, `{"deprecated-key-path": %q}`, dir+"/key.json"), 0o644))
	daemon := exec.Command("unshare", "--net", "--mount", "sh", "-ec", `ip link set lo up; mount -t tmpfs tmpfs /run
		exec dockerd --config-file "$0/daemon.json" -H "unix://$0/docker.sock" --data-root "$0/data" --exec-root "$0/exec" --pidfile "$0/pid" >"$0/log" 2>&1`, dir)
	// If the test process dies, send SIGTERM, on which the daemon stops its containers.
	daemon.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	require.NoError(t, daemon.Start())
	exited := make(chan struct{})
	go func() { _ = daemon.Wait(); close(exited) }()
	t.Cleanup(func() { _ = daemon.Process.Signal(syscall.SIGTERM); <-exited })
	e := &engine{dir, daemon.Process.Pid}
	for deadline := time.Now().Add(patience); ; time.Sleep(200 * time.Millisecond) {
		if _, err := e.try("docker", "version"); err == nil {
			break
		}
		select {
		case <-exited:
		default:
			if time.Now().Before(deadline) {
				continue
			}
		}
		log, _ := os.ReadFile(dir + "/log")
		lane.Unsupported(t, "no Docker engine starts on this machine: %s", log[max(0, len(log)-1000):])
	}
	e.run(t, "docker", "import", bases+"/debian.tar", "base")
	if out, err := e.try("docker", "run", "--rm", "base", "true"); err != nil {
		lane.Unsupported(t, "the Docker engine starts no container on this machine: %s", out)
	}
	t.Setenv("CGO_ENABLED", "0") // the minimal image has no C library
	source := filepath.Join(dir, "context")
	e.run(t, "install", "-D", cluster.Binary(t), source+"/prebuilt")
	e.run(t, "cp", "../../../Dockerfile", source)
	e.run(t, "mkdir", source+"/packaging")
	e.run(t, "cp", "-r", "../../../packaging/image", source+"/packaging")
	e.run(t, "docker", "build", "-t", "barnabas", "--build-arg=BUILD_IMAGE=base", "--build-arg=BASE_IMAGE=base", "--build-arg=BINARY=prebuilt", source)
	e.run(t, "docker", "build", "-t", "barnabas:compatible", "--target=compatible", "--build-arg=BUILD_IMAGE=base", "--build-arg=BASE_IMAGE=base", "--build-arg=BINARY=prebuilt", source)
	e.run(t, "install", "-D", "testdata/zookeeper.Dockerfile", dir+"/zookeeper/Dockerfile")
	e.run(t, "cp", bases+"/zookeeper.tar", dir+"/zookeeper")
	return e
}

// composeUp starts a compose file, and waits until the services are healthy. A service's container
// is NAME_SERVICE_1.
func (e *engine) composeUp(t *testing.T, name, file string, services ...string) {
	t.Helper()
	compose := []string{"docker-compose", "-p", name, "-f", file}
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := e.try(append(compose, "logs", "--tail=40")...)
			t.Log(logs)
		}
		_, _ = e.try("sh", "-c", "docker rm -fv $(docker ps -aq -f label=com.docker.compose.project=$0)", name)
	})
	e.run(t, append(append(compose, "up", "-d", "--no-build"), services...)...)
	for _, service := range services {
		e.await(t, "is healthy", "docker", "inspect", "-f", "is {{.State.Health.Status}} {{.State.Health.Log}}", name+"_"+service+"_1")
	}
}

func (e *engine) shell(t *testing.T, container, script string) string {
	t.Helper()
	return e.run(t, "docker", "exec", container, "bash", "-ec", script)
}
