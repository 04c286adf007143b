package output

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"barnabas/internal/base/printable"
)

// A Document is a command's output: plain data that encodes as JSON, and that Show prints as text.
type Document interface{ Show(w io.Writer) }

// Formats are the usual values of -o.
var Formats = []string{"table", "json", "yaml"}

// Render writes a document. compact puts JSON into one line, for a stream of documents.
func Render(w io.Writer, format string, d Document, compact bool) error {
	switch format {
	case "json":
		text, err := AsJSON(d, compact)
		if err != nil {
			return err
		}
		_, err = w.Write(text)
		return err
	case "yaml":
		out := bufio.NewWriter(w)
		if err := asYAML(out, d); err != nil {
			return err
		}
		return out.Flush()
	}
	Show(w, d)
	return nil
}

// Show prints a document as text. It buffers, since a table is written cell by cell.
func Show(w io.Writer, d Document) {
	out := bufio.NewWriter(w)
	d.Show(out)
	_ = out.Flush() // a write error could not be printed either
}

// AsJSON encodes d, in one line if compact is set.
func AsJSON(d any, compact bool) ([]byte, error) {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	if !compact {
		e.SetIndent("", "  ")
	}
	err := e.Encode(d)
	return out.Bytes(), err
}

// Columns prints a table whose first row is the heading. Group and client names are untrusted, so
// control characters, which could move the cursor or end a column, are replaced with symbols.
func Columns(w io.Writer, rows [][]string) {
	const gap = 2
	t := tabwriter.NewWriter(w, 0, 0, gap, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			if i > 0 {
				fmt.Fprint(t, "\t")
			}
			fmt.Fprint(t, strings.Map(Visible, cell))
		}
		fmt.Fprintln(t)
	}
	_ = t.Flush() // a write error could not be printed either
}

// Visible replaces a control character with a symbol.
var Visible = printable.Rune

// VisibleLines is Visible for a message that may have several lines.
func VisibleLines(r rune) rune {
	if r == '\n' || r == '\t' {
		return r
	}
	return Visible(r)
}

// SafeLine prints a line in which only the format can move the cursor.
func SafeLine(w io.Writer, format string, args ...string) {
	safe := make([]any, len(args))
	for i, arg := range args {
		safe[i] = strings.Map(Visible, arg)
	}
	fmt.Fprintf(w, format+"\n", safe...)
}

// ShowIncomplete prints why a list may lack rows, if it may.
func ShowIncomplete(w io.Writer, why *string) {
	if why != nil {
		SafeLine(w, "\nIncomplete: %s.", *why)
	}
}

// ShowEach prints a line with the label for each text.
func ShowEach(w io.Writer, label string, list []string) {
	for _, text := range list {
		SafeLine(w, label+": %s", text)
	}
}
