package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/storage/backupstore"
)

// process is a command that runs until it ends, or the test does.
type process struct {
	t     *testing.T
	cmd   *exec.Cmd
	log   string
	ended chan struct{}
}

func start(t *testing.T, command ...string) *process {
	out, err := os.CreateTemp(t.TempDir(), "output")
	require.NoError(t, err)
	defer out.Close()
	p := &process{t: t, cmd: exec.Command(command[0], command[1:]...), log: out.Name(), ended: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = out, out
	lane.Bind(p.cmd)
	require.NoError(t, p.cmd.Start())
	go func() {
		_ = p.cmd.Wait()
		close(p.ended)
	}()
	t.Cleanup(func() {
		if p.running() {
			if p.kill(); t.Failed() {
				t.Logf("%v:\n%s", command, p.output())
			}
		}
	})
	return p
}

func (p *process) output() string {
	out, _ := os.ReadFile(p.log)
	return string(out)
}

func (p *process) running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

func (p *process) signal(s syscall.Signal) *process {
	_ = p.cmd.Process.Signal(s) // it may have ended
	return p
}

func (p *process) kill() { <-p.signal(syscall.SIGKILL).ended }

// result waits for the end.
func (p *process) result() error {
	select {
	case <-p.ended:
	case <-time.After(patience):
		p.t.Fatalf("%v has not ended", p.cmd.Args)
	}
	if !p.cmd.ProcessState.Success() {
		return errors.New(p.output())
	}
	return nil
}

// exits waits for an exit code, and returns the output.
func (p *process) exits(code int) string {
	p.t.Helper()
	_ = p.result()
	require.Equal(p.t, code, p.cmd.ProcessState.ExitCode(), "%v\n%s", p.cmd.Args, p.output())
	return p.output()
}

// archive is the place of a backup. store reads it without the command, and past any proxy.
type archive struct {
	t     *testing.T
	args  []string
	store *backupstore.Store
}

func inDirectory(t *testing.T) (_ archive, root string) {
	root = filepath.Join(t.TempDir(), "backup")
	require.NoError(t, os.Mkdir(root, 0o700))
	store, err := backupstore.Open(map[string]string{"storage.root": root})
	require.NoError(t, err)
	return archive{t, []string{root}, store}, root
}

func writeProperties(t *testing.T, properties map[string]string) (file string) {
	var text []byte
	for name, value := range properties {
		text = fmt.Appendf(text, "%s=%s\n", name, value)
	}
	file = filepath.Join(t.TempDir(), "store.properties")
	require.NoError(t, os.WriteFile(file, text, 0o600))
	return file
}

// start starts a subcommand, with a cluster unless that is nil.
func (a archive) start(s *site, verb string, args ...string) *process {
	if args = append(append([]string{cluster.Binary(a.t), "backup", verb}, a.args...), args...); s != nil {
		args = append(args, "--bootstrap-server", s.Bootstrap())
	}
	return start(a.t, args...)
}

func (a archive) points() []backupstore.PointName {
	names, err := a.store.Points(lane.Patience(a.t))
	require.NoError(a.t, err)
	return names
}

// awaitPoint returns the first complete and quiet point whose offsets were all read after this call.
func (a archive) awaitPoint(writer *process) (p *backupstore.Point) {
	called := time.Now()
	cluster.Eventually(a.t, patience, func() bool {
		require.True(a.t, writer.running(), writer.output())
		names := a.points()
		for i := 1; i < len(names); i++ {
			if names[i-1].Time.After(called) && !names[i].Incomplete {
				var err error
				if p, err = a.store.Point(lane.Patience(a.t), names[i]); !backupstore.IsLost(err) { // it may have expired
					if require.NoError(a.t, err); p.Quiet {
						return true
					}
				}
			}
		}
		return false
	}, "a restore point")
	return p
}

func (a archive) verify() *backupstore.Verification {
	v, err := a.store.Verify(lane.Patience(a.t), func(_, _, _ int64) {})
	require.NoError(a.t, err)
	require.Empty(a.t, v.Problems)
	require.Empty(a.t, v.Broken)
	return v
}

// listed returns the names of the points that the command lists.
func (a archive) listed() (names []string) {
	var listing struct{ Points []struct{ Name string } }
	require.NoError(a.t, json.Unmarshal([]byte(a.start(nil, "list", "--points", "-o", "json").exits(0)), &listing))
	for _, p := range listing.Points {
		names = append(names, p.Name)
	}
	return names
}
