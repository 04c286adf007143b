package cli

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/urfave/cli/v2"

	"barnabas/tools/console"
	"barnabas/tools/native"
)

func setPasswordCommand() *cli.Command {
	return &cli.Command{
		Name: "set-password", Usage: "add a user to the console's users file, or change a user's password", ArgsUsage: "NAME",
		HideHelpCommand: true, OnUsageError: native.Refuse,
		Description: "Prompts for the password, or reads it from the first line of standard input, and hashes it with bcrypt. " +
			"The file is replaced in one step, and keeps its owner, its mode and its other lines.\n\n" +
			"    barnabas console set-password --users console-users --role operator alice",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "users", TakesFile: true, Usage: "the users `FILE`; it is created if it is missing"},
			&cli.StringFlag{Name: "role", Usage: "`ROLE` of the user: viewer or operator", DefaultText: "the user's present role, or viewer"},
		},
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 || c.String("users") == "" {
				return native.Refuse(c, errors.New("takes --users FILE, and then the argument NAME"), true)
			}
			name := c.Args().First()
			return console.SetPassword(c.String("users"), name, c.String("role"), func() (string, error) { return native.ReadPassword(c, name) })
		},
	}
}

func hashPasswordCommand() *cli.Command {
	return &cli.Command{
		Name: "hash-password", Usage: "print a line for the console's users file, with the password hashed", ArgsUsage: "NAME",
		HideHelpCommand: true, OnUsageError: native.Refuse,
		Description: "Prompts for the password, or reads it from the first line of standard input, " +
			"and hashes it with bcrypt. To change a file, use set-password.\n\n    barnabas console hash-password --role operator alice",
		Flags: []cli.Flag{&cli.StringFlag{Name: "role", Value: "viewer", Usage: "`ROLE` of the user: viewer or operator"}},
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return native.Refuse(c, errors.New("takes the argument NAME"), true)
			}
			name := c.Args().First()
			line, err := console.UserLine(name, c.String("role"), func() (string, error) { return native.ReadPassword(c, name) })
			if err != nil {
				return err
			}
			if appendsToText(c.App.Writer) {
				line = "\n" + line
			}
			_, err = fmt.Fprintln(c.App.Writer, line)
			return err
		},
	}
}

// appendsToText reports whether out is a file with content. Its last line may lack a newline, which a
// file that is open only for writing does not reveal.
func appendsToText(out io.Writer) bool {
	file, isFile := out.(*os.File)
	if !isFile {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular() && info.Size() > 0
}
