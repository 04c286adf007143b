package command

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

	"barnabas/tools/native/internal/output"
)

// Confirm makes the user type word before an irreversible change. Without a terminal it requires
// --yes.
func (c *Call) Confirm(what, word string) error { return c.ConfirmRisk(what, Irreversible, word) }

// Irreversible is the risk that Confirm names.
const Irreversible = "cannot be undone"

// ConfirmRisk is Confirm for a change with another risk.
func (c *Call) ConfirmRisk(what, risk, word string) error {
	if err := c.Confirmable(what, risk); err != nil || !c.Asks() {
		return err
	}
	return c.ask(fmt.Sprintf("%s%s %s. Type %s to confirm: ", what, c.onCluster(), risk, word), func(answer string) bool { return answer == strings.TrimSpace(word) })
}

// AskAboutTopics runs ask, which may prompt the user. It fails if one of the topics was deleted meanwhile,
// since the user has then confirmed a change of another topic than the one that has the name now.
func (c *Call) AskAboutTopics(topics []string, ask func() error) error {
	if !c.Asks() || !c.hasTerminal() {
		return ask()
	}
	before, err := c.Cluster.TopicIDs(c.Ctx, topics)
	if err != nil {
		return err
	}
	if err := ask(); err != nil {
		return err
	}
	after, err := c.Cluster.TopicIDs(c.Ctx, topics)
	if err != nil {
		return err
	}
	for _, name := range topics {
		if id := before[name]; id != "" && after[name] != id {
			return fmt.Errorf("topic %s was deleted, or deleted and created again, while the command waited for the answer; nothing was changed", name)
		}
	}
	return nil
}

// Confirmable fails if Confirm would have to ask, and there is no terminal.
func (c *Call) Confirmable(what, risk string) error {
	if c.Asks() && !c.hasTerminal() {
		return UsageErrorf("%s%s %s: use --yes to confirm, or --dry-run to preview", what, c.onCluster(), risk)
	}
	return nil
}

func (c *Call) onCluster() string {
	if name := c.String("context"); name != "" {
		return " on cluster " + name
	}
	return ""
}

// ask reads a line from the terminal, and fails unless it is accepted.
func (c *Call) ask(prompt string, accept func(string) bool) error {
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
func (c *Call) awaitAnswer(prompt, remedy string, read func() (string, error)) (string, error) {
	ctx := c.Ctx
	if c.Duration("timeout") <= 0 || c.RestartTimeout == nil && !c.IsSet("timeout") {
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
		if c.RestartTimeout != nil {
			c.RestartTimeout() // the change must not time out because the user was slow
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

func (c *Call) hasTerminal() bool { return IsTerminal(c.App.Reader) && IsTerminal(c.App.ErrWriter) }

// typedByUser tells a command that was typed at a terminal from one in a script that inherited the
// terminal. A shell makes only the former the leader of the foreground process group.
func (c *Call) typedByUser() bool {
	if !c.hasTerminal() {
		return false
	}
	foreground, err := unix.IoctlGetInt(int(c.App.Reader.(*os.File).Fd()), unix.TIOCGPGRP)
	return err != nil || foreground == os.Getpid()
}

// IsTerminal reports whether a stream is a terminal.
func IsTerminal(stream any) bool {
	file, isFile := stream.(*os.File)
	return isFile && term.IsTerminal(int(file.Fd()))
}

// Asks reports whether Confirm would ask, or require --yes.
func (c *Call) Asks() bool { return !c.Bool("yes") && !c.Bool("dry-run") }

// ConfirmPreview is Confirm after the result of a dry run, which goes to standard error.
func (c *Call) ConfirmPreview(preview output.Document, what, word string) error {
	if c.String("output") == "table" || IsTerminal(c.App.ErrWriter) {
		output.Show(c.App.ErrWriter, preview)
	}
	return c.Confirm(what, word)
}
