package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"barnabas/config/textfile"
)

// ReadPassword prompts twice for a user's password, or reads the first line of standard input.
func ReadPassword(ctx *cli.Context, user string) (string, error) {
	return (&Call{Context: ctx, Ctx: context.Background()}).Password(user)
}

// promptPassword reads a line from a terminal without echo. On a signal or a timeout it restores
// the echo, which term.ReadPassword would leave off.
func (c *Call) promptPassword(terminal *os.File, prompt string) ([]byte, error) {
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

// Password reads the first line of standard input, or prompts twice at a terminal.
func (c *Call) Password(user string) (string, error) {
	terminal, isFile := c.App.Reader.(*os.File)
	if !isFile || !IsTerminal(terminal) {
		return oneLine(textfile.Password.Lines(c.App.Reader))
	}
	read := func(prompt string) (string, error) {
		typed, err := c.promptPassword(terminal, prompt)
		if err != nil && !errors.Is(err, io.EOF) {
			return "", err
		}
		return oneLine(textfile.Password.Lines(bytes.NewReader(typed)))
	}
	first, err := read("Password for " + strconv.Quote(user) + ": ")
	if err != nil {
		return "", err
	}
	again, err := read("Repeat the password: ")
	if err == nil && again != first {
		err = errors.New("the passwords do not match; nothing was changed")
	}
	return first, err
}

// oneLine returns the first line, which must not be empty. It needs no line break.
func oneLine(in *textfile.Lines) (string, error) {
	data, err := in.Next()
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	line := strings.TrimRight(strings.TrimPrefix(string(data), "\ufeff"), "\r")
	if line == "" {
		return "", errors.New("there is no password on standard input")
	}
	if !utf8.ValidString(line) || strings.ContainsRune(line, 0) { // SCRAM clients hash UTF-8
		return "", errors.New("the password is not UTF-8 text; save its file as UTF-8")
	}
	return line, nil
}
