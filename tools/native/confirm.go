package native

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// confirm makes the user type word before an irreversible change. Without a terminal it requires
// --yes.
func (c *call) confirm(what, word string) error { return c.confirmRisk(what, irreversible, word) }

const irreversible = "cannot be undone"

func (c *call) confirmRisk(what, risk, word string) error {
	if err := c.confirmable(what, risk); err != nil || !c.asks() {
		return err
	}
	return c.ask(fmt.Sprintf("%s%s %s. Type %s to confirm: ", what, c.onCluster(), risk, word), func(answer string) bool { return answer == word })
}

// confirmable fails if confirm would have to ask, and there is no terminal.
func (c *call) confirmable(what, risk string) error {
	if c.asks() && !c.hasTerminal() {
		return wrongUsage("%s%s %s: use --yes to confirm, or --dry-run to preview", what, c.onCluster(), risk)
	}
	return nil
}

func (c *call) onCluster() string {
	if name := c.String("context"); name != "" {
		return " on cluster " + name
	}
	return ""
}

// ask reads a line from the terminal, and fails unless it is accepted.
func (c *call) ask(prompt string, accept func(string) bool) error {
	answer, err := c.awaitAnswer(prompt, "use --yes to confirm", func() (string, error) {
		line, _ := bufio.NewReader(io.LimitReader(c.App.Reader, 1<<10)).ReadString('\n')
		return strings.TrimSpace(line), nil
	})
	if err == nil && !accept(answer) {
		return errors.New("not confirmed; nothing was changed")
	}
	return err
}

// maxAnswerTime limits a prompt of a command that has no timeout.
const maxAnswerTime = 5 * time.Minute

// awaitAnswer prints a prompt, and waits for read until the command's timeout: the terminal of a
// job under `ssh -tt` or `docker run -t` gets no input. remedy says how such a job avoids the prompt.
func (c *call) awaitAnswer(prompt, remedy string, read func() (string, error)) (string, error) {
	ctx := c.ctx
	if c.Duration("timeout") <= 0 || c.restartTimeout == nil && !c.IsSet("timeout") {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, maxAnswerTime)
		defer cancel()
	}
	type answer struct {
		text string
		err  error
	}
	answers := make(chan answer, 1)
	fmt.Fprint(c.App.ErrWriter, prompt)
	go func() {
		text, err := read()
		answers <- answer{text, err}
	}()
	select {
	case a := <-answers:
		if c.restartTimeout != nil {
			c.restartTimeout() // the change must not time out because the user was slow
		}
		return a.text, a.err
	case <-ctx.Done():
		fmt.Fprintln(c.App.ErrWriter)
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return "", fmt.Errorf("the prompt timed out, and nothing was changed; %s", remedy)
		}
		return "", fmt.Errorf("the prompt was not answered, and nothing was changed; %s", remedy)
	}
}

func (c *call) hasTerminal() bool { return isTerminal(c.App.Reader) && isTerminal(c.App.ErrWriter) }

// typedByUser tells a command that was typed at a terminal from one in a script that inherited the
// terminal. A shell makes only the former the leader of the foreground process group.
func (c *call) typedByUser() bool {
	if !c.hasTerminal() {
		return false
	}
	foreground, err := unix.IoctlGetInt(int(c.App.Reader.(*os.File).Fd()), unix.TIOCGPGRP)
	return err != nil || foreground == os.Getpid()
}

// isTerminal reports whether a stream is a terminal.
func isTerminal(stream any) bool {
	file, isFile := stream.(*os.File)
	return isFile && term.IsTerminal(int(file.Fd()))
}

// asks reports whether confirm would ask, or require --yes.
func (c *call) asks() bool { return !c.Bool("yes") && !c.Bool("dry-run") }

// confirmPreview is confirm after the result of a dry run, which goes to standard error.
func (c *call) confirmPreview(preview document, what, word string) error {
	if c.String("output") == "table" || isTerminal(c.App.ErrWriter) {
		preview.show(c.App.ErrWriter)
	}
	return c.confirm(what, word)
}
