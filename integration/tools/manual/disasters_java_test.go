package manual

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// till is the process of testdata/Till.java. Its methods do nothing if it is nil.
type till struct {
	s        *site
	commands io.Writer
	results  chan string
	consumed int // how many records of orders its consumer has read
}

// startJava adds Java clients to the site. They run in one of the two tests at each commit, which turn names.
func (s *site) startJava(turn int) {
	t := s.t
	if !lane.Include(t, lane.InTurn(turn, 2)) {
		return
	}
	java, jars, dir := lane.Java(t), lane.KafkaJars(t, "ecosystem-3.9.1"), t.TempDir()
	lane.Program(t, "javac") // a source file needs a JDK
	s.shell("barnabas topic create numbered --config retention.ms=-1")
	for name, text := range map[string]string{
		"client.properties": read(t, filepath.Join(s.dir, "admin.properties")) + "\nbootstrap.servers=" + strings.Join(s.seeds, ",") + "\nstate.dir=" + dir,
		"log4j.properties": "log4j.rootLogger=WARN, err\nlog4j.appender.err=org.apache.log4j.ConsoleAppender\nlog4j.appender.err.target=System.err\n" +
			"log4j.appender.err.layout=org.apache.log4j.TTCCLayout\nlog4j.logger.org.apache.kafka.clients.NetworkClient=ERROR",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	require.NoError(t, err)
	defer log.Close()
	cmd := exec.Command(java, "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Djava.io.tmpdir="+dir,
		"-Dlog4j.configuration=file:"+filepath.Join(dir, "log4j.properties"), "-cp", jars+"/*", "testdata/Till.java", filepath.Join(dir, "client.properties"))
	j := &till{s: s, results: make(chan string, 1)}
	j.commands, err = cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	cmd.Stderr = log
	lane.Bind(cmd)
	require.NoError(t, cmd.Start())
	go func() {
		defer close(j.results)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if strings.HasPrefix(lines.Text(), "ok") {
				j.results <- lines.Text()
			}
		}
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if text := read(t, log.Name()); t.Failed() {
			t.Logf("end of the log of the Java clients:\n%s", text[max(0, len(text)-8000):])
		}
	})
	s.java = j
}

// do runs a command, and returns the words of its result.
func (j *till) do(command ...any) []string {
	t := j.s.t
	t.Helper()
	_, err := fmt.Fprintln(j.commands, command...)
	require.NoError(t, err)
	select {
	case result, running := <-j.results:
		require.True(t, running, "the Java clients have ended during %s", command[0])
		return strings.Fields(result)[1:]
	case <-time.After(2 * patience):
		require.FailNow(t, "the Java clients hang", command[0])
		return nil
	}
}

// write adds a record of each producer to orders.
func (j *till) write() {
	if j == nil {
		return
	}
	for _, command := range []string{"transact", "produce"} {
		value := newValue()
		j.do(command, value)
		j.s.acknowledged["orders"] = append(j.s.acknowledged["orders"], value)
	}
}

// check requires that the consumer and the application have each got every record of orders once.
func (j *till) check() {
	if j == nil {
		return
	}
	s := j.s
	s.t.Helper()
	var ids, numbered []string
	for i, value := range slices.Concat(s.skipped, s.acknowledged["orders"]) {
		ids, numbered = append(ids, value[:20]), append(numbered, fmt.Sprint(i+1, " ", value[:20]))
	}
	require.Equal(s.t, ids[j.consumed:], j.do("consume-until", ids[len(ids)-1]))
	j.consumed = len(ids)
	require.Equal(s.t, numbered, s.consume("admin", "numbered", len(numbered)))
}

// checkAfterRestart has the application continue from its committed offsets and its changelog.
func (j *till) checkAfterRestart() {
	if j != nil {
		j.do("restart")
		j.write()
		j.check()
	}
}
