package native

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"barnabas/internal/diagnose/warning"
)

// runUnattended runs a command at a terminal that gets no input, and returns what prompt returned.
func runUnattended(t *testing.T, change command, flags string, prompt func(*call) error) (err error) {
	terminal := terminalWith(t, "")
	_, err = terminal.Read(make([]byte, 1))
	require.NoError(t, err)
	change.name = "change"
	change.backend = localFiles
	change.run = func(c *call) (document, error) {
		err = prompt(c)
		return nil, err
	}
	app := &cli.App{Commands: []*cli.Command{change.build()}, Reader: terminal, ErrWriter: terminal, ExitErrHandler: func(*cli.Context, error) {}}
	exit := app.RunContext(context.Background(), strings.Fields("barnabas change "+flags))
	if err != nil {
		assert.Equal(t, Failed, exit)
	}
	state, stateErr := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
	require.NoError(t, stateErr)
	assert.NotZero(t, state.Lflag&unix.ECHO, "the echo is on again")
	return err
}

func TestEveryPromptEndsAtTheTimeout(t *testing.T) {
	for name, prompt := range map[string]func(*call) error{
		"warning":       func(c *call) error { return c.warn(warning.List{{Level: warning.Harmful}}, "orders") },
		"grave warning": func(c *call) error { return c.warn(warning.List{{Level: warning.Grave}}, "orders") },
		"confirmation":  func(c *call) error { return c.confirm("deleting orders", "orders") },
		"password": func(c *call) error {
			_, err := c.password("alice")
			return err
		},
	} {
		for _, longRunning := range []bool{false, true} {
			err := runUnattended(t, command{longRunning: longRunning}, "--timeout 200ms", prompt)
			assert.ErrorContains(t, err, "nothing was changed; use ", name)
		}
	}
}

func TestAddingPartitionsAsksNobody(t *testing.T) {
	assert.NoError(t, runUnattended(t, command{}, "--timeout 5s", func(c *call) error {
		return c.warn(warning.AddPartitions("orders"), "orders")
	}))
}
