package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

// Every command and flag in a release's help is still accepted by this tree. Only the release's
// help is parsed. A flag counts as accepted if adding it to --help leaves the output unchanged; an
// unknown flag changes the output.
func TestCommandsAndFlagsAreStillThere(t *testing.T) {
	nowhere, results := cluster.FreeAddr(t), map[string]result{}
	eachRelease(t, func(t *testing.T, old *release, current tree) {
		w := commandChecker{old: old.tree, current: current, results: results, env: []string{"BARNABAS_BOOTSTRAP=" + nowhere, "BARNABAS_ZOOKEEPER=" + nowhere}}
		w.checkCommandTree(t, nil)
		t.Logf("%d commands, %d flags", w.commands, w.flags)
		assert.Greater(t, w.commands, 100, "the release's help was misread")
		assert.Greater(t, w.flags, 900, "the release's help was misread")
	})
}

// positional lists the tools that have no flags, and would take --help for an argument.
var positional = []string{"kafka-e2e-latency", "kafka-run-class", "zookeeper-shell"}

type commandChecker struct {
	old, current tree
	env          []string
	// results caches each command's result, since releases share most flags.
	results         map[string]result
	commands, flags int
}

// checkCommandTree checks one command and its subcommands.
func (w *commandChecker) checkCommandTree(t *testing.T, path []string) {
	if len(path) == 1 && slices.Contains(positional, path[0]) {
		w.commands++
		was, is := w.old.run(t, w.env, "", path...), w.current.run(t, w.env, "", path...)
		assert.Equal(t, was.code, is.code, "exit code of %s without arguments", path[0])
		assert.Contains(t, strings.ToUpper(is.String()), "USAGE:", "%s without arguments", path[0])
		return
	}
	// These would start or stop servers, so only their usage lines are compared.
	if len(path) == 1 && strings.Contains(path[0], "-server-") {
		w.commands++
		was, is := w.old.run(t, w.env, "", path[0], "--help"), w.current.run(t, w.env, "", path[0], "--help")
		assert.Equal(t, was.code, is.code, "exit code of %s --help", path[0])
		assert.Empty(t, missing(usageFlag.FindAllString(was.String(), -1), usageFlag.FindAllString(is.String(), -1)), "flags of %s", path[0])
		return
	}
	help := w.checkFlags(t, w.env, path, result{})
	// Kafka's tools follow 2.8 by default, and some have other flags when they follow 3.9.
	if len(path) == 1 && strings.HasPrefix(path[0], "kafka-") {
		w.checkFlags(t, append(slices.Clone(w.env), "BARNABAS_COMPAT=3.9"), path, help)
	}
}

// checkFlags checks that this tree accepts the release's flags for one command in one environment,
// and returns the release's help. If that help equals seen, it was checked already and is skipped.
func (w *commandChecker) checkFlags(t *testing.T, env, path []string, seen result) result {
	run := func(version tree, args ...string) result {
		key := fmt.Sprint(version.name, env, path, args)
		r, known := w.results[key]
		if !known {
			r = version.run(t, env, "", slices.Concat(path, args)...)
			r.stderr = logTime.ReplaceAllString(r.stderr, "")
			w.results[key] = r
		}
		return r
	}
	name := strings.Join(append([]string{"barnabas"}, path...), " ")
	oldHelp := run(w.old, "--help")
	if oldHelp == seen {
		return oldHelp
	}
	w.commands++
	help := run(w.current, "--help")
	if !assert.Equal(t, oldHelp.code, help.code, "exit code of %s --help:\n%s", name, help) {
		return oldHelp
	}

	// Put --help first, so that no flag takes it for its value. If the parser stops at --help, and
	// so accepts an unknown flag, put it last instead.
	accepts := func(flags ...string) bool { return run(w.current, append([]string{"--help"}, flags...)...) == help }
	if accepts("--no-such-flag") {
		accepts = func(flags ...string) bool { return run(w.current, append(slices.Clone(flags), "--help")...) == help }
		if !assert.False(t, accepts("--no-such-flag"), "%s is gone, or accepts any flag:\n%s", name, help) {
			return oldHelp
		}
	}
	for _, batch := range flagBatches(oldHelp.String()) {
		w.flags += len(batch)
		if accepts(batch...) {
			continue
		}
		gone := slices.DeleteFunc(slices.Clone(batch), func(flag string) bool { return accepts(flag) })
		t.Errorf("%s does not accept %v of the release's flags %v", name, gone, batch)
	}
	if slices.Equal(path, []string{"help"}) {
		return oldHelp // "help" lists the top-level commands, including itself
	}
	below := *w
	below.env = env
	listing := oldHelp
	if len(path) == 0 && len(subcommandsIn(oldHelp.String())) == 0 {
		listing = run(w.old, "help") // from 1.2.0 on, --help is an overview
	}
	for _, sub := range subcommandsIn(listing.String()) {
		below.checkCommandTree(t, append(slices.Clone(path), sub))
	}
	w.commands, w.flags = below.commands, below.flags
	return oldHelp
}

