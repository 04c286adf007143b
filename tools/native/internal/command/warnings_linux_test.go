package command

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"barnabas/tools/diagnose/warning"
	"barnabas/tools/native/internal/output"
)

// terminalWith returns a terminal at which a line was typed.
func terminalWith(t *testing.T, line string) *os.File {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = keyboard.Close() })
	require.NoError(t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = terminal.Close() })
	_, err = fmt.Fprintln(keyboard, line)
	require.NoError(t, err)
	return terminal
}

func TestATerminalIsAskedByTheLevelOfTheWarning(t *testing.T) {
	for _, want := range []struct {
		level         warning.Level
		flags, answer string
		asks, goesOn  bool
	}{
		{warning.Note, "", "", false, true},
		{warning.Harmful, "", "", true, false},
		{warning.Harmful, "", "Y", true, true},
		{warning.Grave, "", "y", true, false},
		{warning.Grave, "", "orders", true, true},
		{warning.Grave, "--yes", "", false, true},
		{warning.Grave, "--dry-run", "", false, true},
	} {
		change := Spec{Name: "change", Alters: true, Warns: true, Backend: LocalFiles, Run: func(c *Call) (output.Document, error) {
			before := c.Ctx
			err := c.Warn(warning.List{{Level: want.level}}, "orders")
			assert.Equal(t, want.asks, c.Ctx != before, "the timeout restarts after a question: %v", want)
			return nil, err
		}}
		terminal := terminalWith(t, want.answer)
		app := &cli.App{Commands: []*cli.Command{change.Build()}, Reader: terminal, ErrWriter: terminal, ExitErrHandler: func(*cli.Context, error) {}}
		assert.Equal(t, want.goesOn, app.Run(strings.Fields("barnabas change "+want.flags)) == nil, want)
	}
}

func TestAScriptThatInheritsATerminalIsNotAsked(t *testing.T) {
	const child = "BARNABAS_TEST_AT_TERMINAL"
	if os.Getenv(child) != "" {
		c := &Call{Context: &cli.Context{App: &cli.App{Reader: os.Stdin, ErrWriter: os.Stderr}}}
		fmt.Println("typed:", c.typedByUser())
		return
	}
	for script, want := range map[string]string{`exec "$@"`: "typed: true", `"$@"; true`: "typed: false"} {
		cmd, terminal := exec.Command("sh", "-c", script, "sh", os.Args[0], "-test.run", t.Name()), terminalWith(t, "")
		cmd.Env, cmd.Stdin, cmd.Stderr = append(os.Environ(), child+"=1"), terminal, terminal
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		out, err := cmd.Output()
		require.NoError(t, err)
		assert.Contains(t, string(out), want, script)
	}
}
