package manual

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")

// commandsOf returns the `sh` blocks of a page. Only the given strings are replaced, such as ports.
func commandsOf(t *testing.T, page string, replace ...string) string {
	t.Helper()
	var script strings.Builder
	for _, block := range shellBlock.FindAllStringSubmatch(read(t, filepath.Join(root, "docs", page)), -1) {
		script.WriteString(strings.NewReplacer(replace...).Replace(block[1]))
	}
	require.NotEmpty(t, script.String(), "%s has no sh block", page)
	return script.String()
}

func runScript(t *testing.T, dir, script string) string {
	t.Helper()
	out, err := tryScript(t, dir, script)
	require.NoError(t, err)
	return out
}

// runEach repeats each command until it succeeds. A reader is slower than a test, which can get to
// a broker before the previous change does.
func runEach(t *testing.T, dir, bootstrap, script string) (printed string) {
	t.Helper()
	for line := range strings.Lines(strings.ReplaceAll(script, "\\\n", "")) {
		cluster.Eventually(t, patience, func() error {
			out, err := tryScript(t, dir, "export BARNABAS_BOOTSTRAP="+bootstrap+"\n"+line)
			if err != nil {
				t.Log(err)
			}
			printed += out
			return err
		})
	}
	return printed
}

// tryScript runs a script in dir, with barnabas on the path, and returns its output.
func tryScript(t *testing.T, dir, script string) (string, error) {
	t.Helper()
	bin := t.TempDir()
	require.NoError(t, os.Symlink(cluster.Binary(t), filepath.Join(bin, "barnabas")))

	ctx, cancel := context.WithTimeout(t.Context(), 3*patience) // a page waits for several things
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-exc", script)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "XDG_STATE_HOME="+dir, "PATH="+bin+":"+os.Getenv("PATH"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if cmd.Process != nil {
		// Kill any servers that a failed page left running.
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	}
	if err != nil {
		err = fmt.Errorf("%w:\n%s", err, out)
	}
	return string(out), err
}

// quickstart runs a cluster in dir until the test ends.
func quickstart(t *testing.T, dir string, args ...string) {
	t.Helper()
	cmd := exec.Command(cluster.Binary(t), append([]string{"quickstart", "--console-port", "0"}, args...)...)
	cmd.Dir = dir
	lane.Bind(cmd)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	cmd.Stderr = cmd.Stdout
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
	var printed strings.Builder
	for lines := bufio.NewScanner(out); lines.Scan(); printed.WriteString(lines.Text() + "\n") {
		if strings.Contains(lines.Text(), "Barnabas is running") {
			go func() { _, _ = io.Copy(io.Discard, out) }()
			return
		}
	}
	t.Fatalf("the quickstart ended:\n%s", printed.String())
}
