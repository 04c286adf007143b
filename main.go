// Command barnabas is a Kafka broker of the classic kind, coordinated by ZooKeeper, together with its tools: the first word after the program's name says which.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"barnabas/tools/native"
)

// version is set when a release is built. main adds the commit.
var version = "dev"

func newApp() *cli.App {
	own := []*cli.Command{quickstartCommand(), brokerCommand(), zookeeperCommand(), consoleCommand(), helpCommand(), versionCommand()}
	for _, c := range own {
		checkUsage(c)
	}
	return &cli.App{
		Name:                   "barnabas",
		Usage:                  "a ZooKeeper-coordinated Kafka broker and its tools",
		Version:                version,
		HideHelpCommand:        true,
		Flags:                  []cli.Flag{cli.HelpFlag}, // the library adds it only where there is no command named help
		UseShortOptionHandling: true,
		Commands:               slices.Concat(own, []*cli.Command{lastWillCommand(), native.CompleteCommand()}, native.Commands(), kafkaCommands()),
		Action:                 rootAction,
		OnUsageError:           native.Refuse,
		ExitErrHandler:         func(*cli.Context, error) {}, // errors are printed once, in main
	}
}

func main() {
	build, _ := debug.ReadBuildInfo()
	version = describeBuild(version, build)
	app := newApp()
	var noTopic error // of --help WORD
	app.CommandNotFound = func(c *cli.Context, word string) {
		noTopic = native.Refuse(c, native.UnknownCommand([]string{word}, c.Command.Subcommands), true)
	}
	err := app.Run(native.Arrange(byLinkName(os.Args, app.Commands), app.Commands))
	err = cmp.Or(err, noTopic)
	var code cli.ExitCoder
	switch {
	case err == nil:
	case errors.As(err, &code):
		os.Exit(code.ExitCode())
	default:
		fmt.Fprintln(os.Stderr, "barnabas:", err)
		os.Exit(1)
	}
}

// exitCode ends the process with a code of its own after the command has said all there is to say.
type exitCode int

func (c exitCode) Error() string { return fmt.Sprintf("exit %d", int(c)) }

// ExitCode is the code of the process.
func (c exitCode) ExitCode() int { return int(c) }

func newLog() *logrus.Entry {
	log := logrus.New()
	log.SetOutput(os.Stdout)
	log.SetFormatter(&logrus.TextFormatter{FullTimestamp: true, TimestampFormat: "2006-01-02 15:04:05.000", DisableColors: true})
	if level, err := logrus.ParseLevel(os.Getenv("BARNABAS_LOG_LEVEL")); err == nil {
		log.SetLevel(level)
	}
	return logrus.NewEntry(log)
}
