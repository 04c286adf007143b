// Package cli is the command line of barnabas: the table of commands, help, the server commands,
// and the equivalents of Kafka's start and stop scripts.
package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"

	"github.com/urfave/cli/v2"

	"barnabas/app/backupwriter"
	"barnabas/app/remoterecovery"
	"barnabas/app/standalone"
	"barnabas/app/watchdog"
	"barnabas/internal/base/logging"
	"barnabas/tools/input/pasted"
	"barnabas/tools/native"
)

func newApp(version string) *cli.App {
	own := []*cli.Command{quickstartCommand(), brokerCommand(), zookeeperCommand(), consoleCommand(), containerCommand(), helpCommand(), versionCommand()}
	for _, c := range own {
		checkUsage(c)
	}
	withEngine := []*cli.Command{native.MigrateCommand(standalone.Check), native.RecoverCommand(remoterecovery.Tiering{}),
		native.BackupCommand(backupwriter.Writer{})}
	return &cli.App{
		Name:                   "barnabas",
		Usage:                  "a Kafka broker in ZooKeeper mode, and its tools",
		Version:                version,
		HideHelpCommand:        true,
		CustomAppHelpTemplate:  overview,
		Flags:                  []cli.Flag{cli.HelpFlag}, // the library adds it only where there is no command named help
		UseShortOptionHandling: true,
		Commands: slices.Concat(own, []*cli.Command{watchdogCommand(), native.CompleteCommand()},
			native.Commands(), withEngine, kafkaCommands()),
		Action:         rootAction,
		OnUsageError:   native.Refuse,
		ExitErrHandler: func(*cli.Context, error) {}, // errors are printed once, in Run
	}
}

// Table returns the table of all commands, for tests that must cover each one.
func Table() []*cli.Command { return newApp("").Commands }

// Run runs the command in args, which start with the program name, and returns the exit code.
// release is the version that was set at link time.
func Run(release string, args []string) int {
	if len(args) > 1 && slices.Contains(serverCommands, args[1]) {
		relaxTimers()
	}
	dumpStacksOnQuit()
	build, _ := debug.ReadBuildInfo()
	app := newApp(describeBuild(release, build))
	var unknownHelpTopic error // set by --help WORD
	app.CommandNotFound = func(c *cli.Context, word string) {
		unknownHelpTopic = native.Refuse(c, native.UnknownCommand([]string{word}, c.Command.Subcommands), true)
	}
	args = native.Arrange(byLinkName(args, app.Commands), app.Commands)
	defer limitGarbage(args)()
	err := app.Run(args)
	err = cmp.Or(err, unknownHelpTopic)
	var code cli.ExitCoder
	switch {
	case err == nil:
		return 0
	case errors.As(err, &code):
		return code.ExitCode()
	default:
		logging.PrintError(os.Stderr, errorPrefix+"%v%s\n", err, pasted.Notes(args[1:]))
		return 1
	}
}

// exitCode is the error of a command that has already printed its message.
type exitCode int

func (c exitCode) Error() string { return fmt.Sprintf("exit %d", int(c)) }

// ExitCode is the exit code of the process.
func (c exitCode) ExitCode() int { return int(c) }

func watchdogCommand() *cli.Command {
	return &cli.Command{
		Name:   watchdog.Command,
		Usage:  "session watchdog: close the ZooKeeper session of the parent broker when it dies",
		Hidden: true,
		Action: func(*cli.Context) error { return watchdog.Run(os.Stdin) },
	}
}

// errorPrefix begins the error with which the program exits. The quickstart finds it in a broker's output.
const errorPrefix = "barnabas: "
