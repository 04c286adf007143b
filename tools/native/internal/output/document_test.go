package output

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestUntrustedNamesCannotControlATerminal(t *testing.T) {
	var out strings.Builder
	Columns(&out, [][]string{{"GROUP", "STATE"}, {"a\x1b[2Jb\tc\r\nd\x7f\u009b", "Empty"}, {"größe", "Dead"}})
	assert.Equal(t, "GROUP          STATE\na␛[2Jb␉c␍␊d␡\uFFFD  Empty\ngröße          Dead\n", out.String())
}

type countedWrites struct{ writes, bytes int }

func (c *countedWrites) Write(p []byte) (int, error) {
	c.writes, c.bytes = c.writes+1, c.bytes+len(p)
	return len(p), nil
}

type rowsDocument [][]string

func (d rowsDocument) Show(w io.Writer) { Columns(w, d) }

func TestADocumentIsWrittenInBlocks(t *testing.T) {
	d := rowsDocument(slices.Repeat([][]string{{"orders", "1", "2"}}, 1000))
	for _, format := range Formats {
		var out countedWrites
		assert.NoError(t, Render(&out, format, d, false))
		assert.GreaterOrEqual(t, out.bytes, len(d)*len("orders  1  2\n"), format)
		assert.LessOrEqual(t, out.writes, 10, format)
	}
}
