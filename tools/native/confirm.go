package native

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// confirm makes the user type word before an irreversible change. Without a terminal it requires
// --yes.
func (c *call) confirm(what, word string) error { return c.confirmRisk(what, irreversible, word) }

const irreversible = "cannot be undone"

func (c *call) confirmRisk(what, risk, word string) error {
	if !c.asks() {
		return nil
	}
	if name := c.String("context"); name != "" {
		what += " on cluster " + name
	}
	if !isTerminal(c.App.Reader) || !isTerminal(c.App.ErrWriter) {
		return wrongUsage("%s %s: use --yes to confirm, or --dry-run to preview", what, risk)
	}
	fmt.Fprintf(c.App.ErrWriter, "%s %s. Type %s to confirm: ", what, risk, word)
	answer, _ := bufio.NewReader(io.LimitReader(c.App.Reader, 1<<10)).ReadString('\n')
	if strings.TrimSpace(answer) != word {
		return errors.New("not confirmed; nothing was changed")
	}
	return nil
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
