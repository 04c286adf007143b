package command

import (
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/tools/input/units/unitflags"
	"barnabas/tools/native/internal/output"
)

// Category is the heading of the native commands in the help.
const Category = "Native tools"

// Spec declares a leaf command.
type Spec struct {
	Name, Usage      string
	Arguments        string // as the help shows them
	MinArgs, MaxArgs int    // the number of arguments; -1 is no maximum
	Help             string
	Formats          []string // of -o; nil: table, json and yaml
	Flags            []cli.Flag
	Watchable        bool          // has --watch
	Alters           bool          // has --dry-run
	Risky            bool          // needs confirmation or --yes
	Warns            bool          // asks at a terminal if records or access are at stake
	YesUsage         string        // the help of --yes, if neither Risky nor Warns describes it
	MayWait          bool          // is long-running with --wait or --throttle
	LongRunning      bool          // has no default timeout: runs until it is done or interrupted
	Timeout          time.Duration // the default of --timeout, if it is not the usual one
	ShareGroups      bool          // treats share groups like other groups
	Backend          backend
	Run              func(c *Call) (output.Document, error)
}

// Parent returns a command that only has subcommands.
func Parent(name, usage string, children ...*cli.Command) *cli.Command {
	var parent *cli.Command
	parent = &cli.Command{Name: name, Usage: usage, Category: Category, Subcommands: children, HideHelpCommand: true, OnUsageError: Refuse,
		Action: func(ctx *cli.Context) error {
			var names []string
			for _, c := range children {
				names = append(names, c.Name)
			}
			word := ctx.Args().First()
			if word == "" {
				return Refuse(ctx, UsageErrorf("expected one of: %s", strings.Join(names, ", ")), true)
			}
			return parent.OnUsageError(ctx, unknownSubcommand{word, names}, true) // which Like replaces
		}}
	return parent
}

// Build returns the command, with the flags that all native commands have.
func (d Spec) Build() *cli.Command {
	formats := output.Formats
	if d.Formats != nil {
		formats = d.Formats
	}
	flags := slices.Concat(d.Flags, []cli.Flag{
		&cli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "table", Usage: "output format: " + strings.Join(formats, ", ")},
	}, d.Backend.flags(), d.Backend.contextFlags())
	timeout := TimeoutFlag(d.LongRunning)
	if d.Timeout > 0 {
		timeout.Value, timeout.DefaultText = d.Timeout, phrase.Duration(d.Timeout)
	}
	if d.MayWait {
		timeout.DefaultText = phrase.Duration(timeout.Value) + ", or no limit if it waits"
	}
	flags = append(flags, timeout, d.YesFlag())
	if d.Watchable {
		flags = append(flags, &cli.DurationFlag{Name: "watch", DefaultText: "once",
			Usage: "repeat every `INTERVAL` until interrupted (2s if no interval follows)"})
	}
	if d.Alters {
		flags = append(flags, &cli.BoolFlag{Name: "dry-run", Usage: "show what would be done, and change nothing"})
	}
	return &cli.Command{Name: d.Name, Usage: d.Usage, ArgsUsage: d.Arguments, Description: strings.TrimSpace(d.Help) +
		"\n\n" + ExitCodes, Flags: unitflags.WithUnits(flags), HideHelpCommand: true, OnUsageError: Refuse,
		Action: func(ctx *cli.Context) error {
			format := ctx.String("output")
			switch n := ctx.NArg(); {
			case !slices.Contains(formats, format):
				return Refuse(ctx, UsageErrorf("-o %s is not one of %s", format, strings.Join(formats, ", ")), true)
			case n < d.MinArgs, d.MaxArgs >= 0 && n > d.MaxArgs:
				return Refuse(ctx, UsageErrorf("takes %s", d.argumentsText()), true)
			}
			return d.perform(ctx, strings.TrimSuffix(format, "-rows"))
		}}
}

// argumentsText describes the arguments that a command takes.
func (d Spec) argumentsText() string {
	if d.MaxArgs == 0 {
		return "no arguments"
	}
	return "the arguments " + d.Arguments
}

// TimeoutFlag is --timeout, which has no default for a long-running command.
func TimeoutFlag(longRunning bool) *cli.DurationFlag {
	flag := &cli.DurationFlag{Name: "timeout", Value: 45 * time.Second, Usage: "fail if the command takes longer than `DURATION`"}
	if longRunning {
		flag.Value, flag.DefaultText = 0, "no limit"
	}
	return flag
}

// YesFlag is --yes. Commands that never ask accept it too, so that scripts can always pass it,
// but their help does not list it.
func (d Spec) YesFlag() cli.Flag {
	var usage string
	switch {
	case d.YesUsage != "":
		usage = d.YesUsage
	case d.Risky:
		usage = "do not ask for confirmation; required without a terminal"
	case d.Warns:
		usage = "do not ask if records or access are at stake; without a terminal it never asks"
	}
	return &cli.BoolFlag{Name: "yes", Usage: usage, Hidden: usage == ""}
}
