package native

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"
)

// ReadPassword prompts twice for a user's password, or reads the first line of standard input.
func ReadPassword(ctx *cli.Context, user string) (string, error) {
	return (&call{Context: ctx, ctx: context.Background()}).password(user)
}

// promptPassword reads a line from a terminal without echo. On a signal or a timeout it restores
// the echo, which term.ReadPassword would leave off.
func (c *call) promptPassword(terminal *os.File, prompt string) ([]byte, error) {
	fd := int(terminal.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return nil, fmt.Errorf("could not turn off the terminal's echo; pass the password on standard input: %w", err)
	}
	interrupted, done := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(interrupted, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(interrupted)
	defer close(done)
	go func() {
		select {
		case <-interrupted:
			_ = term.Restore(fd, before)
			os.Exit(int(Failed))
		case <-done:
		}
	}()
	defer func() { _ = term.Restore(fd, before) }()
	typed, err := c.awaitAnswer(prompt, "use a pipe or a file for the password", func() (string, error) {
		defer fmt.Fprintln(c.App.ErrWriter)
		line, err := term.ReadPassword(fd)
		return string(line), err
	})
	return []byte(typed), err
}
