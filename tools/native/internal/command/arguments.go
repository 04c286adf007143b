package command

import (
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/tools/input/pasted"
	"barnabas/tools/input/units"
)

const watchPace = 2 * time.Second

// Arrange moves a command's flags before its other arguments, so that `topic describe orders -o
// json` works: urfave/cli stops parsing flags at the first argument. It also gives --watch its
// default interval, and repairs pasted names of commands and flags. Commands that parse their own
// arguments get them unchanged. args begin with the program's name.
func Arrange(args []string, commands []*cli.Command) []string {
	at, current, level := 1, (*cli.Command)(nil), commands
	for at < len(args) {
		args = pasted.Command(args, at, func(name string) bool {
			return slices.ContainsFunc(level, func(c *cli.Command) bool { return c.HasName(name) })
		})
		next := slices.IndexFunc(level, func(c *cli.Command) bool { return c.HasName(args[at]) })
		if next < 0 {
			break
		}
		current, level = level[next], level[next].Subcommands
		at++
	}
	if current == nil || len(current.Subcommands) > 0 || current.SkipFlagParsing {
		return args
	}
	var options, rest []string
	for i := at; i < len(args); i++ {
		args = pasted.Option(args, i, func(name string) bool { return name == "help" || slices.Contains(flagNames(current), name) })
		arg := args[i]
		if arg == "--" {
			rest = append(rest, args[i+1:]...)
			break
		}
		if len(arg) < 2 || arg[0] != '-' {
			rest = append(rest, arg)
			continue
		}
		name, _, joined := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		switch {
		case joined:
		case name == "watch":
			pace := watchPace.String()
			if i+1 < len(args) {
				if _, err := units.Duration(args[i+1]); err == nil {
					pace = args[i+1]
					i++
				}
			}
			arg += "=" + pace
		case TakesValue(current, name) && i+1 < len(args):
			arg += "=" + args[i+1] // joined, so that a value may begin with a dash
			i++
		}
		options = append(options, arg)
	}
	if slices.Contains(options, "--help") || slices.Contains(options, "-h") {
		rest = nil // the library would look for a help topic of that name
	}
	if len(rest) > 0 {
		options = append(append(options, "--"), rest...)
	}
	return append(slices.Clone(args[:at]), options...)
}

// TakesValue reports whether a flag of c is followed by a value.
func TakesValue(c *cli.Command, name string) bool {
	for _, f := range c.Flags {
		if slices.Contains(f.Names(), name) {
			_, isSwitch := f.(*cli.BoolFlag)
			return !isSwitch
		}
	}
	return false
}

// Repeated is an option that may be given more than once. A comma is part of the value, as in
// cleanup.policy=compact,delete.
type Repeated []string

// Set adds a value.
func (r *Repeated) Set(value string) error {
	*r = append(*r, value)
	return nil
}

func (r *Repeated) String() string { return strings.Join(*r, " ") }

// RepeatedFlag declares a flag that Call.Values reads.
func RepeatedFlag(name, usage string) cli.Flag {
	return &cli.GenericFlag{Name: name, Usage: usage, Value: &Repeated{}}
}
