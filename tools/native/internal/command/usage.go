package command

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"barnabas/internal/base/logging"
	"barnabas/tools/input/pasted"
	"barnabas/tools/input/spelling"
)

// Refuse prints a usage error with a suggestion, and returns WrongUsage. It is a
// cli.OnUsageErrorFunc.
func Refuse(ctx *cli.Context, err error, _ bool) error { return refuse(ctx, err, nil) }

// refuse also tells the native form of the options that belong to one of tools.
func refuse(ctx *cli.Context, err error, tools []KafkaTool) error {
	message := err.Error()
	hints := kafkaHints(ctx, message, tools)
	if flag, unknown := strings.CutPrefix(message, "flag provided but not defined: -"); unknown {
		message = fmt.Sprintf("%.200s", message)
		if !slices.ContainsFunc(tools, func(t KafkaTool) bool { return t.explain(ctx.Command, flag).Text != "" }) {
			message += flagHint(ctx.Command, flag, givenArguments(ctx))
		}
	}
	if unknown, ok := errors.AsType[unknownSubcommand](err); ok {
		message, hints = message+unknown.hint(ctx.Command, tools), nil
	}
	message = strings.Join(slices.Insert(hints, 0, message), "\n") + pasted.Notes(givenArguments(ctx))
	logging.PrintError(ctx.App.ErrWriter, "%s: %s\nRun '%[1]s --help' for usage.\n", commandName(ctx), message)
	return WrongUsage
}

// unknownSubcommand is the error for a word that is none of a command's subcommands.
type unknownSubcommand struct {
	word  string
	names []string
}

func (e unknownSubcommand) Error() string {
	return fmt.Sprintf("%q is not one of %s", e.word, strings.Join(e.names, ", "))
}

// hint prefers the native form of an action of Kafka's tool to a similar spelling, which may do
// something else: the closest to reset-offsets is delete-offsets.
func (e unknownSubcommand) hint(c *cli.Command, tools []KafkaTool) string {
	for _, tool := range tools {
		if hint := tool.explain(c, e.word); hint.Redirects {
			return fmt.Sprintf("\n  --%s of %s: %s", e.word, tool.Name, hint.Text)
		}
	}
	if like := spelling.Closest(e.word, e.names); like != nil {
		return fmt.Sprintf(" (did you mean %s?)", like[0])
	}
	return ""
}

// commandName returns the words that run the command, from the program's name on.
func commandName(ctx *cli.Context) string {
	return strings.TrimSpace(ctx.App.Name + " " + strings.TrimPrefix(strings.TrimPrefix(ctx.Command.HelpName, ctx.App.Name), " "))
}

// givenArguments returns the words after the program's name, from the context above a command's. That
// of the command has no arguments if its flags could not be parsed.
func givenArguments(ctx *cli.Context) []string {
	for _, c := range slices.Backward(ctx.Lineage()[1:]) {
		if c.App != nil {
			return c.Args().Slice()
		}
	}
	return nil
}

// flagHint explains a flag that c does not have. A subcommand's flag that resembles one of c's own is
// misplaced only if the words name a subcommand.
func flagHint(c *cli.Command, flag string, words []string) string {
	like := spelling.Closest(flag, flagNames(c))
	namesSubcommand := slices.ContainsFunc(words, func(word string) bool { return c.Command(word) != nil })
	if below(c, flag) && (like == nil || namesSubcommand) {
		return fmt.Sprintf(" (%s goes after the command that takes it)", dashed(flag))
	}
	if like != nil {
		return fmt.Sprintf(" (did you mean %s?)", dashed(like[0]))
	}
	return ""
}

func dashed(flag string) string {
	if len(flag) == 1 {
		return "-" + flag
	}
	return "--" + flag
}

func flagNames(c *cli.Command) (names []string) {
	for _, f := range c.Flags {
		names = append(names, f.Names()...)
	}
	return names
}

// below reports whether a subcommand of c, at any depth, has the flag.
func below(c *cli.Command, flag string) bool {
	return slices.ContainsFunc(c.Subcommands, func(sub *cli.Command) bool {
		return slices.Contains(flagNames(sub), flag) || below(sub, flag)
	})
}

// UnknownCommand is the error for words[0], which is none of commands. It suggests the command
// that was probably meant, or those that have such a subcommand.
func UnknownCommand(words []string, commands []*cli.Command) error {
	var names, meant []string
	for _, c := range commands {
		if c.Hidden {
			continue
		}
		names = append(names, c.Name)
		if c.Command(words[0]) != nil {
			meant = append(meant, c.Name+" "+words[0])
		}
	}
	if like := spelling.Closest(strings.ToLower(words[0]), names); like != nil && meant == nil {
		meant = like[:1]
		at := slices.IndexFunc(commands, func(c *cli.Command) bool { return c.Name == like[0] })
		if len(words) > 1 && commands[at].Command(words[1]) != nil {
			meant[0] += " " + words[1]
		}
	}
	if meant == nil {
		return UsageErrorf("unknown command %.100q", words[0])
	}
	return UsageErrorf("unknown command %.100q (did you mean %s?)", words[0], strings.Join(meant, " or "))
}
