package command

import (
	"context"
	"flag"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"barnabas/app/localcluster"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/native/internal/output"
)

// runUnattended runs a command at a terminal that gets no input, and returns what prompt returned.
func runUnattended(t *testing.T, change Spec, flags string, prompt func(*Call) error) (err error) {
	terminal := terminalWith(t, "")
	_, err = terminal.Read(make([]byte, 1))
	require.NoError(t, err)
	change.Name = "change"
	change.Backend = LocalFiles
	change.Run = func(c *Call) (output.Document, error) {
		err = prompt(c)
		return nil, err
	}
	app := &cli.App{Commands: []*cli.Command{change.Build()}, Reader: terminal, ErrWriter: terminal, ExitErrHandler: func(*cli.Context, error) {}}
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
	for name, prompt := range map[string]func(*Call) error{
		"warning":       func(c *Call) error { return c.Warn(warning.List{{Level: warning.Harmful}}, "orders") },
		"grave warning": func(c *Call) error { return c.Warn(warning.List{{Level: warning.Grave}}, "orders") },
		"confirmation":  func(c *Call) error { return c.Confirm("deleting orders", "orders") },
		"password": func(c *Call) error {
			_, err := c.Password("alice")
			return err
		},
	} {
		for _, longRunning := range []bool{false, true} {
			err := runUnattended(t, Spec{LongRunning: longRunning}, "--timeout 200ms", prompt)
			assert.ErrorContains(t, err, "nothing was changed; use ", name)
		}
	}
}

func TestAddingPartitionsAsksNobody(t *testing.T) {
	assert.NoError(t, runUnattended(t, Spec{}, "--timeout 5s", func(c *Call) error {
		return c.Warn(warning.AddPartitions("orders"), "orders")
	}))
}

func TestAConfirmationIsNotForATopicThatWasCreatedAgain(t *testing.T) {
	servers, err := localcluster.Start(t.Context(), localcluster.Config{Brokers: 1, Topics: []localcluster.Topic{{Name: "t"}},
		Log: func(int) io.Writer { return io.Discard }})
	require.NoError(t, err)
	defer func() { assert.NoError(t, servers.Close()) }()
	client, err := kgo.NewClient(kgo.SeedBrokers(servers.Addrs()...))
	require.NoError(t, err)
	defer client.Close()
	terminal := terminalWith(t, "bob")
	c := &Call{Context: cli.NewContext(&cli.App{Reader: terminal, ErrWriter: terminal}, &flag.FlagSet{}, nil), Ctx: t.Context(), Cluster: cluster.New(client)}
	assert.NoError(t, c.AskAboutTopics([]string{"t"}, func() error { return c.Confirm("removing", "bob ") }), "nobody can type the blank")
	assert.ErrorContains(t, c.AskAboutTopics([]string{"t"}, func() error {
		require.NoError(t, c.Cluster.DeleteTopics(t.Context(), []string{"t"}))
		require.Eventually(t, func() bool {
			return c.Cluster.CreateTopic(t.Context(), cluster.TopicSpec{Name: "t", Partitions: 1, ReplicationFactor: 1}, false) == nil
		}, time.Minute, 10*time.Millisecond)
		return nil
	}), "topic t was deleted, or deleted and created again")
}
