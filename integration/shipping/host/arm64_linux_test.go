package host

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// TestArm64 is a smoke test. The checksums and the codecs have assembly for each architecture, so
// the binaries for arm64 and amd64 must accept each other's batches and files. Emulation on amd64
// cannot show faults that need arm64's weaker ordering of memory.
func TestArm64(t *testing.T) {
	lane.Need(t, os.Getenv("BARNABAS_GUEST") != "", ".ci/host, since the build for arm64 takes minutes")
	arm64 := program{lane.Program(t, "qemu-aarch64"), buildBarnabas(t, "arm64")}
	amd64 := program{buildBarnabas(t, "amd64")}
	dir := t.TempDir()
	zooKeeperPort := lane.Port(t)
	address := fmt.Sprint("127.0.0.1:", lane.Port(t))
	t.Setenv("BARNABAS_BOOTSTRAP", address)
	require.NoError(t, os.WriteFile(dir+"/zookeeper.properties",
		fmt.Appendf(nil, "dataDir=%s/zookeeper\nclientPort=%d\nclientPortAddress=127.0.0.1\n", dir, zooKeeperPort), 0o644))
	require.NoError(t, os.WriteFile(dir+"/server.properties", fmt.Appendf(nil, `broker.id=1
log.dirs=%s/logs
listeners=PLAINTEXT://%s
zookeeper.connect=127.0.0.1:%d
zookeeper.connection.timeout.ms=120000
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
`, dir, address, zooKeeperPort), 0o644))
	startBroker := func() *exec.Cmd {
		broker := arm64.serve(t, "broker", "--config", dir+"/server.properties")
		amd64.run(t, "", "health", "--wait", "--timeout", "5m")
		return broker
	}
	arm64.serve(t, "zookeeper", "--config", dir+"/zookeeper.properties")
	broker := startBroker()

	arm64.run(t, "", "topic", "create", "events", "--partitions", "1")
	var records string
	for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		for i, producer := range []program{arm64, amd64} {
			line := fmt.Sprintln(i, strings.Repeat(codec, 500))
			producer.run(t, line, "kafka-console-producer", "--bootstrap-server", address, "--topic", "events",
				"--compression-codec", codec, "--request-required-acks", "-1", "--request-timeout-ms", "60000")
			records += line
		}
	}

	require.NoError(t, broker.Process.Kill())
	_ = broker.Wait() // it reports the signal
	amd64.run(t, "", "log", "verify", "--no-start", dir+"/logs/events-0")
	// The killed broker's registration lasts until its session ends.
	require.Eventually(t, func() bool {
		out, _ := amd64.command("zookeeper-shell", fmt.Sprint("127.0.0.1:", zooKeeperPort), "ls", "/brokers/ids").Output()
		return bytes.Contains(out, []byte("[]"))
	}, 5*time.Minute, time.Second)
	startBroker()
	assert.Equal(t, records, arm64.run(t, "", "consume", "events", "--group", "g", "-f", `%v\n`))
	assert.Equal(t, records, amd64.run(t, "", "consume", "events", "-f", `%v\n`))
}

// program is the start of a command line on this machine.
type program []string

func (p program) command(args ...string) *exec.Cmd {
	cmd := exec.Command(p[0], p[1:]...)
	cmd.Args = append(cmd.Args, args...)
	lane.Bind(cmd)
	return cmd
}

func (p program) run(t *testing.T, input string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := p.command(args...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%v: %s%s", cmd.Args, out, &stderr)
	return string(out)
}

// serve starts a server, which ends with the test.
func (p program) serve(t *testing.T, args ...string) *exec.Cmd {
	log, err := os.Create(t.TempDir() + "/log")
	require.NoError(t, err)
	defer log.Close()
	cmd := p.command(args...)
	cmd.Stdout = log
	cmd.Stderr = log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
		if t.Failed() {
			text, _ := os.ReadFile(log.Name())
			t.Logf("%s:\n%s", args[0], lastLines(string(text), 30))
		}
	})
	return cmd
}
