package upstream

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// job is the cases of one class whose names match a regular expression.
type job struct{ mode, class, pattern string }

// The verdicts; see Run.java for the others.
const passed, failed = "pass", "FAIL"

type result struct {
	testCase
	verdict, millis, reason string
}

func (r result) String() string {
	return fmt.Sprintf("%s: %s %s %s (%s ms) %s", r.verdict, r.mode, r.class, r.name, r.millis, r.reason)
}

// isolate runs a command with only a loopback device, since Kafka's tests bind every interface, and
// ends the brokers together with it. Their data is in memory.
var isolate = []string{"--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c",
	`ip link set lo up && mkdir -p tmp && mount -t tmpfs -o size=4g none tmp && mount -t tmpfs none /dev/shm && "$@"; exit $?`, "sh"}

// workDir is where the shim is built and run. It is kept after a failure, for the logs.
type workDir struct {
	t    *testing.T
	path string
	cpu  time.Duration
}

func newWorkDir(t *testing.T) *workDir {
	path, err := os.MkdirTemp("", "kafka-tests")
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the logs of the JVM and the brokers are in %s", path)
			return
		}
		require.NoError(t, os.RemoveAll(path))
	})
	return &workDir{t: t, path: path}
}

// run runs a program with its output in PROGRAM.log. An error has the end of that.
func (w *workDir) run(program string, args ...string) error {
	log, err := os.Create(filepath.Join(w.path, program+".log"))
	require.NoError(w.t, err)
	defer log.Close()
	cmd := exec.Command(lane.Program(w.t, program), args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = w.path, log, log
	lane.Bind(cmd)
	if err := cmd.Run(); err != nil {
		out, _ := os.ReadFile(log.Name())
		return fmt.Errorf("%s: %w: %s", program, err, out[max(0, len(out)-4000):])
	}
	w.cpu += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return nil
}

func (w *workDir) compile(classPath string, sources []string) {
	require.NoError(w.t, w.run("javac", append([]string{"-J-XX:TieredStopAtLevel=1", "-nowarn", "-proc:none", "-cp", classPath, "-d", "classes"}, sources...)...))
}

// buildShim compiles the shim, patches Kafka's classes, and returns the class path.
func (w *workDir) buildShim() string {
	lib := lane.KafkaJars(w.t, "tests-3.9.1")
	testdata, err := filepath.Abs("testdata")
	require.NoError(w.t, err)
	sources, _ := filepath.Glob(filepath.Join(testdata, "shim", "*.java"))
	jars, _ := filepath.Glob(filepath.Join(lib, "*.jar"))
	// JUnit's jar has an older Hamcrest in it.
	classPath := strings.Join(append([]string{"classes", filepath.Join(testdata, "resources"), filepath.Join(lib, "hamcrest-2.2.jar")}, jars...), ":")
	w.compile(classPath, sources)
	require.NoError(w.t, w.run("java", "-XX:TieredStopAtLevel=1", "-cp", classPath, "shim.Patch", "classes"))
	return classPath
}

// runJUnit runs the jobs in one JVM.
func runJUnit(t *testing.T, jobs []job) []result {
	w := newWorkDir(t)
	var list []byte
	for _, j := range jobs {
		list = fmt.Appendf(list, "%s\t%s\t%s\n", j.mode, j.class, j.pattern)
	}
	require.NoError(t, os.WriteFile(filepath.Join(w.path, "jobs.tsv"), list, 0o644))
	return w.runIsolated(w.buildShim(), "shim.Run")
}

// runIsolated runs a main class that writes results.tsv.
func (w *workDir) runIsolated(classPath string, args ...string) (results []result) {
	t := w.t
	if err := w.run("unshare", slices.Concat(isolate, []string{"true"})...); err != nil {
		lane.Unsupported(t, "cannot create namespaces: %v", err)
	}
	require.NoError(t, w.run("unshare", slices.Concat(isolate, []string{
		lane.Java(t), "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:+ExitOnOutOfMemoryError", "-XX:-UsePerfData",
		"--add-opens", "java.base/java.lang=ALL-UNNAMED", "--add-opens", "java.base/java.util=ALL-UNNAMED",
		"-Djava.io.tmpdir=" + filepath.Join(w.path, "tmp"), "-Dbarnabas.binary=" + cluster.Binary(t), "-cp", classPath,
	}, args)...))
	text, err := os.ReadFile(filepath.Join(w.path, "results.tsv"))
	require.NoError(t, err, "no case ran")
	counts := map[string]int{}
	for line := range strings.Lines(string(text)) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		r := result{testCase{f[0], f[1], f[2]}, f[3], f[4], f[5]}
		t.Log(r)
		results = append(results, r)
		counts[r.verdict]++
	}
	t.Logf("%v, in %v of CPU time", counts, w.cpu.Round(time.Second))
	return results
}
