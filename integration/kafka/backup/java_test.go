package backup

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

func jvm(t *testing.T, jars string, args ...string) []string {
	return append([]string{lane.Java(t), "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx256m",
		"-Djava.io.tmpdir=" + t.TempDir(), "-cp", lane.KafkaJars(t, jars) + "/*"}, args...)
}

// java runs a command of the mirror tests' Clients.java on a cluster, and returns the result.
type java func(s *site, command string, args ...string) string

func startJava(t *testing.T) java {
	log4j := filepath.Join(t.TempDir(), "log4j.properties")
	require.NoError(t, os.WriteFile(log4j, []byte("log4j.rootLogger=WARN, err\nlog4j.appender.err=org.apache.log4j.ConsoleAppender\n"+
		"log4j.appender.err.target=System.err\nlog4j.appender.err.layout=org.apache.log4j.SimpleLayout\n"), 0o600))
	command := jvm(t, "ecosystem-3.9.1", "-Dlog4j.configuration=file:"+log4j, "../../clients/mirror/testdata/Clients.java")
	cmd := exec.Command(command[0], command[1:]...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	lane.Bind(cmd)
	require.NoError(t, cmd.Start())
	kill := func() { _ = cmd.Process.Kill() }
	t.Cleanup(func() {
		kill()
		if _ = cmd.Wait(); t.Failed() {
			t.Logf("end of the Java clients' log:\n%s", stderr.Bytes()[max(0, stderr.Len()-4000):])
		}
	})
	results := bufio.NewReader(out)
	return func(s *site, command string, args ...string) string {
		defer time.AfterFunc(patience, kill).Stop()
		fmt.Fprintln(in, command, s.Bootstrap(), strings.Join(args, " "))
		result, err := results.ReadString('\n')
		require.NoError(s.t, err, "%s %v", command, args)
		return strings.TrimSpace(result)
	}
}
