package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v2"

	"barnabas/app/watchdog"
	"barnabas/integration/cluster"
)

// call runs a program and returns its output and exit code.
func call(t *testing.T, env []string, program string, args ...string) (string, int) {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Env = append(os.Environ(), env...)
	out, _ := cmd.CombinedOutput()
	require.NotNil(t, cmd.ProcessState, program)
	return string(out), cmd.ProcessState.ExitCode()
}

func TestAnUnknownWordGetsASuggestionAndExitsWithTwo(t *testing.T) {
	for line, want := range map[string]string{
		"helth":                           `unknown command "helth" (did you mean health?)`,
		"topics list":                     "did you mean topic list?",
		"drain":                           "did you mean broker drain or plan drain?",
		"frobnicate":                      `unknown command "frobnicate"`,
		"help helth":                      "did you mean health?",
		"help topic lst":                  "did you mean list?",
		"--help helth":                    "did you mean health?",
		"topic --help lst":                "did you mean list?",
		"broker lst":                      "did you mean list?",
		"broker --confg x":                "did you mean --config?",
		"broker x.properties --overide a": "only --override",
		"zookeeper zoo.cfg more":          `unexpected argument "more"`,
		"console now":                     "takes no arguments",
		"console --lisen x":               "did you mean --listen?",
		"quickstart --broker 3":           "did you mean --brokers?",
		"quickstart --broker 3 add-fault": "--broker goes after the command",
		"--verison":                       "did you mean --version?",
		"--bootstrap-server x topic list": "--bootstrap-server goes after the command",
		"topic list --bootstrap-sever x":  "did you mean --bootstrap-server?",
	} {
		out, code := call(t, nil, cluster.Binary(t), strings.Fields(line)...)
		assert.Equal(t, 2, code, line)
		assert.Contains(t, out, want, line)
		assert.Contains(t, out, "--help' for usage", line)
	}
}

func TestEveryOwnCommandRefusesAnUnknownFlag(t *testing.T) {
	var check func(commands []*cli.Command)
	check = func(commands []*cli.Command) {
		for _, c := range commands {
			assert.True(t, c.OnUsageError != nil || c.SkipFlagParsing || c.Hidden, c.Name)
			check(c.Subcommands)
		}
	}
	check(newApp("dev").Commands)
}

func TestHelpAndVersion(t *testing.T) {
	for line, want := range map[string]string{
		"":                             overview,
		"help":                         "kafka-delegation-tokens",
		"--help":                       overview,
		"-h":                           overview,
		"help broker":                  "--help-config",
		"help topic list":              "barnabas topic list - ",
		"topic describe orders --help": "barnabas topic describe - ",
		"help kafka-topics":            "--bootstrap-server",
		"help kafka-server-stop":       "--node-id",
		"help zookeeper-shell":         "USAGE: ",
		"version":                      "(commit ",
		"--version":                    "(commit ",
	} {
		out, code := call(t, nil, cluster.Binary(t), strings.Fields(line)...)
		assert.Zero(t, code, line)
		assert.Contains(t, out, want, line)
	}
}

func TestTheOverviewFitsAScreenAndNamesEveryCommand(t *testing.T) {
	lines := strings.Split(overview, "\n")
	assert.LessOrEqual(t, len(lines), 24)
	for _, line := range lines {
		assert.Less(t, len(line), 80, line)
	}
	for _, c := range Commands() {
		if !IsKafkaTool(c) && c.Name != "help" {
			assert.Regexp(t, `(?m)^.{8}  (\S+, )*`+c.Name+`\b`, overview)
		}
	}
}

func TestTheVersionComesFromTheBuild(t *testing.T) {
	installed := &debug.BuildInfo{Main: debug.Module{Version: "v1.2.0+dirty"}, Settings: []debug.BuildSetting{
		{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"}, {Key: "vcs.modified", Value: "true"},
	}}
	assert.Equal(t, "v1.2.0+dirty (commit 0123456789ab, modified)", describeBuild("dev", installed))
	assert.Equal(t, "1.3 (commit 0123456789ab, modified)", describeBuild("1.3", installed))
	assert.Equal(t, "dev (commit unknown)", describeBuild("dev", &debug.BuildInfo{Main: debug.Module{Version: "(devel)"}}))
	assert.Equal(t, "dev (commit unknown)", describeBuild("dev", nil))
}

// link makes a link to the binary under test in dir.
func link(t *testing.T, dir, name string) string {
	require.NoError(t, os.MkdirAll(dir, 0o755))
	path := filepath.Join(dir, name)
	require.NoError(t, os.Symlink(cluster.Binary(t), path))
	return path
}

func TestALinkWithAToolsNameIsThatTool(t *testing.T) {
	for name, want := range map[string]string{
		"kafka-topics": "--replication-factor", "kafka-acls.sh": "--allow-principal", "kafka-server-start": "USAGE: kafka-server-start.sh",
		"health": overview, // only Kafka's names count
	} {
		out, _ := call(t, nil, link(t, t.TempDir(), name), "--help")
		assert.Contains(t, out, want, name)
	}
	args := []string{"/bin/kafka-server-start", watchdog.Command}
	assert.Equal(t, args, byLinkName(args, newApp("dev").Commands))
}
