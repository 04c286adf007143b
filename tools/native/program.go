package native

import (
	"github.com/urfave/cli/v2"

	"barnabas/tools/native/internal/command"
)

// The program's other commands use what follows, so that they behave like the native ones.

// Repeated is an option that may be given more than once. A comma is part of the value, as in
// cleanup.policy=compact,delete.
type Repeated = command.Repeated

// Arrange moves a command's flags before its other arguments, so that `topic describe orders -o
// json` works. args begin with the program's name.
func Arrange(args []string, commands []*cli.Command) []string { return command.Arrange(args, commands) }

// Refuse prints a usage error with a suggestion, and returns command.WrongUsage. It is a
// cli.OnUsageErrorFunc.
func Refuse(ctx *cli.Context, err error, _ bool) error { return command.Refuse(ctx, err, true) }

// UnknownCommand is the error for words[0], which is none of commands. It suggests the command
// that was probably meant, or those that have such a subcommand.
func UnknownCommand(words []string, commands []*cli.Command) error {
	return command.UnknownCommand(words, commands)
}

// ReadPassword prompts twice for a user's password, or reads the first line of standard input.
func ReadPassword(ctx *cli.Context, user string) (string, error) {
	return command.ReadPassword(ctx, user)
}
