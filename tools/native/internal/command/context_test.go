package command

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v2"

	"barnabas/tools/input/quickstartfile"
)

func TestContextPrecedence(t *testing.T) {
	file := filepath.Join(t.TempDir(), "clusters.yaml")
	require.NoError(t, os.WriteFile(file, []byte(`clusters:
- {name: a, bootstrap-server: "a:9092", command-config: /a.properties}
- {name: b, bootstrap-server: "b:9092"}`), 0o600))
	for _, c := range []struct {
		env  map[string]string
		args []string
		want string
	}{
		{nil, nil, defaultServer + " "},
		{nil, []string{"--context", "a"}, "a:9092 /a.properties"},
		{nil, []string{"--context", "a", "--command-config", "own"}, "a:9092 own"},
		{map[string]string{"BARNABAS_CONTEXT": "a"}, nil, "a:9092 /a.properties"},
		{map[string]string{"BARNABAS_CONTEXT": "a"}, []string{"--context", "b"}, "b:9092 "},
		{map[string]string{"BARNABAS_CONTEXT": "a"}, []string{"--bootstrap-server", "x:1"}, "x:1 "},
		{map[string]string{"BARNABAS_BOOTSTRAP": "x:1", "BARNABAS_COMMAND_CONFIG": "x"}, []string{"--context", "b"}, "b:9092 "},
		{map[string]string{"BARNABAS_BOOTSTRAP": "x:1", "BARNABAS_CONTEXT": "a"}, nil, "both BARNABAS_CONTEXT and BARNABAS_BOOTSTRAP are set; unset one"},
		{nil, []string{"--context", "a", "--bootstrap-server", "x:1"}, "use --context or --bootstrap-server, not both"},
		{nil, []string{"--context", "c"}, file + ` has no cluster named "c", only a, b`},
	} {
		t.Run("", func(t *testing.T) {
			t.Setenv("BARNABAS_CLUSTERS_FILE", file)
			for name, value := range c.env {
				t.Setenv(name, value)
			}
			var got string
			app := cli.App{Flags: append(Brokers.flags(), Brokers.contextFlags()...), Action: func(ctx *cli.Context) error {
				if err := Brokers.applyContext(ctx); err != nil {
					got = err.Error()
				} else {
					got = ctx.String("bootstrap-server") + " " + ctx.String("command-config")
				}
				return nil
			}}
			require.NoError(t, app.Run(append([]string{"barnabas"}, c.args...)))
			assert.Equal(t, c.want, got, "%v %v", c.env, c.args)
		})
	}
}

func TestOnlyTheDefaultAddressGetsTheQuickstartsBrokers(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	file, err := quickstartfile.Create(t.TempDir(), "")
	require.NoError(t, err)
	defer file.Remove()
	require.NoError(t, file.AddBroker("127.0.0.1:9092"))
	require.NoError(t, file.AddBroker("127.0.0.1:9093"))
	for want, args := range map[string][]string{
		"127.0.0.1:9092,127.0.0.1:9093": {"barnabas"},
		"127.0.0.1:9092":                {"barnabas", "--bootstrap-server", "127.0.0.1:9092"},
	} {
		app := cli.App{Flags: Brokers.flags(), Action: func(ctx *cli.Context) error {
			err := addQuickstartBrokers(ctx)
			assert.Equal(t, want, ctx.String("bootstrap-server"))
			return err
		}}
		require.NoError(t, app.Run(args))
	}
}
