package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"barnabas/app/watchdog"
	"barnabas/tools/native"
)

func helpCommand() *cli.Command {
	return &cli.Command{
		Name: "help", Usage: "list the commands, or show the help for one", ArgsUsage: "[COMMAND [SUBCOMMAND]]", HideHelpCommand: true,
		Action: func(c *cli.Context) error {
			words, level := c.Args().Slice(), c.App.Commands
			for i, word := range words {
				at := slices.IndexFunc(level, func(c *cli.Command) bool { return c.HasName(word) })
				if at < 0 {
					return native.Refuse(c, native.UnknownCommand(words[i:], level), true)
				}
				level = level[at].Subcommands
			}
			app := newApp(c.App.Version)
			app.CustomAppHelpTemplate = "" // the whole list, which scripts read
			// Kafka's tools exit with 1 after their help, as the originals do. Asking for it is no
			// failure.
			_ = app.Run(slices.Concat([]string{c.App.Name}, words, []string{"--help"}))
			return nil
		},
	}
}

func versionCommand() *cli.Command {
	return &cli.Command{
		Name: "version", Usage: "print the version and the commit", HideHelpCommand: true,
		Action: func(c *cli.Context) error {
			fmt.Fprintf(c.App.Writer, "barnabas version %s\n%s %s/%s\n", c.App.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return nil
		},
	}
}

// releaseCommit is set at link time in a release, which has no record of the commit by Go.
var releaseCommit string

// describeBuild completes the version that was set at link time from what Go records in a binary.
// info may be nil.
func describeBuild(release string, info *debug.BuildInfo) string {
	if releaseCommit != "" {
		return fmt.Sprintf("%s (commit %s)", release, releaseCommit)
	}
	commit, modified := "unknown", ""
	if info != nil {
		if release == "dev" && info.Main.Version != "" && info.Main.Version != "(devel)" {
			release = info.Main.Version
		}
		for _, s := range info.Settings {
			switch {
			case s.Key == "vcs.revision":
				commit = s.Value
			case s.Key == "vcs.modified" && s.Value == "true":
				modified = ", modified"
			}
		}
	}
	return fmt.Sprintf("%s (commit %.12s%s)", release, commit, modified)
}

// rootAction runs when the first argument is not a command.
func rootAction(c *cli.Context) error {
	if c.NArg() == 0 {
		return cli.ShowAppHelp(c)
	}
	return native.Refuse(c, native.UnknownCommand(c.Args().Slice(), c.App.Commands), true)
}

// checkUsage has a top-level command refuse unknown flags and arguments as the native tools do.
func checkUsage(command *cli.Command) {
	command.OnUsageError = native.Refuse
	action := command.Action
	command.Action = func(c *cli.Context) error {
		var err error
		switch {
		case command.Name == "broker":
			err = checkBrokerArguments(c)
		case command.ArgsUsage == "" && c.NArg() > 0 && command.Name != "quickstart": // that has its own check
			err = fmt.Errorf("unexpected argument %.100q: this command takes no arguments", c.Args().First())
		}
		if err != nil {
			return native.Refuse(c, err, true)
		}
		return action(c)
	}
}

// checkBrokerArguments tells a misspelt subcommand from a config file.
func checkBrokerArguments(c *cli.Context) error {
	word := c.Args().First()
	if word != "" && !c.IsSet("config") && !strings.ContainsAny(word, "./") {
		if _, err := os.Stat(word); errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("%w; no config file has that name either", native.UnknownCommand(c.Args().Slice(), c.Command.Subcommands))
		}
	}
	rest, _ := cutCheck(c.Args().Slice())
	_, _, err := parseBrokerArguments(c.String("config"), nil, rest)
	return err
}

// byLinkName makes a call through a link named like one of Kafka's scripts a call of that tool.
func byLinkName(args []string, commands []*cli.Command) []string {
	name := strings.TrimSuffix(filepath.Base(args[0]), ".sh")
	isTool := slices.ContainsFunc(commands, func(c *cli.Command) bool { return IsKafkaTool(c) && c.Name == name })
	if !isTool || len(args) == 2 && args[1] == watchdog.Command { // a broker starts its session watchdog by its own path
		return args
	}
	return slices.Concat(args[:1], []string{name}, args[1:])
}
