package native

import (
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v2"

	"barnabas/tools/native/internal/broker"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
)

func TestEveryCommandAcceptsYesTimeoutAndShortDurations(t *testing.T) {
	shell := program.Offline(t)
	var check func(path []string, commands []*cli.Command)
	check = func(path []string, commands []*cli.Command) {
		for _, c := range commands {
			path := append(path[:len(path):len(path)], c.Name)
			if len(c.Subcommands) > 0 {
				check(path, c.Subcommands)
				continue
			}
			args := append(path, "--yes", "--timeout", "1h")
			for _, f := range c.Flags {
				if name := f.Names()[0]; strings.Contains(f.String(), name+" DURATION") || name == "watch" {
					args = append(args, "--"+name, "2d 3h")
				}
			}
			got := shell.Run("", append(args, "--help")...)
			assert.Zero(t, got.Code, "%s: %s", path, got.Stderr)
			assert.NotRegexp(t, `\dm0s|default: 0s`, got.Stdout, path)
		}
	}
	check(nil, Commands())
	check([]string{"broker"}, broker.Commands())
}

func TestHelpListsYesOnlyWhereItHasAnEffect(t *testing.T) {
	shell := program.Offline(t)
	for call, listed := range map[string]bool{
		"topic delete": true, "topic create": true, "apply": true, "consume": true,
		"topic list": false, "health": false, "quota unset": false, "completion": false,
	} {
		got := shell.Run("", append(strings.Fields(call), "--help")...)
		require.Zero(t, got.Code, "%s: %s", call, got.Stderr)
		assert.Equal(t, listed, strings.Contains(got.Stdout, "\n   --yes "), call)
	}
}

// silentBroker accepts connections and never responds.
func silentBroker(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}

func TestTimeoutEndsCommandsThatHaveNoneByDefault(t *testing.T) {
	t.Parallel()
	shell, runs := program.At(t, silentBroker(t)), map[string]*commandtest.Running{}
	for _, call := range []string{"consume orders --follow", "produce orders", "reassign watch", "broker drain 1"} {
		runs[call] = shell.Begin(call, "--timeout", "20ms")
	}
	for call, run := range runs {
		got := run.Wait()
		assert.EqualValues(t, command.Failed, got.Code, call)
		assert.Contains(t, got.Stderr, "timed out after 20ms (--timeout)", call)
	}
}

func TestByDurationTakesBothForms(t *testing.T) {
	t.Parallel()
	server := silentBroker(t)
	for text, want := range map[string]command.Exit{"1h": command.Unreachable, "PT1H": command.Unreachable, "soon": command.WrongUsage} {
		got := program.At(t, server).Run("group reset g --all-topics --by-duration", text, "--timeout", "20ms")
		assert.EqualValues(t, want, got.Code, "%s: %s", text, got.Stderr)
	}
}
