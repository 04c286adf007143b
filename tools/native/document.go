package native

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"gopkg.in/yaml.v3"

	"barnabas/internal/base/printable"
)

// A document is a command's output: plain data that encodes as JSON, and that show prints as text.
type document interface{ show(w io.Writer) }

var formats = []string{"table", "json", "yaml"}

// render writes a document. compact puts JSON into one line, for a stream of documents.
func render(w io.Writer, format string, d document, compact bool) error {
	switch format {
	case "json":
		text, err := asJSON(d, compact)
		if err != nil {
			return err
		}
		_, err = w.Write(text)
		return err
	case "yaml":
		return asYAML(w, d)
	}
	d.show(w)
	return nil
}

func asJSON(d any, compact bool) ([]byte, error) {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	if !compact {
		e.SetIndent("", "  ")
	}
	err := e.Encode(d)
	return out.Bytes(), err
}

// asYAML converts from JSON, so that both formats have the same fields in the same order.
func asYAML(w io.Writer, d any) error {
	text, err := asJSON(d, true)
	if err != nil {
		return err
	}
	var node yaml.Node
	if err := yaml.Unmarshal(text, &node); err != nil {
		return err
	}
	blockStyle(&node)
	e := yaml.NewEncoder(w)
	e.SetIndent(2)
	if err := e.Encode(&node); err != nil {
		return err
	}
	return e.Close()
}

// blockStyle removes JSON's flow style and quotes from a node. The encoder adds quotes where they
// are needed.
func blockStyle(n *yaml.Node) {
	n.Style = 0
	for _, child := range n.Content {
		blockStyle(child)
	}
}

// columns prints a table whose first row is the heading. Group and client names are untrusted, so
// control characters, which could move the cursor or end a column, are replaced with symbols.
func columns(w io.Writer, rows [][]string) {
	const gap = 2
	t := tabwriter.NewWriter(w, 0, 0, gap, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			if i > 0 {
				fmt.Fprint(t, "\t")
			}
			fmt.Fprint(t, strings.Map(visible, cell))
		}
		fmt.Fprintln(t)
	}
	_ = t.Flush() // a write error could not be printed either
}

var visible = printable.Rune

// visibleLines is visible for a message that may have several lines.
func visibleLines(r rune) rune {
	if r == '\n' || r == '\t' {
		return r
	}
	return visible(r)
}

// numberOrDash formats a number, or a dash if it is unknown.
func numberOrDash(n *int64) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(*n, 10)
}

func orDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

func ids(list []int32) string {
	if len(list) == 0 {
		return "-"
	}
	var parts []string
	for _, id := range list {
		parts = append(parts, strconv.Itoa(int(id)))
	}
	return strings.Join(parts, ",")
}

// formatMillis formats Unix milliseconds in UTC.
func formatMillis(ms int64) string {
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}

// count formats a number with its noun, in the plural if needed.
func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return strconv.Itoa(n) + " " + noun
}
