package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/urfave/cli/v2"
)

// readOnly lists the commands that change no cluster or backup, by their first or their last word.
var readOnly = []string{
	"list", "describe", "get", "diff", "check", "status", "deleted", "unused", "ok-to-stop", "dump", "scan",
	"plan", "zk", "disk", "top", "health", "doctor", "completion", "help", "version",
	"export", "group dead-letters", "log verify", "backup verify",
}

// servers run a process, or convert the files of a stopped one and keep the originals.
var servers = []string{"quickstart", "zookeeper", "container", "console"}

// eachCommand visits the commands other than Kafka's tools, with the help line of each flag.
func eachCommand(path []string, commands []*cli.Command, visit func(path []string, flags map[string]string)) {
	for _, c := range commands {
		path, flags := append(slices.Clone(path), c.Name), map[string]string{}
		eachCommand(path, c.Subcommands, visit)
		for _, f := range c.Flags {
			flags[f.Names()[0]] = f.String()
		}
		if len(c.Subcommands) == 0 && !c.Hidden && !c.SkipFlagParsing && !slices.Contains(servers, path[0]) {
			visit(path, flags)
		}
	}
}

func TestEveryCommandThatChangesSomethingHasDryRun(t *testing.T) {
	changing := 0
	eachCommand(nil, newApp("").Commands, func(path []string, flags map[string]string) {
		name := strings.Join(path, " ")
		reads := slices.ContainsFunc(readOnly, func(word string) bool { return word == name || word == path[0] || word == path[len(path)-1] })
		assert.Equal(t, !reads, flags["dry-run"] != "", "%s needs either --dry-run or an entry in readOnly", name)
		if !reads {
			changing++
		}
	})
	assert.Greater(t, changing, 40)
}

func TestPartitionsRatesAndPatternsHaveOneSpelling(t *testing.T) {
	eachCommand(nil, newApp("").Commands, func(path []string, flags map[string]string) {
		for name, help := range flags {
			assert.Equal(t, name == "throttle", strings.Contains(help, " RATE"), "%s: %s", path, help)
		}
		if strings.Contains(flags["topic"], "repeatable") {
			assert.Contains(t, flags, "match", path)
		}
		if flags["topic"] != "" && flags["partition"] != "" {
			assert.Contains(t, flags["topic"], "TOPIC:PARTITION", path)
		}
	})
}
