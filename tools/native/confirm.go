package native

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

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
	var interrupted <-chan struct{}
	if c.restartTimeout != nil {
		defer c.restartTimeout() // the user may take longer than --timeout to decide
	} else {
		interrupted = c.ctx.Done() // a long-running command catches the signal
	}
	fmt.Fprint(c.App.ErrWriter, prompt)
	answers := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(io.LimitReader(c.App.Reader, 1<<10)).ReadString('\n')
		answers <- strings.TrimSpace(line)
	}()
	select {
	case answer := <-answers:
		if accept(answer) {
			return nil
		}
	case <-interrupted:
	}
	return errors.New("not confirmed; nothing was changed")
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