var (
	logTime     = regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d[.,]\d+`)
	flagLine    = regexp.MustCompile(`^(?:\* | {2,3})?(--?[a-zA-Z].*?)(?:  |$)`)
	flagForm    = regexp.MustCompile(`(?:^|, )(--?[a-zA-Z][\w.-]*)`)
	usageFlag   = regexp.MustCompile(`\B--?[a-z][a-z-]*`)
	commandLine = regexp.MustCompile(`^ {3,5}([a-z][a-z0-9-]*(?:, [a-z0-9-]+)*)(?:  |$)`)
)

// flagBatches extracts the flags from a help text, and returns them in groups that can be passed
// together. A flag that takes a value gets 0, which is a valid string, number and duration. A
// boolean flag is alone in its group, so that it fails if it now needs a value.
func flagBatches(help string) [][]string {
	var batches [][]string
	// valued holds the flags that take a value. valued[i] has the i-th alias of each flag, because
	// two aliases of one flag cannot be passed together.
	var valued [][]string
	column := -1 // where the descriptions start in Kafka's two-column table
	inFlags := false
	for line := range strings.Lines(help) {
		line = strings.TrimRight(line, "\n")
		switch {
		case strings.HasPrefix(line, "Option "):
			inFlags, column = true, strings.Index(line, "Description")
		case strings.HasSuffix(line, "OPTIONS:"), line == "optional arguments:":
			inFlags = true
		}
		if column > 0 {
			if strings.HasPrefix(line, " ") {
				continue
			}
			line = tableEntry(help, line, column)
		}
		entry := flagLine.FindStringSubmatch(line)
		if !inFlags || entry == nil {
			continue
		}
		takesValue := strings.TrimSpace(flagForm.ReplaceAllString(entry[1], "")) != ""
		for i, form := range flagForm.FindAllStringSubmatch(entry[1], -1) {
			switch flag := form[1]; {
			case flag == "--help", flag == "-h", flag == "--version", flag == "-v":
				// Skip these flags, whose output replaces the help.
			case !takesValue:
				batches = append(batches, []string{flag})
			default:
				for len(valued) <= i {
					valued = append(valued, nil)
				}
				valued[i] = append(valued[i], flag+"=0")
			}
		}
	}
	return append(batches, valued...)
}

// tableEntry returns the left column of a help line. It includes the flag's value placeholder, even
// if that was wrapped to the next line.
func tableEntry(help, line string, column int) string {
	entry := strings.TrimSpace(line[:min(column, len(line))])
	if _, rest, _ := strings.Cut(help, line+"\n"); strings.HasPrefix(rest, "  <") || strings.HasPrefix(rest, "  [") {
		entry += " VALUE"
	}
	return entry
}

// subcommandsIn reads the subcommands in a help text, with their aliases.
func subcommandsIn(help string) []string {
	var names []string
	inCommands := false
	for line := range strings.Lines(help) {
		line = strings.TrimRight(line, "\n")
		if !strings.HasPrefix(line, " ") {
			inCommands = line == "COMMANDS:" || line == "positional arguments:"
		} else if entry := commandLine.FindStringSubmatch(line); inCommands && entry != nil && entry[1] != "help, h" {
			names = append(names, strings.Split(entry[1], ", ")...)
		}
	}
	return names
}

func TestScriptsAreStillThere(t *testing.T) {
	eachRelease(t, func(t *testing.T, old *release, current tree) {
		scripts, err := os.ReadDir(filepath.Join(old.dir, "scripts"))
		require.NoError(t, err)
		require.NotEmpty(t, scripts)
		wrapper := regexp.MustCompile(`/barnabas\.sh" ([a-z0-9-]+) "\$@"`)
		for _, script := range scripts {
			was, is := filepath.Join(old.dir, "scripts", script.Name()), filepath.Join(current.dir, "scripts", script.Name())
			if !assert.FileExists(t, is) {
				continue
			}
			if _, err := exec.LookPath(was); err == nil {
				_, err = exec.LookPath(is)
				assert.NoError(t, err, "is executable")
			}
			// Only the wrappers of tools are run: the other scripts start and stop servers.
			text, err := os.ReadFile(was)
			require.NoError(t, err)
			if command := wrapper.FindSubmatch(text); command != nil {
				cmd := exec.Command(is, "--flag", "value")
				cmd.Env = append(os.Environ(), "BARNABAS=echo")
				out, err := cmd.CombinedOutput()
				assert.NoError(t, err)
				assert.Equal(t, string(command[1])+" --flag value\n", string(out), script.Name())
			}
		}
	})
}
