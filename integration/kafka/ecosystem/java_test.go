package ecosystem

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// patience limits every wait, with a margin for a busy machine.
const patience = 5 * time.Minute

// jars checks that a JDK and the jars of Kafka's programs other than the broker are installed, and
// returns the jars' location.
func jars(t *testing.T) string {
	t.Helper()
	lane.Java(t)
	lane.Program(t, "javac")
	return lane.KafkaJars(t, "ecosystem-3.9.1") + "/*"
}

// compileJava compiles a program in testdata and returns a class path that includes it.
func compileJava(t *testing.T, source string) string {
	t.Helper()
	classes := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, "javac", "-nowarn", "-d", classes, "-cp", jars(t), filepath.Join("testdata", source)).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return classes + ":" + jars(t)
}

// flags are JVM options for a short-lived process that shares two cores with others.
var flags = []string{"-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto"}

// program is a Java process, whose output goes to a log of its own.
type program struct {
	name string
	args []string // JVM arguments, starting with the class path
	log  string
	cmd  *exec.Cmd
	gone chan struct{} // closed when the process has exited
}

// launch starts a main class. It ends with the test, and the end of its log is printed when the
// test failed.
func launch(t *testing.T, name, classpath, class string, args ...string) *program {
	t.Helper()
	dir := t.TempDir()
	log4j := filepath.Join(dir, "log4j.properties")
	require.NoError(t, os.WriteFile(log4j, []byte(`log4j.rootLogger=INFO, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=[%d] %p %m (%c)%n
log4j.logger.org.apache.kafka.clients=WARN
log4j.logger.org.apache.kafka.common=WARN
`), 0o600))
	// Give the JVM its own temporary directory, because a killed JVM leaves its codec and RocksDB
	// libraries there.
	p := &program{name: name, log: filepath.Join(dir, "log"), args: append([]string{"-Djava.io.tmpdir=" + dir, "-Dlog4j.configuration=file:" + log4j, "-cp", classpath, class}, args...)}
	p.start(t)
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			t.Logf("end of the log of %s:\n%s", p.name, p.tail(4000))
		}
	})
	return p
}

// start starts or restarts the process. A restart appends to the same log.
func (p *program) start(t *testing.T) {
	t.Helper()
	out, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(t, err)
	defer out.Close()
	cmd, gone := exec.Command(lane.Java(t), slices.Concat(flags, p.args)...), make(chan struct{})
	cmd.Stdout, cmd.Stderr = out, out
	lane.Bind(cmd)
	require.NoError(t, cmd.Start())
	p.cmd, p.gone = cmd, gone
	go func() {
		_ = cmd.Wait()
		close(gone)
	}()
}

// kill ends the process as a crash would.
func (p *program) kill() {
	_ = p.cmd.Process.Kill()
	<-p.gone
}

// stop ends the process with SIGTERM.
func (p *program) stop(t *testing.T) {
	t.Helper()
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGTERM))
	select {
	case <-p.gone:
	case <-time.After(patience):
		t.Fatalf("%s did not stop", p.name)
	}
}

func (p *program) running() bool {
	select {
	case <-p.gone:
		return false
	default:
		return true
	}
}

// tail returns at most the last n bytes of the process's log.
func (p *program) tail(n int) string {
	text, _ := os.ReadFile(p.log)
	return strings.TrimSpace(string(text[max(0, len(text)-n):]))
}

// runToEnd runs a main class and returns its output.
func runToEnd(t *testing.T, classpath, class string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var complaints strings.Builder
	cmd := exec.CommandContext(ctx, lane.Java(t), slices.Concat(flags, []string{"-cp", classpath, class}, args)...)
	cmd.Stderr = &complaints
	lane.Bind(cmd)
	out, err := cmd.Output()
	require.NoError(t, err, "%s %v: %s\n%s", class, args, out, complaints.String())
	return string(out)
}

// writeProperties writes a properties file.
func writeProperties(t *testing.T, settings map[string]string) string {
	t.Helper()
	var text strings.Builder
	for name, value := range settings {
		fmt.Fprintf(&text, "%s=%s\n", name, value)
	}
	file := filepath.Join(t.TempDir(), "properties")
	require.NoError(t, os.WriteFile(file, []byte(text.String()), 0o600))
	return file
}

// await polls check, which describes what is still wrong, until it returns "". The given programs
// must keep running.
func await(t *testing.T, check func() string, running ...*program) {
	t.Helper()
	cluster.Eventually(t, patience, func() string {
		wrong := check()
		for _, p := range running {
			require.True(t, wrong == "" || p.running(), "%s has ended: %s", p.name, wrong)
		}
		return wrong
	})
}
